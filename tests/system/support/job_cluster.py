"""Nodes that take jobs, by default three, and a shell on them."""
import contextlib
import json
import shlex

import clusters
from limits import HANG_S

NODES = (1, 2, 3)


class Shell:
    def __init__(self, cluster, nodes=NODES):
        self.cluster, self.nodes = cluster, nodes

    def __call__(self, command, node=1, status=0):
        result = self.cluster.exec(node, command, limit=HANG_S)
        assert result.status == status, (command, result)
        return result.text

    def json(self, command, node=1):
        return json.loads(self(f"{command} --json", node))

    def until(self, condition, what):
        return self.cluster.wait_until(condition, what, HANG_S)

    def write(self, path, text, node=1):
        self(f"echo {shlex.quote(text)} > {path}", node)

    def running(self, job, count, node=1):
        """Waits until exactly `count` tasks run, and returns their nodes."""
        def nodes():
            tasks = self.json(f"job show {job}", node)["tasks"]
            return [t["state"] for t in tasks] == ["running"] * count and sorted(t["node"] for t in tasks)
        return self.until(nodes, f"{count} tasks of {job} run")

    @contextlib.contextmanager
    def rebooting(self, node):
        """Waits, after the block, until the node has restarted itself and its new shell answers."""
        def restarts():
            return next(row["restarts"] for row in self.cluster.status()["nodes"] if row["node"] == node)
        before = restarts()
        yield
        self.until(lambda: restarts() > before, f"node {node} reboots")
        self.cluster.wait_shell(node, HANG_S)

    def all_ready(self):
        self.cluster.wait_quorum(self.nodes, HANG_S)
        self.until(lambda: [n["state"] for n in self.json("job nodes")] == ["ready"] * len(self.nodes), "all nodes take tasks")


@contextlib.contextmanager
def booted(name, nodes=NODES, **options):
    with clusters.booted(name, len(nodes), **options) as cluster:
        shell = Shell(cluster, nodes)
        assert shell.json("job list") == []
        shell.all_ready()
        yield shell
