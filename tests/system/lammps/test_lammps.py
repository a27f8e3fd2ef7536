"""Debian's LAMMPS runs from an unmodified script on three of four nodes, and keeps its progress."""
from pathlib import Path

from images import SHELL, add_image, debian_image
from job_cluster import booted
from members import Run
from mpi_images import link_alternatives

COMMAND = """export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 OMPI_MCA_mpi_yield_when_idle=1
mpirun lmp -in /data/in.melt -log none -var passes $(($1 ? $1 : 1000000)) | grep --line-buffered -e ^step -e ERROR"""


def test_lammps_survives_a_drain_and_power_cuts():
    with booted("test_lammps", nodes=(1, 2, 3, 4), mem=512) as sh:
        add_image(sh.cluster, "lammps", debian_image((*SHELL, "openmpi-bin", "lammps"), link_alternatives))
        sh.cluster.copy_in(1, Path(__file__).with_name("in.melt"), "/data/in.melt")
        sh("job protect --several-nodes 10s")
        run = Run(sh, COMMAND, "-N3", sbatch="run --image lammps sbatch")
        run.await_steps()
        run.drain_a_node()
        run.lose_a_node()
        run.await_checkpoints(1)
        run.lose_power()
        sh("job protect no")
        run.finish_like_an_undisturbed_run()
        assert sh(f"ls {run.folder}").split() == ["output", "part.0.dump", "part.1.dump", "part.2.dump", "whole.dump"]
