"""make bench-jobs: the scheduler's throughput, latency, recovery time and speed-up on three TCG nodes."""
import argparse
import contextlib
import functools
import json
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from shoalcluster import paths
from shoalcluster.client import Cluster

from . import harness, job_costs, slurm, stacks, steps
from .fleet import MACHINE, NODES, Fleet, join_roles, log, run, scheduler_of
from .kind import Kind
from .row import Row

LEASE_S = 5.0
HANG_S = 1800.0
ROUNDS = 3
SLURM_TASKS = 120


def shell(cluster: Cluster, command: str, node: int = 1) -> str:
    return str(run(cluster, node, command, HANG_S))


def seconds(cluster: Cluster, command: str) -> float:
    start = time.monotonic()
    shell(cluster, command)
    return time.monotonic() - start


def job_seconds(cluster: Cluster, arguments: str) -> float:
    return seconds(cluster, f"run --job --wait {arguments}")


@contextlib.contextmanager
def running(name: str, **settings: Any) -> Iterator[Cluster]:
    with Fleet(name, nodes=len(NODES), boot="pvh", **settings) as cluster:
        for node in NODES:
            cluster.wait_shell(node, HANG_S)
        cluster.wait_quorum(NODES, HANG_S)
        job_seconds(cluster, "-n 480 /bin/true")
        yield cluster


def task_rate(cluster: Cluster, tasks: int) -> float:
    return tasks / job_seconds(cluster, f"-n {tasks} /bin/true")


def roles(cluster: Cluster) -> dict[int, str]:
    leader = next(row["node"] for row in json.loads(shell(cluster, "nodes --json")) if row["leader"])
    scheduler = scheduler_of(cluster)
    return {node: " and ".join(["leader"] * (node == leader) + ["scheduler"] * (node == scheduler)) or "follower"
            for node in NODES}


def array(cluster: Cluster, tasks: int) -> Iterator[Row]:
    small, large = (job_seconds(cluster, f"-n {count} /bin/true") for count in (tasks // 10, tasks))
    yield Row(f"Tasks per second, array of {tasks:,}", tasks / large, "at least", 300, kind=Kind.TIME)
    yield Row(f"Time per task, {tasks:,} against {tasks // 10:,} tasks", large / small / 10, "at most", 1.25, kind=Kind.RATIO)


def latency(cluster: Cluster, tasks: int) -> Iterator[Row]:
    samples: list[float] = []
    for node, role in roles(cluster).items():
        own = [int(shell(cluster, f"job_latency {node} > /dev/null && job logs latency", node)) / 1000 for _ in range(11)]
        log(f"submit to start on the {role}: median {statistics.median(own):.2f} ms")
        samples += own
    yield Row("Submit to start, median ms", statistics.median(samples), "at most", 20, kind=Kind.TIME)


def speedup(cluster: Cluster, tasks: int) -> Iterator[Row]:
    program = f"lua -e 'local x = 0 for i = 1, {tasks * 2000} do x = x ~ i end'"
    work = f"-n 8 --cpu 1 {program}"
    ratio = job_seconds(cluster, f"--node 1 {work}") / job_seconds(cluster, f"--require node!=3 {work}")
    alone, together = (seconds(cluster, f"on {nodes} sh -c 'for i in 1 2; do \"$@\"; done' sh {program}")
                       for nodes in ("1", "1,2"))
    yield Row("The host's own speed-up, without the scheduler", 2 * alone / together, kind=Kind.CONTEXT)
    yield Row("CPU-bound speed-up, two nodes against one", ratio, "at least", 1.8, kind=Kind.RATIO)


def restart_seconds(cluster: Cluster, victim: int) -> float:
    """From the power cut of a node until its task runs elsewhere."""
    witness = victim % 3 + 1

    def running_on() -> list[int]:
        tasks = json.loads(shell(cluster, "job show service --json", witness))["tasks"]
        return [task["node"] for task in tasks if task["state"] == "running"]

    shell(cluster, "run --job --name service -n 3 --restart always sleep 10000")
    cluster.wait_until(lambda: sorted(running_on()) == list(NODES), "the service runs", HANG_S)
    cluster.kill(victim)
    start = time.monotonic()
    cluster.wait_until(lambda: len(nodes := running_on()) == 3 and victim not in nodes, "the task restarts", HANG_S, 0.05)
    elapsed = time.monotonic() - start
    shell(cluster, "job stop service", witness)
    cluster.restart(victim)
    cluster.wait_shell(victim, HANG_S)
    cluster.wait_until(lambda: shell(cluster, "job nodes", witness).count(" ready ") == 3, "the node is back", HANG_S)
    return elapsed


def restart(cluster: Cluster, tasks: int) -> Iterator[Row]:
    for wanted in ("follower", "scheduler", "leader"):
        victim, role = next((node, role) for node, role in roles(cluster).items() if wanted in role)
        log(f"node {victim} is the {role}")
        yield Row(f"Loss of the {wanted} to restart, s", restart_seconds(cluster, victim), "at most", LEASE_S + 1,
                  kind=Kind.STEADY)


def login(cluster: Cluster, tasks: int) -> Iterator[Row]:
    def median_ms() -> float:
        def once() -> float:
            start = time.monotonic()
            cluster.ssh(1, "true").check_returncode()
            return 1000 * (time.monotonic() - start)
        return statistics.median(once() for _ in range(15))

    idle = median_ms()
    shell(cluster, "run --job --name busy --node 1 -n 15 'while :; do :; done'")
    cluster.wait_until(lambda: json.loads(shell(cluster, "job show busy --json", 2))["running"] == 15, "all run", HANG_S)
    saturated = median_ms()
    shell(cluster, "job stop busy", 2)
    yield Row("`ssh true` on an idle node, median ms", idle, kind=Kind.TIME)
    yield Row("`ssh true` beside 15 busy tasks, median ms", saturated, kind=Kind.TIME)
    yield Row("`ssh true`, saturated against idle", saturated / idle, "at most", 2, kind=Kind.RATIO)


def listing_seconds(cluster: Cluster, command: str, jobs: int) -> float:
    times = []
    for node in NODES:
        for _ in range(ROUNDS):
            start = time.monotonic()
            lines = int(shell(cluster, f"{command} | wc -l", node))
            times.append(time.monotonic() - start)
            assert lines > jobs
    log(f"{command}: the slowest run took {max(times):.2f} s")
    return statistics.median(times)


def listing(cluster: Cluster, tasks: int) -> Iterator[Row]:
    """Each of `tasks` jobs has one task."""
    submit = f"for i in $(seq {tasks // 6 + 1}); do run --job true; done > /dev/null"
    shell(cluster, f"on all sh -c '{submit} & {submit}; wait'")
    cluster.wait_until(lambda: shell(cluster, "job list --state active --json").strip() == "[]", "all have finished", HANG_S)
    yield Row(f"`job list` with {tasks} finished jobs, median s", listing_seconds(cluster, "job list", tasks), "at most", 1,
              kind=Kind.TIME)


def squeue(cluster: Cluster, tasks: int) -> Iterator[Row]:
    """Separate jobs, of which one runs on each CPU."""
    jobs = tasks // 2
    submit = f'for i in $(seq {jobs // 6 + 1}); do sbatch -Q -J queued -o /dev/null --wrap "sleep 9999"; done'
    shell(cluster, f"on all sh -c 'cd /data; {submit} & {submit}; wait'")
    median = listing_seconds(cluster, "squeue", jobs)
    shell(cluster, "scancel -n queued -t PD; scancel -n queued")
    yield Row(f"`squeue` with {jobs} jobs, median s", median, "at most", 1, kind=Kind.TIME)


def against_release(build: str, tasks: int) -> Iterator[Row]:
    """Alternates between the two clusters."""
    with running("jobs") as ours, running("release", build=build) as theirs:
        join_roles(ours)
        join_roles(theirs)
        rounds = [(task_rate(ours, tasks // 2), task_rate(theirs, tasks // 2)) for _ in range(ROUNDS)]
    now, before = (statistics.median(rates) for rates in zip(*rounds))
    yield Row("Tasks per second", now, "at least", kind=Kind.TIME)
    yield Row("Tasks per second of release 0.2", before, kind=Kind.CONTEXT)
    yield Row("Task rate against release 0.2", now / before, "at least", 1, kind=Kind.RATIO)


def sbatch_rate(cluster: Cluster, tasks: int) -> float:
    start = time.monotonic()
    job = int(shell(cluster, slurm.submission(tasks)))
    shell(cluster, f"job wait {job}")
    elapsed = time.monotonic() - start
    assert int(shell(cluster, f"find /data -maxdepth 1 -name 'slurm-{job}_*.out' | xargs cat | sort -u | wc -l")) == tasks
    return tasks / elapsed


def against_slurm(tasks: int) -> Iterator[Row]:
    theirs = slurm.tasks_per_second(min(SLURM_TASKS, tasks // 50 + 1))
    with running("jobs", direct=True, **MACHINE) as cluster:
        sbatch_rate(cluster, 6)
        ours = sbatch_rate(cluster, tasks // 5)
    yield Row("`sbatch --array` with output files, tasks per second", ours, "ratio at least", 20, theirs, kind=Kind.TIME)


def on_new_cluster(part: Callable[[Cluster, int], Iterator[Row]], tasks: int) -> Iterator[Row]:
    """A part's figures thus do not depend on the parts that ran before it."""
    with running("jobs") as cluster:
        yield from part(cluster, tasks)


def main() -> int:
    alone = {part.__name__: part for part in (array, latency, speedup, login, restart, listing, squeue)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tasks", type=int, default=10000, help="size of the large array; the other work scales with it")
    parser.add_argument("--only", choices=[*alone, "release", "slurm", "srun", "instructions", "stack"], action="append")
    parser.add_argument("--release", default=os.path.join(paths.build_folder(), "release-0.2", "build"),
                        help="the build folder of release 0.2")
    options = parser.parse_args()
    os.environ["SHOAL_IMAGE_DIR"] = os.path.join(paths.build_folder(), "testing")
    parts: dict[str, harness.Part] = {name: functools.partial(on_new_cluster, part, options.tasks)
                                      for name, part in alone.items()}
    parts |= {"release": lambda: against_release(options.release, options.tasks), "slurm": lambda: against_slurm(options.tasks)}
    parts["srun"] = steps.against_slurm
    parts["instructions"] = job_costs.against_release
    parts["stack"] = stacks.stack
    return harness.run("jobs", parts, options.only, workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
