"""One account uses up a resource of a node, while a colleague and an admin go on working."""
import contextlib
import json
import subprocess

import pytest

from access_clients import HANG_S, TOP, Visitor, ok, run, shell
from clusters import booted

ENDLESS = 10**9
SUBMIT = "sbatch --wait -o /dev/null --wrap true"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    program = tmp_path_factory.mktemp("hoard") / "hoard"
    ok(run("musl-gcc", "-static", "-s", TOP / "tests/system/access/hoard.c", "-o", program))
    with booted("test_shares", 1, mem=512) as started:  # for thousands of threads that wait
        started.copy_in(1, program, "/tmp/hoard")
        shell(started, "chmod 755 /tmp/hoard")
        yield started


def invite(cluster, folders, name):
    visitor = Visitor(cluster, folders.mktemp(name))
    ok(cluster.ssh(1, f"access add-key {name} --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "alice")


@pytest.fixture(scope="module")
def bob(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "bob")


def until(cluster, condition):
    shell(cluster, f"until {condition}; do sleep 1; done")


def await_event(cluster, resource):
    until(cluster, f"events | grep -q 'account alice has used up its share of {resource}'")


@contextlib.contextmanager
def started(visitor, command):
    """Gives the first line of a command that runs until its input ends."""
    with subprocess.Popen([*map(str, visitor.ssh), command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as client:
        try:
            yield client.stdout.readline().decode().strip()
            client.communicate(timeout=HANG_S)
        finally:
            client.kill()


def test_a_full_tmp_stops_only_its_owner(cluster, alice, bob):
    assert b"No space" in alice("cat /dev/zero >/tmp/alices").stderr
    ok(bob(SUBMIT))
    shell(cluster, SUBMIT)
    await_event(cluster, "/tmp")
    assert "cannot start" not in shell(cluster, "status")
    ok(alice("rm /tmp/alices && " + SUBMIT))


def test_status_shows_a_node_that_cannot_start_tasks(cluster):
    shell(cluster, "! cat /dev/zero >/tmp/admins")
    until(cluster, "status | grep -q 'node 1 cannot start tasks that have inputs: /tmp is full'")
    assert [row["node"] for row in json.loads(shell(cluster, "status --json"))["cannot_start"]] == [1]
    until(cluster, "events | grep -q 'tasks .* cannot start some tasks: /tmp is full'")
    shell(cluster, "rm /tmp/admins")
    until(cluster, "! status | grep -q 'cannot start'")


def test_status_names_the_job_whose_inputs_find_no_space(cluster, alice):
    job = ok(alice("sbatch --parsable --hold -o /dev/null --wrap true")).strip()
    alice("cat /dev/zero >/tmp/alices")
    shell(cluster, f"scontrol release {job}")
    until(cluster, f"status | grep -q 'node 1 cannot start tasks of job {job}: there is too little space in /tmp'")
    shell(cluster, f"scancel {job}; rm /tmp/alices; {SUBMIT}")
    until(cluster, "! status | grep -q 'cannot start'")


# Each amount is more than the few that are kept for every new session.
@pytest.mark.parametrize("kind, amount, resource", [
    ("names", 500, "names in /tmp"), ("files", 500, "open files"), ("pipes", 500, "pipes"), ("terminals", 12, "terminals"),
    ("processes", 30, "processes"), ("mapping", 500, None), ("buffers", 30, "buffers of pipes"),
    ("mapped-files", 300, "mapped files of /tmp"), ("pipe-waits", 300, "waits for pipes"),
    ("lock-waits", 300, "waits for file locks outside /data")])
def test_an_account_leaves_some_to_others(cluster, alice, bob, kind, amount, resource):
    take = f"/tmp/hoard {kind} {amount} </dev/null"
    with started(alice, f"/tmp/hoard {kind} {ENDLESS}") as hers:
        assert int(hers) > 5 * amount
        assert int(ok(bob(take))) == amount
        assert int(shell(cluster, take)) == amount
        ok(bob(SUBMIT))
        assert ok(alice("echo still here | cat")) == "still here\n"
    if resource:
        await_event(cluster, resource)


def test_a_mapping_leaves_space_beside_a_colleagues_files(cluster, alice, bob):
    ok(bob("dd if=/dev/zero of=/tmp/bobs bs=1M count=40"))
    with started(alice, f"/tmp/hoard mapping {ENDLESS}"):
        shell(cluster, SUBMIT)
        ok(bob(SUBMIT))
    ok(bob("rm /tmp/bobs"))


def test_commands_name_the_share_of_processes(alice):
    with started(alice, f"/tmp/hoard processes {ENDLESS}"):
        for command in "sleep 1 | " * 30 + "true", "on 1 " * 30 + "true":
            assert b"the node's processes, or your share of them, are used up" in alice(command).stderr


def test_an_account_leaves_ssh_connections_to_others(cluster, alice, bob):
    with contextlib.ExitStack() as connections:
        while (answer := connections.enter_context(started(alice, "echo in; exec cat"))) == "in":
            continue
        assert "share of this node's SSH connections" in answer
        ok(bob("true"))
        ok(cluster.ssh(1, "true"))
    ok(alice("true"))
    await_event(cluster, "SSH connections")
