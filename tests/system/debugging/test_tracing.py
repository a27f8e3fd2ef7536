"""Reading and tracing another process: what the manual pages promise, and who is refused."""
import contextlib
import re
import subprocess
from pathlib import Path

import pytest

from access_clients import Visitor, ok
from clusters import booted
from limits import HANG_S
from sdk_build import image_with

ROUTES = ["readv", "writev", "mem", "auxv", "attach", "poke", "watch", "detach", "seize"]


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    path = tmp_path_factory.mktemp("tracing") / "tracing-checks"
    subprocess.run(["gcc", "-static", "-s", "-pthread", *Path(__file__).parent.glob("tracing_*.c"), "-o", path], check=True)
    return path


@pytest.fixture(scope="module")
def cluster(program):
    with booted("test_tracing", 2, smp="2", direct=True, build=image_with(program.parent, [program])) as running:
        yield running


@pytest.fixture(scope="module")
def people(cluster, tmp_path_factory):
    roles = {"alice": "account", "bob": "account", "guest": "user", "boss": "admin"}
    visitors = {name: Visitor(cluster, tmp_path_factory.mktemp(name)) for name in roles}
    for name, role in roles.items():
        ok(cluster.ssh(1, f"access add-key {name} --role {role}", visitors[name].public))
    return visitors


@contextlib.contextmanager
def holding(person, command):
    """Runs a command, and yields its first line."""
    with subprocess.Popen([*map(str, person.ssh), command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as ssh:
        try:
            yield ssh.stdout.readline().strip()
        finally:
            ssh.kill()


def test_the_checks_pass_on_linux(program):
    subprocess.run([program], cwd=program.parent, check=True, timeout=HANG_S)


@pytest.mark.parametrize("name", ["boss", "alice", "guest"])
def test_the_checks_pass_on_shoal(people, name):
    said = people[name]("tracing-checks").stdout.decode()
    assert re.fullmatch(r"[1-9]\d* tests, 0 failed\n", said), said


@pytest.mark.parametrize("owner, owners_way, caller, callers_way, is_allowed", [
    ("alice", "", "alice", "", True),
    ("alice", "", "boss", "", True),
    ("alice", "", "bob", "", False),
    ("alice", "", "guest", "", False),
    ("boss", "", "alice", "", False),
    ("guest", "", "guest", "", False),
    ("alice", "on 2", "alice", "on 2", True),
    ("alice", "on 2", "bob", "on 2", False),
    ("alice", "", "alice", "allow --", False),
    ("alice", "", "alice", "allow read --", False),
    ("alice", "allow read --", "alice", "", True),
    ("alice", "allow read --under a/b --", "alice", "allow read --under a --", True),
    ("alice", "allow read --under a --", "alice", "allow read --under a/b --", False),
    ("alice", "", "boss", "allow admin --", False),
    ("boss", "", "boss", "on 2 on 1", False),  # only the login can reach the supervisor
])
def test_a_caller_needs_all_rights_of_the_process(people, owner, owners_way, caller, callers_way, is_allowed):
    with holding(people[owner], f"{owners_way} tracing-checks --hold") as pid:
        assert ok(people[caller](f"{callers_way} tracing-checks --try {pid}")).split() == (ROUTES if is_allowed else [])


def test_only_an_admin_reaches_a_process_that_is_not_dumpable(people):
    with holding(people["alice"], "tracing-checks --hold secret") as pid:
        assert ok(people["alice"](f"tracing-checks --try {pid}")) == ""
        assert ok(people["boss"](f"tracing-checks --try {pid}")).split() == ROUTES


def test_nobody_reaches_a_server_or_an_sdk_program(people):
    assert ok(people["boss"]("tracing-checks --try 1 && tracing-checks --try $$ && true")) == ""


def test_a_trace_ends_when_the_tracee_has_more_rights_than_its_tracer(people):
    assert ok(people["boss"]("tracing-checks --lose-rights")) == ""


def test_a_program_has_the_right_result_wherever_its_debugger_is_killed(people):
    assert ok(people["alice"]("tracing-checks --kill-debuggers")) == "done\n"


def test_watchpoints_work_with_isolated_page_tables(program, tmp_path):
    with booted("test_tracing_isolated", 1, smp="2", direct=True, conf=[(0, "mitigations = all")],
                build=image_with(tmp_path, [program])) as isolated:
        assert ok(isolated.ssh(1, "tracing-checks watchpoints")) == "1 tests, 0 failed\n"


def test_a_traced_task_moves_only_after_its_tracer_has_ended(cluster, people):
    alice = people["alice"]
    ok(alice("run --job --name traced --movable tracing-checks --await /data/traced.stop"))
    cluster.wait_until(lambda: ok(alice("job logs traced")), "the task to begin", HANG_S)
    pid = int(ok(alice("job logs traced")))
    node = pid // 10_000_000
    for _ in "at home", "after a move":
        with holding(alice, f"on {node} tracing-checks --stop {pid}") as said:
            assert said == "stopped"
            assert "is being traced" in alice(f"job move traced {3 - node}").stderr.decode()
        node = 3 - node
        cluster.wait_until(lambda to=node: alice(f"job move traced {to}").returncode == 0, "the move", HANG_S)
        pid = node * 10_000_000 + int(re.findall(rf"{node}\.(\d+) .*tracing-checks", ok(alice(f"on {node} ps")))[-1])
    ok(alice("touch /data/traced.stop; job wait traced"))


def test_a_restart_of_the_process_server_frees_the_tracee(cluster, people):
    start = "setsid nohup tracing-checks {} > /tmp/{} 2>&1 &"

    def line_of(name):
        cluster.wait_until(lambda: cluster.ssh(1, f"cat /tmp/{name}").stdout, f"the {name} to begin", HANG_S)
        return ok(cluster.ssh(1, f"cat /tmp/{name}")).strip()
    ok(people["alice"](start.format("--await /tmp/freed", "tracee")))
    ok(people["alice"](start.format(f"--stop {line_of('tracee')}", "tracer")))
    assert line_of("tracer") == "stopped"
    ok(people["alice"]("touch /tmp/freed"))
    ok(people["alice"]("test -e /tmp/freed"))
    cluster.exec(1, "service stop process", HANG_S)
    cluster.wait_until(lambda: cluster.ssh(1, "test ! -e /tmp/freed").returncode == 0, "the tracee to continue", HANG_S)
