"""The part of `make bench-scale` that follows `sbatch -N 1000 --ntasks-per-node 128` in tests/sim/steps, with the prices of a
live guest. RESULTS.md has the method."""
import itertools
import json
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from shoalcluster import paths

from . import fleet
from .kind import Kind
from .row import Row
from .size.any_release import counted
from .size.counter import BUILD
from .size.machines import CountedCluster

NODES, FEW_NODES = 1000, 32
RANKS, FEW_RANKS = 128, 2  # on a node; srun would start a single rank without an agent
BRANCHES = 32  # the agents that srun starts itself
INSTRUCTIONS_PER_NS = 3
SLOWNESS = 10
ROUNDS = 8
CLIENT = Path(paths.TOP, "tests/system/full-nodes/pmi_ring.c")


class Step(NamedTuple):
    instructions: float
    entries: int  # of the Raft log


class Live(NamedTuple):
    agent_instructions: float  # with srun's own
    rank_instructions: float
    rank_entries: float
    srun_bytes: int
    variables_bytes: int


def in_allocation(script: str) -> str:
    return f"salloc --quiet --overcommit -n {RANKS} sh -ec '{script}'"


def cheapest_step(guest: CountedCluster, ranks: int) -> Step:
    """Background work, such as that for the allocation itself, only adds to both counts."""
    output = guest.run(1, in_allocation(f"raft --json; for i in $(seq {ROUNDS}); do size-mark; "
                                        f"srun -O -n {ranks} pmi_ring > /tmp/ranks; size-mark 1 step$i; raft --json; done"))
    if sorted(map(int, guest.run(1, "cat /tmp/ranks").split())) != list(range(ranks)):
        raise RuntimeError(f"some of the {ranks} ranks have not passed their exchange")
    instructions = [cost.instructions for cost in guest.counters[1].take(output).values()]
    applied = map(int, re.findall(r'"applied_index": *(\d+)', output))
    entries = [after - before for before, after in itertools.pairwise(applied)]
    fleet.log(f"steps of {ranks} ranks: {instructions} instructions, {entries} Raft entries")
    return Step(min(instructions), min(entries))


def srun_bytes(guest: CountedCluster) -> int:
    listing = guest.run(1, in_allocation(f'srun -O -n {FEW_RANKS} sh -c "test \\$SLURM_PROCID = 0 || ps --json"'))
    (srun,) = (process for process in json.loads(listing) if process["command"] == "srun")
    return int(srun["memory_bytes"])


def calibrate() -> Live:
    with tempfile.TemporaryDirectory(prefix="shoal-large-job-") as folder:
        client = Path(folder, CLIENT.stem)
        subprocess.run([BUILD / "sdk/bin/shoal-cc", "-O2", "-s", CLIENT, "-o", client], check=True)
        with counted(BUILD, (1,), [client]) as guest:
            few, full = cheapest_step(guest, FEW_RANKS), cheapest_step(guest, RANKS)
            rank = (full.instructions - few.instructions) / (RANKS - FEW_RANKS)
            return Live(few.instructions - FEW_RANKS * rank, rank, full.entries / RANKS,
                        srun_bytes(guest), int(guest.run(1, in_allocation("env | wc -c"))))


def simulate(live: Live, nodes: int, *options: object) -> dict[str, float]:
    command = [BUILD / "sim/steps", "--job", nodes, RANKS, "--agent-ns", round(live.agent_instructions / INSTRUCTIONS_PER_NS),
               "--rank-ns", round(live.rank_instructions / INSTRUCTIONS_PER_NS), *options]
    output = subprocess.check_output([str(word) for word in command], text=True)
    return {name: float(value) for name, value in re.findall(r"^figure (\w+) (\S+)$", output, re.M)}


def srun_kib(live: Live, nodes: int) -> tuple[float, float]:
    """Its memory, and what it sends, for ranks without keys and output."""
    figures = simulate(live, nodes, "--key-bytes", 0)
    return ((live.srun_bytes + figures["root_heap_bytes"] + figures["root_rows_bytes"]) / 1024,
            (figures["root_sent_bytes"] + min(nodes, BRANCHES) * live.variables_bytes) / 1024)


def rows() -> Iterator[Row]:
    live = calibrate()
    yield Row("Live: `srun` and one agent, instructions", live.agent_instructions, kind=Kind.CLUSTER)
    yield Row("Live: one more rank, instructions", live.rank_instructions, kind=Kind.CLUSTER)
    yield Row("Live: Raft entries for each rank", live.rank_entries, "at most", 0, kind=Kind.TRAFFIC, slack=0.05)
    plain = simulate(live, NODES)
    slow = simulate(live, NODES, "--slow", SLOWNESS)
    lost = simulate(live, NODES, "--lose-at-ms", round(1000 * plain["exchange_s"] / 2))
    yield Row(f"{NODES * RANKS:,} ranks start and exchange keys, s", plain["exchange_s"], "at most", 10, kind=Kind.STEADY)
    yield Row(f"The same with one node {SLOWNESS} times slower, s", slow["exchange_s"], kind=Kind.STEADY)
    yield Row("The step has ended after losing a node halfway, s", lost["done_s"], kind=Kind.STEADY)
    for title, few, many in zip(("`srun`'s memory", "Bytes that `srun` sends"), srun_kib(live, FEW_NODES), srun_kib(live, NODES)):
        yield Row(f"{title} with {NODES:,} nodes, KiB", many, kind=Kind.CLUSTER)
        yield Row(f"{title}, {NODES:,} nodes against {FEW_NODES}", many / few, "at most", 2, kind=Kind.CLUSTER)
