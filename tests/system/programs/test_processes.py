"""Signals, job control and process trees across nodes."""
import re

import pytest

from clusters import booted
from limits import HANG_S
from shoalcluster.client import Cluster


@pytest.fixture(scope="module")
def cluster():
    with booted("test_processes", 3) as running:
        yield running


def say(cluster, node, command):
    result = cluster.exec(node, command, HANG_S)
    assert result.status == 0, result
    return result.text


def await_text(cluster, node, command, pattern):
    cluster.wait_until(lambda: re.search(pattern, cluster.exec(node, command, HANG_S).text, re.M), pattern, HANG_S)
    return re.search(pattern, say(cluster, node, command), re.M)


def await_ticks(cluster: Cluster, node: int) -> None:
    before = say(cluster, node, "echo >> /tmp/ticks; wc -c < /tmp/ticks")
    cluster.wait_until(lambda: say(cluster, node, "wc -c < /tmp/ticks") != before, "it runs", HANG_S)


def is_frozen_on_node_2(cluster: Cluster) -> bool:
    """Whether /tmp/ticks keeps its size while a second copy of its writer ticks 100 times on the same node."""
    witness = "on 2 test_process --two-ticking 2> /dev/null | head -c 100 | wc -c"
    before, ticks, after = say(cluster, 1, f"wc -c < /tmp/ticks; {witness}; wc -c < /tmp/ticks").split()
    assert ticks == "100"
    return before == after


def test_job_control_of_a_remote_program(cluster):
    assert "1 passed" in say(cluster, 1, "sh -c 'export TEST_NODE=2; test_process job_control_and_hangup'")


def test_mappings_of_data(cluster):
    assert "6 passed, 0 failed" in say(cluster, 1, "env TEST_FILE=/data/mapped test_process 'mapped_*'")


def test_mappings_of_another_nodes_tmp(cluster):
    assert "2 passed, 0 failed" in say(cluster, 1, "on 2 test_process 'mapped_[ah]*'")


def test_stores_to_another_nodes_tmp_outlive_a_killed_mapper(cluster):
    assert cluster.exec(1, "env TEST_FILE=/tmp/killed on 2 test_process --store-and-die", HANG_S).status == 128 + 9
    await_text(cluster, 1, "tr -cd '!w' < /tmp/killed", "^!w!!$")


def test_stores_to_a_mapping_keep_what_another_node_wrote(cluster):
    say(cluster, 1, "echo 'printf r | dd of=/data/mapped bs=1 seek=100 conv=notrunc' > /data/record")
    say(cluster, 1, "env TEST_FILE=/data/mapped test_process --store-around 'on 2 sh /data/record'")
    assert say(cluster, 3, "tr -d a < /data/mapped").strip() == "!r!"


def test_a_running_program_in_data_can_be_replaced(cluster):
    say(cluster, 2, "cp /bin/test_process /data/program")
    cluster.type(2, "/data/program --await > /tmp/replaced &\r")
    pid = await_text(cluster, 2, "cat /tmp/replaced", r"pid (\d+)\n")[1]
    say(cluster, 2, "echo '#!/bin/echo new' > /data/program")
    assert "new /data/program" in say(cluster, 2, "/data/program")
    say(cluster, 2, f"test_process --kill {pid}")
    await_text(cluster, 2, "cat /tmp/replaced", "signal 30")


def test_a_signal_crosses_nodes(cluster):
    cluster.type(2, "test_process --await > /tmp/signal\r")
    pid = await_text(cluster, 2, "cat /tmp/signal", r"pid (\d+)\n")[1]
    say(cluster, 1, f"test_process --kill {pid}")
    await_text(cluster, 2, "cat /tmp/signal", "signal 30")


def test_a_remote_program_is_told_to_be_out_of_memory(cluster):
    result = cluster.exec(1, "run --mem 8M test_process --touch 20", HANG_S)
    assert result.status == 137 and "out of memory" in result.text, result


def test_remote_descendants_of_a_lock_run_only_while_they_are_renewed(cluster):
    cluster.type(1, "lock A -- on 2 test_process --two-ticking >> /tmp/ticks &\r")
    await_ticks(cluster, 1)
    proxy = await_text(cluster, 1, "ps", r"^(1\.\d+) .* on +running")[1]
    say(cluster, 1, f"/bin/kill -STOP {proxy}")
    cluster.wait_until(lambda: is_frozen_on_node_2(cluster), "it is frozen", HANG_S)
    say(cluster, 1, f"/bin/kill -CONT {proxy}")
    await_ticks(cluster, 1)
    say(cluster, 1, f"/bin/kill -KILL {proxy}")
    cluster.wait_until(lambda: "test_process" not in say(cluster, 2, "ps"), "all of it has ended", HANG_S)


def test_descendants_never_run_again_after_a_lock_is_lost(cluster):
    cluster.type(3, "lock B -- sh -c 'test_process --two-ticking >> /tmp/ticks; true' 2> /tmp/why &\r")
    await_ticks(cluster, 3)
    cluster.cut(3, 1)
    cluster.cut(3, 2)
    cluster.wait_until(lambda: cluster.exec(1, "lock B -- true", HANG_S).status == 0, "node 1 has the lock", HANG_S)
    size = say(cluster, 3, "wc -c < /tmp/ticks")
    cluster.heal()
    await_text(cluster, 3, "cat /tmp/why", "lost")
    cluster.wait_until(lambda: "test_process" not in cluster.exec(3, "ps", HANG_S).text, "all of it has ended", HANG_S)
    assert say(cluster, 3, "wc -c < /tmp/ticks") == size
