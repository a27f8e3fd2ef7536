#!/bin/bash
# PostgreSQL runs transactions past a checkpoint, and recovers them after an immediate stop.
set -eu
cd /tmp
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
export PGDATA=/tmp/database PGHOST=/tmp PGDATABASE=postgres
start() { pg_ctl -s -t 600 -o '-k /tmp -c shared_buffers=32MB' start; }
initdb --no-locale --auth=trust > /dev/null
start
psql -qc 'create table numbers as select generate_series(1, 20000) as n' -c checkpoint
echo 'insert into numbers values (1)' > /tmp/insert.sql
pgbench -n -c 3 -t 30 -f /tmp/insert.sql > /dev/null
pg_ctl -s -t 600 -m immediate stop
start
[ "$(psql -Atc 'select count(*), sum(n) from numbers')" = '20090|200010090' ]
pg_ctl -s -t 600 stop
echo 'all done'
