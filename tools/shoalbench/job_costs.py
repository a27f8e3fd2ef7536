"""The part of `make bench-jobs` that compares instructions with release 0.5. Times vary too much to show a change of 5 %."""
from collections.abc import Iterator
from pathlib import Path

from . import fleet, slurm
from .kind import Kind
from .row import Row
from .size.any_release import RELEASE_0_5, counted
from .size.counter import BUILD
from .size.machines import CountedCluster

RATIO = 1.05
ROUNDS = 3
# They run in this order, so `squeue` lists the jobs that all rounds of `sbatch` have queued.
COMMANDS = {
    "an array of 1,000 tasks": "run --job --wait -n 1000 /bin/true",
    "20 jobs, one after another": "for i in $(seq 20); do run --job --wait /bin/true; done",
    "`job list`": "for i in $(seq 40); do job list; done",
    "`sbatch --array` with 45 output files": f"job wait $({slurm.submission(45)})",
    "60 calls of `sbatch`": 'cd /data; for i in $(seq 60); do sbatch -Q -o /dev/null --wrap "sleep 9999"; done',
    "`squeue`": "for i in $(seq 5); do squeue; done",
}


def all_nodes(nodes: CountedCluster, node: int, command: str) -> float:
    """Returns the millions of instructions that the cluster executes while `node` runs the command."""
    for each in fleet.NODES:
        nodes.run(each, "size-mark")
    nodes.run(node, f"(set -e; {command}) > /dev/null")
    return sum(nodes.cost(each, "size-mark 1000000 command").instructions for each in fleet.NODES)


def costs(build: Path) -> dict[str, float]:
    """Takes the cheapest round, because background work, such as the renewal of the links' keys, only adds to a count."""
    with counted(build, fleet.NODES) as nodes:
        nodes.run(1, "run --job --wait -n 48 /bin/true")
        leader = fleet.join_roles(nodes.cluster)
        rounds = {name: [all_nodes(nodes, leader, command) for _ in range(ROUNDS)] for name, command in COMMANDS.items()}
    fleet.log(f"millions of instructions in {build}: {rounds}")
    return {name: min(counts) for name, counts in rounds.items()}


def against_release() -> Iterator[Row]:
    old, new = costs(RELEASE_0_5), costs(BUILD)
    for name in COMMANDS:
        yield Row(f"Instructions for {name}, against release 0.5", new[name] / old[name], "at most", RATIO, kind=Kind.CLUSTER)
