"""Disk faults under /data on live nodes. The simulator covers each structure and the races."""
import json

from access_clients import shell
from limits import HANG_S
from shoalcluster import gpt

NODES = (1, 2, 3)
FILES = "mkdir /data/d; for i in $(seq 12); do seq $((i * i * 60)) > /data/d/$i; done"
DIGEST = "cat /data/d/* | sha256sum"


def wait_healthy(cluster):
    def healthy():
        status = json.loads(shell(cluster, "fs status --json"))
        return status["health"] == "healthy" and status["replicas"] == 3
    cluster.wait_until(healthy, "/data is healthy", HANG_S)


def power_on(cluster, *nodes):
    for node in nodes:
        cluster.power_on(node)
    cluster.wait_quorum(nodes, HANG_S)


def test_damage_on_two_disks_and_an_older_image_lose_nothing(start):
    cluster = start(nodes=3, mem=256, disk_size=64 << 20)
    cluster.wait_quorum(NODES, HANG_S)
    shell(cluster, f"{FILES}; echo old > /data/balance")
    digest = shell(cluster, DIGEST)
    wait_healthy(cluster)
    cluster.save_disk(2, "older")
    shell(cluster, "echo new > /data/balance")

    for node in NODES:
        cluster.kill(node)
    for node in (1, 2):
        first = gpt.find(f"{cluster.folder}/node{node}/disk.img", gpt.DATA_TYPE)[0]
        cluster.disk("damage", node, range=[first, first + (256 << 10)], count=200)
    power_on(cluster, *NODES)
    cluster.disk("fail", 3, kind="read", times=2)
    assert shell(cluster, f"cat /data/balance; {DIGEST}", 3) == f"new\n{digest}"
    wait_healthy(cluster)

    cluster.kill(2)
    cluster.restore_disk(2, "older")
    power_on(cluster, 2)
    cluster.wait_until(lambda: "votes again" in shell(cluster, "log", 2), "the store has caught up", HANG_S)
    assert "has lost acknowledged writes" in shell(cluster, "log", 2)
    wait_healthy(cluster)
    assert shell(cluster, f"fs check > /dev/null && cat /data/balance; {DIGEST}", 2) == f"new\n{digest}"
