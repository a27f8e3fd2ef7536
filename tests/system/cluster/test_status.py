"""What the commands say about nodes: here and elsewhere, as text and as JSON."""
import json

import mkimage
import pytest
from shoalcluster import paths
from limits import HANG_S


def output(cluster, command, node=1):
    done = cluster.exec(node, command, limit=HANG_S)
    assert done.status == 0, done
    return done.text


def reason(cluster):
    return json.loads(output(cluster, "raft --json"))["reason"]


def test_any_node_can_be_inspected(joined):
    joined.wait_until(lambda: [row["free_bytes"] > 0 for row in json.loads(output(joined, "nodes --json"))] == [True] * 3,
                      "three load reports", HANG_S)
    nodes = json.loads(output(joined, "nodes --json"))
    assert [(node["name"], node["state"], node["self"]) for node in nodes] == [(f"node{n}", "up", n == 1) for n in (1, 2, 3)]
    status = json.loads(output(joined, "status --json node2"))
    assert status["cluster"]["node"] == 2 and "logstore" in [service["name"] for service in status["services"]]
    assert "node        3," in output(joined, "on 3 status")
    assert "this node is node3" in output(joined, "log --node 3")
    assert "\n2." in output(joined, "top 2") and "\n1." not in output(joined, "top 2")
    assert {row["node"] for row in json.loads(output(joined, "ps -a --json"))} == {1, 2, 3}
    assert "no such node" in joined.exec(1, "status nowhere", limit=HANG_S).text
    assert output(joined, "nodes --help").startswith("nodes [--json | --all | --summary]\n")
    assert "9.9: no such node" in joined.exec(1, "kill 9.9", limit=HANG_S).text
    overview = output(joined, "help").splitlines()
    assert len(overview) < 24 and max(map(len, overview)) < 80 and "nodes raft" in overview[0]
    assert "send ICMP echo requests" in output(joined, "help --all")

    joined.kill(2)
    joined.kill(3)
    joined.wait_until(lambda: reason(joined) == "no_leader", "the reason code", HANG_S)
    assert "Start or reconnect" in output(joined, "status")
    assert "waiting for a leader" in joined.exec(1, "get x", limit=HANG_S).text


def test_genesis_without_a_usable_disk_names_the_disk(node):
    cluster = node(diskless=[1], conf=[(0, "disk = auto")])
    cluster.wait_until(lambda: reason(cluster) == "no_log_disk", "the reason code", HANG_S)


@pytest.mark.gate
def test_users_boot_no_test_program():
    names = {part.name for part in mkimage.parse(mkimage.read_file(f"{paths.build_folder()}/shoal.img"))}
    assert "example/lock" in names
    assert not [name for name in names if name.startswith(("test/", "sym/test/", "bin/test_", "bin/fence_", "bin/hostile"))]
    assert "bin/load" not in names


@pytest.mark.gate
def test_released_loaders_accept_the_number_of_parts_in_the_default_image():
    assert len(mkimage.parse(mkimage.read_file(f"{paths.build_folder()}/shoal.img"))) <= 512
