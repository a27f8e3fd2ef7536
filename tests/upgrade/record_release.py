#!/usr/bin/python3
"""Records everything that a release stores, with that release's own image and tools. Usage: record_release.py RELEASE TREE

TREE is a copy of the release, 0.8 or later, after `make build sdk setup-test`. The NFS server needs root.
The archive fixtures/RELEASE-cluster.tar.xz holds
    cluster/       the runner's folder of three nodes, after a power cut with jobs running, queued and suspended
    mirror/        the runner's folder of a single node that mirrors /data and has a job history, after a power cut
    site/          the runner's folder of the nodes 1, 65 and 1000, which have a site's settings, after a power cut
    site.tar       their backup with --all; site_keys/ has the SSH keys of their accounts
    encrypted/     the runner's folder of three nodes with encrypted disks, after a change of the key and a power cut
    disks/         the further disks of all those nodes
    tables.bak     a backup of its tables
    full.tar       a backup with --all, from before CHANGES and the saved tasks; incremental.tar adds those
    shapes.tar.gz  /data/shapes, as the release's `tar` packed it
    pxe/           the state of a PXE server that has approved four machines
    user_key       the SSH key of a user; account_key is that of the account alice, and quota_key that of bob
    own_key        an SSH key that alice has added herself
    answers.json   what the release printed for each of QUESTIONS, its events, usage and saved tasks, and the secrets
                   and identities that it created; also its descriptions of the files in snapshots and backups
All keys in it protect nothing."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable
from typing import Any

from record_accounts import GROUP_QUESTIONS, record_group, record_group_quota, record_keys, record_link, record_self_service
from record_encrypted import record_encrypted
from record_jobs import JOB_QUESTIONS, PLAN_QUESTIONS, PLANS, record_samples, record_waiting_jobs
from record_members import PROGRAM as PAIR
from record_members import record_members
from record_mirror import record_mirror
from record_site import record_site
from recording import add_key, ask, await_stores, count_usage, create_disk, cut_power, output_of, say

HERE = pathlib.Path(__file__).resolve().parent
NODES = (1, 2, 3)
# A checkpoint needs the same CPU features, and those of `max` grow with QEMU's version.
CPU = "qemu64-v1,+ssse3,+sse4.1,+sse4.2,+xsave,+xsaveopt,+avx,+rdrand"
KEYS = ["put colour blue", "put gone 1", "put --sequence queue/ first", "seq 12000 | put large -", "del gone"]
FILES = ["mkdir -p /data/tree/many /data/tree/empty", "cd /data/tree", "echo small > small", "seq 2000 > medium",
         "seq 300000 > large", "truncate -s 5000000 sparse", "echo end >> sparse", "echo secret > secret", "chmod 600 secret",
         "ln small hard", "ln -s small soft", "echo moved > 'old name'", "mv 'old name' 'many/grüße ok'",
         "for i in $(seq 150); do echo $i > many/file-with-a-long-name-$i; done", "rm many/*-7?",
         "seq 2400 > whole", "seq 30000 > patched", "echo patch | dd of=patched bs=6 seek=1000 conv=notrunc"]
# Each is (node, bytes). A store of 4 GiB or more has its own format.
DISKS = {"small": (2, 64 << 20), "large": (3, 5 << 30)}
ATTRIBUTES = "/data/attributes"  # attributes.c, built with the release's SDK
LONG = "n" * 200
IN_SHAPES = ("set -e; mkdir -p /data/shapes; cd /data/shapes; "
             "poke() { echo $3 | dd of=$1 bs=1 seek=$2 conv=notrunc 2>/dev/null; }; ")
# What a plain tar header cannot hold: long names and targets, large ids and sizes, and more than four extents.
SHAPES = f"""mkdir -p {LONG} a/b gone; echo long > {LONG}/{LONG}; ln {LONG}/{LONG} {LONG}/{LONG}2; ln -s {LONG}/{LONG} soft
seq 30000 > large; ln large a/hard; seq 20000 > shrunk; : > empty; echo odd > 'a/ä b'; echo gone > gone/file; mkfifo pipe
for i in $(seq 6); do poke holes $((i * 131072)) $i; done; truncate -s 1000000 holes; poke /data/huge {1 << 40} end
chown 1234:3000000 shrunk; chmod 2750 a; touch -d '2001-02-03 04:05:06' empty
for file in a large empty; do {ATTRIBUTES} $file user.colour blue; done
{ATTRIBUTES} holes user.{LONG} "$(seq -s , 700)"; {ATTRIBUTES} holes user.empty ''
put changed 1; put removed 1"""
CHANGES = f"""mv a/b b; rm -r gone; poke large 70000 new; poke holes 0 filled; truncate -s 70000 shrunk; chmod 600 empty
poke b/{LONG} 200000 sparse; ln b/{LONG} short; {ATTRIBUTES} large user.colour red; {ATTRIBUTES} short user.new yes
put changed 2; del removed"""
# These describe the folder `shapes` in the working directory. `tar` keeps only what CONTENTS shows.
CONTENTS = ("find shapes -type f -exec md5sum {} + | sort && "
            "find shapes ! -type d -exec stat -c '%N %f %h %s' {} + | sort")
DETAILS = ("find shapes -exec stat -c '%n %f %u %g %Y' {} + | sort && "
           f"for file in a large empty holes short; do [ ! -e shapes/$file ] || {ATTRIBUTES} shapes/$file; done | sort && "
           "dd if=huge bs=1M skip=1048576 2>/dev/null")
BACKED_UP = [f"cd /data && {CONTENTS} && {DETAILS}", "get --prefix '' | sha256sum", "fs snapshot schedule",
             *GROUP_QUESTIONS, *PLAN_QUESTIONS]
JOBS = ["echo 'echo rank $SHOAL_RANK; cat $1' > /tmp/task.sh", "echo carried > /tmp/input",
        "run --job --wait --name done -n 2 --file /tmp/input sh /tmp/task.sh /tmp/input",
        "! run --job --wait --name failed sh -c 'echo why >&2; exit 3'",
        "run --job --name service -n 2 --mem 8M --env GREETING=hello --restart always --licenses solver "
        "sh -c 'echo $GREETING; sleep 100000'",
        "run --job --name gate --restart on-failure barrier gate 2",
        "run --job --name queued --after gate --file /tmp/input sh /tmp/task.sh /tmp/input"]
POLICY = ["job partition pair require=node!=1 time=1h max-time=2h accounts=alice", "job limit alice jobs=20 shares=3",
          "job limit default running=30", "fs quota --default --files 5000", "fs quota bob --bytes 256K",
          "fs snapshot schedule --hourly 0 --daily 3"]
CONTAINER = ("run --job --name container --hold --image tiny --volume /data/tree:/tree:ro --port 8080 --scratch 2M --nice 5 "
             "--stop-signal INT /bin/ledger")
# The account submits it. It is queued until late-linux has succeeded.
BATCH = """#!/bin/sh
#SBATCH --job-name=batch --partition=pair --ntasks=2 --output=%x.out
[ $# = 1501 ] && echo $SLURM_JOB_NAME $SLURM_JOB_PARTITION $GREETING $1
srun printenv SLURM_PROCID | sort
"""
# Of ledger.c. An early task continues before `upgrade finalize`, and a late one after it. A lost one runs at the power cut.
# Each is (kind of program, whether the account owns it).
TASKS = {"early-sdk": ("sdk", True), "early-linux": ("linux", False), "early-lost": ("sdk", False),
         "late-sdk": ("sdk", False), "late-linux": ("linux", True), "late-lost": ("linux", True)}
PROGRAMS = {"sdk": "/data/ledgers/ledger", "linux": "--image tiny /bin/ledger"}
QUESTIONS = [*BACKED_UP, *JOB_QUESTIONS, "find /data/tree -type f | sort | tr '\\n' '\\0' | xargs -0 sha256sum",
             "find /data/tree ! -type d | sort | tr '\\n' '\\0' | xargs -0 stat -c '%N %a %u %h %s %Y'",
             "find /data/tree -type d | sort", "stat -c '%a %u' /data/mine", "job logs done", "job logs failed",
             "access list --json", "access certificate", "job show done --json", "job show failed --json",
             "job show queued --json", "job attempts failed --json", "job logs --stderr failed", "job list --name private --json",
             "job logs private", "stat -c '%a %u' /data/home/alice /data/home/alice/mine", "image list --json",
             "image run tiny /shoal/bin/cat /etc/motd", "on third echo renamed", "job partitions --json",
             "squeue -h -n batch -o '%i %j %u %P %T %l'", "job show container --json",
             "ls /data/.snapshots | grep -v daily", f"cd /data/.snapshots/full && {CONTENTS} && {DETAILS}"]


def add_programs(cluster, out, tree):
    root = out / "root"
    for folder in ("bin", "etc"):
        (root / folder).mkdir(parents=True)
    (root / "etc/motd").write_text("in the image\n")
    compilers = {root / "bin/ledger": ["musl-gcc", "-static"], out / "ledger": [tree / "build/sdk/bin/shoal-cc"]}
    for program, compiler in compilers.items():
        subprocess.run([*compiler, "-Os", "-s", HERE / "ledger.c", "-o", program], check=True)
    subprocess.run([tree / "tools/cluster", "--dir", cluster.folder, "image", "add", "tiny", root], check=True)
    say(cluster, "mkdir -m 777 /data/ledgers && seq 10000 12499 > /data/ledgers/input")
    cluster.copy_in(1, out / "ledger", PROGRAMS["sdk"])
    for name, path in ("attributes", ATTRIBUTES), ("pair", PAIR):
        subprocess.run([*compilers[out / "ledger"], "-Os", "-s", HERE / f"{name}.c", "-o", out / name], check=True)
        cluster.copy_in(1, out / name, path)


def record_full_backup(cluster: Any, out: pathlib.Path) -> dict[str, Any]:
    """Returns what the release printed about the files in each archive. They change afterwards."""
    output_of(cluster, IN_SHAPES + SHAPES)
    (out / "full.tar").write_bytes(output_of(cluster, "backup --all --keep full"))
    (out / "shapes.tar.gz").write_bytes(output_of(cluster, "tar -C /data -cz shapes"))
    questions = {"full.tar": BACKED_UP, "shapes.tar.gz": [f"cd /data && {CONTENTS}"]}
    printed = {name: ask(cluster, asked) for name, asked in questions.items()}
    output_of(cluster, IN_SHAPES + CHANGES)
    return printed


def record_steps(cluster: Any, as_account: Callable[[str], object]) -> str:
    """Returns the question that lists them."""
    as_account("""sbatch --wait -J steps -n 2 --wrap 'srun -J good true; ! srun -J bad -n 1 sh -c "exit 3"'""")
    job = json.loads(say(cluster, "job show steps --json"))["id"]
    question = f"sacct -anP -j {job} -o JobID,JobName,State,ExitCode,NTasks,Start,End"
    cluster.wait_until(lambda: "|bad|FAILED|3:0|" in say(cluster, question), "both steps have ended")
    return question


def record_task(cluster, name, submit):
    """Returns its first line. A lost task's only checkpoint is that of a move, and its journal has the second part."""
    def await_output(text):
        return cluster.wait_until(lambda: text in (log := say(cluster, f"job logs {name}")) and log, f"{name} prints {text}")

    held = "--require late" if name == "late-lost" else ""
    submit(f"run --job --name {name} --checkpoint 24h {held} {PROGRAMS[TASKS[name][0]]} /data/ledgers/input /data/ledgers/{name}")
    first = await_output("began")
    if name.endswith("lost"):
        node = json.loads(say(cluster, f"job show {name} --json"))["tasks"][0]["node"]
        say(cluster, f"job move {name} {node % 3 + 1} && touch /data/ledgers/{name}.2")
        await_output("second part")
    else:
        say(cluster, f"job suspend {name}")
    return first


def record_tasks(cluster, as_account):
    """No node keeps the label `late`, so late-lost waits after the power cut until one gets it again."""
    for node in NODES:
        say(cluster, f"job label {node} late=yes")
    first_lines = {name: record_task(cluster, name, as_account if is_accounts else lambda command: say(cluster, command))
                   for name, (_, is_accounts) in TASKS.items()}
    for node in NODES:
        say(cluster, f"job label {node} late-")
    return first_lines


def record_usage(cluster: Any) -> Any:
    """Returns the account's limits and usage. The disks hold at least that usage, because setting a limit stores it."""
    def account() -> Any:
        row = next(row for row in json.loads(say(cluster, "job usage --json")) if row["owner"] == "alice")
        return row["recent_ppm"] and row

    usage = cluster.wait_until(account, "the account has recent usage")
    say(cluster, f"job limit alice shares={usage['limits']['shares']}")
    return usage


def record_cluster(out, tree):
    from shoalcluster.client import Cluster

    cluster = Cluster.up(folder=str(out / "cluster"), attached=True, accel="tcg", cpu=CPU, disk_size=64 << 20,
                         node_settings={str(node): create_disk(out / "disks" / name, size)
                                        for name, (node, size) in DISKS.items()})
    for node in NODES:
        cluster.wait_shell(node)
    cluster.wait_quorum(NODES)
    for command in [*KEYS, " && ".join(FILES), *PLANS, *JOBS, "nodes rename 3 third"]:
        say(cluster, command)
    for name, (node, _) in DISKS.items():
        say(cluster, f"disk init --yes {name}", node)
    as_user = add_key(cluster, out / "user_key", "builder")
    as_user("echo user > /data/mine && (umask 077; echo closed > /data/closed) && run --job --wait --name built echo for builder")
    as_account = add_key(cluster, out / "account_key", "alice --role account")
    as_account("echo account > mine && run --job --wait --name private echo for alice")
    as_bob = add_key(cluster, out / "quota_key", "bob --role account")
    as_bob("seq 30000 > counted")
    own_keys = record_keys({"user_key": as_user, "account_key": as_account, "quota_key": as_bob})
    for command in POLICY:
        say(cluster, command)
    token = say(cluster, "access add-token deploy --role admin").split()[-1]
    add_programs(cluster, out, tree)
    say(cluster, CONTAINER)
    record_group(cluster, as_account)
    own_tokens = record_self_service(out, as_account)
    cluster.wait_until(lambda: [task["state"] for task in json.loads(say(cluster, "job show service --json"))["tasks"]]
                       == ["running"] * 2, "the service runs")
    record_waiting_jobs(cluster)
    samples = record_samples(cluster, token)
    steps = record_steps(cluster, as_account)
    await_stores(cluster, len(NODES) + len(DISKS))
    archives = record_full_backup(cluster, out)
    tasks = record_tasks(cluster, as_account)
    members = record_members(cluster, as_account)
    say(cluster, "job update late-sdk --env CHANGED=yes")  # its saved task keeps the earlier specification
    awaited = json.loads(say(cluster, "job show late-linux --json"))["id"]
    as_account(f"printf %s '{BATCH}' > batch.sh && "
               f"GREETING=hello sbatch -d afterok:{awaited} batch.sh argument $(seq 1500) && rm batch.sh")
    await_stores(cluster, len(NODES) + len(DISKS))
    answers = {"printed": ask(cluster, [*QUESTIONS, steps]), "token": token, "own_tokens": own_tokens, "samples": samples,
               "archives": archives, "quota": next(row for row in count_usage(cluster) if row["account"] == "bob"),
               "group_quota": record_group_quota(cluster), "disks": {name: node for name, (node, _) in DISKS.items()},
               "host_key": " ".join((out / "known_hosts").read_text().split()[1:3]), "cpu": CPU, "tasks": tasks,
               "events": json.loads(say(cluster, "events --json")), "usage": record_usage(cluster),
               "own_keys": own_keys, "members": members}
    own_tokens["link"] = record_link(as_account)
    answers["saved_job"] = json.loads(say(cluster, "job show late-sdk --json"))
    jobs = json.loads(say(cluster, "job list --state active --json"))
    assert all(job["state"] == ("running" if job["name"].endswith("lost") else "pending") for job in jobs if job["name"] in TASKS)
    (out / "incremental.tar").write_bytes(output_of(cluster, "backup --all --since full"))
    archives["incremental.tar"] = ask(cluster, [*BACKED_UP, *JOB_QUESTIONS, steps])
    (out / "tables.bak").write_bytes(cluster.ssh(1, "backup").stdout)  # node 1 now has a snapshot, and the others have none
    cut_power(cluster, NODES)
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
    registry.configure(registry.find("node4"), {"failure_domain": "rack2"})
    registry.report("node1", True, "joined")
    return {"pxe_cluster_key": registry.state.cluster_key.hex(), "pxe_settings": registry.state.settings,
            "pxe_identity": protocol.public_bytes(registry.state.identity).hex()}


def main(release, tree):
    sys.path[:0] = [str(tree / folder) for folder in ("tools", "tests/system/support", "tests/system/site")]
    with tempfile.TemporaryDirectory(prefix="shoal-f") as name:
        out = pathlib.Path(name)
        answers = record_pxe(out, tree / "build") | record_cluster(out, tree) | record_mirror(out, CPU)
        answers |= record_site(out, CPU, out / "ledger") | record_encrypted(out, CPU)
        (out / "answers.json").write_text(json.dumps(answers, indent=1))
        kept = ["answers.json", "tables.bak", "user_key", "account_key", "quota_key", "own_key", "pxe",
                "full.tar", "incremental.tar", "shapes.tar.gz", "disks", "site.tar", "site_keys/carol_key", "site_keys/dave_key",
                *(f"{folder}/node{node}/disk.img" for folder in ("cluster", "site", "encrypted") for node in NODES),
                "mirror/node1/disk.img", "encrypted/node1/key", "encrypted/node3/key",
                *(f"{folder}/{file}" for folder in ("cluster", "mirror", "site", "encrypted")
                  for file in ("settings.json", "state.json", "key"))]
        # Without their holes, the disks are close enough for xz to store the replicas once.
        subprocess.run(["tar", "--sparse", "--hole-detection=raw", "-I", "xz --lzma2=preset=6,dict=64MiB", "-C", out, "-cf",
                        HERE / "fixtures" / f"{release}-cluster.tar.xz", *kept], check=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], pathlib.Path(sys.argv[2]).resolve())
