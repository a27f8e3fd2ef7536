"""Processes on the nodes 1, 65, 256 and 1000."""
import re
import subprocess
from pathlib import Path

from clusters import booted
from limits import HANG_S
from sdk_build import image_with

FIRST_PIDS = {1: 10_000_000, 65: 10_625_000, 256: 641_875_000, 1000: 409_375_000}
MACHINES = {1: 1, 65: 2, 256: 3, 1000: 4}


def say(cluster, node, command, status=0):
    result = cluster.exec(MACHINES[node], command, HANG_S)
    assert result.status == status, result
    return result.text


def await_text(cluster, node, command, pattern):
    return cluster.wait_until(lambda: re.search(pattern, cluster.exec(MACHINES[node], command, HANG_S).text, re.M),
                              pattern, HANG_S)


def start_sleeper(cluster, node):
    say(cluster, node, "rm -f /tmp/pid")
    cluster.type(MACHINES[node], "own_pids --child >/tmp/pid\r")
    return int(await_text(cluster, node, "cat /tmp/pid", r"^(\d+) ")[1])


def await_end(cluster, node, pid):
    await_text(cluster, node, f"kill -0 {pid}", "No such process")


def test_parents_and_children_agree(numbered):
    for node, first in FIRST_PIDS.items():
        rows = re.findall(r"(-?\d+) (\w+)$", say(numbered, 1, f"on {node} own_pids"), re.M)
        assert len(rows) == 4 and all(0 < int(pid) - first < 625_000 and host == f"node{node}" for pid, host in rows), rows


def test_kill_reaches_only_the_named_node(numbered):
    for node, sender in ((65, 1), (1, 65), (1000, 256)):
        pid = start_sleeper(numbered, node)
        same_serial_on_129 = 11_250_000 + pid - FIRST_PIDS[node]
        assert "No such process" in say(numbered, sender, f"kill {same_serial_on_129}", status=1)
        say(numbered, sender, f"kill -0 {pid} && kill -- -{pid}")
        await_end(numbered, sender, pid)


def test_commands_take_both_kinds_of_id(numbered):
    for by_pid in (False, True):
        pid = start_sleeper(numbered, 1000)
        name = f"1000.{pid - FIRST_PIDS[1000]}"
        assert re.search(rf"^{name} .* own_pids +running$", say(numbered, 65, "ps"), re.M)
        say(numbered, 65, f"/bin/kill {pid if by_pid else name}")
        await_end(numbered, 65, pid)
    assert "no such process" in say(numbered, 1, "kill 1000.625100", status=1)


def test_job_control_crosses_high_nodes(numbered):
    assert "1 passed" in say(numbered, 256, "sh -c 'export TEST_NODE=1000; test_process job_control_and_hangup'")


def test_a_restarted_server_knows_its_processes(numbered):
    pid = start_sleeper(numbered, 256)
    say(numbered, 256, "service stop process")
    await_text(numbered, 1, "on 256 own_pids", "^executed ")
    say(numbered, 1, f"kill {pid}")
    await_end(numbered, 1, pid)


def test_linux_programs_trace_each_other(tmp_path):
    """The checks use ptrace, /proc and the ids of threads."""
    program, sources = tmp_path / "tracing-checks", (Path(__file__).parents[1] / "debugging").glob("tracing_*.c")
    subprocess.run(["gcc", "-static", "-s", "-pthread", *sources, "-o", program], check=True)
    with booted("test_high_pids", 2, numbers=[1, 1000], smp="2", build=image_with(tmp_path, [program])) as cluster:
        said = cluster.exec(2, "cd /tmp; tracing-checks", HANG_S).text
        assert re.fullmatch(r"[1-9]\d* tests, 0 failed\n", said), said
