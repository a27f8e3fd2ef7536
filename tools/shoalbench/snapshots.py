"""What a snapshot of /data costs: to take, and for writers."""
import statistics
import time

from shoalcluster.client import Cluster

from . import fleet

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


def report(title: str, figure: float, limit: float) -> bool:
    is_met = figure <= limit
    print(f"  {title:66} {figure:6.2f}, target {limit}" + ("" if is_met else "  MISSED"), flush=True)
    return is_met


def without_snapshots(ours: Cluster, before: Cluster) -> bool:
    """Alternates between the two clusters."""
    def write(cluster: Cluster) -> float:
        return change_files(cluster) + seconds(cluster, "dd if=/dev/zero of=/data/large bs=64k count=128 && rm /data/large")

    write(ours)
    write(before)
    ratio = statistics.median(write(ours) / write(before) for _ in range(2 * ROUNDS + 1))
    return report("writes without snapshots, against a build that lacks them", ratio, 1.05)


def first_changes(cluster: Cluster) -> bool:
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
    return all([report("first change after a snapshot, of a file from another node", statistics.median(cold), 1.5),
                report("first change after a snapshot, of a file that the node just wrote", statistics.median(warm), 1.5)])


def taking(cluster: Cluster, divide: int) -> bool:
    met, stored = [], 0
    for files in (count // divide for count in FILES):
        seconds(cluster, f"mkdir /data/n{files} && fs_load create /data/n{files} {files - stored} {PROCESSES}")
        stored = files
        slowest = max(seconds(cluster, f"fs snapshot create n{files}-{i}") for i in range(ROUNDS))
        met.append(report(f"slowest snapshot of {files} files, s", slowest, 2))
    return all(met)
