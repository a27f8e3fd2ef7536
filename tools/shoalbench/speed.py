"""make bench-speed: checks the targets for IPC, remote streams, remote spawn, the switch and idle traffic."""
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from shoalcluster import paths
from shoalcluster.client import Cluster
from shoalcluster.qemu import COUNT_INSTRUCTIONS

from . import fleet
from .peers import ShoalCluster, shoal_running

MIB = 8
RUNS = 5  # alternating, because the host's speed varies
SPAWNS = 100
IDLE_S = 30


class Figure(NamedTuple):
    name: str
    value: float
    least: float = 0
    most: float = float("inf")


def guest_rows(program: str, *options: str, config: str = "") -> list[dict[str, Any]]:
    build = paths.build_folder()
    done = subprocess.run(["qemu-system-x86_64", "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", "256", "-nodefaults",
                           "-display", "none", "-serial", "stdio", "-no-reboot", "-device", "isa-debug-exit,iobase=0xf4,iosize=4",
                           "-kernel", f"{build}/kernel.elf", "-initrd", f"{build}/testing/shoal.img",
                           "-append", f"init=test/{program};panic=exit;{config}", *options],
                          capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=900)
    rows = list(fleet.json_lines(done.stdout))
    if not rows:
        raise RuntimeError(f"{program} printed no figures: {done.stdout[-1000:]}")
    return rows


def result(shoal: ShoalCluster, command: str, key: str) -> float:
    return float(fleet.json_lines(shoal.run(1, command))[-1][key])


def medians(shoal: ShoalCluster, commands: list[tuple[str, str]]) -> list[float]:
    """Of each command, under its key."""
    runs = [[result(shoal, command, key) for command, key in commands] for _ in range(RUNS)]
    return [statistics.median(values) for values in zip(*runs)]


def frames(cluster: Cluster) -> int:
    return sum(link["passed"] for link in cluster.switch("links")["links"] if link["from"] and link["to"])


def ipc() -> Iterator[Figure]:
    counts = {row["figure"]: row["instructions"] for row in guest_rows("bench_kernel", *COUNT_INSTRUCTIONS)}
    yield Figure("null system call, instructions", counts["null system call"], most=86)
    yield Figure("call and reply, instructions", counts["call and reply, 4 words"], most=446)
    isolated = guest_rows("bench_kernel", *COUNT_INSTRUCTIONS, config="mitigations=isolation")
    counts = {row["figure"]: row["instructions"] for row in isolated}
    yield Figure("call and reply with page-table isolation, instructions", counts["call and reply, 4 words"], most=466)


def speedup(program: str) -> float:
    """The median ratio of a program's rates on two CPUs and on one."""
    runs = [guest_rows(program, "-smp", "2") for _ in range(RUNS)]
    return float(statistics.median(two["per_s"] / one["per_s"] for one, two in runs))


def pairs() -> Iterator[Figure]:
    yield Figure("two IPC pairs on two CPUs, times one pair", speedup("bench_pairs"), least=1.7)


def faults() -> Iterator[Figure]:
    yield Figure("page faults of two threads on two CPUs, times one thread", speedup("bench_faults"), least=1.7)


def streams() -> Iterator[Figure]:
    with shoal_running(direct=True) as shoal:
        shoal.run(1, f"bench source {MIB} 64 > /tmp/data")
        for name, command in (("pipe", "bench source {0} {1} | on 2 bench drain {1}"),
                              ("file", "on 2 bench drain {1} < /tmp/data")):
            tcp_mbit, large, small, stdio = medians(shoal, [(f"bench tcp-bulk {MIB} 1 2", "mbit_s"),
                                                            *((command.format(MIB, kib), "mb_s") for kib in (64, 4, 0))])
            yield Figure(f"remote {name}, MB/s", large)
            yield Figure(f"remote {name}, share of the TCP rate", large * 8 / tcp_mbit, least=0.5)
            yield Figure(f"remote {name}, 4 KiB calls, share of the 64 KiB rate", small / large, least=0.7)
            yield Figure(f"remote {name}, stdio, share of the 64 KiB rate", stdio / large, least=0.7)


def spawn() -> Iterator[Figure]:
    with shoal_running() as shoal:
        call, taken = medians(shoal, [(f"bench {name} {SPAWNS} 1 2", "p50_us") for name in ("remote-null", "spawn")])
        before = frames(shoal.cluster)
        shoal.run(1, f"bench spawn {SPAWNS} 1 2")
        yield Figure("remote spawn, frames", (frames(shoal.cluster) - before) / SPAWNS, most=6)
        yield Figure("remote spawn, times a remote call", taken / call, most=3)


def round_trip(direct: bool) -> float:
    with shoal_running(direct=direct) as shoal:
        return result(shoal, "bench udp 1000 1 2", "p50_us")


def switch() -> Iterator[Figure]:
    yield Figure("UDP round trip through the switch, times --direct", round_trip(False) / round_trip(True), most=1.3)


def idle_frames(nodes: int) -> float:
    with fleet.Fleet("idle", nodes=nodes) as cluster:
        fleet.wait_members(cluster, range(1, nodes + 1))
        time.sleep(IDLE_S / 3)  # promotions finish
        before = frames(cluster)
        time.sleep(IDLE_S)
        return (frames(cluster) - before) / nodes / IDLE_S


def idle() -> Iterator[Figure]:
    base = idle_frames(8)
    yield Figure("idle frames per node and second, 8 nodes", base)
    for nodes in (16, 32):
        yield Figure(f"idle frames per node and second, {nodes} nodes", idle_frames(nodes), most=1.2 * base)


def main() -> int:
    parts = {part.__name__: part for part in (ipc, pairs, faults, streams, spawn, switch, idle)}
    if unknown := set(sys.argv[1:]) - set(parts):
        sys.exit(f"bench-speed: no such part: {', '.join(unknown)}; the parts are {', '.join(parts)}")
    status = 0
    for name in sys.argv[1:] or parts:
        for figure in parts[name]():
            missed = not figure.least <= figure.value <= figure.most
            verdict = f"  MISSED (target {figure.least or figure.most:g})" if missed else ""
            print(f"{figure.name}: {figure.value:.2f}{verdict}", flush=True)
            status |= missed
    return status


if __name__ == "__main__":
    sys.exit(main())
