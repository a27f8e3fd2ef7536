#!/bin/bash
# etcd, a Go program with a mapped database, keeps its keys through a kill.
set -eu
export ETCDCTL_API=3
start() {
    etcd --data-dir /tmp/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
        --listen-peer-urls http://127.0.0.1:2380 2>> /tmp/log &
    until etcdctl endpoint health 2> /dev/null; do kill -0 $! || { cat /tmp/log; exit 1; }; sleep 1; done
}
start
for number in 1 2 3 4 5; do etcdctl put "key$number" "$(seq $((number * 1000)))"; done
kill -KILL $!
wait $! || true
start
[ "$(etcdctl get --print-value-only key5)" = "$(seq 5000)" ]
kill $!
wait $! || true
echo 'all done'
