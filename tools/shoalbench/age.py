"""make bench-age: what a history of 3,000,000 jobs costs."""
import argparse
import os
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import year

from . import fleet, harness
from .kind import Kind
from .row import Row
from .size.any_release import prepare
from .size.counter import BUILD
from .size.machines import CountedCluster

# The measures of tests/host/jobs/test_history_cost.c, with their goals.
MEASURES = {
    "the dashboard": ("Bytes read for the dashboard", 3),
    "the last 20": ("Bytes read for `job list --last 20`", 3),
    "today": ("Bytes read for `sacct` of today", 3),
    "an id": ("Bytes read for `sacct -j` with a job's id", 3),
    "an element": ("Bytes read for `sacct -j` with an element's id", 3),
    "a name": ("Bytes read for a name", 3),
    "an owner": ("Bytes read for an owner", 3),
    "peak memory in expiry": ("The job server's peak heap during expiry", 1.5),
}
EXPIRED_GROUPS = 3
SUBMISSIONS = 15


def queries() -> Iterator[Row]:
    """The program's exit status is only its own verdict. If one of its other checks fails, the lines are absent."""
    done = subprocess.run([BUILD / "host/jobs/test_history_cost"], env=os.environ | {"HISTORY_FULL": "1"},
                          stdout=subprocess.PIPE, text=True, check=False)
    found = re.findall(r"^ +(.*): (\d+) and (\d+) bytes$", done.stdout, re.M)
    if [name for name, _, _ in found] != list(MEASURES):
        raise RuntimeError(f"the measurement failed: {done.stdout}")
    for name, short, long in found:
        title, goal = MEASURES[name]
        yield Row(f"{title}, against 1,000 jobs", int(long) / int(short), "at most", goal, kind=Kind.CLUSTER)


def submission(nodes: CountedCluster, node: int, script: str) -> float:
    """The millions of instructions that the node executes for any purpose while `sbatch` runs. The job is held."""
    command = f"cd /data; size-mark && sbatch -Q -H -o /dev/null --wrap '{script}' && size-mark 1000000 sbatch"
    return nodes.cost(node, command).instructions


def median_submission(nodes: CountedCluster, node: int, phase: str) -> float:
    counts = [submission(nodes, node, f"echo {phase} {number}") for number in range(SUBMISSIONS)]
    fleet.log(f"millions of instructions {phase}: {[round(count, 1) for count in counts]}")
    return statistics.median(counts)


def sweep() -> Iterator[Row]:
    with tempfile.TemporaryDirectory(prefix="shoal-counted-") as folder:
        counters = prepare(Path(folder), BUILD, year.NODES)
        with year.booted({node: counter.arguments for node, counter in counters.items()}, build=folder) as aged:
            nodes, last_expired = CountedCluster(aged.cluster, counters), f"{year.HISTORY}/jobs/{EXPIRED_GROUPS - 1}"
            aged.until("fs usage")
            aged.start_scheduler(EXPIRED_GROUPS * year.GROUP)
            node = fleet.join_roles(aged.cluster)
            submission(nodes, node, "true")
            aged.until(f"[ ! -e {year.HISTORY}/specs/0.{year.FIRST_ACCOUNT} ]")
            during = median_submission(nodes, node, "during a sweep")
            aged(f"ls {last_expired}")
            aged.until(f"[ ! -e {last_expired} ]")
            without = median_submission(nodes, node, "without one")
    yield Row("`sbatch` without a sweep, millions of instructions", without, kind=Kind.TRAFFIC)
    yield Row("`sbatch` during a sweep, against none", during / without, "at most", 1.5, kind=Kind.TRAFFIC)


def main() -> int:
    parts: dict[str, harness.Part] = {"queries": queries, "sweep": sweep}
    options = harness.parse_with_parts(argparse.ArgumentParser(description=__doc__), parts)
    return harness.run("age", parts, options.parts, workload="" if year.JOBS == year.FULL_JOBS else f"jobs={year.JOBS}")


if __name__ == "__main__":
    sys.exit(main())
