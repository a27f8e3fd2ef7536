"""`backup --all`, and its restore into a new cluster."""
import json
import os
import shlex
import struct
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from access_clients import Visitor, ok, shell
from clusters import booted
from images import SHELL, add_image, debian_image
from limits import HANG_S
from trees import NOBODY

LABEL_OFFSET = 512 + 48 + 9  # after the headers of the tar member, the index and the record
XATTRS_BYTES = 4000  # of each record of a marked file
LONG = "n" * 200
PATCH = "patch() { echo $3 | dd of=$1 bs=1 seek=$2 conv=notrunc 2>/dev/null; }; cd /data; set -e; "
FILES = f"""mkdir -p a/b/c many gone/sub {LONG}; seq 200000 >a/b/large; seq 9000 >medium; seq 2000 >gone/sub/saved; : >empty
for i in $(seq 150); do echo $i >many/$i; done; echo text >{LONG}/{LONG}; echo odd >'a/ä b'; seq 40000 >cut; seq 30000 >shrunk
ln medium a/medium; ln {LONG}/{LONG} a/short; ln -s {LONG}/{LONG} symbolic; ln -s nowhere a/dangling; mkfifo a/pipe
for i in $(seq 6); do patch holes ${{i}}50000 x; done; truncate -s 1000000 holes; patch huge 1099511627776 end
mkdir raw; for i in 1 2; do seq 99999 >raw/$i; ln -s ../medium raw/$i.up; done; chmod 555 raw; truncate -s 3M a/{LONG}
chown 1234:3000000 medium; chmod 2750 a; touch -d '2001-02-03 04:05:06' medium a/b raw
file_features mark first a/b medium many/6 empty
put kept 1; put changed 1; put removed 1; seq 12000 | put large -; fs snapshot schedule --hourly 0 --daily 3"""
CHANGES = ("""mv a/b b; mv a b/c/a; patch b/large 700000 new; echo more >>medium; mkdir new; mv gone/sub/saved new
rm -r gone many/1?
: >cut; patch cut 200000 x; truncate -s 70000 shrunk; rm empty; mkdir empty; ln many/2 new/two; echo 3 >new/x; ln new/x y
chmod 600 many/3; file_features mark second many many/6; put changed 2; del removed""",
           "mv b t; mv new b; mv t new; mv many/4 many/5; truncate -s 90000 shrunk; patch holes 0 y; rm y; put removed 3")
TREE = "cd /data; find . -mindepth 1 -name .jobs -prune -o "
SUMS = "-type f ! -name huge -exec md5sum {} + | sort"
STATE = (f"{TREE} -exec stat -c '%N %i %f %u %g %y' {{}} + | sort; {TREE} -type f -exec stat -c '%n %s %h' {{}} + | sort; "
         "file_features show new medium many many/6 empty; "
         f"{TREE} {SUMS}; dd if=huge bs=1M skip=1048576 2>/dev/null; get --prefix '' | md5sum")
GATE = "gate() { echo at $1; until [ -e /data/$1.open ]; do sleep 1; done; }; "


def backup(cluster, flags=""):
    done = cluster.ssh(1, f"backup --all {flags}")
    assert done.returncode == 0, done.stderr
    return done.stdout


def refusal(cluster, command, data=b""):
    done = cluster.ssh(1, command, data)
    assert done.returncode == 1, done
    return done.stderr.decode()


@pytest.fixture(scope="module")
def made():
    with booted("test_whole_backup", 1) as old:
        ok(old.ssh(1, PATCH + FILES))
        sums, chain = ok(old.ssh(1, TREE + SUMS)), [backup(old, "--keep 0")]
        unpacked = ok(old.ssh(1, f"tar -xC /tmp --exclude data/huge && cd /tmp/data && find . {SUMS} && rm -r /tmp/data",
                              chain[0]))
        for number, changes in enumerate(CHANGES):
            ok(old.ssh(1, PATCH + changes))
            chain.append(backup(old, f"--since {number} --keep {number + 1}"))
        assert "not that of a complete backup" in refusal(old, "fs snapshot create plain; backup --all --since plain")
        assert "exists" in refusal(old, "backup --all --keep plain") and "letters" in refusal(old, "backup --all --keep a/b")
        assert "snapshots are left out" in shell(old, "backup --all > /dev/null")
        assert "not new" in refusal(old, "restore --force -", chain[0])
        assert "admin" in refusal(old, "allow read key -- backup --all")
        shell(old, "backup --all --keep broken | head -c 1; backup --all /tmp/b && restore --check /tmp/b")
        assert shell(old, "ls /data/.snapshots | grep -v daily").split() == ["0", "1", "2", "plain"]
        return SimpleNamespace(sums=sums, unpacked=unpacked, chain=chain, state=ok(old.ssh(1, STATE)))


def test_our_tar_extracts_the_files(made):
    assert {line for line in made.unpacked.splitlines() if "./.jobs/" not in line} == set(made.sums.splitlines())


@pytest.mark.parametrize("command", ["tar -xp --xattrs", "tar -xp --xattrs data", "bsdtar -xp"])
def test_other_programs_extract_the_files_without_root(made, tmp_path, command):
    """An index follows each large file in the read-only directory `raw`."""
    tmp_path.chmod(0o777)
    done = subprocess.run(command.split(), input=made.chain[0], cwd=tmp_path, user=NOBODY if os.geteuid() == 0 else None,
                          capture_output=True, check=False)
    data = tmp_path / "data"
    assert (done.returncode, done.stderr) == (0, b"")
    assert ((data / "raw").stat().st_mode, (data / "raw").stat().st_mtime) == (0o40555, 981173106)
    assert (data / "raw/1.up").samefile(data / "raw/2.up")
    assert b"first" in [os.getxattr(data / "medium", name).rstrip(b"\0") for name in os.listxattr(data / "medium")]
    sums = subprocess.check_output(f"find . {SUMS}", shell=True, cwd=data, text=True)
    assert set(sums.splitlines()) == set(made.sums.splitlines())
    assert (data / "symbolic").samefile(data / "a/short") and (data / "medium").stat().st_mtime == 981173106
    assert (data / "huge").stat().st_size == (1 << 40) + 4
    (data / "huge").unlink()


def test_a_chain_is_restored_after_bad_ones_were_refused(made, logs):
    full, first, second = made.chain
    assert len(first) < 20000 + 5 * XATTRS_BYTES and len(second) < 80000 + 2 * XATTRS_BYTES
    with booted(logs, 2) as new:
        assert ok(new.ssh(1, "restore --check -", full + first + second)).count("intact") == 3
        for at in (200, 530, 700, len(first) - 2100, len(first) - 1100, len(first) - 1):
            assert "damaged" in refusal(new, "restore --check -", first[:at] + bytes([first[at] ^ 1]) + first[at + 1:]), at
        assert "must follow" in refusal(new, "restore --check -", full + second)
        for data, cause in ((first, "must follow"), (full[:-1], "truncated"),
                            (full.replace(b"\n123456\n", b"\n654321\n"), "damaged")):
            assert cause in refusal(new, "restore -", data)
            assert shell(new, "find /data/*; get --prefix ''").split() == ["/data/home", "/data/home/root"]
        assert "what follows" in refusal(new, "restore -", full + first + second + b"x")
        volume, _, epoch = struct.unpack_from("<QQI", second, LABEL_OFFSET)  # as if it was cut while it moved the files
        shell(new, f"cd /data/.restore-*; ln -s {volume:x}-{epoch} published; mv data/many /data; ln data/cut /data; "
                   "cd /data; echo mine >since; echo too >medium")
        assert "another backup" in refusal(new, "restore --force -", full)
        assert "/data/medium exists" in refusal(new, "restore --force -", full + first + second)
        ok(new.ssh(1, "mv /data/medium /data/away; restore -", full + first + second))
        assert shell(new, "cat /data/since /data/away; rm /data/since /data/away") == "mine\ntoo\n"
        shell(new, "fs check")
        assert ok(new.ssh(2, STATE)) == made.state
        assert "first\nfirst\nsecond\nsecond\n-\n" in made.state
        assert int(shell(new, "du -k /data/cut").split()[0]) <= 64
        new.wait_until(lambda: "daily" in shell(new, "ls /data/.snapshots"), "the schedule goes on", HANG_S)


def test_a_killed_backup_leaves_only_a_temporary_snapshot(logs):
    with booted(logs, 1) as old:
        ok(old.ssh(1, "seq 200000 >/data/large; sh -c 'echo $$ >/tmp/pid; exec backup --all --keep night' | "
                      "{ head -c 1; kill -9 $(cat /tmp/pid); }"))
        backup(old, "--keep night")
        listed = shell(old, "fs snapshot list")
        assert (listed.count("temporary"), listed.count("manual"), listed.count("night")) == (1, 1, 1)


def test_unreadable_files_are_named_and_the_rest_is_saved(logs):
    numbers = "".join(f"{n + 1}\n" for n in range(40000))
    with booted(logs / "old", 1, disk_size=64 << 20) as old:
        shell(old, "cd /data; mkdir d; seq 40000 >d/large; seq 700000 701000 >d/small; for i in $(seq 9); do echo $i >d/$i; done")
        # These replace the store's log, which has the small file too.
        shell(old, "cd /data; text=$(seq 1500); for i in $(seq 200); do echo $i $text >filler; done")
        old.kill(1)
        with open(Path(old.folder) / "node1/disk.img", "r+b") as disk:
            damaged = disk.read().replace(b"\n20000\n", b"\nxxxxx\n").replace(b"\n700500\n", b"\nxxxxxx\n")
            disk.seek(0)
            disk.write(damaged)
        old.restart(1)
        old.wait_shell(1, HANG_S)
        old.wait_quorum([1], HANG_S)
        messages = [refusal(old, "backup --all --keep night /tmp/b"), refusal(old, "restore --check /tmp/b")]
        assert shell(old, "ls /data/.snapshots 2>/dev/null; true") == ""
        whole = old.ssh(1, "cat /tmp/b").stdout
    with booted(logs, 1) as new:
        assert "truncated" in refusal(new, "restore -", whole[:-1])
        for text in (*messages, refusal(new, "restore -", whole)):
            assert "/data/d/large: some of its data" in text and "/data/d/small: it was" in text and "2 files were" in text, text
        assert shell(new, "cat /data/d/?").split() == list("123456789")
        assert ok(new.ssh(1, "cat /data/d/large")) == numbers[:65536] + "\0" * 65536 + numbers[2 * 65536:]


@pytest.mark.gate
def test_keys_and_files_are_of_one_moment(logs):
    count = "i=0; while :; do i=$((i+1)); put n $i; echo $i >>/data/n; done"
    with booted(logs / "old", 1) as old:
        old.type(1, f"({count}) & while :; do put --ephemeral e 1 -- sleep 0.1; done\r")
        old.wait_until(lambda: not old.exec(1, "grep -q 3 /data/n", HANG_S).status, "it counts", HANG_S)
        whole = backup(old)
    with booted(logs, 1) as new:
        ok(new.ssh(1, "restore -", whole))
        name, key, line = shell(new, "get --prefix ''; tail -n 1 /data/n").split()
        assert name == "n" and int(key) - int(line) in (0, 1)


# The task has a removed file open, and a transaction. After its checkpoint it changes files in each way.
TASK = GATE + """cd; mkdir NAME; cd NAME; seq 3000 >old; seq 3 >open; exec 3<open 4>>log; rm open; echo $SHOAL_ATTEMPT >&4
{ echo 'create table r(v); begin; insert into r values(1);'; until [ -e db-journal ]; do sleep 1; done; gate first >&2
  echo 'commit; update r set v = v * 10;'; wc -l <old >&4; rm old; mkdir made || echo twice >&4; gate last >&2
  echo 'insert into r values(2); select sum(v) from r;'; } | sqlite3 -bail db >&4; cat <&3 >&4"""


def start_tasks(cluster, owner):
    def await_gate(name, gate):
        cluster.wait_until(lambda: f"at {gate}" in shell(cluster, f"job logs {name} 2>&1"), "the gate", HANG_S)

    for name, flags in (("running", "--checkpoint 1h"), ("suspended", "--movable")):
        ok(owner(f"run --job --name {name} {flags} {shlex.quote(TASK.replace('NAME', name))}"))
        await_gate(name, "first")
        shell(cluster, f"job suspend {name}")
    shell(cluster, "job resume running; touch /data/first.open")
    await_gate("running", "last")


def finish_tasks(cluster):
    cluster.wait_until(lambda: not cluster.exec(1, "job resume suspended", HANG_S).status, "it resumes", HANG_S)
    for name in ("running", "suspended"):
        shell(cluster, f"touch /data/last.open; job wait {name} || {{ job why {name}; job logs {name}; false; }}")
        assert shell(cluster, f"cat /data/home/ann/{name}/log").split() == ["1", "3000", "12", "1", "2", "3"]


def invite(cluster, folder):
    folder.mkdir()
    visitor = Visitor(cluster, folder)
    ok(cluster.ssh(1, f"access add-key {folder.name} --role account", visitor.public))
    return visitor


def test_tasks_continue_after_two_restores(logs, tmp_path):
    with booted(logs / "old", 1) as old:
        chain = backup(old, "--keep empty")
        start_tasks(old, invite(old, tmp_path / "ann"))
        chain += backup(old, "--since empty")
    with booted(logs / "between", 1) as between:
        ok(between.ssh(1, "restore -", chain))
        between.wait_until(lambda: "undone" in between.exec(1, "job logs running 2>&1", HANG_S).text, "the undo", HANG_S)
        whole = backup(between)
    with booted(logs, 1) as new:
        ok(new.ssh(1, "restore -", whole))
        finish_tasks(new)


def test_a_busy_cluster_is_restored_on_fewer_nodes(logs, tmp_path):
    program = "image run --user 65534 pg bash /data/database.sh"

    def await_database(cluster):
        def ready():
            [task] = json.loads(shell(cluster, "job show db --json"))["tasks"]
            return task["state"] == "running" and not cluster.exec(1, f"{program} -c 'select 1'", HANG_S).status
        cluster.wait_until(ready, "PostgreSQL to start", 4 * HANG_S, pause_s=5)

    with booted(logs / "old", 3, mem=512) as old:
        add_image(old, "pg", debian_image((*SHELL, "postgresql")))
        old.copy_in(1, Path(__file__).parents[1] / "storage/database.sh", "/data/database.sh")
        shell(old, f"run --job --name db --restart always --overlap no {program}")
        ann, bob = invite(old, tmp_path / "ann"), invite(old, tmp_path / "bob")
        ok(bob("mkdir thesis; echo draft >thesis/text"))
        start_tasks(old, ann)
        await_database(old)
        shell(old, f"{program} -c 'create table rows (n int primary key)'; touch /tmp/committed")
        old.type(1, f"seq 1000000 | sed 's/.*/insert into rows values (&) returning n;/' | {program} -q >/tmp/committed\r")

        def committed():
            return int(shell(old, "wc -l </tmp/committed"))

        old.wait_until(lambda: committed() >= 30, "some commits", HANG_S, pause_s=1)
        before, whole, after = committed(), backup(old, "--keep night"), committed()
        assert ok(bob("rm -r thesis; cp -a /data/.snapshots/night/home/bob/thesis .; cat thesis/text")) == "draft\n"
    with booted(logs, 2, mem=512) as new:
        ok(new.ssh(1, "restore -", whole))
        finish_tasks(new)
        await_database(new)
        rows = [int(line) for line in shell(new, f"{program} -c 'select n from rows order by n'").split()]
        assert rows == list(range(1, len(rows) + 1)) and before <= len(rows) < after
        for visitor in (ann, bob):
            visitor.ssh[visitor.ssh.index("-p") + 1] = new.forward(1, 22)
        assert ok(bob("cat thesis/text")) == "draft\n" and b"denied" in ann("cat ~bob/thesis/text").stderr
