"""Voters with high numbers leave, reboot and return, and the others keep the quorum and the files."""
import json

from access_clients import HANG_S, shell
from clusters import booted

NUMBERS = [1, 65, 256, 1000]


def await_voters(cluster, numbers):
    def voters():
        return [row["node"] for row in json.loads(shell(cluster, "nodes --json")) if row["voter"] and row["state"] == "up"]
    cluster.wait_until(lambda: voters() == numbers, f"{numbers} vote", HANG_S)


def reboot(cluster, machine):
    def restarts():
        return cluster.status()["nodes"][machine - 1]["restarts"]
    before = restarts()
    shell(cluster, "echo old >/tmp/boot", machine)
    shell(cluster, f"reboot {NUMBERS[machine - 1]}")
    cluster.wait_until(lambda: restarts() == before + 1, "the machine has restarted", HANG_S)
    cluster.wait_quorum([1, machine], HANG_S)
    shell(cluster, "test ! -e /tmp/boot", machine)


def test_voters_are_drained_rebooted_and_removed():
    with booted("test_voters_leave", len(NUMBERS), numbers=NUMBERS) as cluster:
        await_voters(cluster, [1, 65, 256])
        shell(cluster, "echo kept >/data/file && put note kept")
        cluster.wait_until(lambda: "healthy, 3 replicas" in shell(cluster, "fs status"), "/data is replicated", HANG_S)

        shell(cluster, "nodes drain 256")
        await_voters(cluster, [1, 65, 1000])
        assert [row["node"] for row in json.loads(shell(cluster, "nodes --json")) if row["drained"]] == [256]
        reboot(cluster, 3)
        shell(cluster, "nodes undrain 256")

        shell(cluster, "nodes remove 65")
        await_voters(cluster, [1, 256, 1000])
        cluster.kill(2)
        reboot(cluster, 4)
        await_voters(cluster, [1, 256, 1000])
        cluster.wait_until(lambda: "healthy, 3 replicas" in shell(cluster, "fs status"), "/data is whole", HANG_S)
        cluster.kill(1)
        cluster.wait_quorum([3, 4], HANG_S)
        assert shell(cluster, "cat /data/file; get note", 4).split() == ["kept", "kept"]
