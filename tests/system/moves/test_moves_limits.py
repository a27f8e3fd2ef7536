"""Movable tasks on unlike nodes with small disks: node 2 has less memory than node 1, and node 3 an older CPU."""
import pytest

from access_clients import Api
from job_cluster import booted
from movable import CHECKPOINTS, await_checkpoints, await_moves, await_output, finish, row, start, stop_all, waiting


@pytest.fixture(scope="module")
def shared():
    with booted("test_moves_limits", disk_size=64 << 20, node_settings={"1": {"mem": 256}, "3": {"cpu": "Nehalem"}}) as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def free_kib(sh):
    return int(sh("df /data").splitlines()[1].split()[3])


def start_on_1(sh, name, command, flags="--movable"):
    sh("nodes drain --keep-data 2; nodes drain --keep-data 3")
    assert start(sh, name, command, flags) == 1
    sh("nodes undrain 2; nodes undrain 3")


def check_overdue(sh, name):
    sh.until(lambda: "[checkpoint overdue]" in sh(f"job list --name {name}"), "the list shows it")
    assert sh.json(f"job list --name {name}")[0]["checkpoints_overdue"] == 1
    sh.until(lambda: f"({name}): the checkpoint of rank 0 is overdue" in sh("events"), "an event tells it")
    metrics = Api(sh.cluster)("GET", "/metrics")
    assert "\nshoal_checkpoints_overdue 1\n" in metrics and f'name="{name}"}} 1\n' in metrics


def check_that_node_1_stays(sh, name):
    for command, node in (("reboot 1", 2), ("poweroff", 1), ("poweroff --all", 3)):
        refusal = sh(command, node, status=1)
        assert f"({name}) cannot be saved" in refusal and "No space left" in refusal and "--force" in refusal
    sh.all_ready()
    sh("run --job --wait -n 3 --per-node 1 true")
    assert " power " not in sh("events")


def test_a_task_runs_on_while_data_is_full(sh):
    """Comes first: the space of other tests' checkpoints would return after the disk was filled."""
    more = f"{waiting('grow')}; head -c 4000000 /dev/urandom > noise; sha256sum noise; {waiting('full')}; sha256sum noise"
    start_on_1(sh, "full", f"'echo ready; {more}'", "--checkpoint 2s")
    await_checkpoints(sh, "full", 1)
    sh(f"dd if=/dev/zero of=/data/fill bs=64k count={free_kib(sh) // 64 - 32}; touch /data/grow.stop")
    await_output(sh, "full", "noise")
    sh.until(lambda: "No space left" in sh("job why full"), "a checkpoint finds no space")
    check_overdue(sh, "full")
    check_that_node_1_stays(sh, "full")
    assert sh.running("full", 1) == [1]
    sh("rm /data/fill")
    sh.until(lambda: free_kib(sh) > 8000, "the space is free")
    moves = row(sh, "full")["moves"]
    sh("job move full 2")
    await_moves(sh, "full", moves + 1)
    sh.until(lambda: "(full): no checkpoint is overdue any more" in sh("events"), "an event tells the end")
    assert "overdue" not in sh("job list")
    _, first, second = finish(sh, "full").splitlines()
    assert first == second
    sh.until(lambda: "*" in sh(f"echo {CHECKPOINTS}/*"), "all checkpoints are removed")


def test_a_task_is_never_restored_on_another_kind_of_cpu(sh):
    start_on_1(sh, "vectors", "traveller /data/vectors.stop")
    assert "other CPU features" in sh("job move vectors 3", status=1)
    sh("nodes drain --keep-data 2; nodes drain --keep-data --wait 1")
    assert "other CPU features" in sh("job why vectors")
    sh("nodes undrain 1; nodes undrain 2")
    assert finish(sh, "vectors") == "ready\nintact\n"


def test_a_task_that_does_not_fit_returns_and_harms_nobody(sh):
    start_on_1(sh, "large", f"'echo ready; hog memory 130 9999 & {waiting('large')}; kill $! && echo done'")
    sh(f"run --job --name neighbour --node 2 'echo ready; {waiting('neighbour')}; echo done'")
    await_output(sh, "neighbour", "ready")
    sh.until(lambda: sh("job logs large") != "ready\n", "it has its memory")
    before = sh("job logs large")
    refusal = sh("job move large 2", status=1)  # by the scheduler if it has measured the task, else by node 2
    assert "memory" in refusal or "node 2 could not take it" in refusal
    assert sh.running("large", 1) == [1]
    assert (finish(sh, "large"), finish(sh, "neighbour")) == (before + "done\n", "ready\ndone\n")


def test_a_task_that_is_crowded_out_continues_from_its_checkpoint(sh):
    command = f"'echo ready; echo once >> /data/once; hog memory 45 9999 & {waiting('evicted')}; kill $!'"
    start(sh, "evicted", command, "--node 2 --checkpoint 1s")
    await_output(sh, "evicted", "full")
    await_checkpoints(sh, "evicted", 2)
    sh("run --job --wait --node 2 hog memory 40 0")
    await_moves(sh, "evicted", 1)
    assert finish(sh, "evicted") == "ready\nfull\n" and sh("cat /data/once") == "once\n"


def test_a_task_that_is_crowded_out_before_a_checkpoint_writes_once(sh):
    command = f"'echo ready; echo once >> /data/young; hog memory 45 9999 & {waiting('young')}; kill $!'"
    start(sh, "young", command, "--node 2 --checkpoint 1h")
    await_output(sh, "young", "full")
    sh("run --job --wait --node 2 hog memory 40 0")
    await_output(sh, "young", "ran out of memory before its first checkpoint\nready")
    finish(sh, "young")
    assert sh("cat /data/young") == "once\n"
