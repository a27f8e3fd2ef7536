"""Steps of several tasks in movable jobs, with and without MPI."""
import subprocess
from pathlib import Path

import pytest
from access_clients import ok
from images import add_image
from job_cluster import booted
from limits import HANG_S
from movable import await_checkpoints, await_moves, row, stop_all, waiting, without
from mpi_images import PACKAGES, image_of

ALLOW_ROOT = "export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1"


@pytest.fixture(scope="module")
def sh():
    with booted("test_saved_steps", smp="2", mem=512) as shell:
        yield shell


@pytest.fixture(autouse=True)
def empty_directory(sh):
    sh("rm -rf /data/w /data/*.stop; mkdir /data/w")
    yield
    stop_all(sh)


@pytest.fixture(scope="module", params=PACKAGES)
def library(request, sh, tmp_path_factory):
    program = tmp_path_factory.mktemp("counter") / "counter"
    subprocess.run(["gcc", "-O2", Path(__file__).with_name("counter.c"), "-o", program], check=True)
    ok(sh.cluster.ssh(1, "cat >/data/counter; chmod +x /data/counter", program.read_bytes()))
    add_image(sh.cluster, request.param, image_of(request.param))
    return request.param


def submit(sh, options, *lines):
    sh.write("/tmp/job.sh", "\n".join(("#!/bin/sh", *lines)))
    return int(sh(f"cd /data/w; sbatch --parsable -o out {options} /tmp/job.sh"))


def output(sh):
    return sh("cat /data/w/out 2>/dev/null; true")


def await_text(sh, job, text, count=1):
    def is_printed():
        is_active = sh.json(f"job show {job}")["state"] in ("pending", "running")
        assert is_active or output(sh).count(text) >= count, output(sh) + sh(f"job logs --stderr {job} 2>&1; job why {job}")
        return output(sh).count(text) >= count
    sh.until(is_printed, f"{text!r} is printed {count} times")


def finish(sh, job):
    sh(f"touch /data/w.stop; job wait {job} >/dev/null || ! cat /data/w/out")
    return output(sh)


def move(sh, job):
    """The job moves between nodes 2 and 3, since the test's shell is on node 1. Under emulation, an Open MPI job can take
    over a minute to move on an idle host, so the usual limit is too short for a busy one."""
    node = 5 - sh.running(job, 1)[0]
    moved = sh.cluster.exec(1, f"job move {job} {node}", limit=3 * HANG_S)
    assert moved.status == 0, moved
    return node


def cut_power(sh, job):
    await_checkpoints(sh, job, 1)
    moves = row(sh, job)["moves"]
    with without(sh, sh.running(job, 1)[0]):
        await_moves(sh, job, moves + 1)


def assert_counted(text, ranks):
    """Every rank has printed every round once, with the right sum."""
    lines = text.splitlines()
    expected, total = [], 0
    for number in range(1, len(lines) // ranks + 1):
        total = sum((total + number * (rank + 1)) % 1000003 for rank in range(ranks))
        expected += [f"{rank} {number} {total}" for rank in range(ranks)]
    assert expected and sorted(lines, key=lambda line: line.split()[0]) == sorted(expected, key=lambda line: line.split()[0])


@pytest.mark.parametrize("source", ["cat long |", "<long"], ids=["pipe", "file"])
def test_tasks_keep_their_streams_in_a_move(sh, source):
    digest = sh("seq 100000 | tee /data/w/long | sha256sum").strip()
    job = submit(sh, "-n2 -x node1", "#SHOAL --movable",
                 f"{source} srun -l sh -c 'read first; echo ready >&2; printf half; {waiting('w')}; "
                 "{ echo $first; cat; } | sha256sum'",
                 "seq 3 | while read n; do srun echo $n; done", "srun sh -c 'exit $SLURM_PROCID'; echo $?")
    await_text(sh, job, "ready", 2)
    node = move(sh, job)
    lines = finish(sh, job).splitlines()
    assert sorted(lines[:4]) == [f"0: half{digest}", "0: ready", f"1: half{digest}", "1: ready"]
    assert lines[4:] == [*"112233", f"srun: error: node{node}: task 1: Exited with exit code 1", "1"]


def test_a_task_that_reads_too_late_is_ended(sh):
    job = submit(sh, "-n2", "#SHOAL --movable", "seq 300000 | srun sh -c 'if [ $SLURM_PROCID = 0 ]; then wc -l; touch read; else",
                 "until [ -e read ]; do sleep 1; done; wc -l; fi'; echo $?")
    text = finish(sh, job)
    assert text.startswith("300000\n") and text.endswith("task 1: Exited with exit code 1\n1\n"), text
    assert "task 1 began to read the standard input too late" in text


@pytest.mark.parametrize("launcher", ["srun", "mpirun"])
def test_mpi_on_one_node_moves_and_survives_a_power_cut(sh, library, launcher):
    """The second program starts on another node than the one that the job's variables name."""
    job = submit(sh, "-n2 -x node1", f"#SHOAL --checkpoint 5s --image {library}", ALLOW_ROOT,
                 f"{launcher} /data/counter /data/w.stop && {launcher} /data/counter /data/w.stop >again")
    await_text(sh, job, "\n", 2)
    first = sh.running(job, 1)
    move(sh, job)
    await_text(sh, job, "\n", output(sh).count("\n") + 4)
    cut_power(sh, job)
    await_text(sh, job, "\n", output(sh).count("\n") + 4)
    if sh.running(job, 1) == first:
        move(sh, job)
    assert_counted(finish(sh, job), 2)
    assert_counted(sh("cat /data/w/again"), 2)


def test_a_rank_runs_its_next_mpi_program_after_a_move(sh, library):
    job = submit(sh, "-n2 -x node1", f"#SHOAL --movable --image {library}",
                 "srun sh -c '/data/counter /data/w.stop && /data/counter /data/w.stop >>again'")
    await_text(sh, job, "\n", 2)
    move(sh, job)
    assert_counted(finish(sh, job), 2)
    assert_counted(sh("cat /data/w/again"), 2)


@pytest.mark.parametrize("branches", [32, 1], ids=["flat", "chain"])
def test_holders_start_the_agents_of_their_members(sh, branches):
    """In the chain, `-r1` puts the agent of the script's node below the others."""
    digest = sh("seq 100000 | tee /data/w/long | sha256sum").strip()
    job = submit(sh, "-N3 -n3", "#SHOAL --movable", f"export SHOAL_STEP_BRANCHES={branches}",
                 "scontrol show hostnames $SLURM_JOB_NODELIST | xargs",
                 "srun -r1 -l sh -c 'echo $SLURMD_NODENAME' | sort | xargs",
                 "srun -n1 -r2 sha256sum <long; cat long | srun sha256sum",
                 "srun -n1 -r1 sh -c 'exit 3'; echo $?", "srun -n1 -r1 -o missing/%t true; echo $?",
                 "srun -n1 -r1 srun true 2>&1 | grep -c first")
    names, *lines = finish(sh, job).splitlines()
    first, second, third = names.split()
    assert lines == [f"0: {second} 1: {third} 2: {first}", *[digest] * 4,
                     f"srun: error: {second}: task 0: Exited with exit code 3", "3",
                     "srun: error: Could not open missing/0: No such file or directory",
                     f"srun: error: {second}: step-agent: Exited with exit code 1", "1", "1"]
    assert sh(f"sacct -nXP -j {job} -o State").strip() == "COMPLETED"


def test_a_killed_srun_leaves_no_process_in_other_members(sh):
    job = submit(sh, "-N3", "#SHOAL --movable", "srun sh -c 'echo ready; sleep 999' &",
                 "until [ -e kill ]; do sleep 1; done; kill -9 $!", waiting("w"))
    await_text(sh, job, "ready", 3)
    sh("touch /data/w/kill")
    sh.until(lambda: "step-agent" not in sh("ps -a") and "999" not in sh("ps -a"), "the step has ended")
    finish(sh, job)


@pytest.mark.parametrize("launcher", ["srun", "mpirun"])
def test_mpi_runs_on_members_that_each_share_one_layer(sh, library, launcher):
    job = submit(sh, "-N2 -n2", f"#SHOAL --movable --image {library}", ALLOW_ROOT,
                 "srun sh -c 'echo $SLURM_NODEID >/tmp/own'; srun cat /tmp/own | sort >own",
                 f"{launcher} /data/counter /data/w.stop")
    await_text(sh, job, "\n", 4)
    assert_counted(finish(sh, job), 2)
    assert sh("cat /data/w/own") == "0\n1\n"
