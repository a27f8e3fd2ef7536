"""Debian 13's Open MPI 5 and MPICH 4.2, started by an account on two nodes."""
import shlex
import subprocess
from pathlib import Path

import pytest
from access_clients import Visitor, ok
from clusters import booted
from images import add_image
from mpi_images import PACKAGES, debian_13_image_of


@pytest.fixture(scope="module")
def cluster():
    with booted("test_mpi_debian_13", 2, smp="2", mem=768, direct=True) as running:
        yield running


@pytest.fixture(scope="module")
def account(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("alice")
    visitor = Visitor(cluster, folder)
    ok(cluster.ssh(1, "access add-key alice --role account", visitor.public))
    subprocess.run(["gcc", "-O2", Path(__file__).parents[1] / "mpi/mpi_world.c", "-o", folder / "world"], check=True)
    ok(visitor.copy(folder / "world", "world"))
    return visitor


@pytest.fixture(scope="module", params=PACKAGES)
def alice(request, cluster, account):
    add_image(cluster, request.param, debian_13_image_of(request.param))
    ok(cluster.ssh(1, f"image default --all {request.param}"))
    return account


def batch(commands, shape):
    script = shlex.quote(f"#!/bin/bash\n{commands}")
    return f"echo {script} >job.sh; sbatch --quiet --wait --time=10:00 --output=out {shape} job.sh; cat out"


@pytest.mark.parametrize("command", [batch("mpirun ./world all", "-N2 -n4"), "srun -N2 -n4 ./world all",
                                     "run --mpi -n 4 --cpu 1 ./world all"], ids=["mpirun", "srun", "run"])
def test_ranks_on_two_nodes_share_messages_and_a_file(alice, command):
    assert ok(alice(f"exec 2>&1; {command}")) == "4 ranks, 2 here, sum 6\n"


def test_one_rank(alice):
    assert ok(alice(batch("./world && srun ./world", "-n1"))) == "1 ranks, 1 here, sum 0\n" * 2


def test_an_aborted_rank_ends_the_others(alice):
    done = alice("srun -N2 -n3 ./world abort")
    assert done.returncode != 0 and b"task 2: Exited with exit code 5" in done.stderr, done.stderr
