"""Checks that single nodes discard what they delete, and nothing else."""
import pathlib

from shoalmachines.matrix import HANG_S, say, until


def stored_bytes(cluster):
    return pathlib.Path(cluster.folder, "node1", "disk.img").stat().st_blocks * 512


def check_that_disk_files_shrink(clusters):
    """The nodes wait for their batches at the same time."""
    goals = []
    for cluster in clusters:
        until(cluster, 1, "cp /bin/hw /data/before && echo stored", "stored")
        say(cluster, 1, "dd if=/dev/urandom of=/data/large bs=65536 count=64 && cp /bin/hw /data/after && sync")
        goals.append(stored_bytes(cluster) - (3 << 20))
        say(cluster, 1, "rm /data/large")
    for cluster, goal in zip(clusters, goals):
        cluster.wait_until(lambda cluster=cluster, goal=goal: stored_bytes(cluster) < goal, f"{cluster.folder} shrinks", HANG_S)
        cluster.kill(1)
        cluster.restart(1)
        until(cluster, 1, "cmp /bin/hw /data/before && cmp /bin/hw /data/after && echo same", "same")
