"""Puts known texts into a cluster, and looks for them in the images of its disks."""
import json
import pathlib

import decrypt_partition
from limits import HANG_S

ENCRYPTED = [(0, "encrypt = on")]
IN_FILE, IN_KEY, IN_JOB, IN_ACCOUNT = b"marker-of-a-file", b"marker-of-a-key", b"marker-of-a-job", b"markeraccount"
MARKERS = [IN_FILE, IN_KEY, IN_JOB, IN_ACCOUNT, b".shoal/access/"]


def run(cluster, node, command, limit=HANG_S):
    result = cluster.exec(node, command, limit=limit)
    assert result.status == 0, (command, result)
    return result.text


def store_markers(cluster):
    run(cluster, 1, f"yes {IN_FILE.decode()} | head -c 3000000 >/data/file && put secret {IN_KEY.decode()}")
    run(cluster, 1, f"run --job --name marked echo {IN_JOB.decode()} && job wait marked")
    run(cluster, 1, f"access add-token {IN_ACCOUNT.decode()} --role account")


def check_markers(cluster, node):
    run(cluster, node, f"yes {IN_FILE.decode()} | head -c 3000000 | cmp - /data/file")
    assert IN_KEY.decode() in run(cluster, node, "get secret")


def image_of(cluster, node):
    return pathlib.Path(cluster.folder, f"node{node}", "disk.img").read_bytes()


def markers_in(image):
    return [marker for marker in MARKERS if marker in image]


def first_key(cluster):
    return pathlib.Path(cluster.folder, "key").read_bytes()


def boots_with(cluster, node, key):
    pathlib.Path(cluster.folder, f"node{node}", "key").write_bytes(key)


def opens(cluster, node, key):
    image, name = image_of(cluster, node), cluster.status()["name"]
    return [role for role in ("log", "data") if decrypt_partition.key_of(decrypt_partition.partition_of(image, role), name, key)]


def wait_whole(cluster, nodes=3, stores=None):
    """All nodes vote with a log on a disk, and /data has all its replicas."""
    def is_whole():
        rows, files = (cluster.exec(1, f"{command} --json", limit=HANG_S) for command in ("nodes", "fs status"))
        if rows.status or files.status:
            return False
        states = [store["state"] for store in json.loads(files.text)["stores"]]
        return (sum(row["voter"] and row["durable"] and row["state"] == "up" for row in json.loads(rows.text)) == min(nodes, 3)
                and json.loads(files.text)["health"] == "healthy" and states.count("up") == (stores or nodes))
    cluster.wait_until(is_whole, "the cluster is whole", 3 * HANG_S, pause_s=1)
