"""/data with a cut link and with a paused node. The lease is long, so only the file server's own fences protect the files."""
import json
import threading

import pytest

from clusters import booted
from limits import HANG_S
from node_numbers import NUMBER

NODES = (1, 2, 3)


def run(cluster, node, command):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == 0, (command, result)
    return result.text.strip()


def free_kib(cluster, node):
    """Reads one store, because `df` shows the fullest, and a store behind a cut link misses deletions."""
    stores = json.loads(run(cluster, node, "fs status --json"))["stores"]
    return next(store["free_bytes"] for store in stores if store["node"] == NUMBER[node]) // 1024


def await_health(cluster):
    cluster.wait_quorum(NODES, HANG_S)
    cluster.wait_until(lambda: '"healthy"' in cluster.exec(1, "fs status --json", limit=HANG_S).text,
                       "/data is healthy", HANG_S, pause_s=1)


@pytest.fixture(scope="module")
def booted_cluster():
    with booted("test_bad_links", 3, conf=[(0, "lease_ms = 60000")]) as running:
        for node in NODES:
            running.wait_shell(node, HANG_S)
        running.wait_quorum(NODES, HANG_S)
        run(running, 1, "touch /data/ready")
        yield running


@pytest.fixture
def cluster(booted_cluster):
    await_health(booted_cluster)
    run(booted_cluster, 1, f"raft transfer {NUMBER[1]}")  # so that no cut separates a node from the leader
    yield booted_cluster
    booted_cluster.heal()


def start(cluster, node, before, after):
    """Runs the first part of a Lua program until its READY. Returns a function that runs the second, and gives its output."""
    output, ready = [], threading.Event()

    def hear(text):
        output.append(text)
        if b"ready" in b"".join(output):
            ready.set()

    def finish():
        run(cluster, 1, "touch /data/go")
        program.join()
        return b"".join(output).decode().split()[1:]
    run(cluster, 1, "rm -f /data/go")
    command = f"until [ -e /data/go ]; do sleep 0.2; done | lua -e '{before} io.read() {after}'"
    command = command.replace("READY", 'print("ready") io.flush()')
    program = threading.Thread(target=cluster.exec, args=(node, command), kwargs={"limit": HANG_S, "on_output": hear})
    program.start()
    assert ready.wait(HANG_S), output
    return finish


def test_an_unsynced_write_behind_a_cut_link_is_kept_in_order(cluster):
    run(cluster, 2, "printf 000000 > /data/cut")
    cluster.cut(2, 3)
    run(cluster, 3, "printf 1 1<> /data/cut")  # only the first write waits for the silent node
    finish = start(cluster, 2, 'f = io.open("/data/cut", "r+") f:write("oldold") f:flush() READY', "print(f:close())")
    run(cluster, 3, "printf new 1<> /data/cut")
    assert finish() == ["true"]
    assert run(cluster, 1, "cat /data/cut") == "newold"


def test_a_paused_writer_replaces_nothing_and_leaves_no_gap(cluster):
    """Each write takes several messages, so the error may come in the middle of one."""
    run(cluster, 2, "touch /data/paused")
    finish = start(cluster, 2, 'f = io.open("/data/paused", "r+") f:setvbuf("no") s = ("o"):rep(300000) f:write(s) READY '
                               'for i = 1, 30 do if not f:write(s) then break end end', "f:close()")
    cluster.pause(2)
    run(cluster, 3, "printf new 1<> /data/paused")
    cluster.resume(2)
    finish()
    assert run(cluster, 1, "head -c 3 /data/paused") == "new"
    assert run(cluster, 1, "tr -d o < /data/paused | wc -c") == "3"


def test_a_removed_file_stays_readable_behind_a_cut_link(cluster):
    """The second file shows when the reaper has passed."""
    run(cluster, 1, "seq 100000 > /data/open; seq 900000 > /data/closed")
    before = free_kib(cluster, 1)
    finish = start(cluster, 2, 'f = io.open("/data/open") READY', 'print(#assert(f:read("a")))')
    cluster.cut(2, 3)
    cluster.wait_until(lambda: run(cluster, 3, "nodes").count(" up  ") == 2, f"node {NUMBER[2]} is not heard", HANG_S, pause_s=1)
    run(cluster, 3, "rm /data/open /data/closed")
    cluster.wait_until(lambda: free_kib(cluster, 1) > before + 2000, "the closed file is freed", HANG_S, pause_s=1)
    assert finish() == ["588895"]


def test_appends_of_two_nodes_know_their_offsets(cluster):
    finish = start(cluster, 2, 'f = io.open("/data/log", "a") f:write("second") f:flush() READY',
                   'print(f:seek("cur")) f:close()')
    run(cluster, 1, "printf one >> /data/log")
    end = int(finish()[0])
    assert run(cluster, 3, "cat /data/log")[end - 6:end] == "second"
