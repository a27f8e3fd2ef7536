#!/bin/bash
# An entry point in the style of the official images: it prepares /data as root, and runs PostgreSQL with other ids.
set -eu
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH:/usr/sbin
export PGDATA=/data/dropped PGHOST=/tmp
if [ "$(id -u)" = 0 ]; then
    mkdir -m 700 $PGDATA /data/roots
    echo secret > /data/roots/file
    ln -s /dev/stdout /var/service.log
    chown nobody $PGDATA
    exec chroot --userspec=nobody:nogroup / bash "$0"
fi
[[ $(cat /data/roots/file 2>&1) = *"Permission denied" ]]
[[ $(chmod 777 /data/roots 2>&1) = *"Operation not permitted" ]]
for _ in 1 2; do # the image has lost its owners
    echo >> /etc/bash.bashrc
done
[ -w /proc/self/fd/1 ]
initdb --no-locale --no-sync --auth=trust --wal-segsize=1 /tmp/database
rm -r /tmp/database/base/{1,4}/[0-9]* # the templates are not needed
cp -a /tmp/database/. $PGDATA
pg_ctl -w -t 600 -o "-k /tmp -h '' -c shared_buffers=16MB -c autovacuum=off" start
[ "$(psql -d postgres -XAtq -c 'create table t as select 42' -c 'table t')" = 42 ]
pg_ctl -w -t 600 stop
[ -z "$(find $PGDATA ! -user nobody -o -perm -1000)" ]
echo "all done" >> /var/service.log
