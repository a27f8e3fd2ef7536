"""The Linux image with Debian's Slurm, which the scheduler is compared with."""
import shutil
import time
from pathlib import Path

from shoalcluster import paths

from . import linux_cluster, linux_image

PACKAGES = ["slurmctld", "slurmd", "slurm-client", "slurm-wlm-basic-plugins", "munge"]
LIBRARIES = r"lib(?:hwloc|munge|numa|json-c|yaml|dbus|lz4|pam0g|readline|gcrypt)\S*"
PROGRAMS = ["slurmctld-wlm", "slurmd-wlm", "slurmstepd-wlm", "sbatch", "salloc", "srun", "sinfo", "munged"]
PLUGINS = "usr/lib/x86_64-linux-gnu/slurm-wlm"
SOURCES = Path(paths.TOP, "tests/bench/slurm")
# Slurm has 16 slots on each node (slurm.conf), and takes the second line for a comment.
SCRIPT = r"#!/bin/sh\n#SHOAL --cpu 0.062\necho element $SLURM_ARRAY_TASK_ID\n"


def submission(count: int) -> str:
    """The command for both systems. It prints the job's id, and each element writes /data/slurm-ID_INDEX.out."""
    return f"cd /data && printf '{SCRIPT}' > array.sh && sbatch --parsable --array=1-{count} array.sh"


def build() -> tuple[Path, Path]:
    """Returns the kernel and the initramfs."""
    tree = linux_image.unpack("slurm", PACKAGES + linux_image.dependencies(LIBRARIES, *PACKAGES))
    root = linux_image.new_root("slurm", (SOURCES / "init").read_text(), linux_image.MODULES)
    linux_image.add_programs(tree, root, PROGRAMS)
    shutil.copytree(tree / PLUGINS, root / PLUGINS, ignore=shutil.ignore_patterns("mpi_pmix*"))
    linux_image.add_libraries(tree, root, *(tree / PLUGINS).glob("*.so"))
    (root / "etc/slurm").mkdir()
    shutil.copy(SOURCES / "slurm.conf", root / "etc/slurm")
    return linux_image.kernel(), linux_image.pack(root)


def tasks_per_second(tasks: int) -> float:
    """An array of SCRIPT, until the controller has logged the end of each task. Each node writes to its own disk."""
    def run_array(cluster: linux_cluster.LinuxCluster, count: int) -> float:
        start = time.monotonic()
        cluster.run(1, f": > /tmp/ended; {submission(count)} && "
                       f"until [ $(grep -c JobState=COMPLETED /tmp/ended) = {count} ]; do sleep 0.5; done")
        return count / (time.monotonic() - start)

    with linux_cluster.running(build()) as cluster:
        run_array(cluster, 6)
        return run_array(cluster, tasks)
