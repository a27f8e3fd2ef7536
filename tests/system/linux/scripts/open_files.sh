# Descriptors by their paths, lsof and fuser, chroot, and the commands that batch scripts start with.
set -eux
for top in /tmp "${1:-/data}"; do
    cd "$(mktemp -d -p "$top")"
    ln -s /proc/self/fd/1 own.log
    [ "$(sh -c 'echo line >> own.log')" = line ]
    [ "$(sh -c 'sh -c "echo line > /proc/$$/fd/1"; true')" = line ]
    seq 5 > numbers
    [ "$(cat /dev/stdin /dev/stdin < numbers | wc -l)" = 10 ]
    sh -c 'echo first; echo second > /dev/stdout' >> appended
    [ "$(wc -l < appended)" = 2 ]
    mkfifo fifo
    [[ $(readlink /proc/self/fd/3 3<> fifo) != *deleted* ]]
    touch draft && ln draft linked && rm draft
    [ "$(readlink /proc/self/fd/3 3< linked)" = "$PWD/linked" ]

    mkdir a
    sh -c 'cd a; exec 5> held; kill -STOP $$' &
    stopped=$!
    until grep -q stopped /proc/$stopped/status; do sleep 0.1; done
    sh -c 'exec 6< numbers; while :; do mv a b; mv b a; done' &
    busy=$!
    until [ -e /proc/$busy/fd/6 ]; do sleep 0.1; done
    lsof -p $stopped | tee listed
    grep -E " cwd +DIR .* $PWD/[ab]$" listed
    grep -E " 5w +REG .* $PWD/[ab]/held$" listed
    grep -E ' txt +REG .*/dash$' listed
    grep -E ' mem +REG .*/libc.so.6$' listed
    grep SIZE/OFF listed
    lsof -t numbers | grep -x $busy
    fuser numbers | grep -w $busy
    kill -KILL $stopped $busy
    wait
done
[ "$(cat /dev/stdin /dev/stdin < /etc/passwd | grep -c ^root:)" = 2 ]
exec 7<> /dev/udp/127.0.0.1/4567
lsof -nP -a -p $$ -i | grep 'UDP .*->127.0.0.1:4567'
fuser -n udp ,,4567 | grep -w $$
pmap -x $$ | grep libc.so.6

if [ "$(id -u)" = 0 ]; then
    [ "$(chroot --userspec=nobody / id -un)" = nobody ]
    mkdir -p /jail/proc /jail/dev
    ldd /bin/sh | grep -o '/[^ ]*' | xargs cp --parents -t /jail /bin/sh
    [ "$(chroot /jail /bin/sh -c 'cd ..; echo > /dev/null; /bin/sh -c "echo /b* /proc/upt*"')" = '/bin /proc/uptime' ]
fi

hostname -f
hostname -I
df -h . /data
ip route
ss -ltn
findmnt /data
echo 'all done'
