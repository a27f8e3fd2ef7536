"""make bench-jobs: the scheduler's throughput, latency, recovery time and speed-up on three TCG nodes, against its targets."""
import argparse
import json
import os
import statistics
import sys
import tempfile
import time

from shoalcluster import paths
from shoalcluster.client import Cluster

NODES = (1, 2, 3)
LEASE_S = 5.0
HANG_S = 900.0


def shell(cluster: Cluster, command: str, node: int = 1) -> str:
    result = cluster.exec(node, command, limit=HANG_S)
    if result.status != 0:
        raise RuntimeError(f"{command}: {result}")
    return str(result.text)


def job_seconds(cluster: Cluster, arguments: str) -> float:
    start = time.monotonic()
    shell(cluster, f"run --job --wait {arguments}")
    return time.monotonic() - start


def start_latency_ms(cluster: Cluster, rounds: int) -> float:
    samples = [int(shell(cluster, f"job_latency {node} > /dev/null && job logs latency", node)) for node in NODES * rounds]
    return statistics.median(samples) / 1000


def speedup(cluster: Cluster, iterations: int) -> float:
    work = f"-n 8 --cpu 1 lua -e 'local x = 0 for i = 1, {iterations} do x = x ~ i end'"
    return job_seconds(cluster, f"--node 1 {work}") / job_seconds(cluster, f"--require node!=3 {work}")


def restart_seconds(cluster: Cluster) -> float:
    """From the power cut of a node that is not the Raft leader until its task runs elsewhere."""
    victim = next(row["node"] for row in json.loads(shell(cluster, "nodes --json")) if not row["leader"])
    witness = victim % 3 + 1

    def running_on() -> list[int]:
        tasks = json.loads(shell(cluster, "job show service --json", witness))["tasks"]
        return [task["node"] for task in tasks if task["state"] == "running"]

    shell(cluster, "run --job --name service -n 3 --restart always sleep 10000")
    cluster.wait_until(lambda: sorted(running_on()) == list(NODES), "the service runs", HANG_S)
    cluster.kill(victim)
    start = time.monotonic()
    cluster.wait_until(lambda: len(nodes := running_on()) == 3 and victim not in nodes, "the task restarts", HANG_S, 0.05)
    return time.monotonic() - start


def report(name: str, value: float, relation: str, target: float) -> bool:
    met = value >= target if relation == ">=" else value <= target
    print(f"{name:<48} {value:9.2f}   target {relation} {target:<5g} {'ok' if met else 'MISSED'}", flush=True)
    return met


def measure(cluster: Cluster, tasks: int) -> bool:
    job_seconds(cluster, "-n 48 /bin/true")
    small, large = (job_seconds(cluster, f"-n {count} /bin/true") for count in (tasks // 10, tasks))
    return all([
        report(f"tasks per second, array of {tasks}", tasks / large, ">=", 300),
        report(f"time per task, {tasks} against {tasks // 10} tasks", large / small / 10, "<=", 1.25),
        report("submit to start, median ms", start_latency_ms(cluster, max(1, tasks // 1000)), "<=", 20),
        report("CPU-bound speed-up, two nodes against one", speedup(cluster, tasks * 2000), ">=", 1.8),
        report("node loss to restart, s", restart_seconds(cluster), "<=", LEASE_S + 1),
    ])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tasks", type=int, default=10000, help="size of the large array; the other parts scale with it")
    tasks = parser.parse_args().tasks
    os.environ["SHOAL_IMAGE_DIR"] = os.path.join(paths.build_folder(), "testing")
    with tempfile.TemporaryDirectory(prefix="shoal-b") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, nodes=len(NODES), boot="pvh", accel="tcg")
        try:
            for node in NODES:
                cluster.wait_shell(node, HANG_S)
            cluster.wait_quorum(NODES, HANG_S)
            return 0 if measure(cluster, tasks) else 1
        finally:
            cluster.down()


if __name__ == "__main__":
    sys.exit(main())
