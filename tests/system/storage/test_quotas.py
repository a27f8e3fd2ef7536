"""The space of accounts in /data."""
import pytest

from access_clients import HANG_S, Visitor, ok, shell
from clusters import booted


@pytest.fixture(scope="module")
def cluster():
    with booted("test_quotas", 3, disk_size=64 << 20) as started:
        yield started


def invite(cluster, folders, name):
    visitor = Visitor(cluster, folders.mktemp(name))
    ok(cluster.ssh(1, f"access add-key {name} --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "alice")


def test_neither_files_nor_logs_of_an_account_take_the_last_space(cluster, alice):
    assert b"No space left" in alice("dd if=/dev/zero of=big bs=64k").stderr
    assert ok(alice("df -P /data")).split()[-3] == "0"
    ok(alice("run --job --name loud yes"))
    cluster.wait_until(lambda: "waits for /data" in ok(alice("job why loud")), "its output waits", HANG_S)
    assert shell(cluster, "run --job --name admins --wait seq 20000 >/dev/null; job logs admins").split()[-1] == "20000"
    ok(alice("job stop loud"))
    ok(alice("rm big && seq 20000 > small && rm small && job remove loud"))
