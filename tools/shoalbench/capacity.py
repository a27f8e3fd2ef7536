"""make bench-capacity: the put rate with 100 MB stored, and how many keys and locks three 2 GiB nodes hold."""
import argparse
import json
import os
import sys
import tempfile

from shoalcluster import paths
from shoalcluster.client import Cluster

from .jobs import NODES, report

HANG_S = 7200.0
LARGE_BYTES = 50000
LOCKS_PER_TASK = 1000


def shell(cluster: Cluster, command: str) -> str:
    result = cluster.exec(1, command, limit=HANG_S)
    if result.status != 0:
        raise RuntimeError(f"{command}: {result}")
    return str(result.text)


def put_rate(cluster: Cluster, prefix: str, count: int, keys: int, size: int) -> float:
    return float(shell(cluster, f"capacity_load put {prefix} {count} {keys} {size}"))


def term(cluster: Cluster) -> int:
    return int(json.loads(shell(cluster, "status --json"))["cluster"]["term"])


def measure_rate(cluster: Cluster, percent: int) -> bool:
    puts, large_keys, first_term = 3000 * percent, percent * 10**6 // LARGE_BYTES, term(cluster)
    empty = put_rate(cluster, "hot/", puts, 100, 100)
    put_rate(cluster, "large/", large_keys, large_keys, LARGE_BYTES)
    full = put_rate(cluster, "hot/", puts, 100, 100)
    shell(cluster, "del --prefix large/")
    return all([report(f"put rate with {percent} MB, against {empty:.0f}/s empty", full / empty, ">=", 0.8),
                report("elections", term(cluster) - first_term, "<=", 0)])


def measure_counts(cluster: Cluster, percent: int) -> bool:
    def holders() -> int:
        return len(json.loads(shell(cluster, "keys --json held/")))

    def settled() -> bool:
        return holders() == percent or bool(json.loads(shell(cluster, "job show locks --json"))["failed"])

    keys = 10000 * percent
    put_rate(cluster, "k/", keys, keys, 8)  # fails at the first refusal
    shell(cluster, f"run --job --name locks -n {percent} --mem 8M capacity_load hold {LOCKS_PER_TASK}")
    cluster.wait_until(settled, "the locks are taken", HANG_S, 2.0)
    return report(f"locks held beside {keys} keys", holders() * LOCKS_PER_TASK, ">=", percent * LOCKS_PER_TASK)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--percent", type=int, default=100, help="share of the full load")
    parser.add_argument("--mem", type=int, default=2048, help="MiB of each node")
    options = parser.parse_args()
    os.environ["SHOAL_IMAGE_DIR"] = os.path.join(paths.build_folder(), "testing")
    with tempfile.TemporaryDirectory(prefix="shoal-b") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, nodes=len(NODES), mem=options.mem, disk_size=8 << 30)
        try:
            for node in NODES:
                cluster.wait_shell(node, HANG_S)
            cluster.wait_quorum(NODES, HANG_S)
            return 0 if all([measure_rate(cluster, options.percent), measure_counts(cluster, options.percent)]) else 1
        finally:
            cluster.down()


if __name__ == "__main__":
    sys.exit(main())
