"""make bench-moves: how long a movable task pauses on three TCG nodes, against the targets."""
import argparse
import json
import sys

from shoalcluster.client import Cluster

from .fleet import NODES, Fleet
from .jobs import HANG_S, report, seconds, shell, show

INTERVAL_S = 10


class Task:
    """`churn`, which reports the times for which it has not run."""

    def __init__(self, cluster: Cluster, mib: int, random_percent: int) -> None:
        self.cluster, self.seen = cluster, 0
        shell(cluster, f"run --job --name churn --checkpoint {INTERVAL_S}s churn {mib} {random_percent}")

    def lines(self) -> list[str]:
        return shell(self.cluster, "job logs churn").splitlines()

    def gaps(self) -> tuple[float, float]:
        """The longest and the sum since the last call, in seconds."""
        wanted = len(self.lines()) + 3
        self.cluster.wait_until(lambda: len(self.lines()) >= wanted, "the task reports", HANG_S, pause_s=1)
        rows = [[int(word) / 1000 for word in line.split()] for line in self.lines()[self.seen:]]
        self.seen += len(rows)
        return max(row[0] for row in rows), sum(row[1] for row in rows)

    def show(self) -> dict:
        return dict(json.loads(shell(self.cluster, "job show churn --json")))

    def await_checkpoint(self) -> None:
        def count() -> int:
            return max((row["checkpoints"] for row in self.show()["moves"]), default=0)
        before = count()
        self.cluster.wait_until(lambda: count() > before, "a checkpoint", HANG_S, pause_s=2)


def measure(cluster: Cluster, mib: int, random_percent: int) -> bool:
    task, name = Task(cluster, mib, random_percent), f"{mib} MiB, {random_percent} % random"
    task.await_checkpoint()
    show(f"{name}: time lost to the first checkpoint, s", task.gaps()[1])
    task.await_checkpoint()
    longest, lost = task.gaps()
    met = [report(f"{name}: pause for a later checkpoint, s", longest, "<=", 0.2 * mib / 64),
           report(f"{name}: cost of a checkpoint every 60 s, %", lost / 60 * 100, "<=", 5 * mib / 64)]
    show(f"{name}: job move, s", seconds(cluster, f"job move churn {task.show()['nodes'][0] % len(NODES) + 1}"))
    met.append(report(f"{name}: pause for a move, s", task.gaps()[0], "<=", mib / 64))
    shell(cluster, "job stop churn")
    return all(met)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mib", type=int, nargs="*", default=[64, 640], help="sizes of the task")
    parser.add_argument("--random", type=int, nargs="+", default=[100, 25], metavar="PERCENT",
                        help="the parts of each page that do not compress")
    options = parser.parse_args()
    sizes = options.mib
    with Fleet("moves", nodes=len(NODES), boot="pvh", direct=True, mem=192 + 2 * max(sizes), disk_size=8 << 30) as cluster:
        for node in NODES:
            cluster.wait_shell(node, HANG_S)
        cluster.wait_quorum(NODES, HANG_S)
        results = [measure(cluster, mib, percent) for mib in sizes for percent in options.random]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
