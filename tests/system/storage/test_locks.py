"""A lock is free when its file is closed. With two CPUs, the next call can overtake the server's notice of that."""
import pytest

from access_clients import shell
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
