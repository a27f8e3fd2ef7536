"""Fills the link between the leader and a follower with TCP in both directions, and checks that no election follows."""
import re
import sys
import tempfile
import time
from collections.abc import Iterator

from shoalcluster.client import Cluster

from . import harness
from .kind import Kind
from .row import Row

NODES = (1, 2, 3)
FLOOD_S, ELECTION_MS, LIMIT_S = 22, 3000, 300
PORT = 5000
LEAST_MIB = 1  # in each direction, or it was no flood


def terms(cluster: Cluster) -> set[tuple[int, int]]:
    """Each (leader, term) that a node shows."""
    def number(word: str, text: str) -> int:
        return int(re.findall(rf"^{word}\s+(?:node )?(\d+)", text, re.M)[0])
    texts = [cluster.exec(node, "raft", LIMIT_S).text for node in NODES]
    return {(number("leader", text), number("term", text)) for text in texts}


def measure(cluster: Cluster) -> Iterator[Row]:
    seen = terms(cluster)
    leader = max(seen)[0]
    pair = (leader, leader % len(NODES) + 1)
    for node, other in (pair, pair[::-1]):
        cluster.type(node, f"blast -l {PORT} & until blast 10.0.0.{other} {PORT} 100000; do sleep 0.1; done\r")
    end, statuses = time.monotonic() + FLOOD_S, []
    while time.monotonic() < end:
        statuses += [cluster.exec(node, f"put flood {node}", LIMIT_S).status for node in NODES]
        seen |= terms(cluster)
    for node in pair:
        cluster.type(node, "\x03")
    received = min(int(cluster.expect(node, r"received (\d+) bytes")["groups"][0]) for node in pair)
    yield Row(f"MiB in the slower direction in {FLOOD_S} s", received / 2**20, "at least", LEAST_MIB, kind=Kind.CHECK)
    yield Row("Changes of leader or term meanwhile", len(seen) - 1, "at most", 0, kind=Kind.CHECK)
    yield Row("Failed puts meanwhile", sum(map(bool, statuses)), "at most", 0, kind=Kind.CHECK)


def flood() -> Iterator[Row]:
    with tempfile.TemporaryDirectory(prefix="shoal-b") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, accel="tcg", conf=[(0, f"election_ms = {ELECTION_MS}")])
        try:
            cluster.wait_quorum(NODES)
            yield from measure(cluster)
        finally:
            cluster.down()


if __name__ == "__main__":
    sys.exit(harness.run("flood", {"flood": flood}))
