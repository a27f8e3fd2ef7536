"""/data on live clusters: semantics, power cuts during writes, lost disks, and the runner's kept disks."""
import concurrent.futures
import hashlib
import io
import json
import os
import random
import re
import subprocess
import tarfile
import tempfile

import pytest

from clusters import booted
from limits import HANG_S
from node_numbers import NUMBER, machine_of
from sdk_build import TOP
from shoalcluster.paths import ClusterError

NODES = (1, 2, 3)


def ready(cluster, nodes=NODES):
    for node in nodes:
        cluster.wait_shell(node, HANG_S)
    cluster.wait_quorum(nodes, HANG_S)
    return cluster


def run(cluster, node, command):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == 0, (command, result)
    return result.text


def status(cluster):
    return json.loads(run(cluster, 1, "fs status --json"))


def wait_healthy(cluster, after_epoch=0):
    def healthy():
        now = status(cluster)
        return now["health"] == "healthy" and now["replicas"] == 3 and now["epoch"] > after_epoch
    cluster.wait_until(healthy, "/data is healthy", HANG_S, pause_s=1)


def cut_all_power(cluster, running=NODES):
    for node in running:
        cluster.kill(node)
    for node in NODES:
        cluster.power_on(node)
    ready(cluster)


@pytest.fixture(scope="module")
def cluster():
    with booted("test_data", 3) as running:
        yield ready(running)


@pytest.fixture
def background():
    pool = concurrent.futures.ThreadPoolExecutor()
    yield pool.submit
    pool.shutdown(wait=False)


@pytest.mark.gate
def test_files_are_the_same_on_every_node(cluster):
    run(cluster, 1, "fs_load write /data/shared 1")
    run(cluster, 2, "fs_load read /data/shared 1")
    run(cluster, 2, f"on {NUMBER[3]} fs_load read /data/shared 1")
    wait_healthy(cluster)
    assert "/data (3 replicas)" in run(cluster, 3, "df")
    rows = run(cluster, 3, "fs where /data/shared").splitlines()[1:]
    assert [sorted(row.split()[2:]) for row in rows] == [sorted(str(NUMBER[n]) for n in NODES)] * 17


def test_a_reader_sees_each_change_at_once(cluster):
    run(cluster, 1, "mkdir /data/leased")
    for change, expected in [("true", "missing"), ("echo one > f", "one"), ("echo two > f", "two"),
                             ("echo three > g && mv g f", "three"), ("rm f", "missing")]:
        run(cluster, 1, f"(cd /data/leased && {change})")
        assert run(cluster, 3, "cat /data/leased/f 2>/dev/null || echo missing").strip() == expected


def test_an_open_file_shows_what_another_node_has_written(cluster):
    """The shell keeps the file open. `dd` reads three bytes from its position."""
    read = "dd bs=3 count=1 <&3 2>/dev/null"
    write = "on 1 sh -c 'printf newnew 1<>/data/kept-open'"
    script = f"(printf 'oldold%8000s' >/data/kept-open; exec 3</data/kept-open; {read}; {write}; {read})"
    assert run(cluster, 3, script).strip() == "oldnew"


def test_sync_commits_the_writes_of_other_programs(cluster):
    """The writer keeps its file open until it reads a line, and another node sees only what is committed."""
    writer = 'f = io.open("/data/unsynced", "w"); f:write("new"); f:flush(); print(); io.flush(); io.read()'
    check = "read line; sync; on 2 cat /data/unsynced </dev/null; echo >&3"
    script = f"cd $(mktemp -d); mkfifo go; exec 3<>go; lua -e '{writer}' <&3 | {{ {check}; }}"
    assert run(cluster, 1, f"on 2 touch /data/unsynced; ({script})") == "new"


def test_an_unsynced_write_does_not_undo_a_later_one_of_another_node(cluster):
    later = "on 1 sh -c 'printf new 1<>/data/ordered'"
    run(cluster, 3, f"(exec 3<>/data/ordered; printf oldold >&3; {later})")
    assert run(cluster, 2, "cat /data/ordered").strip() == "newold"


@pytest.mark.parametrize("mode", ["together", "unsynced"])
def test_ranks_on_all_nodes_write_their_parts_of_one_file(cluster, mode):
    folder = f"/data/ranks-{mode}"
    run(cluster, 1, f"mkdir {folder}")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: run(cluster, node, f"shared_file {mode} {folder} {node - 1} 3 70000 10"), NODES))
    expected = b"".join(bytes([1 + number]) * 70000 for number in range(30))
    assert run(cluster, 2, f"sha256sum {folder}/file0").split()[0] == hashlib.sha256(expected).hexdigest()


def test_a_paused_reader_does_not_use_its_leases(cluster):
    """No recall reaches node 3, and its monotonic clock does not show the pause."""
    run(cluster, 1, "echo old > /data/paused")
    assert run(cluster, 3, "cat /data/paused").strip() == "old"
    cluster.pause(3)
    for node in (1, 2):
        cluster.cut(node, 3)
    run(cluster, 1, "echo new > /data/paused")
    cluster.resume(3)
    assert "old" not in cluster.exec(3, "timeout 1 cat /data/paused", limit=HANG_S).text
    cluster.heal()
    assert run(ready(cluster), 3, "cat /data/paused").strip() == "new"
    wait_healthy(cluster)


@pytest.mark.gate
def test_posix_semantics(cluster):
    run(cluster, 2, "test_posix /data named_pipes attributes hard_links symbolic_links path_errors directories working_directory "
                    "regular_files appends_of_threads append_mode write_time")


@pytest.mark.gate
def test_flock_excludes_other_nodes(cluster):
    run(cluster, 1, "on all fs_load count /data/counter 4")
    assert run(cluster, 2, "cat /data/counter") == "12\n"


@pytest.mark.gate
def test_a_flock_is_a_cluster_lock_with_a_queue(cluster):
    def wait_for_line(pattern):
        cluster.wait_until(lambda: re.search(pattern, run(cluster, 3, "lock --list")), pattern, HANG_S, pause_s=0.1)

    cluster.type(1, "flock /data/held cat\n")
    wait_for_line(r"fs/flock/\w+ +exclusive +1 +0 ")
    assert cluster.exec(2, "flock -n /data/held true", limit=HANG_S).status == 1
    cluster.type(2, "flock /data/held true\n")
    wait_for_line(r"fs/flock/\w+ +exclusive +1 +1 ")
    cluster.type(2, "\x03")
    wait_for_line(r"fs/flock/\w+ +exclusive +1 +0 ")
    cluster.type(1, "\x03")
    run(cluster, 2, "flock /data/held true")


def test_a_wal_database_is_open_on_one_node_at_a_time(cluster):
    insert = "on 2 sqlite3 /data/wal.db 'insert into t values(2)'"
    cluster.exec(1, f"sqlite3 /data/wal.db 'pragma journal_mode=wal' 'create table t(a)' \".shell {insert} 2> /tmp/wal.err\" "
                    "'insert into t values(1)'", limit=HANG_S)
    assert "disk I/O error" in run(cluster, 1, "cat /tmp/wal.err")
    assert run(cluster, 3, "sqlite3 /data/wal.db 'select a from t'") == "1\n"


@pytest.mark.gate
def test_shell_redirections_and_programs(cluster):
    run(cluster, 1, f"echo one > /data/lines; seq 2 3 >> /data/lines; on {NUMBER[3]} echo four >> /data/lines")
    assert run(cluster, 2, "cd /data; wc -l < lines; cat lines; cd /").split() == ["4", "one", "2", "3", "four"]
    run(cluster, 1, "cp /bin/fs_load /data/program; printf '#!/bin/sh\\necho ran\\n' > /data/script; chmod +x /data/script")
    assert run(cluster, 2, f"/data/script; on {NUMBER[3]} /data/script") == "ran\nran\n"
    run(cluster, 2, f"/data/program write /tmp/out 1 && on {NUMBER[3]} /data/program read /tmp/out 1")


@pytest.mark.gate
@pytest.mark.parametrize("command, message", [
    ("fs where /tmp", "not under /data"), ("fs check /data/none", "No such file"), ("fs frobnicate", "usage"),
    (f"fs abandon {NUMBER[2]}", "--accept-data-loss"), (f"fs abandon {NUMBER[2]} --accept-data-loss", "is up"),
    ("df /none", "No such file"),
    (f"allow status read write jobs -- fs abandon {NUMBER[2]} --accept-data-loss", "needs the permission `admin`")])
def test_errors_name_the_cause(cluster, command, message):
    result = cluster.exec(1, command, limit=HANG_S)
    assert result.status != 0 and message in result.text


@pytest.mark.gate
def test_power_cuts_of_one_and_of_all_nodes_during_writes(cluster, background):
    output = []

    def closed():
        return b"".join(output).count(b"closed")

    def wait_for_more_files():
        wanted = closed() + 4
        cluster.wait_until(lambda: closed() >= wanted or writer.done(), "files are written", HANG_S, pause_s=0.05)
        assert not writer.done(), output

    run(cluster, 1, "mkdir /data/stream")
    writer = background(cluster.exec, 1, "fs_load stream /data/stream 100000", on_output=output.append)
    wait_for_more_files()
    cluster.kill(3)
    wait_for_more_files()
    cut_all_power(cluster, running=(2, 1))
    assert isinstance(writer.exception(HANG_S), ClusterError)
    run(cluster, 3, f"fs_load verify /data/stream {closed()}")
    assert " 0 damaged" in run(cluster, 2, "fs scrub")
    wait_healthy(cluster)
    run(cluster, 2, "fs check")


def make_tarball(path):
    words = random.Random(1)
    texts = [" ".join(f"w{words.randrange(999)}" for _ in range(count)).encode() for count in (10, 2000, 40000)]
    with tarfile.open(path, "w", format=tarfile.USTAR_FORMAT) as archive:
        for rank, text in enumerate(texts):
            entry = tarfile.TarInfo(f"texts/{rank}")
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text))
    return texts


def test_tarball_job_and_database_survive_a_lost_disk_and_a_blackout(cluster, background, tmp_path):
    committed, stop = [], []

    def insert_rows(node):
        for key in range(node, 100000, 2):
            if stop:
                return
            if cluster.exec(node, f"sqlite3 /data/db '.timeout 60000' 'insert into t values({key})'", limit=HANG_S).status == 0:
                committed.append(key)

    def wait_for_rows_from_both():
        seen = len(committed)
        cluster.wait_until(lambda: {key % 2 for key in committed[seen:]} == {0, 1}, "both nodes commit rows", HANG_S)

    texts = make_tarball(tmp_path / "texts.tar")
    cluster.copy_in(1, tmp_path / "texts.tar", "/tmp/texts.tar")
    run(cluster, 1, "tar -xf /tmp/texts.tar -C /data")
    run(cluster, 1, "run --job --wait -n 3 sh -c 'wc -w < /data/texts/$SHOAL_RANK > /data/count$SHOAL_RANK'")
    run(cluster, 1, "sqlite3 /data/db 'create table t(key integer primary key)'")
    epoch = status(cluster)["epoch"]
    writers = [background(insert_rows, node) for node in (1, 2)]
    try:
        wait_for_rows_from_both()
        cluster.restart(3, blank_disk=True)
        cluster.wait_shell(3, HANG_S)
        wait_for_rows_from_both()
    finally:
        stop.append(True)
    for writer in writers:
        writer.result(HANG_S)
    wait_healthy(cluster, after_epoch=epoch)
    cut_all_power(cluster)
    assert run(cluster, 3, "sha256sum /data/texts/*").split()[::2] == [hashlib.sha256(text).hexdigest() for text in texts]
    assert run(cluster, 3, "cat /data/count[0-2]").split() == [str(len(text.split())) for text in texts]
    assert run(cluster, 3, "sqlite3 /data/db 'pragma integrity_check'") == "ok\n"
    assert set(committed) <= set(map(int, run(cluster, 3, "sqlite3 /data/db 'select key from t'").split()))
    wait_healthy(cluster)
    assert ", 3 replicas" in run(cluster, 2, "fs status")


def test_key_rotation_server_restart_and_partition(cluster):
    run(cluster, 1, "mkdir /data/later; key rotate; fs_load stream /data/later 2")
    run(cluster, 2, "service stop fs")
    run(cluster, 2, "fs_load verify /data/later 2")
    cluster.cut(3, 1)
    cluster.cut(3, 2)
    try:
        assert "I/O error" in cluster.exec(3, "fs_load verify /data/later 1", limit=HANG_S).text
        run(cluster, 1, "fs_load stream /data/later 4")
    finally:
        cluster.heal()
    wait_healthy(cluster)
    run(cluster, 3, "fs_load verify /data/later 4")


def test_a_script_ends_with_the_lease_under_its_flock(cluster):
    """It keeps trying to write, so it would take the first moment of the new lease."""
    script = ("exec 9>/data/mutex; flock 9; touch /data/inside; "
              "until [ -e /data/guarded ] && echo stale >/data/guarded; do :; done 2>/dev/null")
    cluster.type(3, f"(sh -c '{script}'; echo $? >/tmp/status) &\n")
    cluster.wait_until(lambda: cluster.exec(1, "ls /data/inside", limit=HANG_S).status == 0, "it has the lock", HANG_S)
    cluster.pause(3)
    try:
        run(cluster, 1, "flock /data/mutex sh -c 'echo successor >/data/guarded'")
    finally:
        cluster.resume(3)
    ended = cluster.wait_until(lambda: run(cluster, 3, "cat /tmp/status 2>/dev/null; true").split(), "it ends", HANG_S)
    wait_healthy(cluster)
    assert (ended[-1], run(cluster, 1, "cat /data/guarded")) == ("137", "successor\n")
    assert "since its flock is lost" in run(cluster, 3, "log")


@pytest.mark.gate
def test_a_paused_task_cannot_write_after_its_successor(joined):
    """On a new cluster: the shared one has a replaced disk, whose node may not vote yet."""
    cluster = joined

    def writers(asked):
        return cluster.exec(asked, "uniq /data/attempts 2> /dev/null", limit=HANG_S).text.split()

    run(cluster, 1, "run --job --name writer --restart on-failure "
                    "sh -c 'while true; do echo $SHOAL_NODE >> /data/attempts; done'")
    paused = machine_of(int(cluster.wait_until(lambda: writers(1), "the task writes", HANG_S)[0]))
    other = paused % 3 + 1
    cluster.pause(paused)
    try:
        order = cluster.wait_until(lambda: writers(other)[1:] and writers(other), "its successor writes", HANG_S)
    finally:
        cluster.resume(paused)
    cluster.wait_until(lambda: cluster.exec(paused, "echo back > /data/back", limit=HANG_S).status == 0, "it is back", HANG_S)
    run(cluster, other, "job stop writer")
    wait_healthy(cluster)
    assert writers(paused) == order and len(order) == 2


def test_a_diskless_node_stores_in_memory_until_it_is_full(node):
    cluster = ready(node(diskless=[1]), (1,))
    assert status(cluster)["health"] == "unused"
    assert "WARNING" not in run(cluster, 1, "status")
    assert "(1 replica in memory)" in run(cluster, 1, "df /data")
    since = cluster.position(1)
    cluster.type(1, "df\n")
    cluster.expect(1, "a power cut loses all its files", since, HANG_S)
    for command in ("fs status", "status", "upgrade status", "upgrade finalize"):
        assert "a power cut loses all its files" in run(cluster, 1, command), command
    assert "No space left" in cluster.exec(1, "fs_load write /data/large 100", limit=HANG_S).text
    run(cluster, 1, "rm /data/large && fs_load write /data/small 2 && fs_load read /data/small 2")


def test_stores_to_a_mapping_are_refused_until_there_is_room(node):
    cluster = ready(node(diskless=[1]), (1,))
    run(cluster, 1, "truncate -s 2M /data/mapped")
    fill = "for n in $(seq 99); do fs_load write /data/large$n 1 || break; done"
    assert "No space left" in cluster.exec(1, f"sh -c '{fill}'", limit=HANG_S).text
    run(cluster, 1, "env TEST_FILE=/data/mapped test_process --store-when-full 'rm /data/large*'")
    assert run(cluster, 1, "tr -cd '!' < /data/mapped | wc -c").strip() == str(2 << 20)


def test_the_runner_keeps_disks():
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        def runner(script, *options):
            command = [TOP / "tools/cluster", "run", "-n", "1", "--boot", "pvh", "--accel", "tcg", "--dir", f"{folder}/c"]
            return subprocess.run([*command, *options], input=script, text=True, capture_output=True, timeout=HANG_S)

        assert "with the unit" in runner("", "--disk-size", "12").stderr
        assert runner("fs_load write /data/kept 1", "--disk-size", "64M").returncode == 0
        assert re.search(r"^read 1 ", runner("fs_load read /data/kept 1").stdout, re.M)
        assert "keeps disks with 512-byte sectors" in runner("", "--disk", "nvme-4k").stderr
        assert os.path.getsize(f"{folder}/c/node1/disk.img") == 64 << 20
