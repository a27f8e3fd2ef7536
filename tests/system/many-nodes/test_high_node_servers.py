"""Events, clocks, last lines, files and a shutdown on the nodes 1, 65 and 1000."""
import re

import pytest

from clusters import booted
from job_cluster import Shell
from limits import HANG_S

MACHINES = (1, 2, 3)


@pytest.fixture(scope="module")
def sh():
    with booted("test_high_node_servers", 3, numbers=[1, 65, 1000]) as cluster:
        yield Shell(cluster)


def await_text(sh, command, pattern, machine=1):
    sh.until(lambda: re.search(pattern, sh.cluster.exec(machine, command, HANG_S).text, re.M), pattern)


def test_a_file_that_is_open_on_a_high_node_outlives_its_name(sh):
    await_text(sh, "seq 100000 >/data/shared && echo written", "^written")
    assert sh("exec 3</data/shared; on 1 sh -c 'rm /data/shared; fs scrub'; tail -n 1 <&3", 3).endswith("100000\n")


def test_the_shell_completes_high_numbers(sh):
    since = sh.cluster.position(2)
    sh.cluster.type(2, "on 10\thostname\r")
    sh.cluster.expect(2, r"node1000\r?\nnode65\$", since=since, limit=HANG_S)


def test_the_date_reaches_all_nodes(sh):
    sh("date -s '2031-01-01 12:00:00'", 3)
    for machine in MACHINES:
        await_text(sh, "date", "2031", machine)


def test_a_lost_node_leaves_an_event_and_its_last_lines(sh):
    await_text(sh, "events --node 1000", "node1000 joined")
    await_text(sh, "nodes", r"^voters: 3, 3 up")
    sh.cluster.kill(3)
    await_text(sh, "events --node 1000", "node1000 is down or cut off")
    await_text(sh, "log --last --node 1000", "clock: set forward")
    sh.cluster.power_on(3)
    await_text(sh, "events --node 1000", "node1000 has booted and joined again")


def test_all_nodes_stop_together(sh):
    sh.cluster.wait_quorum(MACHINES, HANG_S)
    sh.cluster.type(2, "poweroff --all\r")
    sh.until(lambda: all(row["why"] == "powered itself off" for row in sh.cluster.status()["nodes"]), "all are off")
    for machine in MACHINES:
        sh.cluster.power_on(machine)
    sh.cluster.wait_quorum(MACHINES, HANG_S)
    assert {event["node"] for event in sh.json("events") if event["kind"] == "power"} == {1, 65, 1000}
