#!/usr/bin/python3
"""Records everything that a release stores, with that release's own image and tools. Usage: record_release.py RELEASE TREE

TREE is a built copy of the release. The archive fixtures/RELEASE-cluster.tar.xz holds
    cluster/       the runner's folder of three nodes, after a power cut with jobs running and queued
    tables.bak     a backup of its tables
    pxe/           the state of a PXE server that has approved four machines
    user_key       the SSH key of a user
    answers.json   what the release printed for each of QUESTIONS, and the secrets and identities that it created
All keys in it protect nothing."""
import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile

NODES = (1, 2, 3)
KEYS = ["put colour blue", "put gone 1", "put --sequence queue/ first", "seq 12000 | put large -", "del gone"]
FILES = ["mkdir -p /data/tree/many /data/tree/empty", "cd /data/tree", "echo small > small", "seq 2000 > medium",
         "seq 300000 > large", "truncate -s 5000000 sparse", "echo end >> sparse", "echo secret > secret", "chmod 600 secret",
         "ln small hard", "ln -s small soft", "echo moved > 'old name'", "mv 'old name' 'many/grüße ok'",
         "for i in $(seq 150); do echo $i > many/file-with-a-long-name-$i; done", "rm many/*-7?"]
JOBS = ["echo 'echo rank $SHOAL_RANK; cat $1' > /tmp/task.sh", "echo carried > /tmp/input",
        "run --job --wait --name done -n 2 --file /tmp/input sh /tmp/task.sh /tmp/input",
        "! run --job --wait --name failed sh -c 'echo why >&2; exit 3'",
        "run --job --name service -n 2 --mem 8M --env GREETING=hello --restart always sh -c 'echo $GREETING; sleep 100000'",
        "run --job --name gate --restart on-failure barrier gate 2",
        "run --job --name queued --after gate --file /tmp/input sh /tmp/task.sh /tmp/input"]
QUESTIONS = ["get --prefix '' | sha256sum", "find /data/tree -type f | sort | tr '\\n' '\\0' | xargs -0 sha256sum",
             "find /data/tree ! -type d | sort | tr '\\n' '\\0' | xargs -0 stat -c '%N %a %u %h %s %Y'",
             "find /data/tree -type d | sort", "stat -c '%a %u' /data/mine", "job logs done", "job logs failed",
             "access list --json", "access certificate", "job show done --json", "job show failed --json",
             "job show queued --json"]


def say(cluster, command, node=1):
    result = cluster.exec(node, command, limit=300)
    assert result.status == 0, (command, result)
    return result.text


def record_cluster(out):
    from shoalcluster.client import Cluster

    cluster = Cluster.up(folder=str(out / "cluster"), attached=True, accel="tcg", disk_size=64 << 20)
    for node in NODES:
        cluster.wait_shell(node)
    cluster.wait_quorum(NODES)
    for command in [*KEYS, " && ".join(FILES), *JOBS]:
        say(cluster, command)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "user", "-f", out / "user_key"], check=True)
    say(cluster, f"echo '{(out / 'user_key.pub').read_text().strip()}' | access add-key builder")
    token = say(cluster, "access add-token deploy --role admin").split()[-1]
    port = str(cluster.forward(1, 22))
    subprocess.run(["ssh", "-F", "none", "-p", port, "-i", out / "user_key", "-oIdentitiesOnly=yes", "-oStrictHostKeyChecking=no",
                    f"-oUserKnownHostsFile={out / 'known_hosts'}", "127.0.0.1", "echo user > /data/mine"], check=True)
    cluster.wait_until(lambda: [task["state"] for task in json.loads(say(cluster, "job show service --json"))["tasks"]]
                       == ["running"] * 2, "the service runs")
    cluster.wait_until(lambda: json.loads(say(cluster, "fs status --json"))["health"] == "healthy", "/data is healthy")
    answers = {"printed": {question: say(cluster, question) for question in QUESTIONS}, "token": token,
               "host_key": " ".join((out / "known_hosts").read_text().split()[1:3])}
    (out / "tables.bak").write_bytes(cluster.ssh(1, "backup").stdout)  # node 1 now has a snapshot, and the others have none
    for node in NODES:
        cluster.kill(node)
    cluster.down(keep=True)
    settings = out / "cluster/settings.json"
    settings.write_text(json.dumps(dict(json.loads(settings.read_text()), build="")))
    return answers


def record_pxe(out, build):
    from shoalpxe import protocol
    from shoalpxe.registry import Registry
    from shoalpxe.state import State

    registry = Registry(State(out / "pxe", build), dict, print)
    for machine in range(1, 5):
        fields = protocol.REQUEST.pack(protocol.MAGIC, False, bytes([machine] * 6), b"", os.urandom(32), b"")
        registry.answer(protocol.Request(fields), "192.0.2.1")
    registry.approve(registry.waiting())
    registry.report("node1", True, "joined")
    return {"pxe_cluster_key": registry.state.cluster_key.hex(),
            "pxe_identity": protocol.public_bytes(registry.state.identity).hex()}


def main(release, tree):
    sys.path.insert(0, str(tree / "tools"))
    with tempfile.TemporaryDirectory(prefix="shoal-f") as name:
        out = pathlib.Path(name)
        (out / "answers.json").write_text(json.dumps(record_cluster(out) | record_pxe(out, tree / "build"), indent=1))
        kept = ["answers.json", "tables.bak", "user_key", "pxe", *(f"cluster/node{node}/disk.img" for node in NODES),
                *(f"cluster/{file}" for file in ("settings.json", "state.json", "key"))]
        with tarfile.open(pathlib.Path(__file__).parent / "fixtures" / f"{release}-cluster.tar.xz", "w:xz") as archive:
            for path in kept:
                archive.add(out / path, path)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], pathlib.Path(sys.argv[2]).resolve())
