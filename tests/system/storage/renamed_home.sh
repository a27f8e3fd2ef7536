# inotifywait, rsync -aX, lsof and a pipeline over named pipes, in folders that another program keeps renaming.
# Usage: renamed_home.sh DIRECTORY FILES
set -eu -o pipefail
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
top=$(mktemp -d -p "$1") files=$2
trap ': > "$top/stop"' EXIT
mkdir -p "$top"/a/c/{source/deep,copy}
cd "$top/a/c"
mapfile -t names < <(seq "$files")
for name in "${names[@]}"; do echo "$name" > "source/$name"; done
ln -s ../1 source/deep/link
mkfifo source/deep/pipe events numbers sorted renaming
file_features mark kept source/*

(
    cd ..
    until [ -e ../stop ]; do
        mv ../a ../b; mv c d; mv ../b ../a; mv d c
        echo round
    done
) > renaming &
renamer=$!
exec 4< renaming
read -r -u 4

inotifywait -m -e moved_to --format %f copy > events 2>&1 &
watcher=$!
exec 5< events
read -r -u 5 && read -r -u 5

# rsync turns other spellings into absolute paths, which a rename breaks on Linux too.
exec 6< .
(cd copy && rsync -aX /proc/self/fd/6/source/ .)
[ "$(head -n "$files" <&5 | sort -n)" = "$(seq "$files")" ]
[ "$(cd copy && cat "${names[@]}" deep/link)" = "$(seq "$files"; echo 1)" ]
[ "$(file_features show copy/* | uniq)" = kept ]
[ -p copy/deep/pipe ]

exec 7> held
lsof -p $$ > listed
grep -Eq " cwd +DIR .* $top/[ab]/[cd]$" listed
grep -Eq " 7w +REG .* $top/[ab]/[cd]/held$" listed
grep -Eq " 5r +FIFO " listed

seq 50000 > numbers &
sort -rn numbers > sorted &
[ "$(tac < sorted | cksum)" = "$(seq 50000 | cksum)" ]

kill $watcher
: > "$top/stop"
wait $renamer
grep -q round <&4
echo 'all done'
