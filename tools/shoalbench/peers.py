"""make bench-peers: runs the same commands on Shoal and on Linux with etcd and ssh, alternately, and compares the medians.

The same etcd and its client also run on Shoal, as Linux programs."""
import argparse
import contextlib
import os
import re
import statistics
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from shoalcluster import paths, qemu
from shoalcluster.client import Cluster

from . import fleet, linux_cluster, linux_image

MANUAL = Path(paths.TOP, "docs/reference/performance.md")
MARKER = "<!-- bench-peers -->\n"
UNITS = {"p50_us": "µs", "longest_us": "µs", "per_s": "per s", "mbit_s": "Mbit/s", "mb_s": "MB/s", "cpu_us": "µs"}
TRIES = 3


class Measure(NamedTuple):
    name: str
    command: str  # runs on the leader; {other} is a follower
    key: str
    target: float = 1  # how many times better than Linux


KEY_MEASURES = [
    *(Measure(f"{name}, 1 client", f"bench {name} {{ms}}ms 1", "p50_us") for name in ("put", "get", "lock")),
    *(Measure(f"{name}, 32 clients", f"bench {name} {{ms}}ms 32", "per_s", 20 if name == "get" else 1)
      for name in ("put", "get", "lock")),
]
MEASURES = [
    Measure("UDP round trip", "bench udp 500 1 {other}", "p50_us"),
    Measure("TCP round trip", "bench tcp 500 1 {other}", "p50_us"),
    Measure("TCP bulk", "bench tcp-bulk {mib} 1 {other}", "mbit_s", 1.5),
    Measure("Pipe to another node", "bench source {mib} 64 | on {other} bench drain 64", "mb_s", 2),
    Measure("Remote spawn", "bench spawn 11 1 {other}", "p50_us"),
    *KEY_MEASURES,
]
LEAST_GAP_MS = 900  # the election timeout less one heartbeat; a shorter gap between puts is no failover
FAILOVER = Measure("Leader power cut to next put", f"bench gap 60000 {LEAST_GAP_MS}", "longest_us")
Results = dict[Measure, list[float | None]]  # None: that round measured nothing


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


def measure_once(side: Side, measure: Measure, milliseconds: int, mebibytes: int) -> dict[str, float]:
    for _ in range(TRIES):
        leader, before = side.leader(), cpu_us(side)
        row = fleet.json_lines(side.run(leader, measure.command.format(other=leader % 3 + 1, ms=milliseconds, mib=mebibytes)))[-1]
        spent = cpu_us(side) - before
        count = row.get("count", mebibytes)
        if count and row[measure.key] and not row.get("failed") and side.leader() == leader:
            return {**row, "cpu_us": spent / count}
    raise RuntimeError(f"{measure.name}: nothing was measured, operations failed or the leader changed, {TRIES} times")


def measure_failover(side: Side) -> float | None:
    """A client that reaches its time limit reports only the gaps that ended, which were before the power cut."""
    leader = side.leader()
    row = fleet.json_lines(side.run_across_power_cut(leader % 3 + 1, FAILOVER.command, leader))[-1]
    if row[FAILOVER.key] < LEAST_GAP_MS * 1000:
        fleet.log(f"{type(side).__name__}: {FAILOVER.name}: no figure, because the client saw no failover complete: {row}")
        return None
    return row[FAILOVER.key]


def measure_side(side: Side, measures: list[Measure], options: argparse.Namespace, results: Results) -> None:
    for measure in measures:
        measure_once(side, measure, options.ms // 4, 1)  # warms up
        row = measure_once(side, measure, options.ms, options.mib)
        fleet.log(f"{type(side).__name__}: {measure.name}: {row}")
        results[measure].append(row[measure.key])
        if "{mib}" in measure.command:
            results[Measure(f"{measure.name}, host CPU time per MiB", "", "cpu_us")].append(row["cpu_us"])
    results[FAILOVER].append(measure_failover(side))


def median(rounds: list[float | None]) -> float | None:
    """Every round must have a figure: leaving out those that timed out would improve the result."""
    figures = [figure for figure in rounds if figure is not None]
    return statistics.median(figures) if len(figures) == len(rounds) else None


def figure_cell(measure: Measure, figure: float | None) -> str:
    digits = 1 if measure.key == "mb_s" else 0
    return "not measured" if figure is None else f"{figure:,.{digits}f}"


def ratio_cell(measure: Measure, shoal: float | None, linux: float | None) -> str:
    if shoal is None or linux is None:
        return "–"
    ratio = linux / shoal if measure.key.endswith("_us") else shoal / linux
    if measure.command and ratio < measure.target:
        fleet.log(f"{measure.name}: {ratio:.2f} times better, below the target of {measure.target:g}")
    return f"{ratio:.{2 if ratio < 2 else 1}f}"


def table(ours: Results, theirs: Results, hosted: Results) -> str:
    text = "| Measure | Unit | Shoal | Linux | Times better | etcd on Shoal |\n|---|---|--:|--:|--:|--:|\n"
    for measure in ours:
        shoal, linux = median(ours[measure]), median(theirs[measure])
        text += f"| {measure.name} | {UNITS[measure.key]} | {figure_cell(measure, shoal)} | {figure_cell(measure, linux)} "
        text += f"| {ratio_cell(measure, shoal, linux)} "
        text += f"| {figure_cell(measure, median(hosted[measure]))} |\n" if measure in hosted else "| |\n"
    return text


def describe_host(kernel: Path) -> str:
    cpu = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[0]
    qemu = subprocess.check_output(["qemu-system-x86_64", "--version"], text=True).split()[3]
    return (f"Host: {os.cpu_count()} cores of {cpu}, load {os.getloadavg()[0]:.1f} at the start, QEMU {qemu} with TCG. "
            f"Linux {kernel.name.removeprefix('vmlinuz-')}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="fresh clusters per side")
    parser.add_argument("--ms", type=int, default=2000, help="duration of each put, get and lock load")
    parser.add_argument("--mib", type=int, default=32, help="size of each transfer")
    parser.add_argument("--print-only", action="store_true", help=f"leave {MANUAL.name} unchanged")
    options = parser.parse_args()
    root = linux_image.etcd_root()
    image = linux_image.kernel(), linux_image.pack(root)
    host = describe_host(image[0])
    ours: Results = defaultdict(list)
    theirs: Results = defaultdict(list)
    hosted: Results = defaultdict(list)
    for _ in range(options.rounds):
        with shoal_running(**fleet.MACHINE, direct=True) as shoal:
            measure_side(shoal, MEASURES, options, ours)
        with linux_cluster.running(image) as linux:
            measure_side(linux, MEASURES, options, theirs)
        with etcd_on_shoal(root) as etcd:
            measure_side(etcd, KEY_MEASURES, options, hosted)
    text = f"{host}\nMedians with `--rounds {options.rounds} --ms {options.ms} --mib {options.mib}`.\n\n"
    text += table(ours, theirs, hosted)
    print(text)
    if not options.print_only:
        before, after = MANUAL.read_text().split(MARKER)[::2]
        MANUAL.write_text(MARKER.join([before, f"\n{text}\n", after]))


if __name__ == "__main__":
    try:
        main()
    except fleet.FAILURES as error:
        sys.exit(f"bench-peers: {error}")
