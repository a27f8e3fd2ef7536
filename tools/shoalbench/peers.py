"""make bench-peers: runs the same commands on Shoal and on Linux with etcd and ssh, alternately, and compares the medians.

The same etcd and its client also run on Shoal, as Linux programs."""
import argparse
import contextlib
import statistics
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from shoalcluster import paths, qemu
from shoalcluster.client import Cluster

from . import fleet, harness, linux_cluster, linux_image
from .kind import Kind
from .row import Row

UNITS = {"p50_us": "µs", "longest_us": "µs", "per_s": "per s", "mbit_s": "Mbit/s", "mb_s": "MB/s", "cpu_us": "µs"}
TRIES = 3


class Load(NamedTuple):
    name: str
    command: str  # runs on the leader; {other} is a follower
    key: str
    target: float | None = 1  # for Shoal's figure divided by Linux's

    def relation(self) -> str:
        return "at most" if self.key.endswith("_us") else "at least"


KEY_LOADS = [
    *(Load(f"{name}, 1 client", f"bench {name} {{ms}}ms 1", "p50_us") for name in ("put", "get", "lock")),
    *(Load(f"{name}, 32 clients", f"bench {name} {{ms}}ms 32", "per_s", target)
      for name, target in (("put", 20), ("get", 50), ("lock", 30))),
]
LOADS = [
    Load("UDP round trip", "bench udp 500 1 {other}", "p50_us"),
    Load("TCP round trip", "bench tcp 500 1 {other}", "p50_us"),
    Load("TCP bulk", "bench tcp-bulk {mib} 1 {other}", "mbit_s", 1.5),
    Load("Pipe to another node", "bench source {mib} 64 | on {other} bench drain 64", "mb_s", 2),
    Load("Remote spawn", "bench spawn 11 1 {other}", "p50_us"),
    *KEY_LOADS,
]
LEAST_GAP_MS = 900  # the election timeout less one heartbeat; a shorter gap between puts is no failover
FAILOVER = Load("Leader power cut to next put", f"bench gap 60000 {LEAST_GAP_MS}", "longest_us")
Results = dict[Load, list[float | None]]  # None: that round measured nothing


class ShoalCluster:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def run(self, node: int, command: str) -> str:
        return str(fleet.run(self.cluster, node, command))

    def pids(self) -> list[int]:
        return [row["pid"] for row in self.cluster.status()["nodes"]]

    def leader(self) -> int:
        return int(fleet.leader_of(self.cluster))

    def run_across_power_cut(self, node: int, command: str, victim: int) -> str:
        client = fleet.Background(self.cluster, node, command)
        client.until("begun")
        self.cluster.kill(victim)
        return str(client.until(r"^\{"))


class EtcdOnShoal(ShoalCluster):
    """Commands run in the image `etcd`."""
    PREFIX = "image run etcd /bin/"

    def run(self, node: int, command: str) -> str:
        return super().run(node, self.PREFIX + command)

    def leader(self) -> int:
        return linux_cluster.etcd_leader(self.run)

    def run_across_power_cut(self, node: int, command: str, victim: int) -> str:
        return super().run_across_power_cut(node, self.PREFIX + command, victim)

    def is_healthy(self, node: int) -> bool:
        return "true" in self.cluster.exec(node, f"{self.PREFIX}busybox wget -qO- http://127.0.0.1:2379/health").text


Side = ShoalCluster | linux_cluster.LinuxCluster


@contextlib.contextmanager
def shoal_running(**settings: object) -> Iterator[ShoalCluster]:
    with fleet.Fleet("peers", nodes=3, **settings) as cluster:
        fleet.wait_members(cluster)
        for node in fleet.NODES:
            cluster.expect(node, "serving", cluster.type(node, "bench serve\r"))
        yield ShoalCluster(cluster)


@contextlib.contextmanager
def etcd_on_shoal(root: Path) -> Iterator[EtcdOnShoal]:
    """Each member keeps its log in /data, which is the only durable file system."""
    subnet = qemu.address_of(1).rpartition(".")[0]
    with fleet.Fleet("etcd", nodes=3, **fleet.MACHINE, direct=True) as cluster:
        etcd = EtcdOnShoal(cluster)
        fleet.wait_members(cluster)
        subprocess.run([Path(paths.TOP, "tools/cluster"), "--dir", cluster.folder, "image", "add", "etcd", root],
                       stdout=sys.stderr, check=True)
        for node in fleet.NODES:
            cluster.type(node, f"{etcd.PREFIX}start-etcd {node} {subnet} /data/etcd{node} >/tmp/etcd.log 2>&1\r")
        cluster.wait_until(lambda: all(map(etcd.is_healthy, fleet.NODES)), "etcd's members are healthy", pause_s=2)
        yield etcd


def cpu_us(side: Side) -> float:
    """Host CPU time of all of the side's QEMU threads. It depends far less on other load than elapsed time does."""
    return sum(int(path.read_text().split()[0]) for pid in side.pids()
               for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1000


def measure_once(side: Side, load: Load, milliseconds: int, mebibytes: int) -> dict[str, float]:
    for _ in range(TRIES):
        leader, before = side.leader(), cpu_us(side)
        row = fleet.json_lines(side.run(leader, load.command.format(other=leader % 3 + 1, ms=milliseconds, mib=mebibytes)))[-1]
        spent = cpu_us(side) - before
        count = row.get("count", mebibytes)
        if count and row[load.key] and not row.get("failed") and side.leader() == leader:
            return {**row, "cpu_us": spent / count}
    raise RuntimeError(f"{load.name}: nothing was measured, operations failed or the leader changed, {TRIES} times")


def measure_failover(side: Side) -> float | None:
    """A client that reaches its time limit reports only the gaps that ended, which were before the power cut."""
    leader = side.leader()
    row = fleet.json_lines(side.run_across_power_cut(leader % 3 + 1, FAILOVER.command, leader))[-1]
    if row[FAILOVER.key] < LEAST_GAP_MS * 1000:
        fleet.log(f"{type(side).__name__}: {FAILOVER.name}: no figure, because the client saw no failover complete: {row}")
        return None
    return row[FAILOVER.key]


def measure_side(side: Side, loads: list[Load], options: argparse.Namespace, results: Results) -> None:
    for load in loads:
        measure_once(side, load, options.ms // 4, 1)  # warms up
        row = measure_once(side, load, options.ms, options.mib)
        fleet.log(f"{type(side).__name__}: {load.name}: {row}")
        results[load].append(row[load.key])
        if "{mib}" in load.command:
            results[Load(f"{load.name}, host CPU time per MiB", "", "cpu_us", None)].append(row["cpu_us"])
    results[FAILOVER].append(measure_failover(side))


def median(rounds: list[float | None]) -> float | None:
    """Every round must have a figure: leaving out those that timed out would improve the result."""
    figures = [figure for figure in rounds if figure is not None]
    return statistics.median(figures) if len(figures) == len(rounds) else None


def rows(ours: Results, theirs: Results, hosted: Results) -> Iterator[Row]:
    for load in ours:
        yield Row(f"{load.name}, {UNITS[load.key]}", median(ours[load]), f"ratio {load.relation()}", load.target,
                  median(theirs[load]), kind=Kind.STEADY if load == FAILOVER else Kind.TIME)
    for load in hosted:
        yield Row(f"etcd on Shoal: {load.name}, {UNITS[load.key]}", median(hosted[load]), load.relation(), kind=Kind.TIME)


def compare(options: argparse.Namespace) -> Iterator[Row]:
    root = linux_image.etcd_root()
    image = linux_image.kernel(), linux_image.pack(root)
    ours: Results = defaultdict(list)
    theirs: Results = defaultdict(list)
    hosted: Results = defaultdict(list)
    for _ in range(options.rounds):
        with shoal_running(**fleet.MACHINE, direct=True) as shoal:
            measure_side(shoal, LOADS, options, ours)
        with linux_cluster.running(image) as linux:
            measure_side(linux, LOADS, options, theirs)
        with etcd_on_shoal(root) as etcd:
            measure_side(etcd, KEY_LOADS, options, hosted)
    return rows(ours, theirs, hosted)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="fresh clusters per side")
    parser.add_argument("--ms", type=int, default=2000, help="duration of each put, get and lock load")
    parser.add_argument("--mib", type=int, default=32, help="size of each transfer")
    parser.add_argument("--print-only", action="store_true", help="record nothing, even with RECORD=1")
    options = parser.parse_args()
    return harness.run("peers", {"all": lambda: compare(options)}, may_record=not options.print_only,
                       workload=harness.workload_of(parser, options, "print_only"))


if __name__ == "__main__":
    sys.exit(main())
