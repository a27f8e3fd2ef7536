"""What `make bench` makes of the figures of Shoal and of a peer; what counts as a fail-over; and that nothing of a peer is left."""
import os
import signal
import subprocess
import sys
import time

import pytest

from shoalbench import compare, failover, tables

TIMERS = failover.Timers("20/200")
WAIT_S = 60


def blockstats(flushes, ns):
    return [{"stats": {"flush_operations": flushes, "flush_total_time_ns": ns}},
            {"stats": {"flush_operations": 0, "flush_total_time_ns": 0}}]


def test_only_a_lost_leader_counts():
    assert failover.counts(TIMERS, 180, 170, 3, 4)
    assert not failover.counts(TIMERS, 179, 170, 3, 4)  # a hiccup
    assert not failover.counts(TIMERS, 500, 2, 3, 4)  # one that was over when the power was cut
    assert not failover.counts(TIMERS, 500, 490, 3, 3)  # a slow disk: nobody was elected
    assert not failover.counts(TIMERS, None, 500, 3, 4)


def test_cuts_that_missed_are_made_again_and_not_for_ever():
    gaps = iter([None, 200, None, 300])
    assert failover.collect(2, lambda _: next(gaps), "test", TIMERS) == [200, 300]
    with pytest.raises(RuntimeError, match="0 of 6"):
        failover.collect(2, lambda _: None, "test", TIMERS)


def test_clients_on_all_nodes_are_one_row():
    before, after = ([tables.flushes(blockstats(n, n * 1000000)) for n in each] for each in ((1, 1, 1), (11, 21, 31)))
    rows = [{"count": 10, "p50_us": 1000, "p99_us": 5000, "per_s": 100},
            {"count": 30, "p50_us": 2000, "p99_us": 4000, "per_s": 300},
            {"count": 0}]
    assert tables.joined(("put", 10, "each node"), rows, before, after) == {
        "op": "put", "clients": 10, "on": "each node", "count": 40, "p50_us": 1750, "p99_us": 5000, "per_s": 400,
        "flushes_each": 1.5, "flush_us": 1000}


class MovingSide:
    """A cluster whose leader is another one each time for so many questions."""
    nodes = (1, 2, 3)

    def __init__(self, moves):
        self.moves, self.loads = moves, []

    def leader(self):
        self.moves -= self.moves > 0
        return 1 + self.moves % 3, self.moves

    def load(self, nodes, operation, clients, seconds):
        self.loads.append((nodes, seconds))
        return [{"count": 10, "failed": 0, "p50_us": 1000 + self.moves, "p99_us": 2000, "per_s": 100} for _ in nodes]

    def flushes(self):
        return [(0, 0)] * 3


def test_a_load_during_which_the_leader_changed_is_no_row():
    side = MovingSide(3)
    assert tables.measure_point(side, ("put", 1, "leader"), 4)["p50_us"] == 1000
    assert [seconds for _, seconds in side.loads] == [tables.WARM_S, 4] * 2 and side.loads[-1][0] == [1]
    with pytest.raises(RuntimeError, match="disturbed"):
        tables.measure_point(MovingSide(1000), ("put", 1, "leader"), 4)


class SlowSide(MovingSide):
    """Does an operation in 4 seconds."""
    def load(self, nodes, operation, clients, seconds):
        self.loads.append((nodes, seconds))
        return [{"count": int(seconds) // 4, "failed": 0, "p50_us": 4e6, "p99_us": 4e6, "per_s": 0.25} for _ in nodes]


def test_slow_operations_are_measured_for_longer():
    side = SlowSide(0)
    row = tables.measure_point(side, ("lock", 32, "leader"), 4)
    assert row["count"] == 16 and [seconds for _, seconds in side.loads if seconds != tables.WARM_S] == [4, 16, 64]


def test_what_stands_still_is_not_awaited_for_ever():
    class Side(MovingSide):
        def load(self, nodes, operation, clients, seconds):
            return [{**row, "count": 0} for row in super().load(nodes, operation, clients, seconds)]

    side = Side(0)
    with pytest.raises(RuntimeError, match="disturbed"):
        tables.measure_point(side, ("lock", 32, "leader"), 4)
    assert [seconds for _, seconds in side.loads if seconds != tables.WARM_S] == [4, 16, 64, 64, 64]


def test_one_lock_is_warmed_up_with_many():
    class Side(MovingSide):
        def load(self, nodes, operation, clients, seconds):
            operations.append(operation)
            return super().load(nodes, operation, clients, seconds)

    operations = []
    tables.measure_point(Side(0), ("lock-one", 8, "leader"), 4)
    assert operations == ["lock", "lock-one"]


def test_ratios_are_of_rounds():
    """A host that is ten times slower in one round changes the figures and not the ratio."""
    def side(p50_us, per_s):
        return [{"op": "icmp", "p50_us": 300}] + [
            {"op": operation, "clients": clients, "on": where, "p50_us": p50_us, "per_s": per_s, "flushes_each": 3,
             "flush_us": 50}
            for operation, clients, where in tables.POINTS]

    rounds = [(side(1000, 500), side(4000, 50)), (side(10000, 50), side(40000, 5)), (side(1000, 500), side(3000, 100))]
    rows = {row["what"]: row for row in compare.table_ratios(rounds)}
    assert rows["put, 32 on leader: p50 us"] == {
        "what": "put, 32 on leader: p50 us", "ours": 1000, "peer": 4000, "ratio": 4, "least": 3, "most": 4, "rounds": 3,
        "flushes_each": "3 / 3", "flush_us": "50 / 50"}
    assert rows["put, 32 on leader: a second"]["ratio"] == 10


def test_sides_take_turns_and_a_lost_round_is_in_no_figure():
    order = []

    def peers():
        order.append("peer")
        if order.count("peer") == 2:
            raise RuntimeError("it did not boot")
        return "peer"

    assert compare.by_turns(3, lambda: order.append("ours"), peers) == [(None, "peer")] * 2
    assert order == ["ours", "peer", "peer", "ours", "peer"]
    order[:] = ["peer"]
    with pytest.raises(RuntimeError, match="no round"):
        compare.by_turns(1, lambda: "ours", peers)


# ---- what a peer leaves behind ----

PEER = """
import signal, subprocess, sys, time
machine = subprocess.Popen(["sleep", "1000"])
def end(*_):
    open(sys.argv[1] + "/asked", "w").close()
    sys.exit(1)
signal.signal(signal.SIGTERM, end)
open(sys.argv[1] + "/machine", "w").write(f"{machine.pid}\\n")
time.sleep(1000)
"""
CALLER = """
import sys
from shoalbench import compare
compare.run_apart([sys.executable, "-c", *sys.argv[1:]])
"""


def wait_for(condition, what):
    end = time.monotonic() + WAIT_S
    while not condition():
        assert time.monotonic() < end, what
        time.sleep(0.02)


def runs(pid):
    try:
        return open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()[0] != "Z"
    except FileNotFoundError:
        return False


def start_caller(folder):
    """A program that waits for a peer, and the process that this peer started. It can be interrupted even where these tests run in
    the background of a shell, which makes its programs ignore that."""
    caller = subprocess.Popen([sys.executable, "-c", CALLER, PEER, str(folder)], stderr=subprocess.DEVNULL,
                              env=dict(os.environ, PYTHONPATH=compare.TOOLS),
                              preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    told = folder / "machine"
    wait_for(lambda: told.exists() and told.read_text().endswith("\n"), "the peer began")
    return caller, int(told.read_text())


def test_an_interrupted_peer_is_asked_to_end_and_leaves_no_process(tmp_path):
    caller, machine = start_caller(tmp_path)
    caller.send_signal(signal.SIGINT)
    caller.wait(WAIT_S)
    assert (tmp_path / "asked").exists() and not runs(machine)


def test_a_peer_whose_caller_was_killed_is_asked_to_end(tmp_path):
    caller, machine = start_caller(tmp_path)
    caller.kill()
    caller.wait()
    wait_for((tmp_path / "asked").exists, "the peer was asked to end")
    os.kill(machine, signal.SIGKILL)
