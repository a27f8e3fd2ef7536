"""`hw test` on a healthy machine, and on the same one with faults."""
import json
import re

from shoalmachines.matrix import HANG_S, say, until


def test_the_report_passes_a_good_machine_and_names_faults(start):
    cluster = start(nodes=1, smp="2")
    cluster.wait_quorum((1,), HANG_S)
    until(cluster, 1, "put before test && echo stored", "stored")
    text = say(cluster, 1, "hw test")
    print(text)
    assert re.findall(r"^(\w+) +passed ", text, re.M) == ["cpus", "clocks", "memory", "disk0", "network"]
    assert re.findall(r"^(\w+) +[1-9]\d* (\S+)\s*$", text.partition("MEASUREMENT")[2], re.M) == [
        ("clock_slowest", "MHz"), ("clock_fastest", "MHz"), ("ipc_round_trip", "cycles"), ("memory_copy", "MB/s"),
        ("disk0_flush", "us")]
    assert "2 of 2 ran" in text and "2000 echoes with the gateway" in text and "virtio_net0" in text
    assert not re.search(r"52:54|10\.0\.0\.|shoal-log", text)
    assert say(cluster, 1, "get before").strip() == "test"
    assert cluster.exec(1, "hw test 1 2").status == 2

    cluster.disk("fail", 1, kind="flush")
    cluster.cut(0, 1)
    result = cluster.exec(1, "hw test --json 2>/dev/null", limit=HANG_S)
    results = {row["check"]: row["result"] for row in json.loads(result.text)["checks"]}
    assert result.status == 1
    assert results == {"cpus": "passed", "clocks": "passed", "memory": "passed", "disk0": "failed", "network": "failed"}
    assert [row["name"] for row in json.loads(result.text)["measurements"] if row["value"] > 0] == [
        "clock_slowest", "clock_fastest", "ipc_round_trip", "memory_copy"]
    assert "the flush after a read at 0% failed" in result.text


def failures(cluster):
    result = cluster.exec(1, "hw test --json 2>/dev/null", limit=HANG_S)
    assert result.status == 1
    return {row["check"]: row["detail"] for row in json.loads(result.text)["checks"] if row["result"] == "failed"}


def test_a_wrong_mtu_an_unused_driver_a_stalled_disk_and_a_cut_cable(start):
    conf = [(0, "mtu = 9000"), (1, "watchdog = ipmi"), *((node, f"address = 10.0.0.{node}/24") for node in (1, 2))]
    cluster = start(nodes=2, mtu=1500, conf=conf)
    cluster.wait_quorum((1, 2), HANG_S)
    until(cluster, 1, "nodes | grep -c durable", "^2$")
    assert failures(cluster) == {
        "drivers": "watchdog0: unused: cannot reset this machine if it hangs: it has no IPMI KCS watchdog",
        "network": "another node answers small packets but none of 9000 bytes; it or a switch has a lower MTU"}
    cluster.cut(1, 2)
    cluster.disk("stall", 1)
    found = failures(cluster)
    assert "no answer in 20 s" in found["disk0"] and "no other node is reachable" in found["network"]
