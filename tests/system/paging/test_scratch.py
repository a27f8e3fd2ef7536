"""Scratch directories and layers that spill to their node's disks."""
import itertools
import shlex
import shutil

import pytest

import clusters
import job_cluster
from images import add_image, debian_image
from limits import HANG_S
from movable import await_moves, finish, move_on, row, start, waiting
from shoalcluster import paths

NUMBERS = itertools.count()
FILL = "dd if=/dev/zero bs=64k"


def script(text):
    return f"--directory scratch sh -ec {shlex.quote(text)}"


def task(sh, text, flags=""):
    name = f"task{next(NUMBERS)}"
    return sh(f"run --job --wait --name {name} {flags} {script(text)} > /dev/null 2>&1 && job logs {name} || ! job logs {name}")


def free_mib(sh):
    return int(task(sh, "df -m . | tail -1").split()[-3])


@pytest.fixture(scope="module")
def sh():
    with clusters.booted("test_scratch", 1, mem=128, disk_size=1 << 30) as cluster:
        yield job_cluster.Shell(cluster)


def test_a_file_exceeds_memory_and_its_space_returns(sh):
    before = free_mib(sh)
    assert "intact" in task(sh, "file_model f 128 1000", "--mem 16M")
    sh.until(lambda: free_mib(sh) >= before - 2, "the space is free again")


def test_small_files_and_programs_return_to_memory_when_mapped(sh):
    text = task(sh, f"{FILL} of=fill count=400; cp /bin/file_model .; ./file_model f 2 300; "
                    "for n in $(seq 300); do echo $n > s$n; done; cat s* | sort -n > all; seq 300 | cmp - all", "--mem 24M")
    assert "intact" in text


@pytest.mark.gate
def test_a_spilled_file_that_a_task_leaves_in_tmp_is_whole(sh):
    sh(f"run --job --wait --movable --mem 16M sh -c '{FILL} of=left count=320 && echo end >> left'")
    task(sh, "file_model f 24 10", "--mem 16M")
    assert sh("cmp -n 20971520 /tmp/left /dev/zero && tail -c 4 /tmp/left && rm /tmp/left") == "end\n"


def test_a_quick_series_of_mapped_files_exceeds_the_nodes_memory(sh):
    task(sh, "for n in $(seq 64); do paged_file store f$n 2; done; paged_file scan f1 2", "--mem 16M")


def test_files_leave_memory_when_their_mappings_have_ended(sh):
    task(sh, "for n in $(seq 12); do paged_file store f$n 2; cp f$n g$n; done; "
             "for f in f* g*; do env PRIVATE=1 paged_file scan $f 2; done", "--mem 16M")


def test_a_file_that_is_mapped_while_empty_exceeds_memory(sh):
    task(sh, "paged_file store f 48; paged_file read f 48", "--mem 16M")


def test_many_files_fill_on_demand_at_once(sh):
    task(sh, "env COUNT=1100 paged_file many f 48 'paged_file store last 72'", "--mem 16M")


def test_a_private_mapping_exceeds_memory_and_keeps_its_contents(sh):
    before = free_mib(sh)
    keep = "env PRIVATE=1 paged_file keep"
    change = (f"{FILL} of=f count=64 seek=200 conv=notrunc && ! {keep} f 24 true && "
              f"truncate -s 9999999 f && rm f && {FILL} of=g count=200")
    task(sh, f"paged_file store made 24; cp made f; {keep} made 24 'rm made'; {keep} f 24 '{keep} f 24 true && {change}'",
         "--mem 16M")
    task(sh, f"paged_file store f 24; {keep} f 24 '{FILL} of=g count=32 && ! {FILL} of=f count=384 conv=notrunc'",
         "--mem 16M --scratch 32M")
    task(sh, f"cp /bin/paged_file .; {FILL} count=384 >> paged_file; ./paged_file store f 1", "--mem 16M")
    sh.until(lambda: free_mib(sh) >= before - 2, "the space is free again")


def test_the_limit_covers_the_scratch_directory_and_the_layer(sh, tmp_path):
    (tmp_path / "bin").mkdir()
    shutil.copy(f"{paths.build_folder()}/root/bin/busybox", tmp_path / "bin")
    for name in "sh", "dd", "stat", "rm":
        (tmp_path / "bin" / name).symlink_to("busybox")
    add_image(sh.cluster, "box", tmp_path)
    text = task(sh, f"{FILL} of=f count=320; ! {FILL} of=/tmp/g count=999; rm f; {FILL} of=/h count=300; stat -c size=%s /tmp/g",
                "--image box --scratch 50M")
    assert "No space left" in text and 29 << 20 < int(text.split("size=")[1].split()[0]) <= 30 << 20
    sh("run --job --name held --hold --scratch 1.5G true; job update held --mem 8M")
    assert sh.json("job show held")["scratch_bytes"] == 1536 << 20
    assert "a size from 1M" in sh("run --job --scratch 5 true", status=2)


def test_a_task_waits_for_its_scratch_space(sh):
    start(sh, "first", script(f"{FILL} of=f count=400 2> /dev/null; echo ready; {waiting('first')}"), "--scratch 500M")
    sh("run --job --name huge --scratch 2G true; run --job --name second --scratch 500M true")
    assert "--scratch 2048M exceeds the" in sh("job why huge")
    assert "scratch space reserved by other tasks" in sh("job why second")
    finish(sh, "first")
    sh("job wait second && job stop huge")


def test_files_outlast_a_restart_of_the_file_server(sh):
    start(sh, "kept", script("file_model a 64 0 /tmp/stop & file_model b 64 0 /tmp/stop; wait $!"), "--mem 16M")
    sh("service stop fs")
    sh.until(lambda: not sh.cluster.exec(1, f"{FILL} of=/data/f count=64", HANG_S).status, "/data is back")
    assert "intact" in task(sh, "file_model f 16 0", "--mem 8M")
    sh("touch /tmp/stop")
    assert finish(sh, "kept").count("intact") == 2


def test_full_scratch_space_leaves_room_for_data():
    with clusters.booted("test_scratch_full", 1, mem=128, disk_size=64 << 20) as cluster:
        sh = job_cluster.Shell(cluster)
        start(sh, "full",
              script(f"! {FILL} of=f 2> /dev/null; echo ready; {waiting('full')}; cmp -n $(stat -c %s f) f /dev/zero"), "")
        sh(f"{FILL} of=/data/f count=32")
        assert int(sh("df /data").splitlines()[1].split()[3]) < 8192
        assert "No space left" in sh(f"! {FILL} of=/data/f 2>&1 && rm /data/f")
        assert finish(sh, "full") == "ready\n"


def test_a_node_without_a_disk_keeps_files_in_memory():
    with clusters.booted("test_scratch_diskless", 2, mem=128, diskless=[2]) as cluster:
        sh = job_cluster.Shell(cluster)
        task(sh, "true", "--node 2 --scratch 8M")
        text = task(sh, f"file_model m 20 100; ! {FILL} of=f; stat -c size=%s f", "--node 2")
        assert "No space left" in text and 32 << 20 < int(text.split("size=")[1].split()[0]) < 64 << 20


def test_files_move_and_are_saved_with_their_task():
    with job_cluster.booted("test_scratch_moves", mem=128, disk_size=512 << 20) as sh:
        for name, mib, checkpoints in ("small", 10, 0), ("large", 24, 1):
            start(sh, name, f"--directory scratch file_model f {mib} 50 /data/{name}.stop", "--movable --mem 8M")
            move_on(sh, name)
            await_moves(sh, name, 1)
            assert row(sh, name)["checkpoints"] == checkpoints
            assert finish(sh, name) == "ready\nintact\n"
        mapped = "env PRIVATE=1 paged_file keep f 12 'unset PRIVATE; paged_file store g 24 \"$WAIT\"'"
        wait = shlex.quote(f"echo ready; {waiting('mapped')}")
        start(sh, "mapped", script(f"export WAIT={wait}; paged_file store f 12; {mapped}"), "--movable --mem 20M")
        move_on(sh, "mapped")
        await_moves(sh, "mapped", 1)
        assert finish(sh, "mapped") == "ready\n"


def test_gnu_sort_sorts_more_than_memory():
    lines = 600 * 32
    line = "b'%08d' % n + b'x' * 32759 + b'\\n'"
    make = f"import sys; sys.stdout.buffer.writelines({line} for i in range({lines}) for n in [i * 7919 % {lines}])"
    check = f"import sys; print('sorted:', sum(line == {line} for n, line in enumerate(open(0, 'rb', 1 << 18))))"
    text = f"python3 -c {shlex.quote(make)} > /input; sort /input | python3 -c {shlex.quote(check)}"
    with clusters.booted("test_scratch_sort", 1, mem=256, disk_size=8 << 30) as cluster:
        add_image(cluster, "py", debian_image())
        result = cluster.exec(1, f"run --image py sh -ec {shlex.quote(text)}", 4 * HANG_S)
        assert result.status == 0 and f"sorted: {lines}" in result.text, result
