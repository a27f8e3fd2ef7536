"""make bench-moves: how long a movable task or job pauses on three TCG nodes."""
import argparse
import contextlib
import json
import re
import statistics
import sys
from collections.abc import Callable, Generator, Iterator

from shoalcluster.client import Cluster

from . import harness, members
from .fleet import NODES, Fleet
from .jobs import HANG_S, seconds, shell
from .kind import Kind
from .row import Row

INTERVAL_S = 10
PAGE_WORDS = 512
PAGES_PER_MIB = 256


class Task:
    """`churn`, which reports the times for which it has not run."""

    def __init__(self, cluster: Cluster, flags: str, arguments: str) -> None:
        self.cluster, self.seen = cluster, 0
        shell(cluster, f"run --job --name churn {flags} churn {arguments}")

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

    def move(self) -> float:
        """To the next node. Returns how long the command took."""
        return seconds(self.cluster, f"job move churn {self.show()['nodes'][0] % len(NODES) + 1}")

    def kib_sent_in_pause(self) -> int:
        """Of the last move, which was direct."""
        old_node = (self.show()["nodes"][0] - 2) % len(NODES) + 1
        return int(re.findall(r"(\d+) KiB in its pause", shell(self.cluster, f"run --node {old_node} log"))[-1])


def measure_checkpoints(cluster: Cluster, mib: int, random_percent: int) -> Iterator[Row]:
    task = Task(cluster, f"--checkpoint {INTERVAL_S}s", f"{mib} {random_percent}")
    name = f"{mib} MiB, {random_percent} % random"
    task.await_checkpoint()
    yield Row(f"{name}: time lost to the first checkpoint, s", task.gaps()[1], kind=Kind.TIME)
    task.await_checkpoint()
    longest, lost = task.gaps()
    yield Row(f"{name}: pause for a later checkpoint, s", longest, "at most", 0.2 * mib / 64, kind=Kind.TIME)
    yield Row(f"{name}: cost of a checkpoint every 60 s, %", lost / 60 * 100, "at most", 5 * mib / 64, kind=Kind.TIME)
    yield Row(f"{name}: job move, s", task.move(), kind=Kind.TIME)
    yield Row(f"{name}: pause for a move, s", task.gaps()[0], "at most", mib / 64, kind=Kind.TIME)
    shell(cluster, "job stop churn")


def measure_moves(cluster: Cluster, mib: int, pages: int, words: int, moves: int, most_s: float) -> Generator[Row, None, float]:
    """Returns the median pause, which is the longest stall that the task sees during a move, throttling included."""
    task = Task(cluster, "--movable", f"{mib} 100 {pages} {words}")
    pauses, durations, losses, sent = [], [], [], []
    task.gaps()
    for _ in range(moves):
        durations.append(task.move())
        longest, lost = task.gaps()
        if task.show()["moves"][0]["checkpoints"]:
            raise RuntimeError("a move went through /data")
        pauses.append(longest)
        losses.append(lost)
        sent.append(task.kib_sent_in_pause())
    shell(cluster, "job stop churn")
    name = f"{mib} MiB, {words} words of {pages} pages changing"
    yield Row(f"{name}: job move, s", statistics.median(durations), kind=Kind.TIME)
    yield Row(f"{name}: run time lost, s", statistics.median(losses), kind=Kind.TIME)
    # A task that rewrites whole pages is throttled by time, so a faster host leaves more of them for the pause.
    kind = Kind.STEADY if words == PAGE_WORDS else Kind.TRAFFIC
    yield Row(f"{name}: sent in the pause, KiB", statistics.median(sent), kind=kind, slack=128)
    yield Row(f"{name}: pause, s", statistics.median(pauses), "at most", most_s, kind=Kind.TIME)
    return statistics.median(pauses)


def rewriting(mib: int, moves: int) -> Iterator[Row]:
    with booted(192 + mib) as cluster:
        yield from measure_moves(cluster, mib, mib * PAGES_PER_MIB // 10, PAGE_WORDS, moves, 1)


def pauses(sizes: list[int], moves: int) -> Iterator[Row]:
    """A tenth of the first size changes, whatever the size."""
    first, pages = sizes[0], sizes[0] * PAGES_PER_MIB // 10
    with booted(192 + max(sizes)) as cluster:  # no node has room for the task twice
        pause = yield from measure_moves(cluster, first, pages, 1, moves, first / 64)
        for mib in sizes[1:]:
            yield from measure_moves(cluster, mib, pages, 1, moves, 2 * pause)


def checkpoints(sizes: list[int], random_percents: list[int]) -> Iterator[Row]:
    with booted(192 + 2 * max(sizes)) as cluster:
        for mib in sizes:
            for percent in random_percents:
                yield from measure_checkpoints(cluster, mib, percent)


def on_cluster(measure: Callable[[Cluster], Iterator[Row]]) -> Iterator[Row]:
    with booted(512) as cluster:
        yield from measure(cluster)


@contextlib.contextmanager
def booted(node_mib: int) -> Iterator[Cluster]:
    with Fleet("moves", nodes=len(NODES), boot="pvh", direct=True, mem=node_mib, disk_size=8 << 30) as cluster:
        for node in NODES:
            cluster.wait_shell(node, HANG_S)
        cluster.wait_quorum(NODES, HANG_S)
        yield cluster


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mib", type=int, nargs="*", default=[64, 640], help="sizes of the task")
    parser.add_argument("--only", choices=["pauses", "rewriting", "checkpoints", "members", "messages", "commits"],
                        help="`rewriting` is one case of `pauses`")
    parser.add_argument("--moves", type=int, default=3, help="for each median of `pauses`")
    parser.add_argument("--random", type=int, nargs="+", default=[100, 25], metavar="PERCENT",
                        help="for `checkpoints`: the parts of each page that do not compress")
    options = parser.parse_args()
    parts = {"pauses": lambda: pauses(options.mib, options.moves),
             "rewriting": lambda: rewriting(options.mib[0], options.moves),
             "checkpoints": lambda: checkpoints(options.mib, options.random),
             "members": lambda: on_cluster(members.cost),
             "messages": lambda: on_cluster(members.messages),
             "commits": members.commits}
    return harness.run("moves", parts, ["pauses", "rewriting"] if options.only == "pauses" else options.only and [options.only],
                       workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
