"""Log disks of release 0.1 open whole, before and after the new format level is finalized."""
import json
import pathlib
import re
import struct
import tarfile
import tempfile

import pytest
from shoalcluster.client import Cluster
from limits import HANG_S

FIXTURES = sorted((pathlib.Path(__file__).parents[2] / "upgrade" / "fixtures").glob("0.1-*.tar.xz"))
EXPECTED = {"colour": "blue", "queue/000000000001": "first", "list": "a,b,", "checked": "yes"}
SNAPSHOT_CURRENT_AT = 136  # in the superblock
BLOCK_BYTES = 4096
PLACEMENT = re.compile(rb"SLG1.{36}\x06\x10", re.DOTALL)  # a log record with the operation TABLES_JOB_PLACE


def say(cluster, node, command, status=0):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == status, result
    return result.text


@pytest.fixture(params=FIXTURES, ids=lambda path: path.name)
def cluster(request, logs):
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        with tarfile.open(request.param) as tar:
            tar.extractall(folder)
        disk = pathlib.Path(folder, "node1", "disk.img").read_bytes()
        assert bool(struct.unpack_from("<I", disk, SNAPSHOT_CURRENT_AT)[0]) == ("snapshot" in request.param.name)
        started = Cluster.up(folder=folder, attached=True, nodes=1, accel="tcg", logs=str(logs))
        yield started
        started.down(keep=True)


def check_state(cluster, level):
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum((1,), HANG_S)
    rows = json.loads(say(cluster, 1, "get --json --prefix ''"))
    assert {row["key"]: row["value"] for row in rows if row["key"] != "filler"} == EXPECTED
    assert json.loads(say(cluster, 1, "upgrade status --json"))["level"] == level


@pytest.mark.gate
def test_a_released_disk_opens(cluster):
    check_state(cluster, 2)
    newest = json.loads(say(cluster, 1, "upgrade status --json"))["nodes"][0]["level"]
    assert newest > 2
    assert "upgrade finalize" in say(cluster, 1, "seq 2000 | put filler -", status=1)
    cluster.wait_until(lambda: "not_finalized" in say(cluster, 1, "status"), "the servers wait", HANG_S)
    assert "upgrade finalize" in say(cluster, 1, "! ls /data")
    assert "upgrade finalize" in say(cluster, 1, "access group create lab", status=1)
    say(cluster, 1, "upgrade finalize")
    say(cluster, 1, "seq 2000 | put filler - && touch /data/new && run --job --wait true")
    cluster.restart(1)
    check_state(cluster, newest)
    assert say(cluster, 1, "put --sequence queue/ second") == "queue/000000000002\n"
    assert "old-1" not in say(cluster, 1, "job list")  # it had run under the release


def test_a_waiting_job_of_the_old_table_runs_once(logs):
    """The recorded log is cut as if the power had failed between the job's submission and its placement."""
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        with tarfile.open(FIXTURES[0]) as tar:
            tar.extractall(folder)
        disk = pathlib.Path(folder, "node1", "disk.img")
        whole = disk.read_bytes()
        disk.write_bytes(whole[:PLACEMENT.search(whole).start() // BLOCK_BYTES * BLOCK_BYTES].ljust(len(whole), b"\0"))
        cluster = Cluster.up(folder=folder, attached=True, nodes=1, accel="tcg", logs=str(logs))
        try:
            cluster.wait_shell(1, HANG_S)
            cluster.wait_until(lambda: cluster.exec(1, "upgrade finalize", HANG_S).status == 0, "finalized", HANG_S)
            cluster.wait_until(lambda: cluster.exec(1, "job wait old-1", HANG_S).status == 0, "the job has run", HANG_S)
            cluster.restart(1)
            cluster.wait_shell(1, HANG_S)
            cluster.wait_quorum((1,), HANG_S)
            say(cluster, 1, "run --job --wait --name later true")
            jobs = json.loads(say(cluster, 1, "job list --json"))
            assert [(job["name"], job["command"]) for job in jobs] == [("old-1", "sh -c true"), ("later", "true")]
            assert "old table" not in say(cluster, 1, "log")
        finally:
            cluster.down()
