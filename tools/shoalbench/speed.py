"""make bench-speed: measures IPC, remote streams, remote spawn, the switch and idle traffic."""
import argparse
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

from shoalcluster import paths
from shoalcluster.client import Cluster
from shoalcluster.qemu import COUNT_INSTRUCTIONS

from . import fleet, harness
from .kind import Kind
from .peers import ShoalCluster, shoal_running
from .row import Row

MIB = 8
RUNS = 5  # alternating, because the host's speed varies
SPAWNS = 100
IDLE_S = 30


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


def ipc() -> Iterator[Row]:
    counts = {row["figure"]: row["instructions"] for row in guest_rows("bench_kernel", *COUNT_INSTRUCTIONS)}
    yield Row("Null system call, instructions", counts["null system call"], "at most", 86, kind=Kind.EXACT)
    yield Row("System call that takes the kernel lock and rejects a handle, instructions", counts["refused system call"],
              kind=Kind.EXACT)
    yield Row("Call and reply, instructions", counts["call and reply, 4 words"], "at most", 446, kind=Kind.EXACT)
    yield Row("The same when both threads have thread-local storage", counts["call and reply, 4 words, both with an FS base"],
              kind=Kind.EXACT)
    yield Row("The same with a deadline", counts["call and reply, 4 words, with a deadline"], kind=Kind.EXACT)
    isolated = guest_rows("bench_kernel", *COUNT_INSTRUCTIONS, config="mitigations=isolation")
    counts = {row["figure"]: row["instructions"] for row in isolated}
    yield Row("Call and reply with page-table isolation, instructions", counts["call and reply, 4 words"], "at most", 466,
              kind=Kind.EXACT)


def speedup(program: str) -> float:
    """The median ratio of a program's rates on two CPUs and on one."""
    runs = [guest_rows(program, "-smp", "2") for _ in range(RUNS)]
    return float(statistics.median(two["per_s"] / one["per_s"] for one, two in runs))


def pairs() -> Iterator[Row]:
    yield Row("Two IPC pairs on two CPUs, times one pair", speedup("bench_pairs"), "at least", 1.7, kind=Kind.RATIO)


def faults() -> Iterator[Row]:
    yield Row("Page faults of two threads on two CPUs, times one thread", speedup("bench_faults"), "at least", 1.7,
              kind=Kind.RATIO)


def streams() -> Iterator[Row]:
    with shoal_running(direct=True) as shoal:
        shoal.run(1, f"bench source {MIB} 64 > /tmp/data")
        for name, command in (("pipe", "bench source {0} {1} | on 2 bench drain {1}"),
                              ("file", "on 2 bench drain {1} < /tmp/data")):
            tcp_mbit, large, small, stdio = medians(shoal, [(f"bench tcp-bulk {MIB} 1 2", "mbit_s"),
                                                            *((command.format(MIB, kib), "mb_s") for kib in (64, 4, 0))])
            yield Row(f"Remote {name}, MB/s", large, "at least", kind=Kind.TIME)
            yield Row(f"Remote {name}, share of the TCP rate", large * 8 / tcp_mbit, "at least", 0.5, kind=Kind.RATIO)
            yield Row(f"Remote {name}, 4 KiB calls, share of the 64 KiB rate", small / large, "at least", 0.7, kind=Kind.RATIO)
            yield Row(f"Remote {name}, stdio, share of the 64 KiB rate", stdio / large, "at least", 0.7, kind=Kind.RATIO)


def spawn() -> Iterator[Row]:
    with shoal_running() as shoal:
        call, taken = medians(shoal, [(f"bench {name} {SPAWNS} 1 2", "p50_us") for name in ("remote-null", "spawn")])
        before = frames(shoal.cluster)
        shoal.run(1, f"bench spawn {SPAWNS} 1 2")
        yield Row("Remote spawn, frames", (frames(shoal.cluster) - before) / SPAWNS, "at most", 6, kind=Kind.TRAFFIC)
        yield Row("Remote spawn, times a remote call", taken / call, "at most", 3, kind=Kind.RATIO)


def round_trip(direct: bool) -> float:
    with shoal_running(direct=direct) as shoal:
        return result(shoal, "bench udp 1000 1 2", "p50_us")


def switch() -> Iterator[Row]:
    yield Row("UDP round trip through the switch, times --direct", round_trip(False) / round_trip(True), "at most", 1.3,
              kind=Kind.RATIO)


def idle_frames(nodes: int) -> float:
    with fleet.Fleet("idle", nodes=nodes) as cluster:
        fleet.wait_members(cluster, range(1, nodes + 1))
        time.sleep(IDLE_S / 3)  # promotions finish
        before = frames(cluster)
        time.sleep(IDLE_S)
        return (frames(cluster) - before) / nodes / IDLE_S


def idle() -> Iterator[Row]:
    base = idle_frames(8)
    yield Row("Idle frames per node and second, 8 nodes", base, kind=Kind.TRAFFIC)
    for nodes in (16, 32):
        yield Row(f"Idle frames per node and second, {nodes} nodes", idle_frames(nodes), "at most", 1.2 * base, kind=Kind.TRAFFIC)


def main() -> int:
    parts = {part.__name__: part for part in (ipc, pairs, faults, streams, spawn, switch, idle)}
    return harness.run("speed", parts, harness.parse_with_parts(argparse.ArgumentParser(description=__doc__), parts).parts)


if __name__ == "__main__":
    sys.exit(main())
