"""Cuts the power of the node that holds the cluster address, and measures how long the address is silent."""
import contextlib
import statistics
import sys
import time
from collections.abc import Iterator

from shoalcluster.client import Cluster

from . import harness
from .fleet import NODES, Fleet, leader_of, run
from .kind import Kind
from .neighbour import Neighbour
from .row import Row

ADDRESS, LEASE_S, CUTS_EACH = "10.0.0.100", 5, 3


def cut_once(cluster: Cluster, neighbour: Neighbour, of_leader: bool) -> float:
    def is_settled() -> bool:
        texts = [run(cluster, node, "service") for node in NODES]
        return all(f"stands by for {ADDRESS}" in text or f"holds {ADDRESS}" in text for text in texts)

    cluster.wait_quorum(NODES)
    cluster.wait_until(is_settled, "all nodes compete for the address")
    holder = neighbour.next_holder(cluster).node
    leader = holder if of_leader else holder % len(NODES) + 1
    cluster.wait_until(lambda: leader_of(cluster) == leader or cluster.exec(leader, f"raft transfer {leader}").status == 0,
                       "the chosen leader")
    began = time.monotonic()
    cluster.kill(holder)
    silent_s = neighbour.next_holder(cluster, holder).time - began
    cluster.restart(holder)
    cluster.wait_shell(holder)
    return silent_s


def failover() -> Iterator[Row]:
    conf = [(0, f"cluster_address = {ADDRESS}"), (0, f"lease_ms = {LEASE_S * 1000}")]
    with (Fleet("address", nodes=len(NODES), conf=conf) as cluster,
          contextlib.closing(Neighbour(cluster, ADDRESS, range(1, len(NODES) + 1))) as neighbour):
        times = {of_leader: [cut_once(cluster, neighbour, of_leader) for _ in range(CUTS_EACH)] for of_leader in (False, True)}
    for of_leader, role in ((False, "follower"), (True, "leader")):
        yield Row(f"Power cut of a {role} that holds the address, to the next accepted SYN, median s",
                  statistics.median(times[of_leader]), "at most", LEASE_S + 2, kind=Kind.STEADY)
    yield Row(f"The longest of those {2 * CUTS_EACH} cuts, s", max(times[False] + times[True]), "at most", LEASE_S + 2,
              kind=Kind.STEADY)


if __name__ == "__main__":
    sys.exit(harness.run("address", {"failover": failover}))
