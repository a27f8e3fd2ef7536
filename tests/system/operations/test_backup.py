"""The key commands, backup and restore, and the rolling upgrade."""
import json
import pathlib
import re
import subprocess
import sys

from limits import HANG_S

TOP = pathlib.Path(__file__).resolve().parents[3]
NUMBERS = "".join(f"{i}\n" for i in range(1, 12001))


def say(cluster, node, command, status=0):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == status, result
    return result.text


def ready(cluster):
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum((1,), HANG_S)
    return cluster


def fence(cluster):
    return int(say(cluster, 1, "lock gate -- sh -c 'echo $FENCE'"))


def attempts(cluster, job):
    """Of the job's running tasks."""
    shown = cluster.exec(1, f"job show {job} --json", limit=HANG_S)
    return [task["attempt"] for task in json.loads(shown.text)["tasks"] if task["state"] == "running"] if not shown.status else []


def image_with(folder, files):
    """An image that has these files under /etc."""
    build, arguments = TOP / "build", []
    for name, data in files.items():
        (folder / name).write_bytes(data)
        arguments += ["--file", f"etc/{name}={folder / name}"]
    subprocess.run([sys.executable, TOP / "tools/build/mkimage.py", "-o", folder / "shoal.img", "--kernel",
                    build / "kernel/plain.elf", "--root", build / "root", *arguments], check=True)
    (folder / "kernel.elf").symlink_to(build / "kernel.elf")
    return str(folder)


def test_key_commands(node):
    cluster = ready(node())
    say(cluster, 1, "seq 12000 | put a/large - && put --literal a/dash - && put 'b\"' x && put .shoal/test 1")
    assert say(cluster, 1, "get --raw a/large") == NUMBERS
    assert "65536" in say(cluster, 1, "seq 20000 | put a/large -", status=1)
    assert say(cluster, 1, "get --prefix a/d") == "a/dash\t-\n"
    listed = [(row["key"], row["bytes"]) for row in json.loads(say(cluster, 1, "keys --json"))]
    assert listed == [("a/dash", 1), ("a/large", len(NUMBERS)), ('b"', 1)]
    assert say(cluster, 1, "del --prefix a/; del --prefix .") == "2\n0\n"
    assert "refusing" in say(cluster, 1, "del --prefix ''", status=1)
    assert [row["key"] for row in json.loads(say(cluster, 1, "keys --json"))] == ['b"']
    assert "node 9 is not a member" in say(cluster, 1, "upgrade --force 9", status=1)
    listing = say(cluster, 1, "nodes").splitlines()
    assert listing[0].split() == "NODE NAME STATE ROLE LOG ADDRESS HEARD BUSY PROCS FREE NOTE".split()  # as in release 0.1
    assert re.fullmatch(r"versions: \d+\.\d+\+[0-9a-f]{8} on node 1", listing[-1])
    say(cluster, 1, "allow --under a/ read admin key -- backup /tmp/b", status=1)
    assert "fewer than 3 voters" in say(cluster, 1, "upgrade", status=1)


def test_backup_into_a_new_cluster(node, tmp_path):
    old = ready(node())
    say(old, 1, "seq 12000 | put z - && seq 3000 | put a - && put empty '' && put --sequence queue/ one")
    say(old, 1, "run --job --name done --wait true && run --job --name service --restart always sleep 10000")
    say(old, 1, "run --job --name queued --after service true")
    say(old, 1, "job license sim count=2 && job window w nodes=1 start=+1d duration=1h && job partition p nodes=1 state=drain")
    list_plans = "job licenses --json; job windows --json; job partitions --json"
    plans = say(old, 1, list_plans)
    old.wait_until(lambda: attempts(old, "service") == [1], "the service runs", HANG_S)
    everything = say(old, 1, "get --prefix ''")
    say(old, 1, "put --ephemeral session yes -- backup /tmp/b && backup --local | restore --check -")
    backup = old.exec(1, "cat /tmp/b", limit=HANG_S).output
    later_fence = fence(old)
    old.down()
    files = {"good": backup, "short": backup[:-40], "changed": backup.replace(b"11111", b"22222"), "text": b"hello"}
    new = ready(node(build=image_with(tmp_path, files)))
    for name, cause in (("short", "truncated"), ("changed", "checksum"), ("text", "not a Shoal backup")):
        assert cause in say(new, 1, f"restore /etc/{name}", status=1)
    report = say(new, 1, "restore /etc/good")
    assert "restored 4 keys" in report and "service names are not restored" in report
    assert say(new, 1, "get --prefix ''") == everything
    assert fence(new) > later_fence
    assert say(new, 1, "put --sequence queue/ two") == "queue/000000000002\n"
    new.wait_until(lambda: attempts(new, "service") == [2], "the service runs again", HANG_S)
    assert say(new, 1, list_plans) == plans
    say(new, 1, "job window --remove w")
    say(new, 1, "job wait done && run --job --name later --wait true")
    jobs = {row["name"]: (row["id"], row["state"]) for row in json.loads(say(new, 1, "job list --json"))}
    assert jobs == {"done": (1, "succeeded"), "service": (2, "running"), "queued": (3, "pending"), "later": (4, "succeeded")}
    assert "not new" in say(new, 1, "restore /etc/good", status=1)


def test_tar_goes_on_after_files_shrink_or_vanish(node):
    cluster = ready(node())
    say(cluster, 1, "mkdir /data/d; for i in $(seq 9); do echo $i >/data/d/$i; done")
    log, gone, *others = say(cluster, 1, "cd /data/d; find . -type f").split()
    rotate = f"{{ dd bs=1k count=10 2>/dev/null; : >{log}; rm {gone}; cat; }}"
    told = say(cluster, 1, f"cd /data/d; seq 300000 >{log}; {{ tar -c .; echo status $? >&2; }} | {rotate} >/tmp/t")
    assert f"{log}: file shrank" in told and "status 1" in told
    assert say(cluster, 1, f"tar -xOf /tmp/t {' '.join(others)}").split() == [name[2:] for name in others]


def test_no_restore_gives_files_to_another_account(node, tmp_path):
    add = "for name in {}; do access add-token $name --role account >/dev/null 2>&1; id -u $name; done"
    old = ready(node())
    say(old, 1, add.format("ann") + "; backup /tmp/tables")
    say(old, 1, add.format("bob eve") + "; mv /data/home/eve /data/eves; rmdir /data/home/.ids/40001")
    say(old, 1, "tar -C /data -cf /tmp/files .")
    build = image_with(tmp_path, {name: old.exec(1, f"cat /tmp/{name}", limit=HANG_S).output for name in ("tables", "files")})
    old.down()
    new = ready(node(build=build))
    assert "/data/home/zoe" in say(new, 1, "mkdir -p /data/home/zoe; chown 40000 /data/home/zoe; restore /etc/tables", status=1)
    say(new, 1, "rmdir /data/home/zoe; tar -C /data -xf /etc/files && restore /etc/tables")
    assert say(new, 1, add.format("zoe bob ann")).split() == ["40003", "40001", "40000"]
    new.down()
    used = ready(node(build=build))
    say(used, 1, add.format("zoe"))
    assert "ann is no account here" in say(used, 1, "tar -C /data -xf /etc/files")
    assert say(used, 1, "stat -c %u:%g /data/home/ann") == "0:0\n"
    assert "ann in the backup, and zoe here" in say(used, 1, "restore --force /etc/tables", status=1)


def restarts(cluster):
    return [row["restarts"] for row in cluster.status()["nodes"]]


def test_upgrade_without_disks_keeps_keys_and_files(start):
    cluster = start(nodes=3, diskless=[1, 2, 3])
    for number in (1, 2, 3):
        cluster.wait_shell(number, HANG_S)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    say(cluster, 1, "put colour blue && seq 12000 > /data/numbers")
    cluster.wait_until(lambda: "healthy, 3 replicas in memory" in say(cluster, 1, "fs status"), "/data is replicated", HANG_S)
    say(cluster, 1, "upgrade")
    cluster.wait_until(lambda: all(restarts(cluster)), "the last node reboots", HANG_S)
    assert say(ready(cluster), 1, "get colour && cat /data/numbers") == "blue\n" + NUMBERS


def test_upgrade_reboots_each_node_and_stops_at_a_failure(joined):
    say(joined, 1, "put colour blue && seq 12000 > /data/numbers")
    assert "node 3: runs 0." in say(joined, 1, "upgrade")
    joined.wait_until(lambda: all(restarts(joined)), "the last node reboots", HANG_S)
    assert say(ready(joined), 1, "get colour") == "blue\n"
    assert say(joined, 1, "cat /data/numbers") == NUMBERS
    assert "drained" not in say(joined, 1, "nodes")
    joined.wait_until(lambda: "healthy" in say(joined, 1, "fs status"), "/data is repaired", HANG_S)
    failed = say(joined, 1, "upgrade --wait 1", status=1)
    assert "stopped at node 2" in failed and "node 3" not in failed
    assert "run `nodes undrain 2`" in failed and ", drained" in say(joined, 1, "upgrade status")


def test_upgrade_reboots_nothing_if_a_voter_fails_during_the_drain(joined):
    say(joined, 1, "run --job --name busy --node 2 sleep 10000")
    joined.wait_until(lambda: attempts(joined, "busy"), "the task runs", HANG_S)
    since = joined.type(1, "upgrade\n")
    joined.expect(1, "waiting for 1 task", since, HANG_S)
    joined.kill(3)
    joined.wait_until(lambda: joined.exec(1, "job stop busy", limit=HANG_S).status == 0, "the job stops", HANG_S)
    joined.expect(1, "node 2: waiting for (3 voters|/data)", since, HANG_S)
    joined.type(1, "\x03")
    joined.expect(1, "node 2 stays drained", since, HANG_S)
    assert not any(restarts(joined))


def test_watch_warns_without_a_quorum(start):
    cluster = start(nodes=3)
    for number in (1, 2, 3):
        cluster.wait_shell(number, HANG_S)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    since = cluster.type(3, "watch --from 1 p/\n")
    say(cluster, 1, "put p/first 1")
    cluster.expect(3, "put p/first", since, HANG_S)
    cluster.cut(3)
    cluster.expect(3, "no quorum", since, HANG_S)
    cluster.heal()
    cluster.expect(3, "quorum restored", since, HANG_S)
