"""Power cuts of the leader: how long no put was acknowledged."""
import json
import re
import statistics
import time

from .fleet import Background, Fleet, leader_of, leadership, log, run, wait_leadership, wait_members

GAP_LIMIT_MS = 60000  # so long a client puts at most while it waits for the power cut and the next leader
TRIES_EACH = 3  # of one cut that counts; more, and something else is wrong


class Timers:
    """Of leaders and elections, as HEARTBEAT/ELECTION in milliseconds."""

    def __init__(self, text):
        self.heartbeat_ms, self.election_ms = map(int, text.split("/"))

    def __str__(self):
        return f"{self.heartbeat_ms}/{self.election_ms}"

    def conf(self):
        return [(0, f"heartbeat_ms = {self.heartbeat_ms}"), (0, f"election_ms = {self.election_ms}")]

    def least_gap_ms(self):
        """Shorter ones are hiccups. etcd counts its timeout in heartbeats, the first of which may come at once."""
        return self.election_ms - self.heartbeat_ms


def counts(timers, gap_ms, since_cut_ms, term_before, term_after):
    """Whether the leader was lost: otherwise another one led when the power was cut, and puts went on. since_cut_ms: when the gap
    ended; one that ended at once was there before the cut."""
    return (gap_ms is not None and gap_ms >= timers.least_gap_ms() and since_cut_ms >= timers.least_gap_ms() / 2 and
            term_after > term_before)


def collect(cuts, cut_once, who, timers):
    """The gaps in milliseconds of so many cuts that count; cut_once(number) gives None for one that does not."""
    times = []
    for number in range(cuts * TRIES_EACH):
        gap_ms = cut_once(number)
        if gap_ms is None:
            log(f"{who}, timers {timers}: the leader was not lost; once more")
            continue
        times.append(gap_ms)
        log(f"{who}, timers {timers}: cut {len(times)}: {gap_ms} ms")
        if len(times) == cuts:
            return times
    raise RuntimeError(f"{who}: only {len(times)} of {cuts * TRIES_EACH} power cuts hit the leader")


def elected_us(cluster, leader):
    """How long it took from the new leader's first question for votes until it led."""
    return int(re.search(r"^elected +in (\d+) us", run(cluster, leader, "raft"), re.M)[1])


def cut_once(cluster, number, timers, elections):
    """The longest time between two acknowledgements that a client on a follower saw while the leader's power was cut; None: it
    does not count. The client is on one follower and on the other by turns. elections: the new leader's time is added."""
    wait_members(cluster)
    leader = leader_of(cluster)
    follower = (leader + number % 2) % 3 + 1
    third = 6 - leader - follower
    client = Background(cluster, follower, f"bench gap {GAP_LIMIT_MS} {timers.least_gap_ms()}")
    client.until("begun")
    now, term = leadership(cluster, third)
    cut = time.monotonic()
    cluster.kill(leader)
    row = json.loads(client.until(r"^\{"))
    since_cut_ms = 1000 * (time.monotonic() - cut)
    cluster.restart(leader)
    if row["failed"]:
        raise RuntimeError(f"puts failed: {row}")
    gap_ms = row["longest_us"] // 1000
    later, later_term = wait_leadership(cluster, third)
    if now != leader or not counts(timers, gap_ms, since_cut_ms, term, later_term):
        return None
    elections.append(elected_us(cluster, later))
    return gap_ms


def measure(timers, cuts, elections=None, **settings):
    """Gaps in milliseconds, of one cluster that lives through all cuts; elections: a list that gets the microseconds of each."""
    elections = [] if elections is None else elections
    with Fleet("failover", nodes=3, conf=timers.conf(), **settings) as cluster:
        return collect(cuts, lambda number: cut_once(cluster, number, timers, elections), "Shoal", timers)


def median_and_p99(times):
    times = sorted(times)
    return statistics.median(times), times[(len(times) * 99 - 1) // 100]


def spread(times):
    median, p99 = median_and_p99(times)
    return {"cuts": len(times), "median_ms": median, "p99_ms": p99, "min_ms": min(times), "max_ms": max(times)}
