"""Taking nodes away never takes /data with them. The simulator covers capacity and eviction."""
import json

from access_clients import shell
from limits import HANG_S

FILES = "mkdir /data/d; for i in $(seq 12); do seq $((i * 300)) > /data/d/$i; done"
DIGEST = "cat /data/d/* | sha256sum"


def with_files(start, count):
    cluster = start(nodes=count, mem=256, disk_size=64 << 20)
    cluster.wait_quorum(range(1, count + 1), HANG_S)
    shell(cluster, FILES)
    return cluster, shell(cluster, DIGEST)


def status(cluster):
    return json.loads(shell(cluster, "fs status --json"))


def number_of(cluster, machine):
    """Machines after the first voters are numbered as they join."""
    return next(node["node"] for node in json.loads(shell(cluster, "nodes --json", machine)) if node["self"])


def keep_from_voting(cluster, machine):
    """The fourth and fifth machine become voters after 20 s. With their votes lost, the third could not be drained."""
    number = number_of(cluster, machine)
    cluster.wait_until(lambda: cluster.exec(1, f"nodes demote {number}", limit=HANG_S).status == 0, "it is demoted", HANG_S)


def test_a_drained_and_a_removed_node_can_be_switched_off_at_once(start):
    cluster, digest = with_files(start, 5)
    keep_from_voting(cluster, 4)
    keep_from_voting(cluster, 5)
    cluster.wait_until(lambda: [store["state"] for store in status(cluster)["stores"]] == ["up"] * 5, "five stores", HANG_S)
    assert "copying its part of /data" in shell(cluster, f"nodes drain --wait {number_of(cluster, 4)}")
    shell(cluster, f"nodes remove {number_of(cluster, 5)}")
    cluster.kill(4)
    cluster.kill(5)
    assert status(cluster)["available_replicas"] == 3
    assert shell(cluster, DIGEST, 2) == digest
    assert "2 replicas without it" in shell(cluster, "nodes drain --wait 3")
    refused = cluster.exec(1, "nodes remove 2", limit=HANG_S)
    assert refused.status != 0 and "node 3 is drained too" in refused.text


def test_raft_recover_brings_data_back(start):
    cluster, digest = with_files(start, 3)
    cluster.wait_until(lambda: status(cluster)["health"] == "healthy", "/data is healthy", HANG_S)
    name = json.loads(shell(cluster, "raft --json"))["name"]
    cluster.kill(2)
    cluster.kill(3)
    cluster.wait_until(lambda: "fs abandon" in shell(cluster, "fs status"), "/data is unavailable", HANG_S)

    def recovered():
        result = cluster.exec(1, f"raft recover --yes-lose-data {name}", limit=HANG_S)
        return result.status == 0 and result.text
    assert cluster.wait_until(recovered, "the recovery is accepted", HANG_S, pause_s=1).count("abandoned the store") == 2
    assert status(cluster)["health"] != "unavailable"
    assert shell(cluster, f"echo new > /data/new; {DIGEST}") == digest
