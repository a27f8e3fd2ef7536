# rounds.sh FIRST LAST OTHER_NODE: what users do all day, once for each number.
set -e
cd /data/desk
for round in $(seq "$1" "$2"); do
    echo "echo round $round" > /tmp/script
    run --job --wait --file /tmp/script sh /tmp/script > /dev/null
    lock daily -- put "daily/$((round % 10))" "$round"
    echo "$round" > "new$round"
    mv "new$round" latest
    [ "$(on "$3" flock /data/desk/lock cat /data/desk/latest)" = "$round" ]
done
