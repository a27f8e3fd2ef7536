"""Movable tasks when nodes are lost and checkpoints are damaged. The tests share one cluster."""
import pytest

from job_cluster import NODES, booted
from movable import (await_boot, await_checkpoints, await_moves, await_output, finish, folder_of, row, start, stop_all,
                     waiting, without)


@pytest.fixture(scope="module")
def shared():
    with booted("test_checkpoints") as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def start_counter(sh, name, node, interval="2s"):
    loop = f"i=0; until [ -e /data/{name}.stop ]; do i=$((i+1)); echo $i; echo $i >&3; echo $i >> /data/{name}.b; sleep 0.2; done"
    start(sh, name, f"'exec 3>> /data/{name}.a; {loop}'", f"--checkpoint {interval}", node)


def check_counter(sh, name):
    output = finish(sh, name)
    assert output.split() == [str(n + 1) for n in range(output.count("\n"))]
    assert sh(f"cat /data/{name}.a") == output and sh(f"cat /data/{name}.b") == output
    assert sh(f"job logs --all {name}") == output


def start_maker(sh):
    """After its checkpoint it creates a file that a consumer takes, and fails to create two names."""
    make = "cd /data/made; echo one > taken; echo two > kept; mkdir claim; mv none empty; mkdir own && echo made"
    start(sh, "maker", f"'echo ready; {waiting('make')}; {make}; {waiting('maker')}'", "--checkpoint 1h", 1)
    sh("mkdir -p /data/made/claim; job move maker 3; touch /data/make.stop")
    await_output(sh, "maker", "made\n")
    sh("cd /data/made; mv taken inbox; touch empty; rm /data/make.stop")


def start_overwriter(sh):
    command = f"'echo ready; {waiting('overwrite')}; echo new > /data/old; echo written; {waiting('again')}'"
    start(sh, "again", command, "--checkpoint 1h", 1)
    sh("echo old > /data/old; job move again 3; touch /data/overwrite.stop")
    await_output(sh, "again", "written")


def test_tasks_of_a_lost_node_continue_or_say_why_not(sh):
    start_maker(sh)
    start_overwriter(sh)
    sh("echo older > /data/young")
    start(sh, "young", f"'echo once >> /data/young; mkdir /data/young.d && echo ready; {waiting('young')}'",
          "--checkpoint 1h --node 3")
    start_counter(sh, "early", 1, "1h")
    sh("job move early 3")
    start_counter(sh, "lost", 3)
    await_checkpoints(sh, "lost", 2)
    assert len(sh(f"ls {folder_of(sh, 'lost')} | grep image").split()) <= 4
    moves = {name: row(sh, name)["moves"] for name in ("lost", "early", "maker")}
    with without(sh, 3):
        for name, count in moves.items():
            await_moves(sh, name, count + 1)
        check_counter(sh, "lost")
        check_counter(sh, "early")
        assert sh("cd /data/made; ls; cat inbox").split() == ["claim", "empty", "inbox", "one"]
        await_output(sh, "again", "Its checkpoint cannot be used: it has truncated /data/old")
    await_output(sh, "young", "lost before its first checkpoint\nready")
    assert sh("cat /data/young") == "older\nonce\n"


def test_a_paused_node_leaves_no_second_copy(sh):
    start_counter(sh, "paused", 2)
    await_checkpoints(sh, "paused", 1)
    moves = row(sh, "paused")["moves"]
    sh.cluster.pause(2)
    try:
        await_moves(sh, "paused", moves + 1)
    finally:
        sh.cluster.resume(2)
    await_boot(sh, [2])
    check_counter(sh, "paused")


def test_a_damaged_checkpoint_gives_way_to_the_one_before(sh):
    start(sh, "damaged", "traveller /data/damaged.stop", "--checkpoint 1s")
    await_checkpoints(sh, "damaged", 2)
    sh("job suspend damaged")
    sh(f"echo damage > $(ls {folder_of(sh, 'damaged')}/*.image | tail -n 1)")
    sh("job resume damaged")
    await_moves(sh, "damaged", 1)
    assert finish(sh, "damaged") == "ready\nintact\n"


@pytest.mark.parametrize("name, damage", [("short", "echo damage > $f"),
                                          ("changed", "dd if=/dev/urandom of=$f bs=1k seek=20 count=1 conv=notrunc")])
def test_a_task_whose_only_checkpoint_is_damaged_fails(sh, name, damage):
    start(sh, name, f"'echo ready; {waiting(name)}'")
    sh(f"job suspend {name}; f=$(ls {folder_of(sh, name)}/*.pages); {damage}; job resume {name}")
    sh(f"job wait {name}", status=1)
    assert "cannot continue from its checkpoint" in sh(f"job logs {name}")


def test_tasks_continue_after_the_cluster_has_lost_power(sh):
    start(sh, "saved", "traveller /data/saved.stop", "--checkpoint 1s")
    start(sh, "asleep", f"'echo ready; {waiting('asleep')}; echo done'")
    sh("job suspend asleep")
    await_checkpoints(sh, "saved", 1)
    for node in NODES:
        sh.cluster.kill(node)
    for node in NODES:
        sh.cluster.restart(node)
    await_boot(sh, NODES)
    await_moves(sh, "saved", 1)
    sh("job resume asleep")
    assert (finish(sh, "saved"), finish(sh, "asleep")) == ("ready\nintact\n", "ready\ndone\n")
