"""The parts of `make bench-moves` that save a job on several nodes."""
import json
import re
import shlex
import statistics
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from images import add_image, debian_image
from shoalcluster import paths
from shoalcluster.client import Cluster

from . import ping_pong
from .fleet import NODES
from .jobs import HANG_S, seconds, shell
from .kind import Kind
from .row import Row

MIB = 64
INTERVAL_S = 10
CHECKPOINTS = 3  # that are measured, after the first
QUIET_S = 20
NETPIPE_RUNS = 5
NETPIPE = "NPmpich2 -p 0 -l 1 -u 16 -n 300 -o /tmp/out"
SIMULATED_SIZES = (3, 1000)


class Stalls(NamedTuple):
    """What one rank of `churn` has reported, in seconds."""
    longest: float
    lost: float
    elapsed: float


def submit(cluster: Cluster, nodes: int, options: str, command: str, flags: str = "") -> int:
    script = f"#!/bin/sh\n#SBATCH -N{nodes} -o /data/%j.out\n#SHOAL --cpu 1 {options}\n{command}"
    return int(shell(cluster, f"echo {shlex.quote(script)} > /tmp/job.sh; cd /data; sbatch --parsable {flags} /tmp/job.sh"))


class Churn:
    """`churn` on every node, as one job or as a job for each."""

    def __init__(self, cluster: Cluster, jobs: int, options: str) -> None:
        self.cluster = cluster
        self.seen: dict[tuple[int, str], int] = {}
        self.jobs = [submit(cluster, len(NODES) // jobs, options, f"srun -l churn {MIB}") for _ in range(jobs)]
        cluster.wait_until(lambda: len(self.reports()) == len(NODES), "all ranks report", HANG_S, pause_s=2)

    def reports(self) -> dict[tuple[int, str], list[tuple[float, float]]]:
        found: dict[tuple[int, str], list[tuple[float, float]]] = {}
        for job in self.jobs:
            text = shell(self.cluster, f"cat /data/{job}.out 2> /dev/null; true")
            for rank, longest_ms, lost_ms in re.findall(r"(\d+): (\d+) (\d+)\n", text):
                found.setdefault((job, rank), []).append((int(longest_ms) / 1000, int(lost_ms) / 1000))
        return found

    def stalls(self, more_s: int = 2) -> list[Stalls]:
        """Of each rank, from the last call until `more_s` from now. A report covers at least a second."""
        wanted = {rank: len(rows) + more_s for rank, rows in self.reports().items()}
        self.cluster.wait_until(lambda: all(len(rows) >= wanted[rank] for rank, rows in self.reports().items()),
                                "the ranks report", HANG_S, pause_s=more_s)
        result = []
        for rank, rows in self.reports().items():
            new, self.seen[rank] = rows[self.seen.get(rank, 0):], len(rows)
            result.append(Stalls(max(row[0] for row in new), sum(row[1] for row in new), len(new)))
        return result

    def checkpoints(self) -> int:
        return min(json.loads(shell(self.cluster, f"job show {job} --json"))["moves"][0]["checkpoints"] for job in self.jobs)

    def await_checkpoint(self) -> None:
        before = self.checkpoints()
        self.cluster.wait_until(lambda: self.checkpoints() > before, "a checkpoint", HANG_S, pause_s=2)

    def stop(self) -> None:
        for job in self.jobs:
            shell(self.cluster, f"job stop {job}")


def share_lost_without_checkpoints(cluster: Cluster) -> float:
    """Three busy guests can have fewer cores than that."""
    churn = Churn(cluster, 1, "")
    churn.stalls()
    share = statistics.mean(rank.lost / rank.elapsed for rank in churn.stalls(QUIET_S))
    churn.stop()
    return share


def pause_and_loss(cluster: Cluster, jobs: int, usual_share: float) -> tuple[float, float]:
    """The medians for a later checkpoint: the longest pause of any rank, and the run time that a rank loses on average."""
    churn = Churn(cluster, jobs, f"--checkpoint {INTERVAL_S}s")
    churn.await_checkpoint()
    churn.stalls()
    pauses, losses = [], []
    for _ in range(CHECKPOINTS):
        churn.await_checkpoint()
        ranks = churn.stalls()
        pauses.append(max(rank.longest for rank in ranks))
        losses.append(statistics.mean((rank.lost - usual_share * rank.elapsed) / (1 - usual_share) for rank in ranks))
    churn.stop()
    return statistics.median(pauses), statistics.median(losses)


def seconds_to_write_arrays(cluster: Cluster) -> float:
    """All ranks write and sync their memory, as a solver with its own restart files does."""
    shell(cluster, f"srun -N{len(NODES)} sh -c 'head -c {MIB << 20} /dev/urandom > /tmp/array'")
    return seconds(cluster, f"srun -N{len(NODES)} sh -c 'cat /tmp/array > /data/array.$SLURM_PROCID && sync'")


def cost(cluster: Cluster) -> Iterator[Row]:
    name = f"{len(NODES)} nodes with {MIB} MiB each"
    usual_share = share_lost_without_checkpoints(cluster)
    alone, _ = pause_and_loss(cluster, len(NODES), usual_share)
    together, lost = pause_and_loss(cluster, 1, usual_share)
    yield Row(f"{name}: longest pause of a job for each node, s", alone, kind=Kind.TIME)
    yield Row(f"{name}: pause of one job on all nodes, s", together, "at most", alone + 0.3, kind=Kind.TIME)
    yield Row(f"{name}: cost of a checkpoint every 60 s, %", lost / 60 * 100, "at most", 8, kind=Kind.TIME)
    yield Row(f"{name}: cost of writing that memory to files every 60 s, %", seconds_to_write_arrays(cluster) / 60 * 100,
              kind=Kind.TIME)


def messages(cluster: Cluster) -> Iterator[Row]:
    """The two kinds of job alternate, and the best run of each counts, because a busy host only ever adds time."""
    add_image(cluster, "mpich", debian_image(ping_pong.PACKAGES))

    def latency_ns(options: str) -> float:
        job = submit(cluster, 2, f"--image mpich {options}", f"srun {NETPIPE}", "--wait")
        return ping_pong.latency_ns(shell(cluster, f"cat /data/{job}.out"))
    saved, plain = zip(*((latency_ns("--checkpoint 1h"), latency_ns("")) for _ in range(NETPIPE_RUNS)))
    for name, runs in (("with", saved), ("without", plain)):
        print(f"  Runs {name} checkpoints, µs:", *(round(ns / 1000) for ns in runs), flush=True)
    yield Row("NetPIPE's latency between checkpoints, against a job without them", min(saved) / min(plain), "at most", 1.03,
              kind=Kind.RATIO)


def commits() -> Iterator[Row]:
    for size in SIMULATED_SIZES:
        text = subprocess.run([Path(paths.build_folder(), "sim/jobs"), "--members", str(size)], stdout=subprocess.PIPE, text=True,
                              check=True).stdout
        counts = [int(count) for count in re.findall(r"members: (\d+) commits", text)]
        yield Row(f"Raft commits for a checkpoint of {size:,} members (simulated)", max(counts), "at most", 3, kind=Kind.EXACT)
