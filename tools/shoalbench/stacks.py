"""The part of `make bench-jobs` that times `job stack`, and how long it stops a rank."""
import json
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from shoalcluster.client import Cluster

from .fleet import MACHINE, NODES, Fleet, run
from .kind import Kind
from .row import Row

SOURCE = Path(__file__).parents[2] / "tests/bench/stack/gaps.c"
ROUNDS = 5
HANG_S = 600


def longest_gap_s(cluster: Cluster, job: int, ranks: int, turn: int) -> float:
    """Waits for each rank's line with this number."""
    def gaps() -> list[float]:
        lines = run(cluster, 1, f"job logs {job}").splitlines()
        found = [float(line.split()[1]) for line in lines if line.startswith(f"{turn} ")]
        return found if len(found) == ranks else []

    if turn:
        run(cluster, 1, f"job signal {job} USR1")
    return float(max(cluster.wait_until(gaps, "all ranks report", HANG_S)))


def stack_s(cluster: Cluster, job: int, ranks: int) -> float:
    start = time.monotonic()
    groups = json.loads(run(cluster, 1, f"job stack --json {job}"))["groups"]
    elapsed = time.monotonic() - start
    if sum(len(group["threads"]) for group in groups) != ranks:
        raise RuntimeError(f"job stack does not show all {ranks} ranks")
    return elapsed


def measure(cluster: Cluster, ranks: int) -> tuple[float, float]:
    """The command's median time, and the longest time for which a rank did not run."""
    job = json.loads(run(cluster, 1, f"run --job --json -n {ranks} --cpu 0.04 --mem 8M /data/gaps"))["id"]
    for turn in (0, 1):
        longest_gap_s(cluster, job, ranks, turn)
    seconds = statistics.median(stack_s(cluster, job, ranks) for _ in range(ROUNDS))
    gap = longest_gap_s(cluster, job, ranks, 2)
    run(cluster, 1, f"job stop {job}")
    return seconds, gap


def stack() -> Iterator[Row]:
    with tempfile.TemporaryDirectory() as folder, Fleet("stack", nodes=len(NODES), boot="pvh", direct=True, **MACHINE) as cluster:
        program = Path(folder, "gaps")
        subprocess.run(["gcc", "-O2", "-g", "-static", SOURCE, "-o", program], check=True)
        cluster.wait_shell(1, HANG_S)
        cluster.wait_quorum(NODES, HANG_S)
        cluster.wait_until(lambda: run(cluster, 1, "job nodes").count(" ready ") == len(NODES), "all nodes take tasks", HANG_S)
        cluster.ssh(1, "cat >/data/gaps && chmod +x /data/gaps", program.read_bytes()).check_returncode()
        (few, few_gap), (many, many_gap) = measure(cluster, 8), measure(cluster, 64)
    yield Row("`job stack` of 64 ranks, median s", many, kind=Kind.TIME)
    yield Row("Its time per rank, 64 against 8 ranks", many / 64 / (few / 8), "at most", 2, kind=Kind.RATIO)
    yield Row("Longest gap of a rank that wakes every 0.05 s, s", max(few_gap, many_gap), "at most", 1, kind=Kind.TIME)
