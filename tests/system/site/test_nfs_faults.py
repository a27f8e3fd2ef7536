"""An account works in its home on Linux's server, while one node loses power, the server restarts, and a node is drained."""
import os

import movable
from access_clients import Visitor, ok
from nfs_site import HOST, cluster_with_server, needs_linux_server

pytestmark = needs_linux_server
UID, GID, WRITERS = 1001, 2000, 6
# A writer notes each row that SQLite has acknowledged. Once /data/hold exists, those on node 3 stop within a transaction.
WRITER = f"""#!/bin/sh -e
#SBATCH --array 1-{WRITERS} --job-name writers --output /dev/null
#SHOAL --cpu 0.15
sql() {{ sqlite3 -bail -cmd '.timeout 1000000' "$@"; }}
until [ -e /data/writers.stop ]; do
    if [ -e /data/hold -a $(uname -n) = node3 ]; then
        (echo "begin exclusive; insert into rows values('uncommitted');"; echo '.once /data/home/carol/held'; echo 'select 1;'
         sleep 1000000) | sql db
    fi
    row=$(sql db "begin immediate; insert into rows values('committed'); select last_insert_rowid();
                  update total set n = n + 1; commit")
    echo $row >>/data/home/carol/rows.$SLURM_ARRAY_TASK_ID
done
"""
COUNTER = """#!/bin/sh
#SBATCH --job-name counter --output counter.out
#SHOAL --checkpoint 2s --cpu 0.1
exec 3</home/carol/step
n=0
until [ -e /data/counter.stop ]; do n=$((n + $(cat step))); echo $n; sleep 0.2; done
echo end $n $(cat <&3)
"""


def test_results_are_right_and_no_lock_is_left(tmp_path):
    with cluster_with_server("test_nfs_faults", 3, "linux", mem=256) as (sh, server):
        sh.all_ready()
        home = server.folder / "home/carol"
        home.mkdir(0o700)
        os.chown(home, UID, GID)
        carol = Visitor(sh.cluster, tmp_path)
        ok(sh.cluster.ssh(1, "access add-key carol --role account", carol.public))
        sh(f"mount add home {HOST}:/home --at /home; printf 'carol:x:{UID}:{GID}::/home/carol:/bin/sh\\n# end\\n' |"
           "access import --passwd - --homes /home=/home --apply")
        sh.until(lambda: all("/net/home" in sh("echo /net/*", node) for node in (2, 3)), "all nodes have the mount")
        (home / "writer").write_text(WRITER)
        (home / "counter").write_text(COUNTER)
        ok(carol("sqlite3 db 'create table rows(state); create table total(n); insert into total values(0)' &&"
                 "echo 1 >step && sbatch writer && sbatch counter"))

        def acknowledged():
            return sh("cat /data/home/carol/rows.* 2>/dev/null; true").split()

        def await_rows():
            count = len(acknowledged())
            sh.until(lambda: len(acknowledged()) > count + WRITERS, "the writers add rows")

        assert 3 in sh.running("writers", WRITERS)
        if sh.running("counter", 1) != [3]:
            sh("job move counter 3")
        movable.await_checkpoints(sh, "counter", 2)
        await_rows()
        moves = movable.row(sh, "counter")["moves"]

        sh("touch /data/hold; until [ -s /data/home/carol/held ]; do sleep 0.1; done")
        with movable.without(sh, 3):
            sh("rm /data/hold")
            assert any(lock.path == "home/carol/db" and lock.is_exclusive for lock in server.locks())
            movable.await_moves(sh, "counter", moves + 1)
            server.cut_power()
            server.power_on()
            server.start()
            await_rows()
        if sh.running("counter", 1) != [2]:
            sh("job move counter 2")
        sh("nodes drain --no-wait --keep-data 2")
        sh.until(lambda: sh.running("counter", 1) != [2], "the counter has left the drained node")
        await_rows()

        sh("touch /data/writers.stop /data/counter.stop; job wait writers && job wait counter")
        assert ok(carol("sqlite3 db 'pragma integrity_check; select distinct state from rows;"
                        "select n = (select count(*) from rows) from total'")).split() == ["ok", "committed", "1"]
        rows = acknowledged()
        assert len(set(rows)) == len(rows) and set(rows) <= set(ok(carol("sqlite3 db 'select rowid from rows'")).split())
        *numbers, end, last, step = (home / "counter.out").read_text().split()
        assert (numbers, end, step) == ([str(n + 1) for n in range(int(last))], "end", "1")
        assert sh.json("job show counter")["tasks"][0]["attempt"] == 1
        sh.until(lambda: not server.locks(), "the server has no locks")
