"""Measures /data beside a three-replica MooseFS and release 0.2, and at scale on small nodes."""
import argparse
import contextlib
import functools
import os
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator

from shoalcluster import paths
from shoalcluster.client import Cluster

from . import (backup, encryption, fleet, harness, laggards, linux_cluster, many_writers, moosefs, shared_files, small_files,
               snapshots)
from .kind import Kind
from .row import Row

PEER_RATIOS = {"write": 1.0, "read": 1.0, "create": 3.0, "stat": 3.0}
UNITS = {"write": "MiB/s", "read": "MiB/s", "create": "files/s", "stat": "files/s"}
LINEAR_RATIO, CREATE_RATIO = 0.75, 0.9  # the rate at full size, over the rate at a tenth of it
PEER_MEMORY = 2048  # MiB on both sides; MooseFS runs out of memory with 1,024
SCALE_PROCESSES = 8  # that create and stat the files of the scale run
SETTLE_S = 5  # a new file system starts with a repair pass
LINK_DELAY_MS, DELAYED_RATIO = 5, 0.8  # each way
HANG_S = 6 * 3600
Rates = dict[str, float]


def measure(run: Callable[[int, str], str], mebibytes: int, files: int, processes: int = 1) -> Rates:
    """Node 2 writes and node 3 reads, so that no client cache answers."""
    folder, rates = f"/data/{mebibytes}-{files}", {}
    run(2, f"mkdir {folder} && sleep {SETTLE_S}")
    for node, mode, path, count in ((2, "write", f"{folder}/large", mebibytes), (3, "read", f"{folder}/large", mebibytes),
                                    (2, "create", folder, files), (3, "stat", folder, files)):
        rates[mode] = count * 1e6 / int(run(node, f"fs_load {mode} {path} {count} {processes}").split()[-1])
        fleet.log(f"{mode} {count}: {rates[mode]:.1f} {UNITS[mode]}")
    return rates


@contextlib.contextmanager
def running(memory: object, build: str | None = None, direct: bool = True) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="shoal-files", dir=fleet.DISKS) as folder, \
            fleet.Fleet("files", folder=f"{folder}/c", direct=direct, mem=memory, disk_size=4 << 30,
                        build=build or os.path.join(paths.build_folder(), "testing")) as cluster:
        for node in fleet.NODES:
            cluster.wait_shell(node)
        cluster.wait_quorum(fleet.NODES)
        yield cluster


def compare_small_files(release: str, divide: int, with_peer: bool, part: str) -> Iterator[Row]:
    theirs: small_files.Figures = {}
    if with_peer and part == "times":
        with linux_cluster.running(moosefs.build(), PEER_MEMORY) as peer:
            theirs = small_files.measure_times(peer.run, divide)
        fleet.log(f"MooseFS: {small_files.summary(theirs)}")
    before: small_files.Figures = {}
    if part == "times":
        with running(PEER_MEMORY, release) as cluster:
            before = small_files.measure(cluster, divide, part)
    with running(PEER_MEMORY) as cluster:
        yield from small_files.rows(small_files.measure(cluster, divide, part), before, theirs)


def measure_shoal(memory: object, *sizes: tuple[int, int], processes: int = 1) -> tuple[list[Rates], int]:
    """The rates at each size, and the number of elections meanwhile."""
    with running(memory) as cluster:
        term = fleet.wait_leadership(cluster)[1]
        rates = [measure(functools.partial(fleet.run, cluster, limit=HANG_S), mebibytes, files, processes)
                 for mebibytes, files in sizes]
        return rates, fleet.wait_leadership(cluster)[1] - term


def no_elections(elections: int) -> Row:
    return Row("Elections meanwhile", elections, "at most", 0, kind=Kind.CHECK)


def compare_peer(mebibytes: int, files: int) -> Iterator[Row]:
    with linux_cluster.running(moosefs.build(), PEER_MEMORY) as peer:
        theirs = measure(peer.run, mebibytes, files)
    (ours,), elections = measure_shoal(PEER_MEMORY, (mebibytes, files))
    for mode, unit in UNITS.items():
        yield Row(f"{mode}, {unit}", ours[mode], "ratio at least", PEER_RATIOS[mode], theirs[mode], kind=Kind.TIME)
    yield no_elections(elections)


def compare_sizes(mebibytes: int, files: int) -> Iterator[Row]:
    (tenth, full), elections = measure_shoal(256, (max(mebibytes // 10, 1), max(files // 10, 1)), (mebibytes, files),
                                             processes=SCALE_PROCESSES)
    for mode, unit in UNITS.items():
        yield Row(f"{mode} with {mebibytes:,} MiB and {files:,} files, {unit}", full[mode], "at least", kind=Kind.TIME)
        yield Row("That rate, against the rate at a tenth of the size", full[mode] / tenth[mode], "at least",
                  CREATE_RATIO if mode == "create" else LINEAR_RATIO,
                  kind=Kind.RATIO)
    yield no_elections(elections)


def measure_snapshots(build_without: str, divide: int) -> Iterator[Row]:
    with running(PEER_MEMORY) as cluster:
        with running(PEER_MEMORY, build_without) as before:
            yield from snapshots.without_snapshots(cluster, before)
        yield from snapshots.first_changes(cluster)
        yield from snapshots.taking(cluster, divide)


def measure_shared(divide: int) -> Iterator[Row]:
    with running(PEER_MEMORY) as cluster:
        yield from shared_files.measure(cluster, divide)


def measure_on(memory: int, part: Callable[[Cluster], Iterator[Row]], direct: bool = True) -> Iterator[Row]:
    with running(memory, direct=direct) as cluster:
        yield from part(cluster)


def write_with_delays(run: Callable[[int, str], str], set_delay: Callable[[int], object], mebibytes: int) -> list[float]:
    """Without and with the delay: medians of three alternating writes."""
    rates: dict[int, list[float]] = {0: [], LINK_DELAY_MS: []}
    run(2, f"mkdir /data/delay && sleep {SETTLE_S}")
    for number, delay in enumerate(3 * list(rates)):
        set_delay(delay)
        rates[delay].append(mebibytes * 1e6 / int(run(2, f"fs_load write /data/delay/{number} {mebibytes} 1").split()[-1]))
    return [statistics.median(values) for values in rates.values()]


def compare_delays(mebibytes: int, with_peer: bool) -> Iterator[Row]:
    peer_near = peer_far = None
    if with_peer:
        with linux_cluster.running(moosefs.build(), PEER_MEMORY) as peer:
            peer_near, peer_far = write_with_delays(
                peer.run, lambda ms: peer.run(2, f"/bin/tc qdisc replace dev eth0 root netem delay {2 * ms}ms"), mebibytes)
    with running(PEER_MEMORY, direct=False) as cluster:
        term = fleet.wait_leadership(cluster)[1]
        near, far = write_with_delays(functools.partial(fleet.run, cluster, limit=HANG_S),
                                      lambda ms: [cluster.delay(2, node, ms) for node in (1, 3)], mebibytes)
        elections = fleet.wait_leadership(cluster)[1] - term
    yield Row("Write without link delay, MiB/s", near, linux=peer_near, relation="at least", kind=Kind.TIME)
    yield Row(f"Write with {LINK_DELAY_MS} ms of link delay each way, MiB/s", far, linux=peer_far,
              relation="at least", kind=Kind.TIME)
    yield Row("The second rate, against the first", far / near, "at least", DELAYED_RATIO, kind=Kind.RATIO)
    yield no_elections(elections)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=("peer", "small", *small_files.PARTS, "scale", "backup", "snapshots", "delay",
                                           "shared", "writers", "write-back", "laggards", "encryption"),
                        help="`small` has the parts " + ", ".join(small_files.PARTS))
    parser.add_argument("--release", default=os.path.join(paths.build_folder(), "release-0.2", "build"),
                        help="the build folder of release 0.2")
    parser.add_argument("--before-snapshots", default=os.path.join(paths.build_folder(), "release-0.4", "build"),
                        help="the image folder of a build without snapshots")
    parser.add_argument("--no-moosefs", action="store_true", help="in the parts `small` and `delay`")
    parser.add_argument("--divide", type=int, default=1, help="divide all sizes, for a trial run")
    parser.add_argument("--mebibytes", type=int, default=1024, help="of the scale run's file")
    parser.add_argument("--files", type=int, default=100000, help="in the scale run")
    options = parser.parse_args()

    def size(mebibytes: int, files: int) -> tuple[int, int]:
        return max(mebibytes // options.divide, 1), max(files // options.divide, 1)

    parts: dict[str, harness.Part] = {
        part: functools.partial(compare_small_files, options.release, options.divide, not options.no_moosefs, part)
        for part in small_files.PARTS}
    parts |= {"peer": lambda: compare_peer(*size(32, 300)),
              "scale": lambda: compare_sizes(*size(options.mebibytes, options.files)),
              "snapshots": lambda: measure_snapshots(options.before_snapshots, options.divide),
              "backup": lambda: backup.measure(functools.partial(running, 256), *size(64, 1600)),
              "delay": lambda: compare_delays(size(16, 0)[0], not options.no_moosefs),
              "shared": lambda: measure_shared(options.divide),
              "writers": lambda: measure_on(1024, many_writers.count_flushes),
              "write-back": lambda: measure_on(256, many_writers.count_lost_files, direct=False),
              "laggards": laggards.measure,
              "encryption": encryption.measure}
    return harness.run("fs", parts, small_files.PARTS if options.only == "small" else options.only and [options.only],
                       workload=harness.workload_of(parser, options, "no_moosefs"))


if __name__ == "__main__":
    sys.exit(main())
