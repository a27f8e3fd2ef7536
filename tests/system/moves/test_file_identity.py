"""A task's files keep their numbers, link counts, times and order wherever it continues."""
import subprocess

import pytest

from access_clients import Visitor, ok
from images import add_image
from job_cluster import booted
from movable import await_checkpoints, await_moves, await_output, finish, move_on, row, start, stop_all, waiting, without
from shoalcluster.paths import TOP


@pytest.fixture(scope="module")
def shared():
    with booted("test_file_identity", mem=256) as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def test_a_copy_that_has_stayed_gives_up_its_number(sh):
    number = "stat -c %i /tmp/shared"
    home = start(sh, "visitor", f"'echo a > /tmp/shared; echo ready; {number}; {waiting('visitor')}; {number}'")
    before = sh(f"cat /tmp/shared > /dev/null; {number}", home)
    move_on(sh, "visitor")
    assert sh("mv /tmp/shared /tmp/stayed; stat -c %i /tmp/stayed", home) == before
    sh(f"job move visitor {home}")
    assert sh("stat -c %i /tmp/stayed", home) != before
    assert finish(sh, "visitor") == "ready\n" + 2 * before


def test_files_keep_their_identity_in_a_move_a_suspension_and_a_loss(sh, tmp_path):
    """The tasks meet on one node, where names that they have made on different nodes share places in /tmp."""
    root = tmp_path / "root"
    (root / "bin").mkdir(parents=True)
    subprocess.run(["gcc", "-static", "-s", f"{TOP}/tests/guest/identity.c", "-o", root / "bin/identity"], check=True)
    add_image(sh.cluster, "identity", root)
    alice = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key alice --role account", alice.public))
    sh("mkdir /tmp/inputs; seq 9000 > /tmp/inputs/identity-input")
    tasks = {"first": "identity /data/first.stop",
             "second": "--directory scratch --file /tmp/inputs/identity-input identity /data/second.stop identity-input",
             "layered": "--image identity /bin/identity /data/layered.stop / /tmp /bin /bin/identity /etc /etc/hosts"}
    for name, command in tasks.items():
        ok(alice(f"run --job --name {name} --checkpoint 5s {command}"))
        await_output(sh, name, "\n")
        assert sh(f"job logs {name}") == "ready\n"
    for name in tasks:
        move_on(sh, name)
        sh(f"job suspend {name}; job resume {name}")
        await_moves(sh, name, 2)
        sh(f"job move {name} 3")
    for name in tasks:
        await_checkpoints(sh, name, 1)
    moves = {name: row(sh, name)["moves"] for name in tasks}
    assert [sh.running(name, 1) for name in tasks] == [[3]] * len(tasks)
    with without(sh, 3):
        for name in tasks:
            await_moves(sh, name, moves[name] + 1)
    for name in tasks:
        assert finish(sh, name) == "ready\nintact\n"
