#!/bin/busybox sh
# Prints what must be the same on Linux and on Shoal. Each kernel keeps another amount of memory, and Shoal shows no devices.
lscpu | grep -Ev '^ *(Flags|BogoMIPS|Vulnerab|Virtualization:|BIOS)'
lscpu --parse
lscpu --caches
lstopo-no-graphics --no-io --filter misc:none | sed -E '/Machine|NUMANode/s/ ?[0-9]+[MG]B//'
lstopo-no-graphics --no-io --distances
grep -E '^(processor|physical id|siblings|core id|cpu cores|apicid)' /proc/cpuinfo
grep Cpus_allowed /proc/self/status
cd /sys/devices/system || exit
grep . cpu/smt/active cpu/cpu*/topology/[dpt]* cpu/cpu*/topology/core* cpu/cpu*/cache/index*/s* cpu/cpu*/node*/cpulist \
    node/online node/has_cpu node/has_memory node/node*/cpumap node/node*/distance
