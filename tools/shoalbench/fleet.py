"""A cluster for the time of one measurement, and what is asked of it."""
import json
import os
import queue
import re
import subprocess
import sys
import threading

from shoalcluster import paths
from shoalcluster.client import Cluster

NODES = (1, 2, 3)
MACHINE = {"accel": "tcg", "cpu": "max", "mem": 512}  # of both sides of a comparison
DISKS = "/var/tmp"  # where both sides' disks are: the folders that clusters have otherwise may be memory
FAILURES = (paths.ClusterError, RuntimeError, OSError, subprocess.SubprocessError)  # of one measurement; others go on


def log(text):
    print(f"bench: {text}", file=sys.stderr, flush=True)


class Fleet:
    """A cluster for the time of one part."""

    def __init__(self, name, **settings):
        self.name, self.settings = name, {"accel": "tcg", **settings}

    def __enter__(self):
        self.cluster = Cluster.up(name=f"bench-{self.name}-{os.getpid()}", attached=True, **self.settings)
        return self.cluster

    def __exit__(self, *_):
        self.cluster.down()


def run(cluster, node, command, limit=600):
    result = cluster.exec(node, command, limit=limit)
    if result.status != 0:
        raise RuntimeError(f"node {node}: `{command}` ended with {result.status}: {result.text.strip()[-300:]}")
    return result.text


class Background:
    """A command on a node, in a thread of its own; its lines as they come."""

    def __init__(self, cluster, node, command, limit=600):
        self.lines, self.rest, self.error = queue.Queue(), b"", None
        self.thread = threading.Thread(target=self.work, args=(cluster, node, command, limit), daemon=True)
        self.thread.start()

    def work(self, cluster, node, command, limit):
        try:
            cluster.exec(node, command, limit=limit, on_output=self.output)
        except (paths.ClusterError, OSError) as error:
            self.error = error
        self.lines.put(None)

    def output(self, data):
        *lines, self.rest = (self.rest + data).split(b"\n")
        for line in lines:
            self.lines.put(line.decode(errors="replace"))

    def until(self, pattern, limit=300):
        while True:
            try:
                line = self.lines.get(timeout=limit)
            except queue.Empty:
                raise RuntimeError(f"no line with {pattern}") from None
            if line is None:
                raise RuntimeError(f"ended before a line with {pattern}: {self.error or ''}")
            if re.search(pattern, line):
                return line


def json_lines(text):
    """Lines that are JSON, also behind the time that the kernel log puts before each."""
    return [json.loads(line[line.index('{"'):]) for line in text.splitlines() if '{"' in line]


def wait_members(cluster, nodes=NODES, limit=300):
    """These nodes have applied what the leader has, so the tables answer. The most seconds that one's kernel was up by then."""
    return max(json_lines(run(cluster, node, "bench member", limit))[0]["since_start_us"] for node in nodes) / 1e6


def leadership(cluster, asked=1):
    """(leader, term) as a node sees them; leader 0: it knows none."""
    text = run(cluster, asked, "raft")
    return tuple(int(re.search(pattern, text, re.M)[1]) for pattern in (r"^leader\s+node (\d+)", r"^term\s+(\d+)"))


def wait_leadership(cluster, asked=1):
    """The same as soon as there is a leader."""
    def look():
        found = leadership(cluster, asked)
        return found if found[0] else None
    return cluster.wait_until(look, "a leader")


def leader_of(cluster, asked=1):
    return wait_leadership(cluster, asked)[0]


def scheduler_of(cluster: Cluster) -> int:
    return int(re.findall(r"\((\d+)\.", run(cluster, 1, "elect .shoal/jobs/scheduler"))[0])


def join_roles(cluster: Cluster) -> int:
    """Makes the scheduler's node the leader, and returns it. Otherwise chance would decide which calls are remote."""
    node = scheduler_of(cluster)
    if leader_of(cluster) != node:
        run(cluster, node, f"raft transfer {node}")
        cluster.wait_until(lambda: leader_of(cluster) == node, "the new leader")
    return node
