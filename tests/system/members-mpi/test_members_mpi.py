"""A solver with MPI-IO keeps its progress, with Debian's Open MPI and MPICH under srun and mpirun."""
import subprocess
from pathlib import Path

import pytest

from images import add_image
from io_programs import SLEEP_SOURCE
from job_cluster import booted
from members import Run
from movable import stop_all
from mpi_images import PACKAGES, image_of


def install(shell, folder, name, *arguments):
    subprocess.run(["gcc", "-O2", *arguments, "-o", folder / name], check=True)
    shell.cluster.copy_in(1, folder / name, f"/data/{name}")


@pytest.fixture(scope="module")
def shell(tmp_path_factory):
    folder = tmp_path_factory.mktemp("programs")
    with booted("test_members_mpi", mem=512) as running:
        install(running, folder, "solver", Path(__file__).with_name("solver.c"))
        install(running, folder, "sleep_when_idle.so", "-shared", "-fPIC", SLEEP_SOURCE)
        yield running


@pytest.fixture(scope="module", params=PACKAGES)
def library(request, shell):
    add_image(shell.cluster, request.param, image_of(request.param))
    return request.param


@pytest.fixture
def sh(shell):
    yield shell
    stop_all(shell)


@pytest.mark.parametrize("launcher", ["srun", "mpirun"])
def test_a_solver_survives_a_drain_and_power_cuts(sh, library, launcher):
    command = ("export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 OMPI_MCA_mpi_yield_when_idle=1\n"
               f"{launcher} env LD_PRELOAD=/data/sleep_when_idle.so /data/solver $1")
    run = Run(sh, command, "-N2 --ntasks-per-node=2", f"--image {library} --cpu 0.5", "--checkpoint 10s")
    run.await_steps()
    run.drain_a_node()
    run.lose_a_node()
    run.await_checkpoints(1)
    run.lose_power()
    run.finish_like_an_undisturbed_run()
