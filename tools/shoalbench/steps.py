"""The part of `make bench-jobs` that times `srun -n 64 true` in an allocation of three nodes, on Shoal and on Slurm."""
import statistics
import time
from collections.abc import Callable, Iterator

from . import linux_cluster, slurm
from .fleet import MACHINE, NODES, Fleet, run
from .kind import Kind
from .row import Row

TASKS = 64
STEPS = 4
ROUNDS = 3
HANG_S = 600
Shell = Callable[[str], str]  # runs a command on node 1


def in_allocation(script: str) -> str:
    return f"cd /data && salloc --quiet --overcommit -N 3 -n {TASKS} sh -ec '{script}'"


def step_seconds(shell: Shell) -> float:
    """The median time that one more step adds to an allocation."""
    def seconds(steps: int) -> float:
        start = time.monotonic()
        shell(in_allocation(f"srun -n {TASKS} true; " * steps))
        return time.monotonic() - start

    ranks = shell(in_allocation(f"srun -n {TASKS} env | grep ^SLURM_PROCID=")).split()
    if missing := {f"SLURM_PROCID={rank}" for rank in range(TASKS)} - set(ranks):
        raise RuntimeError(f"{len(missing)} of the step's {TASKS} tasks did not run")
    return statistics.median((seconds(1 + STEPS) - seconds(1)) / STEPS for _ in range(ROUNDS))


def slurm_step_seconds() -> float:
    with linux_cluster.running(slurm.build()) as cluster:
        return step_seconds(lambda command: cluster.run(1, command))


def shoal_step_seconds() -> float:
    with Fleet("steps", nodes=len(NODES), boot="pvh", direct=True, **MACHINE) as cluster:
        for node in NODES:
            cluster.wait_shell(node, HANG_S)
        cluster.wait_quorum(NODES, HANG_S)
        cluster.wait_until(lambda: run(cluster, 1, "job nodes").count(" ready ") == len(NODES), "all nodes take tasks", HANG_S)
        return step_seconds(lambda command: str(run(cluster, 1, command, HANG_S)))


def against_slurm() -> Iterator[Row]:
    ours, theirs = shoal_step_seconds(), slurm_step_seconds()
    yield Row(f"`srun -n {TASKS} true` in an allocation, median s", ours, "ratio at most", 0.15, theirs, kind=Kind.TIME)
