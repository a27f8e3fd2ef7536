"""make bench-drivers: the throughput of every NIC and disk driver in QEMU, against virtio's."""
import argparse
import re
import statistics
import sys
from collections.abc import Iterator

from shoalmachines import emulator, matrix
from shoalmachines.matrix import Machine

from . import fleet, harness
from .kind import Kind
from .row import Row

BASELINE = Machine("virtio", "virtio")
OTHERS = [Machine("e1000", "nvme"), Machine("e1000e", "ahci"), Machine("vmxnet3", "virtio-scsi"), Machine("igb", "nvme-4k")]
TARGET = 0.5


def measure(machine: Machine, mib: int, rounds: int) -> list[tuple[str, float]]:
    """Median KiB/s of TCP, disk writes and disk reads."""
    with emulator.running(machine) as cluster:
        cluster.wait_quorum(matrix.NODES, matrix.HANG_S)
        samples = [[matrix.transfer(cluster, mib), *map(int, re.findall(r"\d+", matrix.say(cluster, 1, f"disk_speed {mib}")))]
                   for _ in range(rounds)]
    names = f"{machine.nic} TCP", f"{machine.disk} write", f"{machine.disk} read"
    return [(name, statistics.median(rates)) for name, rates in zip(names, zip(*samples), strict=True)]


def compare(mib: int, rounds: int) -> Iterator[Row]:
    baseline = measure(BASELINE, mib, rounds)
    for name, rate in baseline:
        yield Row(f"{name}, MiB/s", rate / 1024, "at least", kind=Kind.TIME if name.endswith("TCP") else Kind.ERRATIC)
    for machine in OTHERS:
        for (name, rate), (_, virtio) in zip(measure(machine, mib, rounds), baseline):
            fleet.log(f"{name}: {rate / 1024:.1f} MiB/s")
            yield Row(f"{name}, against virtio", rate / virtio, "at least", TARGET,
                      kind=Kind.RATIO if name.endswith("TCP") else Kind.ERRATIC)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mib", type=int, default=32, help="size of each transfer")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    return harness.run("drivers", {"own": lambda: compare(options.mib, options.rounds)},
                       workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
