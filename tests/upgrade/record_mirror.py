"""Records a single node that mirrors /data on two disks, and has an indexed job history there."""
import pathlib
from typing import Any

from record_jobs import record_history
from recording import ask, await_stores, create_disk, cut_power, say

DISK = "partner"
BEFORE = "mkdir /data/before && cd /data/before && echo small > small && seq 30000 > large && seq 2000 > removed"
AFTER = "cp -r /data/before /data/after && rm /data/before/removed && echo appended >> /data/before/large"
QUESTIONS = ["fs mirror", "find /data/before /data/after -type f | sort | xargs sha256sum"]
INDEX_BUILD = "od -An -tx8 -j24 -N8 /data/.jobs/history/index/root"  # `build` of struct index_node; a new index has another
INDEX_QUESTIONS = ["job list --last 2 --json", "job list --name slow --json",
                   "sacct -anPX -S 2020-01-01 --name hungry -o JobID,JobName,State"]


def record_mirror(out: pathlib.Path, cpu: str) -> dict[str, Any]:
    """A repair copies the first files to the second disk, and the others are written to both."""
    from shoalcluster.client import Cluster

    cluster = Cluster.up(folder=str(out / "mirror"), attached=True, accel="tcg", cpu=cpu, nodes=1, disk_size=64 << 20,
                         conf=[(0, "genesis = yes")], node_settings={"1": create_disk(out / "disks" / DISK, 64 << 20)})
    cluster.wait_shell(1)
    cluster.wait_quorum([1])
    say(cluster, f"{BEFORE} && disk init --yes {DISK}")
    await_stores(cluster, 2)
    say(cluster, AFTER)
    history = record_history(cluster) | ask(cluster, INDEX_QUESTIONS)
    await_stores(cluster, 2)
    printed = ask(cluster, QUESTIONS) | history
    build = ask(cluster, [INDEX_BUILD])
    cut_power(cluster, (1,))
    return {"mirror": {"disk": DISK, "printed": printed, "index_build": build}}
