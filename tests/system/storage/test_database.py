"""Debian's PostgreSQL as a service with its data in /data."""
from pathlib import Path

from images import SHELL, add_image, debian_image
from job_cluster import NODES, booted
from limits import HANG_S

PROGRAM = "image run --user 65534 pg bash /data/database.sh"


def test_every_committed_row_survives_a_power_cut():
    with booted("test_database", mem=512) as sh:
        cluster = sh.cluster
        add_image(cluster, "pg", debian_image((*SHELL, "postgresql")))
        cluster.copy_in(1, Path(__file__).with_name("database.sh"), "/data/database.sh")
        sh(f"run --job --name db --restart always --overlap no {PROGRAM}")
        [first] = sh.running("db", 1)
        client = min(set(NODES) - {first})

        def await_start(count):
            def ready():
                log = cluster.exec(client, "job logs --all db", HANG_S).text
                assert "FATAL" not in log and "error" not in log, log
                return log.count("ready to accept connections") >= count
            cluster.wait_until(ready, "PostgreSQL to start", 4 * HANG_S, pause_s=5)

        await_start(1)
        sh(f"{PROGRAM} -c 'create table rows as select -n as n from generate_series(1, 5000) as n'", client)
        inserts = "seq 1000000 | sed 's/.*/insert into rows values (&) returning n;/'"
        sh("touch /tmp/committed", client)
        cluster.type(client, f"{inserts} | {PROGRAM} -q >/tmp/committed\r")
        sh.until(lambda: len(sh("cat /tmp/committed; sleep 1", client).split()) >= 30, "some commits")
        cluster.kill(first)
        await_start(2)
        assert sh.json("job show db", client)["tasks"][0]["node"] != first
        committed = [int(line) for line in sh("cat /tmp/committed", client).split()]
        stored = [int(line) for line in sh(f"{PROGRAM} -c 'select n from rows order by n'", client).split()]
        assert stored[:5000] == list(range(-5000, 0))
        assert stored[5000:] in (committed, [*committed, len(committed) + 1]), "the last insert may have had no answer"
