"""What a snapshot of /data costs: to take, and for writers."""
import statistics
import time
from collections.abc import Iterator

from shoalcluster.client import Cluster

from . import fleet
from .kind import Kind
from .row import Row

ROUNDS = 5
FILES = (1000, 20000)
CHANGED = 100
PROCESSES = 8
HANG_S = 3600


def seconds(cluster: Cluster, command: str) -> float:
    start = time.monotonic()
    fleet.run(cluster, 2, command, limit=HANG_S)
    return time.monotonic() - start


def change_files(cluster: Cluster, node: int = 2) -> float:
    """Appends a line to each of some small files."""
    return seconds(cluster, f"on {node} sh -c 'for i in $(seq {CHANGED}); do echo line >> /data/changed$i; done'")


def without_snapshots(ours: Cluster, before: Cluster) -> Iterator[Row]:
    """Alternates between the two clusters."""
    def write(cluster: Cluster) -> float:
        return change_files(cluster) + seconds(cluster, "dd if=/dev/zero of=/data/large bs=64k count=128 && rm /data/large")

    write(ours)
    write(before)
    ratio = statistics.median(write(ours) / write(before) for _ in range(2 * ROUNDS + 1))
    yield Row("Writes without snapshots, against a build that lacks them", ratio, "at most", 1.05, kind=Kind.RATIO)


def first_changes(cluster: Cluster) -> Iterator[Row]:
    """A node that has just written a file skips the prepare phase, which no first change in a new epoch can."""
    cold, warm = [], []
    for i in range(ROUNDS):
        change_files(cluster, 3)
        after_other, after_own = change_files(cluster), change_files(cluster)
        seconds(cluster, f"fs snapshot create own{i}")
        warm.append(change_files(cluster) / after_own)
        change_files(cluster, 3)
        seconds(cluster, f"fs snapshot create other{i}")
        cold.append(change_files(cluster) / after_other)
    for writer, ratios in (("another node", cold), ("this node just", warm)):
        yield Row(f"First change after a snapshot, against any other, of a file that {writer} wrote", statistics.median(ratios),
                  "at most", 1.5, kind=Kind.RATIO)


def taking(cluster: Cluster, divide: int) -> Iterator[Row]:
    stored = 0
    for files in (count // divide for count in FILES):
        seconds(cluster, f"mkdir /data/n{files} && fs_load create /data/n{files} {files - stored} {PROCESSES}")
        stored = files
        slowest = max(seconds(cluster, f"fs snapshot create n{files}-{i}") for i in range(ROUNDS))
        yield Row(f"Slowest snapshot of {files:,} files, s", slowest, "at most", 2, kind=Kind.TIME)
