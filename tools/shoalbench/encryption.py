"""The part of `make bench-fs` that counts what encryption adds to a node's disk requests."""
import os
import tempfile
from collections.abc import Iterator

from shoalcluster import paths
from shoalcluster.client import Cluster

from . import fleet
from .kind import Kind
from .row import Row
from .small_files import creating

ROUNDS, HANG_S = 500, 1800
WORK = f"{creating('/data/file', ROUNDS, 20000)} && for i in $(seq {ROUNDS}); do put key $i >/dev/null || exit; done"
COUNTERS = {"flushes": ("flush_operations",), "reads and writes": ("rd_operations", "wr_operations")}


def counts(cluster: Cluster) -> dict[str, int]:
    (disk,) = cluster.qmp(1, "query-blockstats")
    return {name: sum(disk["stats"][key] for key in keys) for name, keys in COUNTERS.items()}


def cost_of_a_round(setting: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory(prefix="shoal-files", dir=fleet.DISKS) as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, nodes=1, direct=True, conf=[(0, f"encrypt = {setting}")],
                             build=os.path.join(paths.build_folder(), "testing"))
        try:
            cluster.wait_quorum([1])
            fleet.run(cluster, 1, "touch /data/first && until fs status | grep -q healthy; do sleep 1; done")
            assert ("encrypted" in fleet.run(cluster, 1, "disk list")) == (setting == "on")
            before = counts(cluster)
            fleet.run(cluster, 1, WORK, HANG_S)
            return {name: (count - before[name]) / ROUNDS for name, count in counts(cluster).items()}
        finally:
            cluster.down()


def measure() -> Iterator[Row]:
    """Timers add a few requests to each run, so the difference is rounded to a tenth."""
    clear, encrypted = cost_of_a_round("off"), cost_of_a_round("on")
    fleet.log(f"{encrypted} against {clear}")
    for name in COUNTERS:
        yield Row(f"Further {name} for a new file and a key, with encryption", max(0, round(encrypted[name] - clear[name], 1)),
                  "at most", 0, kind=Kind.CHECK)
