"""Measures /data beside a three-replica MooseFS and release 0.2, and at scale on small nodes. Exits with 1 if a target is
missed."""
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

from . import backup, fleet, linux_cluster, moosefs, small_files, snapshots

PEER_RATIOS = {"write": 1.0, "read": 1.0, "create": 3.0, "stat": 3.0}
UNITS = {"write": "MiB/s", "read": "MiB/s", "create": "files/s", "stat": "files/s"}
LINEAR_RATIO = 0.75  # the rate at full size, over the rate at a tenth of it
PEER_MEMORY = 2048  # MiB on both sides; MooseFS runs out of memory with 1,024
SCALE_PROCESSES = 8  # that create and stat the files of the scale run
SETTLE_S = 5  # a new file system starts with a repair pass
STORED_FILES, STORED_FILES_RELEASE = 20000, 1600  # while a node catches up; the release's time grows with them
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


def compare_small_files(release: str, divide: int, with_peer: bool, parts: list[str]) -> bool:
    theirs: small_files.Figures = {}
    if with_peer and "times" in parts:
        with linux_cluster.running(moosefs.build(), PEER_MEMORY) as peer:
            theirs = small_files.measure_times(peer.run, divide)
        fleet.log(f"MooseFS: {small_files.summary(theirs)}")
    with running(PEER_MEMORY, release) as cluster:
        before = small_files.measure(cluster, divide, STORED_FILES_RELEASE, parts)
    with running(PEER_MEMORY) as cluster:
        return small_files.report(small_files.measure(cluster, divide, STORED_FILES, parts), before, theirs)


def measure_shoal(memory: object, *sizes: tuple[int, int], processes: int = 1) -> tuple[list[Rates], int]:
    """The rates at each size, and the number of elections meanwhile."""
    with running(memory) as cluster:
        term = fleet.wait_leadership(cluster)[1]
        rates = [measure(functools.partial(fleet.run, cluster, limit=HANG_S), mebibytes, files, processes)
                 for mebibytes, files in sizes]
        return rates, fleet.wait_leadership(cluster)[1] - term


def report(title: str, rates: Rates, baseline: Rates, targets: Rates, elections: int) -> bool:
    print(title)
    missed = [mode for mode in rates if rates[mode] < targets[mode] * baseline[mode]]
    for mode, rate in rates.items():
        print(f"  {mode:7} {rate:9.1f} against {baseline[mode]:9.1f} {UNITS[mode]:8} ratio {rate / baseline[mode]:5.2f}, "
              f"target {targets[mode]:.2f}{'  MISSED' if mode in missed else ''}")
    print(f"  elections {elections}, target 0{'  MISSED' if elections else ''}")
    return not missed and not elections


def write_with_delays(run: Callable[[int, str], str], set_delay: Callable[[int], object], mebibytes: int) -> list[Rates]:
    """Without and with the delay: medians of three alternating writes."""
    rates: dict[int, list[float]] = {0: [], LINK_DELAY_MS: []}
    run(2, f"mkdir /data/delay && sleep {SETTLE_S}")
    for number, delay in enumerate(3 * list(rates)):
        set_delay(delay)
        rates[delay].append(mebibytes * 1e6 / int(run(2, f"fs_load write /data/delay/{number} {mebibytes} 1").split()[-1]))
    return [{"write": statistics.median(values)} for values in rates.values()]


def compare_delays(mebibytes: int, with_peer: bool) -> bool:
    if with_peer:
        with linux_cluster.running(moosefs.build(), PEER_MEMORY) as peer:
            near, far = write_with_delays(
                peer.run, lambda ms: peer.run(2, f"/bin/tc qdisc replace dev eth0 root netem delay {2 * ms}ms"), mebibytes)
        print(f"MooseFS writes {far['write']:.1f} MiB/s with the link delay, and {near['write']:.1f} without")
    with running(PEER_MEMORY, direct=False) as cluster:
        term = fleet.wait_leadership(cluster)[1]
        near, far = write_with_delays(functools.partial(fleet.run, cluster, limit=HANG_S),
                                      lambda ms: [cluster.delay(2, node, ms) for node in (1, 3)], mebibytes)
        elections = fleet.wait_leadership(cluster)[1] - term
    return report(f"{LINK_DELAY_MS} ms of link delay, against none", far, near, {"write": DELAYED_RATIO}, elections)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=("peer", "small", *small_files.PARTS, "scale", "backup", "snapshots", "delay"),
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

    met = True
    if parts := [part for part in small_files.PARTS if options.only in (None, "small", part)]:
        met &= compare_small_files(options.release, options.divide, not options.no_moosefs, parts)
    if options.only in (None, "peer"):
        with linux_cluster.running(moosefs.build(), PEER_MEMORY) as peer:
            theirs = measure(peer.run, *size(32, 300))
        (ours,), elections = measure_shoal(PEER_MEMORY, size(32, 300))
        met &= report("/data against MooseFS", ours, theirs, PEER_RATIOS, elections)
    if options.only in (None, "scale"):
        large = size(options.mebibytes, options.files)
        (tenth, full), elections = measure_shoal(256, (max(large[0] // 10, 1), max(large[1] // 10, 1)), large,
                                                 processes=SCALE_PROCESSES)
        title = "{} MiB and {} files on 256 MiB nodes, against a tenth of that".format(*large)
        met &= report(title, full, tenth, dict.fromkeys(UNITS, LINEAR_RATIO), elections)
    if options.only in (None, "snapshots"):
        print("snapshots")
        with running(PEER_MEMORY) as cluster:
            with running(PEER_MEMORY, options.before_snapshots) as before:
                met &= snapshots.without_snapshots(cluster, before)
            met &= snapshots.first_changes(cluster) & snapshots.taking(cluster, options.divide)
    if options.only in (None, "backup"):
        met &= backup.measure(functools.partial(running, 256), *size(64, 1600))
    if options.only in (None, "delay"):
        met &= compare_delays(size(16, 0)[0], not options.no_moosefs)
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
