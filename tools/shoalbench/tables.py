"""The same load on Shoal's tables and on a peer's: which points, in which order, and our side of them.

A side has `nodes`, leader() -> (one of them, term), load(nodes, operation, clients, seconds) -> one row a node, and flushes()
-> one (number, nanoseconds) a machine.
"""
import json

from .fleet import NODES, Background, Fleet, json_lines, log, run, wait_leadership, wait_members

# Operation, clients on each node, where they are.
POINTS = ([(operation, clients, "leader") for operation in ("put", "get", "lock") for clients in (1, 8, 32)] +
          [("lock-one", clients, "leader") for clients in (8, 32)] +
          [(operation, 1, "follower") for operation in ("put", "get", "lock")] +
          [(operation, 10, "each node") for operation in ("put", "get", "lock")])
WARM_S = 1
WARM = {"lock-one": "lock"}  # after clients that waited for one lock left at once, etcd 3.4 hands out one lock no more
LEAST, LONGER = 10, 4  # operations of which a median is taken; so many times longer for those that are slower
LONGEST_S = 64
TRIES = 5  # while leadership moves
PINGS = 300


def hosts(where, leader, nodes):
    """The nodes that clients run on."""
    return {"leader": [leader], "follower": [next(node for node in nodes if node != leader)], "each node": list(nodes)}[where]


def flushes(blockstats, kinds=("flush",)):
    """(number, nanoseconds) of a machine's flushes so far, of what QEMU's query-blockstats answers."""
    stats = [device["stats"] for device in blockstats]
    return tuple(sum(s[f"{kind}_{what}"] for kind in kinds for s in stats) for what in ("operations", "total_time_ns"))


def joined(point, rows, before, after):
    """One row of those of all nodes; before and after: flushes() of each machine."""
    operation, clients, where = point
    count = sum(row["count"] for row in rows)
    number, ns = (sum(values) for values in zip(*((b[0] - a[0], b[1] - a[1]) for a, b in zip(before, after))))
    rows = [row for row in rows if row["count"]]
    return {"op": operation, "clients": clients, "on": where, "count": count,
            "p50_us": round(sum(row["p50_us"] * row["count"] for row in rows) / count),
            "p99_us": round(max(row["p99_us"] for row in rows)), "per_s": round(sum(row["per_s"] for row in rows), 1),
            "flushes_each": round(number / count, 2), "flush_us": round(ns / max(number, 1) / 1000)}


def measure_point(side, point, seconds):
    """Its row, of a time in which all operations succeeded and leadership did not move: otherwise the clients were not where the
    row says."""
    operation, clients, where = point
    for _ in range(TRIES):
        leader = side.leader()
        there = hosts(where, leader[0], side.nodes)
        side.load(there, WARM.get(operation, operation), clients, WARM_S)
        before = side.flushes()
        rows = side.load(there, operation, clients, seconds)
        after = side.flushes()
        failed, moved = sum(row["failed"] for row in rows), side.leader() != leader
        few = sum(row["count"] for row in rows) < LEAST
        if not failed and not moved and not few:
            return joined(point, rows, before, after)
        log(f"{operation} by {clients} clients on {where}: {failed} failed{', and leadership moved' * moved}"
            f"{', and too few for a median' * few}; once more")
        seconds = min(seconds * LONGER, LONGEST_S) if few else seconds
    raise RuntimeError(f"{operation} by {clients} clients on {where}: disturbed {TRIES} times")


def measure_points(name, side, seconds):
    rows = []
    for point in POINTS:
        rows.append(measure_point(side, point, seconds))
        log(f"{name}: {rows[-1]}")
    return rows


class OurSide:
    nodes = NODES

    def __init__(self, cluster):
        self.cluster = cluster

    def leader(self):
        return wait_leadership(self.cluster)

    def load(self, nodes, operation, clients, seconds):
        if operation == "get":  # what is not there yet cannot be got
            self.bench(nodes, f"put {clients} {clients}")
        return self.bench(nodes, f"{operation} {round(seconds * 1000)}ms {clients}")

    def bench(self, nodes, arguments):
        runs = [Background(self.cluster, node, f"bench {arguments}") for node in nodes]
        return [json.loads(each.until(r"^\{")) for each in runs]

    def flushes(self):
        """A log write is flushed by the disk itself, which is then one operation."""
        return [flushes(self.cluster.qmp(node, "query-blockstats"), ("flush", "wr")) for node in self.nodes]


def measure(seconds, **settings):
    """A round trip between two nodes, then a row for each of POINTS."""
    with Fleet("tables", nodes=3, **settings) as cluster:
        wait_members(cluster)
        return json_lines(run(cluster, 1, f"bench icmp {PINGS} 1 2")) + measure_points("Shoal", OurSide(cluster), seconds)
