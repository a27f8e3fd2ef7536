"""Debian's Open MPI and MPICH, started by an account with mpirun, srun and `run --mpi`."""
import re
import shlex
import subprocess
from pathlib import Path

import pytest
from access_clients import Visitor, ok
from images import add_image
from job_cluster import booted
from movable import stop_all, without
from mpi_images import PACKAGES, image_of


@pytest.fixture(scope="module")
def shell():
    with booted("test_mpi_launchers", smp="2", mem=512) as running:
        yield running


@pytest.fixture(scope="module")
def account(shell, tmp_path_factory):
    folder = tmp_path_factory.mktemp("alice")
    visitor = Visitor(shell.cluster, folder)
    ok(shell.cluster.ssh(1, "access add-key alice --role account", visitor.public))
    subprocess.run(["gcc", "-O2", Path(__file__).with_name("mpi_world.c"), "-o", folder / "world"], check=True)
    ok(visitor.copy(folder / "world", "world"))
    return visitor


@pytest.fixture(scope="module", params=PACKAGES)
def library(request, shell, account):
    add_image(shell.cluster, request.param, image_of(request.param))
    shell(f"image default --all {request.param}")
    return request.param


@pytest.fixture
def alice(shell, account, library):
    yield account
    stop_all(shell)


def submit(alice, commands, shape="--nodes=3 --ntasks-per-node=2"):
    script = f"#!/bin/bash\n#SBATCH {shape}\n#SBATCH --time=10:00 --no-requeue\n{commands}"
    return int(ok(alice(f"echo {shlex.quote(script)} >job.sh; sbatch --parsable job.sh")))


def outcome(alice, job):
    """The state with the exit code, and the output."""
    return ok(alice(f"job wait {job} &>/dev/null; sacct -nXP -j {job} -o State,ExitCode; cat slurm-{job}.out")).split("\n", 1)


def assert_all_ended(shell):
    shell.until(lambda: not re.search("world|mpi|pmi|orted|step-", shell("ps -a; keys .shoal-user/")), "the ranks to end")


def test_a_finished_job_of_many_ranks_shows_all_its_nodes(shell):
    """The tables keep the rows of only 64 ranks, and none of those is on the first node."""
    shell("run --job --wait --name wide --mpi -n 96 --per-node 32 --placement pack true")
    job = shell.json("job show wide")["id"]
    shell.until(lambda: len(shell.json(f"job show {job}")["tasks"]) <= 64, "the history has the first ranks")
    nodes = shell(f"sacct -nXP -j {job} -o NodeList").strip()
    assert sorted(shell(f"scontrol show hostnames '{nodes}'").split()) == ["node1", "node2", "node3"]


@pytest.mark.parametrize("launcher", ["mpirun", "srun", "SHOAL_STEP_BRANCHES=1 srun"], ids=["mpirun", "srun", "chain"])
def test_a_script_on_three_nodes(shell, alice, launcher):
    assert outcome(alice, submit(alice, f"{launcher} ./world")) == ["COMPLETED|0:0", "6 ranks, 2 here, sum 15\n"]
    assert_all_ended(shell)


def test_a_script_on_one_node(alice):
    job = submit(alice, "mpirun -np $SLURM_NTASKS ./world && srun --mpi=pmix ./world && srun -n1 ./world && ./world", "-N1 -n2")
    assert outcome(alice, job) == ["COMPLETED|0:0", "2 ranks, 2 here, sum 1\n" * 2 + "1 ranks, 1 here, sum 0\n" * 2]


@pytest.mark.parametrize(("shape", "way"), [("-N1 -n2", "through shared memory"), ("-N2 -n2", "through a socket")])
def test_ranks_on_one_node_share_memory(alice, shape, way):
    state, output = outcome(alice, submit(alice, "before=$(ls /dev/shm); mpirun ./world trace && srun ./world trace && "
                                                 '[ "$(ls /dev/shm)" = "$before" ]', shape))
    assert state == "COMPLETED|0:0" and output.count(way) == 2, output


def test_run_starts_two_programs_in_turn(shell, alice):
    assert ok(alice("run --mpi -n 6 --cpu 1 sh -c './world && ./world'")) == "6 ranks, 2 here, sum 15\n" * 2
    assert_all_ended(shell)


def test_a_job_starts_two_programs_in_turn(shell, alice):
    output = ok(alice("run --job --wait --name twice --mpi -n 6 --cpu 1 sh -c './world && ./world' >&2; job logs twice"))
    assert output.count("6 ranks, 2 here, sum 15\n") == 2
    assert_all_ended(shell)


@pytest.mark.parametrize(("command", "words"), [
    ("mpirun ./world kill", "signal 9|EXIT CODE: 9\n"),  # the words of Open MPI and of MPICH
    ("srun ./world exit", "task 2: Exited with exit code 7"),
    ("srun ./world abort", "task 2: Exited with exit code 5"),
    ("srun ./world leave", "rank 2 ended without MPI_Finalize"),
    ("srun ./world late", "3 ranks, 1 here, sum 3"),
    ("srun sh -c '[ $SLURM_PROCID = 0 ] || ./world'", "another rank has ended")],
    ids=["kill", "exit", "abort", "leave", "late", "absent"])
def test_a_failed_rank_fails_the_job(shell, alice, command, words):
    state, output = outcome(alice, submit(alice, command, "-N3"))
    assert state.startswith("FAILED") and re.search(words, output), f"{state}\n{output}"
    assert_all_ended(shell)


def test_a_lost_node_fails_the_jobs(shell, alice):
    jobs = [submit(alice, f"{launcher} ./world stall", "-N3") for launcher in ("mpirun", "srun")]
    for job in jobs:
        ok(alice(f"until grep -qs stalled slurm-{job}.out; do sleep 1; done"))
    with without(shell, 3):
        for job in jobs:
            state, output = outcome(alice, job)
            assert state.startswith(("NODE_FAIL", "FAILED")), output
    shell.all_ready()
    assert_all_ended(shell)
