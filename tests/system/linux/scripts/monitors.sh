# Debian's monitors see a child, and the commands that wrap a program work.
set -eu
cd "$(mktemp -d)"
sleep 600 &
child=$!
trap 'kill $child' EXIT
until pgrep -fx 'sleep 600' > /dev/null; do sleep 0.1; done
[ "$(ps -o ppid=,stat=,args= -p $child | xargs)" = "$$ S sleep 600" ] || ps -o ppid,stat,args -p $child | grep " $$ R"
ps aux | grep '[s]leep 600'
pidof sleep | grep -w $child
top -bn1 | grep -w $child
free | grep '^Mem: *[1-9]'
uptime | grep 'load average'
vmstat
[ "$(cd /proc/$child; cat comm; /bin/pwd)" = "sleep
/proc/$child" ]

/usr/bin/time -o used -f '%M %R' sh -c 'dd if=/dev/zero of=/dev/null bs=40M count=1 iflag=fullblock status=none; true'
read -r kib faults < used
[ "$kib" -gt 40000 ]
[ "$faults" -gt 0 ]

tini -s -- true
[ "$(setpriv --reuid=nobody --regid=nogroup --clear-groups id -un)" = nobody ]
setpriv --reuid=nobody --regid=nogroup --clear-groups --nnp --inh-caps=-all --bounding-set=-all grep -q 'CapBnd:.0*$' /proc/self/status
[ "$(taskset -c 0 nproc)" = 1 ]
ionice -c3 chrt --batch 0 prlimit --memlock=65536 sh -c 'ionice; ulimit -l; exec chrt -p $$' | tr '\n' ' ' | grep '^idle 64 .*SCHED_BATCH'
[ "$(/bin/echo $(seq -f /data/results/sample-%06g.csv 10000) | wc -w)" = 10000 ]

(while :; do :; done) &
until [ "$(cut -d ' ' -f 1 /proc/loadavg)" != 0.00 ] && [ "$(ps -o times= -p $!)" -gt 0 ]; do sleep 1; done
kill $!
echo "all done"
