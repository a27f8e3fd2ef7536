#!/bin/bash
# PostgreSQL as a service, with its data in /data. With arguments: its client.
set -eu
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
export PGDATA=/data/database
[ $# = 0 ] || exec psql -h db -U nobody -d postgres -XAt -v ON_ERROR_STOP=1 "$@"
if [ ! -d $PGDATA ]; then # the name appears only when the database is complete
    rm -rf $PGDATA.new
    initdb -U nobody --no-locale --no-sync --auth=trust --wal-segsize=1 /tmp/database
    echo 'host all all 0.0.0.0/0 trust' >> /tmp/database/pg_hba.conf
    rm -r /tmp/database/base/{1,4}/[0-9]* # the templates are not needed
    cp -a /tmp/database $PGDATA.new
    mv $PGDATA.new $PGDATA
fi
rm -f $PGDATA/postmaster.pid # it may name a process of a lost node; the scheduler has fenced that
exec postgres -k /tmp -h 0.0.0.0 -c shared_buffers=16MB -c autovacuum=off
