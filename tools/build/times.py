#!/usr/bin/python3
"""Makes each goal in turn, and prints its CPU time by component. Usage: times.py [--in-place] GOAL...

It builds a temporary copy of the current folder's checkout, with empty caches. With --in-place it builds the checkout itself,
with the caches as they are. It needs nothing of the checkout but its Makefile, so it also measures earlier releases.
"""
import argparse
import collections
import os
import re
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

TIMED = Path(__file__).resolve().with_name("timed.sh")
LEAST_SHARE = 0.005  # smaller components are added up
# The first pattern that matches a target names its component.
COMPONENTS = [re.compile(pattern) for pattern in (
    r"build/(third_party)/[^/]+/src\.stamp$",
    r"build/user/programs/(.+?)(\.dir/.*)?$",
    r"build/(?:archives/)?([^/]+)\.stamp$",
    r"build/(kernel|boot|root|sim|fuzz)\b",
    r"build/user/obj/(user/lib/[^/]+|[^/]+/[^/]+)/",
    r"build/([^/]+/[^/]+)/",
    r"build/([^/]+)",
)]


def component_of(target: str) -> str:
    matches = (pattern.match(target) for pattern in COMPONENTS)
    return next((match[1] for match in matches if match), "make")


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(tree: Path, goal: str, environment: dict[str, str]) -> dict[str, float]:
    """The CPU seconds of each component. Those outside of any recipe count for make."""
    before = children_cpu_s()
    with tempfile.NamedTemporaryFile("r", encoding="utf-8") as log:
        command = ["make", "-s", f"-j{len(os.sched_getaffinity(0))}", "MAKEOVERRIDES=",
                   f".SHELLFLAGS={TIMED} =$@ -eu -o pipefail -c", goal]
        if subprocess.call(command, cwd=tree, env={**environment, "BUILD_TIMES": log.name, "LC_ALL": "C"}):
            sys.exit(f"times: make {goal} failed")
        rows = [line.rstrip("\n").split(" ", 2) for line in log]
    seconds: dict[str, float] = collections.defaultdict(float)
    for user, system, target in rows:
        seconds[component_of(target)] += float(user) + float(system)
    seconds["make"] += children_cpu_s() - before - sum(seconds.values())
    return seconds


def print_table(goal: str, seconds: dict[str, float]) -> None:
    total = sum(seconds.values())
    small = [cpu_s for cpu_s in seconds.values() if cpu_s < total * LEAST_SHARE]
    rows = sorted(seconds.items(), key=lambda row: -row[1])[:len(seconds) - len(small)]
    print(f"CPU seconds of make {goal}")
    for name, cpu_s in [*rows, (f"{len(small)} smaller components", sum(small)), ("total", total)]:
        print(f"{cpu_s:8.1f} {cpu_s / total:4.0%}  {name}", flush=True)


def copy_checkout(to: Path) -> None:
    to.mkdir()
    subprocess.run(["bash", "-o", "pipefail", "-c",
                    'git ls-files -coz --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"', to],
                   check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--in-place", action="store_true")
    parser.add_argument("goals", nargs="+", metavar="GOAL")
    arguments = parser.parse_args()
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL", "CCACHE_DIR")}
    with tempfile.TemporaryDirectory(prefix="shoal-times-", dir="/var/tmp") as scratch:
        tree = Path.cwd()
        if not arguments.in_place:
            tree = Path(scratch, "tree")
            copy_checkout(tree)
            environment["XDG_CACHE_HOME"] = f"{scratch}/cache"
        for goal in arguments.goals:
            print_table(goal, measure(tree, goal, environment))


if __name__ == "__main__":
    main()
