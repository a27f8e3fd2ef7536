"""The operator's commands on nodes with high numbers. The last three have no disk, and so no vote and no store."""
import json
import re

import pytest

from access_clients import HANG_S, Api, shell
from clusters import booted

NUMBERS = [1, 65, 256, 257, 999, 1000]


@pytest.fixture(scope="module")
def cluster():
    with booted("test_commands", len(NUMBERS), numbers=NUMBERS, diskless=[4, 5, 6]) as started:
        shell(started, "echo kept > /data/file")
        started.wait_until(lambda: "healthy, 3 replicas" in shell(started, "fs status"), "/data is replicated", HANG_S)
        yield started


def listed(cluster, command):
    return json.loads(shell(cluster, f"{command} --json"))


def test_listings_show_every_node(cluster):
    assert "on nodes 1, 65, 256, 257, 999, 1000" in shell(cluster, "nodes", 6)
    assert re.search(r"3  up +learner +memory +257,999-1000\n", shell(cluster, "nodes --summary"))
    assert "ready  1,65,256-257,999-1000\n" in shell(cluster, "upgrade status --summary")
    assert [row["node"] for row in listed(cluster, "clock")] == NUMBERS
    assert listed(cluster, "status node1000")["cluster"]["node"] == 1000
    assert "1000." in shell(cluster, "top 1000")
    assert "cluster:" in shell(cluster, "log --node 1000")
    assert re.search(r"gate +exclusive +1 +0 +1000\.\d+", shell(cluster, "lock gate -- lock --list", 6))
    assert shell(cluster, "backup /tmp/tables && restore --check /tmp/tables", 6)


def test_the_api_and_the_metrics_show_every_node(cluster):
    api = Api(cluster, 6)
    assert [row["node"] for row in api("GET", "/v1/nodes?nodes=node1,257-1000")] == [1, 257, 999, 1000]
    assert {row["node"] for row in api("GET", "/v1/disks")} == {1, 65, 256}
    assert len(api("GET", "/v1/upgrade")["nodes"]) == len(NUMBERS)
    api("GET", "/v1/nodes?nodes=2-64", expect=404)
    metrics = api("GET", "/metrics")
    assert 'shoal_node_up{node="999",name="node999"} 1' in metrics and 'shoal_fs_store_failed{node="256"} 0' in metrics
    local = api("GET", "/metrics?local=1")
    assert "shoal_raft_term" in local and "shoal_node_up" not in local and "shoal_jobs" not in local


def test_an_account_is_removed_from_every_node(cluster):
    token = shell(cluster, "access add-token ann --role account").strip()
    Api(cluster, 6, token)("POST", "/v1/jobs", {"command": ["sleep", "999"]}, expect=201)
    shell(cluster, "access group create lab && access group add lab ann")
    assert "warning" not in shell(cluster, "access group remove lab ann")
    removed = shell(cluster, "access remove --stop ann")
    assert "stopped job" in removed and "warning" not in removed


def test_upgrade_takes_the_clients_in_batches_and_the_others_singly(cluster):
    shell(cluster, "run --job -n 6 --per-node 1 --restart always --name agent sleep 9999")
    cluster.wait_until(lambda: listed(cluster, "job show agent")["running"] == len(NUMBERS), "the service runs", HANG_S)
    output = shell(cluster, "upgrade --batch 4 65-1000")
    assert re.findall(r"nodes? (\S+): draining", output) == ["257", "999-1000", "65", "256"], output
    # An idle node waits only 5 s for the tasks on the rest of its batch.
    batches = (["999-1000"], ["999", "1000"], ["1000", "999"])
    assert re.findall(r"nodes? (\S+): rebooting", output) in [["257", *batch, "65", "256"] for batch in batches], output
    assert [row["restarts"] for row in cluster.status()["nodes"]] == [0, 1, 1, 1, 1, 1]
    assert "drained" not in shell(cluster, "nodes") and shell(cluster, "cat /data/file", 5) == "kept\n"


def test_all_nodes_power_off(cluster):
    cluster.type(6, "poweroff --all\n")
    cluster.wait_until(lambda: all(row.get("why") == "powered itself off" for row in cluster.status()["nodes"]),
                       "all are off", HANG_S)
