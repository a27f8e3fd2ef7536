"""Jobs whose members talk TCP and write to /data are saved together, and go back together. The tests share one cluster."""
import pytest

from job_cluster import booted
from members import Run
from movable import reboot, row, stop_all, without

RING = "srun ring $1 $(scontrol show hostnames)"


@pytest.fixture(scope="module")
def shared():
    with booted("test_saved_jobs") as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def start(sh, nodes, protection):
    run = Run(sh, RING, f"-N{nodes}", "--cpu 0.5", protection)
    run.await_steps()
    return run


@pytest.mark.parametrize("protection", ["--movable", "--checkpoint 2s"])
def test_a_job_is_suspended_drained_preempted_and_meets_a_window(sh, protection):
    run = start(sh, 2, protection)
    run.suspend()
    run.resume()
    run.drain_a_node()
    run.be_preempted()
    run.meet_a_maintenance_window()
    run.finish_like_an_undisturbed_run()


def test_a_job_goes_back_after_power_cuts(sh):
    run = start(sh, 3, "--checkpoint 2s")
    run.await_checkpoints(2)
    run.lose_a_node()
    run.await_checkpoints(1)
    run.lose_power()
    run.await_checkpoints(3)
    assert len(run.checkpoint_files(1, ".image")) <= 4, "old checkpoints are collected"
    run.finish_like_an_undisturbed_run()


def test_a_job_without_a_checkpoint_goes_back_to_its_start(sh):
    """Until the next attempt has begun, `job logs` may report that the lost node's output is missing, with status 1."""
    run = start(sh, 2, "--checkpoint 1h")
    with without(sh, run.victim()):
        run.until(lambda: "starts from the beginning" in sh(f"job logs {run.job}; true"), "the job starts again")
        run.await_steps()
        assert "starts from the beginning" in sh(f"job logs {run.job}")
    run.finish_like_an_undisturbed_run()


@pytest.mark.parametrize(("rank", "suffix"), [(1, ".image"), (0, ".manifest")])
def test_one_damaged_file_sends_all_members_to_the_previous_checkpoint(sh, rank, suffix):
    run = start(sh, 2, "--checkpoint 1s")
    run.await_checkpoints(1)
    run.suspend()
    sh(f"echo damaged > {run.checkpoint_files(rank, suffix)[-1]}")
    run.resume()
    run.finish_like_an_undisturbed_run()


def test_a_reboot_saves_the_whole_job(sh):
    run = start(sh, 3, "--movable")
    with run.continuing():
        reboot(sh, 3)
    run.finish_like_an_undisturbed_run()


def test_an_obstacle_on_one_node_keeps_all_members_running(sh):
    holder = ("srun sh -c '[ $SLURM_PROCID = 0 ] || "
              "lock members/held -- sh -c \"touch held; while [ -e held ]; do sleep 0.2; done\"'")
    run = Run(sh, f"{holder}\n{RING}", "-N2", "--cpu 0.5", "--movable")
    run.until(lambda: "held" in sh(f"ls {run.folder}"), "member 1 has the lock")
    assert "cluster" in sh(f"job suspend {run.job}", status=1)
    assert not row(sh, run.job)["checkpoints"]
    sh(f"job resume {run.job}; rm {run.folder}/held")
    run.await_steps()
    run.suspend()
    run.resume()


def test_a_foreign_write_loses_the_attempt_and_leaves_the_files(sh):
    run = start(sh, 2, "--checkpoint 1h")
    run.suspend()
    size = f"wc -c < {run.folder}/trace.1"
    saved = int(sh(size))
    run.resume()
    run.until(lambda: int(sh(size)) > saved, "an append of member 1 has reached /data, and so outlasts its node")
    sh(f"echo other >> {run.folder}/trace.1")
    lines = run.lines()
    with without(sh, run.victim()):
        sh(f"job wait {run.job}", status=1)
    assert "another program" in sh(f"job why {run.job}")
    assert "other" in sh(f"cat {run.folder}/trace.1").split() and run.lines() >= lines
