"""A crowded node: reservations hold, shares are fair, and an admin can log in."""
import json
import re
import subprocess

import pytest

from access_clients import HANG_S, ok, run, shell
from clusters import booted
from sdk_build import BUILD, image_with
from shoalcluster.qemu import COUNT_INSTRUCTIONS


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """It boots the users' image, because the other test programs would take a tenth of its memory."""
    build = image_with(tmp_path_factory.mktemp("image"), [BUILD / "root/bin/hog"], with_tests=False)
    with booted("test_crowded", 1, build=build) as started:
        yield started


@pytest.fixture(scope="module")
def counted():
    """A node on the instruction clock, whose CPU shares do not depend on the host. When idle, it follows the host's clock."""
    clock = [word.replace("shift=0,sleep=off", "shift=3,sleep=on") for word in COUNT_INSTRUCTIONS]
    with booted("test_crowded_shares", 1, node_settings={"1": {"extra": clock}}) as started:
        yield started


def await_log(cluster, job, text):
    cluster.wait_until(lambda: text in cluster.exec(1, f"job logs {job}", limit=HANG_S).text, f"{job} says {text}", HANG_S)


def test_a_cpu_reservation_holds_beside_busy_tasks(counted):
    shell(counted, "run --job --name busy -n 3 'hog cpu 999 & hog cpu 999 & echo started; hog cpu 999'")
    await_log(counted, "busy", "started")
    shell(counted, "run --job --name half --cpu 0.6 --wait hog cpu 3")
    percent = int(shell(counted, "job logs half"))
    assert ok(counted.ssh(1, "job stop busy >/dev/null; echo in")) == "in\n"
    assert percent >= 45  # a fair share would be 25, and an equal one for each process 10


def test_nice_is_a_share(counted):
    shell(counted, "run --job --name nice --wait 'hog cpu 2 5 >/tmp/nice & hog cpu 2 >/tmp/plain; wait'")
    nice, plain = map(int, shell(counted, "cat /tmp/nice /tmp/plain").split())
    assert 0 < 1.5 * nice < plain < 6 * nice  # the weights are 1 to 3


def test_memory_is_taken_from_work_without_a_reservation(cluster):
    shell(cluster, "run --job --name kept --mem 60M hog memory 52 999")
    await_log(cluster, "kept", "full")
    ended = shell(cluster, "for i in 1 2 3 4; do (hog memory 20 1 >/dev/null; echo $?) & done; wait")
    assert "137" in ended.split()
    assert " running " in shell(cluster, "job list | grep kept")
    shell(cluster, "job stop kept")


@pytest.mark.parametrize("call", ["fork", "map"])
def test_a_call_does_not_fail_because_the_node_is_exhausted(cluster, call):
    """The task would count as failed. It is ended for its memory instead, and the scheduler decides about another attempt."""
    job = json.loads(shell(cluster, f"run --job --wait --name brim hog brim {call} >/dev/null 2>&1; job show --json brim"))
    assert job["tasks"][0]["status"] == 137, job


def test_files_count_in_a_tasks_memory(cluster):
    def outcome(command):
        return shell(cluster, f"run --job --wait --name files --mem 32M '{command}'; job logs files; job why files")

    write = "dd if=/dev/zero of=$SHOAL_SCRATCH/file bs=64k"
    assert re.search("No space left|count in --mem", outcome(write))
    assert "1 succeeded" in outcome(f"{write} count=640")
    assert "count in --mem" in outcome(f"{write} count=80; hog memory 29 999")


def test_files_leave_reserved_memory_alone(cluster):
    """The reservation is still unused when another task fills /tmp. Its own task can then still write there."""
    task = "echo waits; barrier filled 2; dd if=/dev/zero of=/tmp/own bs=64k count=64 && hog memory 64 0"
    shell(cluster, f"run --job --name late --mem 72M '{task}'")
    await_log(cluster, "late", "waits")
    shell(cluster, "run --job --name filler 'cat /dev/zero >/tmp/filler; barrier filled 2'; job wait late filler")
    assert "No space left" in shell(cluster, "job logs filler; rm /tmp/filler /tmp/own")


@pytest.mark.parametrize("what", ["files", "pipes", "sockets", "terminals", "processes"])
def test_an_admin_logs_in_while_a_program_leaks(cluster, what):
    with subprocess.Popen([*cluster.openssh("ssh", 1), "node1", f"exec hog {what}"], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE) as leaking:
        try:
            assert leaking.stdout.readline() == b"full\n"
            assert ok(cluster.ssh(1, "echo in | cat >/tmp/in; cat /tmp/in")) == "in\n"
            assert "/dev/pts/" in ok(run(*cluster.openssh("ssh", 1), "-tt", "node1", "tty"))
            ok(cluster.ssh(1, "/bin/kill -9 $(ps | awk '/ hog / {print $1}'); true"))
        finally:
            leaking.kill()
    cluster.wait_until(lambda: "hog" not in shell(cluster, "ps"), "it has ended", HANG_S)
