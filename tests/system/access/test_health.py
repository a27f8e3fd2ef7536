"""What `nodes`, /healthz, the metrics and the alert rules say about faults."""
import json
import re

import pytest
import yaml
from prometheus_client.parser import text_string_to_metric_families

from access_clients import HANG_S, TOP, Api, ok, promtool, run, shell
from clusters import booted

RULES = TOP / "docs/operations/alerts.yml"
ONLY_WITH_A_BOND = {"shoal_bond_links_up"}  # test_bonds.py looks for these


@pytest.fixture(scope="module")
def cluster():
    """The tests run in order, and the last one leaves a single node."""
    with booted("test_health", 3, conf=[(0, "lease_ms = 4000"), (1, "node = web"), (2, "node = web")]) as started:
        shell(started, "echo x >/data/file")
        yield started


def firing(api, folder):
    """The alerts that Prometheus raises if a node's metrics stay as they are now."""
    series = [{"series": sample.name + "{" + ",".join(f'{key}="{value}"' for key, value in sample.labels.items()) + "}",
               "values": f"{sample.value:f}+0x10"}
              for family in text_string_to_metric_families(api("GET", "/metrics")) for sample in family.samples]
    absent = set(re.findall(r"shoal_\w+", RULES.read_text())) - {row["series"].partition("{")[0] for row in series}
    assert absent == ONLY_WITH_A_BOND
    nothing_fires = {"expr": 'ALERTS{alertstate="firing",alertname!="ShoalClockOffset"}', "eval_time": "9m", "exp_samples": []}
    (folder / "test.yml").write_text(yaml.safe_dump(
        {"rule_files": [str(RULES)], "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [nothing_fires]}]}))
    done = run(promtool(), "test", "rules", folder / "test.yml")
    alerts = set(re.findall(r'alertname="(\w+)"', (done.stdout + done.stderr).decode()))
    assert bool(done.returncode) == bool(alerts), done
    return alerts


def await_health(cluster, api, status, text):
    cluster.wait_until(lambda: api.request("GET", "/healthz") == (status, text + "\n"), f"/healthz says {text}", HANG_S)


def await_note(cluster, node, text):
    cluster.wait_until(lambda: text in json.loads(shell(cluster, "nodes --json"))[node - 1]["note"], f"the note {text}", HANG_S)


def await_event(cluster, pattern):
    cluster.wait_until(lambda: re.search(pattern, shell(cluster, "events")), f"the event {pattern}", HANG_S)


def test_alerts_for_clocks_and_capacity():
    ok(run(promtool(), "test", "rules", TOP / "tests/system/access/alerts_test.yml"))


def test_a_duplicate_name_is_refused(cluster):
    nodes = json.loads(shell(cluster, "nodes --json"))[:2]
    assert sorted((node["name"] == "web", node["note"]) for node in nodes) == [
        (False, "refused a duplicate name: web"), (True, "")]


def test_a_failing_disk(cluster, tmp_path):
    well, sick = Api(cluster, 1), Api(cluster, 3)
    cluster.wait_until(lambda: well("GET", "/v1/fs")["health"] == "healthy", "/data is healthy", HANG_S)
    assert sick("GET", "/healthz") == "ok\n" and firing(well, tmp_path) == set()
    cluster.disk("fail", 3, kind="write")
    await_health(cluster, sick, 503, "the log disk fails")
    await_note(cluster, 3, "its log disk fails")
    refused = cluster.exec(3, "timeout 20 put a 1", limit=HANG_S)
    assert refused.status == 1 and re.search("log (disk|server)", refused.text), refused
    assert {"shoal_raft_can_commit 0", "shoal_raft_log_failing 1"} <= set(sick("GET", "/metrics").splitlines())
    await_health(cluster, well, 200, "ok")
    assert "ShoalLogDiskFailing" in firing(well, tmp_path)
    await_event(cluster, "disk +3 .*fails")
    cluster.disk("heal", 3)
    await_health(cluster, sick, 200, "ok")
    shell(cluster, "put a 1", 3)
    await_event(cluster, "disk +3 .*works again")
    await_event(cluster, r"disk +3 .*refused requests for [\d.]+ s")


def change_votes(cluster, action):
    for node in (2, 3):
        cluster.wait_until(lambda n=node: cluster.exec(1, f"nodes {action} {n}", limit=HANG_S).status == 0, action, HANG_S)


def test_data_without_a_quorum(cluster, tmp_path):
    """As the only voter, node 1 can commit without the others, but cannot serve /data."""
    change_votes(cluster, "demote")
    cluster.cut(1, 2)
    cluster.cut(1, 3)
    try:
        await_note(cluster, 1, "cannot serve /data")
        api = Api(cluster, 1)
        await_health(cluster, api, 503, "/data is unavailable")
        assert {"ShoalDataUnavailable", "ShoalNodeDown"} <= firing(api, tmp_path)
    finally:
        cluster.heal()
        change_votes(cluster, "promote")


def test_a_recovery_stops_the_old_majority(cluster):
    name = cluster.status()["name"]
    cluster.cut(1, 2)
    cluster.cut(1, 3)
    cluster.wait_until(lambda: cluster.exec(2, "put old 1", limit=HANG_S).status == 0, "the majority goes on", HANG_S)
    shell(cluster, "run --job --node 2 --restart always sleep 9876", 2)
    cluster.wait_until(lambda: "sleep" in cluster.exec(2, "ps", limit=HANG_S).text, "the service runs", HANG_S)
    recover = f"raft recover --yes-lose-data {name}"
    cluster.wait_until(lambda: cluster.exec(1, recover, limit=HANG_S).status == 0, "node 1 is recovered", HANG_S)
    cluster.heal()
    for node in (2, 3):
        cluster.wait_until(lambda n=node: "superseded" in cluster.exec(n, "raft --json", limit=HANG_S).text, "it stops", HANG_S)
        assert "out of service" in cluster.exec(node, "put old 2", limit=HANG_S).text
    cluster.wait_until(lambda: "sleep" not in cluster.exec(2, "ps", limit=HANG_S).text, "the service has ended", HANG_S)
    assert "raft wipe" in ok(cluster.ssh(2, "nodes"))
