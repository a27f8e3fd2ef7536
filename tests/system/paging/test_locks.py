"""A lock is free when its file is closed. With two CPUs, the next call can overtake the server's notice of that."""
import pytest

from access_clients import HANG_S, shell
from clusters import booted


@pytest.fixture(scope="module")
def cluster():
    with booted("test_locks", 2, smp="2") as running:
        yield running


@pytest.mark.parametrize("path", ["/tmp/local", "/data/local"])
def test_a_lock_is_free_however_its_file_was_closed(cluster, path):
    shell(cluster, f"lock_handover {path} 10")


def test_a_lock_is_free_on_other_nodes_too(cluster):
    shell(cluster, "lock_handover /data/shared 20 2")


def test_flock_succeeds_if_its_lock_has_lasted(cluster):
    assert shell(cluster, "flock /data flock /dev/null flock /tmp/kept flock /data/kept rm /data/kept /tmp/kept") == ""


def test_flock_fails_if_its_lock_ends_with_the_file_server(cluster):
    restart = "service stop fs; sleep 999"
    said = shell(cluster, f"flock /data flock /data/lost sh -c '({restart}) >/dev/null 2>&1'; echo $?")
    # The inner flock has inherited the outer lock, so it is killed with its command.
    assert said == "flock: the lock was lost while the command ran: I/O error\n137\n"
    cluster.wait_until(lambda: cluster.exec(1, "ls /data").status == 0, "the server is back", HANG_S)


@pytest.fixture(scope="module")
def roomy():
    with booted("test_lock_crowd", 1, mem=1024) as running:
        yield running


@pytest.mark.parametrize("folder, kind", [("/data", "flock"), ("/data", "shared"), ("/data", "fcntl"), ("/tmp", "flock")])
def test_a_thousand_processes_wait_for_one_lock(roomy, folder, kind):
    shell(roomy, f"lock_crowd {folder}/{kind} 1120 {kind}")
