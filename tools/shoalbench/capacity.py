"""make bench-capacity: the put rate with 100 MB stored, and how many keys and locks three 2 GiB nodes hold."""
import argparse
import functools
import json
import os
import re
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

from shoalcluster import paths
from shoalcluster.client import Cluster

from . import harness
from .fleet import NODES
from .kind import Kind
from .row import Row

HANG_S = 7200.0
LARGE_BYTES = 50000
LOCKS_PER_HOLDER = 1000
SNAPSHOT_INTERVAL = 131072  # entries: half of the largest log window


def shell(cluster: Cluster, command: str) -> str:
    result = cluster.exec(1, command, limit=HANG_S)
    if result.status != 0:
        raise RuntimeError(f"{command}: {result}")
    return str(result.text)


def put_rate(cluster: Cluster, prefix: str, count: int, keys: int, size: int) -> float:
    return float(shell(cluster, f"capacity_load put {prefix} {count} {keys} {size}"))


def term(cluster: Cluster) -> int:
    return int(json.loads(shell(cluster, "status --json"))["cluster"]["term"])


def snapshot_index(cluster: Cluster) -> int:
    return int(re.findall(r"^snapshot +(\d+)", shell(cluster, "raft"), re.M)[0])


def measure_rate(cluster: Cluster, percent: int) -> Iterator[Row]:
    """The puts on the full tables span the longest interval between snapshots, so they pay for at least one."""
    puts, large_keys, first_term = SNAPSHOT_INTERVAL * percent // 100, percent * 10**6 // LARGE_BYTES, term(cluster)
    put_rate(cluster, "hot/", puts // 100, 100, 100)  # warms up the emulator
    empty = put_rate(cluster, "hot/", puts // 5, 100, 100)
    yield Row("Puts per second, empty", empty, "at least", kind=Kind.TIME)
    yield Row("MB stored per second", put_rate(cluster, "large/", large_keys, large_keys, LARGE_BYTES) * LARGE_BYTES / 10**6,
              "at least", kind=Kind.TIME)
    first_snapshot = snapshot_index(cluster)
    full = put_rate(cluster, "hot/", puts, 100, 100)
    yield Row(f"Puts per second, {percent} MB stored", full, "at least", kind=Kind.TIME)
    yield Row("That rate, against the rate when empty", full / empty, "at least", 0.8, kind=Kind.RATIO)
    yield Row("Entries by which the snapshot advanced", snapshot_index(cluster) - first_snapshot, "at least", 1, kind=Kind.CHECK)
    yield Row("Elections", term(cluster) - first_term, "at most", 0, kind=Kind.CHECK)


def restart_seconds(cluster: Cluster, last_key: str, blank_disk: bool) -> float:
    """From a follower's power cut until it serves reads again."""
    node = next(row["node"] for row in json.loads(shell(cluster, "nodes --json")) if not row["leader"] and not row["self"])
    start = time.monotonic()
    cluster.restart(node, blank_disk=blank_disk)
    cluster.wait_shell(node, HANG_S)
    cluster.wait_until(lambda: cluster.exec(node, f"get {last_key}", limit=HANG_S).status == 0, "it has the keys", HANG_S)
    return time.monotonic() - start


def measure_counts(cluster: Cluster, percent: int) -> Iterator[Row]:
    def holders() -> int:
        return len(json.loads(shell(cluster, "keys --json held/")))

    def failed() -> bool:
        return bool(json.loads(shell(cluster, "job show locks --json"))["failed"])

    keys, first_term = 10000 * percent, term(cluster)
    yield Row(f"Keys stored per second, {keys} in all", float(shell(cluster, f"capacity_load fill k/ {keys} 8")),
              "at least", kind=Kind.TIME)
    yield Row("Seconds to restart a node", restart_seconds(cluster, f"k/{keys - 1}", blank_disk=False), kind=Kind.TIME)
    shell(cluster, f"run --job --name locks -n {len(NODES)} capacity_load hold {percent} {LOCKS_PER_HOLDER}")
    cluster.wait_until(lambda: holders() == percent or failed(), "the locks are taken", HANG_S, 2.0)
    locks = 0 if failed() else holders() * LOCKS_PER_HOLDER
    yield Row("Locks held beside the keys", locks, "at least", percent * LOCKS_PER_HOLDER, kind=Kind.CHECK)
    yield Row("Least free memory, MiB", min(row["free_bytes"] for row in json.loads(shell(cluster, "nodes --json"))) / 2**20,
              "at least", kind=Kind.CLUSTER)
    yield Row("Elections", term(cluster) - first_term, kind=Kind.TRAFFIC, slack=2)
    before = term(cluster)
    yield Row("Seconds to fill a blank disk", restart_seconds(cluster, f"k/{keys - 1}", blank_disk=True), kind=Kind.TIME)
    yield Row("Elections, with that node's locks released", term(cluster) - before, "at most", 0, kind=Kind.CHECK)


def measure(part: Callable[[Cluster, int], Iterator[Row]], options: argparse.Namespace) -> Iterator[Row]:
    with tempfile.TemporaryDirectory(prefix="shoal-b") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, nodes=len(NODES), mem=options.mem, disk_size=8 << 30,
                             logs=os.path.join(paths.build_folder(), "bench", "capacity", part.__name__))
        try:
            for node in NODES:
                cluster.wait_shell(node, HANG_S)
            cluster.wait_quorum(NODES, HANG_S)
            yield from part(cluster, options.percent)
        finally:
            cluster.down()


def main() -> int:
    parts = {"rate": measure_rate, "counts": measure_counts}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=parts, action="append")
    parser.add_argument("--percent", type=int, default=100, help="share of the full load")
    parser.add_argument("--mem", type=int, default=2048, help="MiB of each node")
    options = parser.parse_args()
    os.environ["SHOAL_IMAGE_DIR"] = os.path.join(paths.build_folder(), "testing")
    return harness.run("capacity", {name: functools.partial(measure, part, options) for name, part in parts.items()},
                       options.only, workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
