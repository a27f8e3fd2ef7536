"""Records a cluster with encrypted disks after a change of its key, with locks and a saved task's open file on NFS.
Node 1 has booted with the new key, and node 2 with the first one. Node 3 has missed the change, and is fenced in a file."""
import contextlib
import json
import pathlib
from typing import Any

from recording import ask, await_stores, cut_power, say

NODES = (1, 2, 3)
FILES = "echo small > /data/small && seq 9000 > /data/large && put colour blue"
QUESTIONS = ["sha256sum /data/small /data/large /data/later /data/fenced", "get colour", "get later", "key show",
             "mount list | awk '{ print $1, $2, $3 }'"]
NOTES = "get --prefix .shoal/nfs/locked/"
GUARDS = "get --prefix .shoal/nfs/guard/ | od -c"


def hold(cluster: Any, name: str, command: str, node: int) -> None:
    """Runs the command in a shell that lasts until the power cut."""
    cluster.type(node, f"sh -c '{command} && touch /tmp/{name} && sleep 100000; true' &\r")
    cluster.wait_until(lambda: cluster.exec(node, f"test -e /tmp/{name}").status == 0, f"{name} is held")


def record_mounts(cluster: Any, host: str) -> None:
    say(cluster, f"access site set root 0 0 --allow-root && mount add open {host}:/open --at /site/open && "
                 f"mount add own {host}:/open --cluster-locks")
    cluster.wait_until(lambda: all("own" in say(cluster, "ls /net", node) for node in NODES), "all nodes have the mounts")
    say(cluster, "echo input > /net/open/input && "
                 "run --job --name reader --movable sh -c 'exec 3</site/open/input; echo ready; sleep 100000'")
    cluster.wait_until(lambda: say(cluster, "job logs reader"), "the task has opened its file")
    say(cluster, "job suspend reader")


def change_key(cluster: Any) -> None:
    hold(cluster, "fenced", "exec 3>/data/fenced && echo unsynced >&3", 3)
    cluster.kill(3)
    say(cluster, "echo after the fence > /data/fenced")
    cluster.wait_until(lambda: json.loads(say(cluster, "nodes --json"))[2]["state"] != "up", "node 3 is missed")
    assert "absent" in cluster.exec(1, "key rotate", limit=300).text
    say(cluster, "key drop")
    key = bytes.fromhex(say(cluster, "key show"))
    for node in 1, 3:
        pathlib.Path(cluster.folder, f"node{node}", "key").write_bytes(key)
    cluster.restart(1)
    cluster.wait_shell(1)
    cluster.wait_quorum((1, 2))
    say(cluster, "seq 3000 > /data/later && put later yes")


def record_encrypted(out: pathlib.Path, cpu: str) -> dict[str, Any]:
    from nfs_site import HOST, GaneshaServer
    from shoalcluster.client import Cluster

    cpu += ",+aes,+pclmulqdq"
    cluster = Cluster.up(folder=str(out / "encrypted"), attached=True, accel="tcg", cpu=cpu, disk_size=64 << 20,
                         conf=[(0, "encrypt = on")])
    for node in NODES:
        cluster.wait_shell(node)
    cluster.wait_quorum(NODES)
    say(cluster, FILES)
    await_stores(cluster, len(NODES))
    with contextlib.closing(GaneshaServer(out)) as server:
        server.plug_into(cluster)
        server.start()
        record_mounts(cluster, HOST)
        change_key(cluster)
        for mount in "open", "own":
            hold(cluster, f"{mount}-exclusive", f"exec 3<>/net/{mount}/{mount}-exclusive && flock -x 3", 1)
            hold(cluster, f"{mount}-shared", f"exec 3<>/net/{mount}/{mount}-shared && flock -s 3", 2)
        printed = ask(cluster, [*QUESTIONS, NOTES, GUARDS])
        assert len(server.locks()) == printed[NOTES].count(".shoal/") == 2
        assert say(cluster, "keys .shoal/nfs/ranges/").count(".shoal/") == 2
        cut_power(cluster, (1, 2))
    return {"encrypted": {"cpu": cpu, "printed": printed}}
