"""make bench-drivers: DPDK's drivers against Shoal's own on the same emulated NIC, and their CPU time in an idle cluster."""
import argparse
import functools
import json
import statistics
import sys
import time
from collections.abc import Iterator

from shoalcluster.client import Cluster
from shoalmachines import emulator, matrix
from shoalmachines.matrix import Machine

from . import harness
from .kind import Kind
from .row import Row

NICS = ["e1000", "vmxnet3", "virtio"]
THROUGHPUT_TARGET = 0.8
IDLE_TARGET = 0.02
IDLE_S = 5


def cpu_seconds(cluster: Cluster, driver: str) -> list[float]:
    rows = json.loads(matrix.say(cluster, 1, "ps -a --json"))
    return [row["cpu_ms"] / 1000 for row in rows if row["command"] == driver]


def idle_share(cluster: Cluster, driver: str) -> float:
    """Of one CPU, on the busier node. The nodes exchange heartbeats meanwhile."""
    before, start = cpu_seconds(cluster, driver), time.monotonic()
    time.sleep(IDLE_S)
    after = cpu_seconds(cluster, driver)
    return max(end - begin for begin, end in zip(before, after, strict=True)) / (time.monotonic() - start)


def measure(machine: Machine, mib: int, rounds: int) -> tuple[float, float]:
    """Median MiB/s of TCP, and the idle share."""
    with emulator.running(machine) as cluster:
        cluster.wait_quorum(matrix.NODES, matrix.HANG_S)
        rate = statistics.median(matrix.transfer(cluster, mib) for _ in range(rounds)) / 1024
        return rate, idle_share(cluster, machine.nic_driver()) if machine.dpdk else 0


def compare(nic: str, mib: int, rounds: int) -> Iterator[Row]:
    own, _ = measure(Machine(nic, "virtio"), mib, rounds)
    rate, idle = measure(Machine(nic, "virtio", dpdk=True), mib, rounds)
    yield Row(f"TCP with dpdk_{nic}, MiB/s", rate, "at least", kind=Kind.TIME)
    yield Row("That rate, against Shoal's driver", rate / own, "at least", THROUGHPUT_TARGET, kind=Kind.RATIO)
    yield Row("Its CPU time when idle, %", 100 * idle, "less than", 100 * IDLE_TARGET, kind=Kind.TIME)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mib", type=int, default=16, help="size of each transfer")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("nics", nargs="*", default=NICS)
    options = parser.parse_args()
    parts = {nic: functools.partial(compare, nic, options.mib, options.rounds) for nic in (*NICS, *options.nics)}
    return harness.run("dpdk", parts, options.nics, workload=harness.workload_of(parser, options, "nics"))


if __name__ == "__main__":
    sys.exit(main())
