#!/bin/bash
# bash and coreutils: files, pipes, archives, signals and job control.
set -euo pipefail
trap 'echo "line $LINENO failed"' ERR
cd "$(mktemp -d)"
mkdir -p tree/inner
seq 20000 | sort -rn > tree/numbers
ln -s ../numbers tree/inner/link
touch -d '2001-02-03 04:05:06' tree/numbers
tar czf tree.tgz tree
mv tree original
tar xzf tree.tgz
cp -a tree copy
[ "$(sha256sum < copy/inner/link)" = "$(seq 20000 | tac | sha256sum)" ]
[ "$(stat -c %y copy/numbers | cut -c 1-19)" = '2001-02-03 04:05:06' ]
[ "$(find . -type l | wc -l)" = 3 ]
[ "$(cat <(echo substituted))" = substituted ]
status=0
timeout 0.2 sleep 100 || status=$?
[ $status = 124 ]
caught=no
trap 'caught=yes' USR1
kill -USR1 $$
[ "$caught" = yes ]
sleep 100 &
kill $!
wait $! || [ $? = 143 ]
[ "$(nproc)" = "$(grep -c ^processor /proc/cpuinfo)" ]
rm -r original copy tree
[ "$(cat /etc/mtab)" = "$(cat /proc/mounts)" ]
grep -Eq '^([0-9]+\.[0-9]{2} ){3}[0-9]+/[0-9]+ [0-9]+$' /proc/loadavg
echo 'all done'
