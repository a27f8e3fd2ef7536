"""Programs look up paths and read files in /data without a message, and never see an earlier state."""
import queue
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from job_cluster import booted
from limits import HANG_S
from movable import move_on
from node_numbers import NUMBER
from sdk_build import TOP

USER = f"allow status read nodes -- on {NUMBER[1]}"


@pytest.fixture(scope="module")
def sh():
    with booted("test_lending", mem=256, conf=[(0, "lease_ms = 60000"), (3, "pausable = no")]) as shell:
        shell("touch /data/ready")
        yield shell


@pytest.mark.gate
@pytest.mark.parametrize("node", [1, 3])
def test_each_change_on_the_same_node_is_seen(sh, node):
    assert sh(f"borrower local /data/local{node}", node) == "intact\n"


def test_a_table_shows_no_other_users_lookups(sh):
    sh("mkdir /data/open; echo x > /data/open/f; borrower warm /data/open/f")
    assert sh(f"{USER} borrower has /data/open/f") == "no\n"
    sh(f"{USER} borrower warm /data/open/f")
    sh("chmod 700 /data/open", 2)
    assert "Permission denied" in sh(f"{USER} stat /data/open/f", status=1)


def test_a_paused_reader_sees_what_was_committed_meanwhile(sh):
    sh("echo old > /data/paused")
    output = queue.Queue()
    with ThreadPoolExecutor() as pool:
        reader = pool.submit(sh.cluster.exec, 2, "borrower paused /data/paused", HANG_S, output.put)
        first = output.get(timeout=HANG_S)
        sh.cluster.pause(2)
        try:
            sh("echo newer > /data/paused; sleep 3")  # the reader notices only a pause of whole seconds
        finally:
            sh.cluster.resume(2)
        assert reader.result().status == 0
    assert b"".join([first, *output.queue]).split() == [b"ready", b"6", b"newer"]


def test_a_task_that_reads_by_itself_moves(sh):
    sh("yes old | head -n 1000 > /data/lines; run --job --name reads --movable borrower follow /data/lines /data/reads.stop")
    sh.until(lambda: sh("job logs reads"), "the task to begin")
    for _ in range(3):
        move_on(sh, "reads")
    sh("echo new | dd of=/data/lines conv=notrunc 2> /dev/null; touch /data/reads.stop; job wait reads > /dev/null", 3)
    assert sh("job logs reads") == "old\nnew\n"


def test_no_grant_outlasts_its_server(sh):
    sh("echo old > /data/restart; borrower warm /data/restart")
    script = ("for i in 1 2 3 4; do [ -s /data/restart ] || exit 1; done; echo ready;"
              "until [ -e /tmp/emptied ]; do sleep 0.1; done; [ -s /data/restart ] || echo empty")
    restart = "read ready; service stop fs > /dev/null; until : > /data/restart; do :; done 2> /dev/null; : > /tmp/emptied; cat"
    assert sh(f"sh -c '{script}' | sh -c '{restart}'") == "empty\n"


def test_nodebench_measures_shoal_and_linux_and_leaves_nothing(sh, tmp_path):
    subprocess.run(["cc", "-O2", "-Wall", "-Werror", TOP / "user/bin/nodebench.c", "-o", tmp_path / "nodebench"], check=True)
    on_linux = subprocess.check_output([tmp_path / "nodebench", "-n", "3", "-s", "0.05", tmp_path], text=True)
    for text in (on_linux, sh("mkdir /data/measured; nodebench -n 3 -s 0.05 /data/measured")):
        rates = [float(rate) for line in text.splitlines()[1:] for rate in line.split()[-3:-1]]
        assert len(rates) == 12 and min(rates) > 0, text
    assert "false: the command has failed" in sh("nodebench /data/measured false", status=1)
    assert "No such file" in sh("nodebench /data/absent", status=1)
    assert sh("ls /data/measured") == ""
