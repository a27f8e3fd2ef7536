"""make bench-scale: the costs of the node library and the scheduler at 8 to 1,000 simulated nodes.

tests/sim/scale/scale.h describes the model."""
import argparse
import functools
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from shoalcluster import paths

from . import harness, large_job, scale_jobs
from .kind import Kind
from .row import Row

BUILD = Path(paths.build_folder())
CHART = BUILD / "bench-scale.svg"
SIZES = (8, 64, 250, 1000)
SMALLEST, LARGEST = SIZES[0], SIZES[-1]
BUSY_SIZE = 64
LEASE_S = 5

# The simulator's name of a figure: its title, its kind, and its goals by size.
MEASURES: dict[str, tuple[str, Kind, dict[int, float]]] = {
    "form_s": ("A new cluster forms, s", Kind.STEADY, {LARGEST: 30}),
    "power_cut_s": ("It returns after a power cut of all, s", Kind.STEADY, {LARGEST: 30}),
    "dead_node_s": ("A dead node's locks are free, s", Kind.STEADY, dict.fromkeys(SIZES, LEASE_S + 1)),
    "idle_leader_percent": ("The leader's core when idle, %", Kind.TIME, {LARGEST: 15}),
    "puts_200_leader_percent": ("The leader's core with 200 puts a second, %", Kind.TIME, {LARGEST: 35}),
    "puts_2000_leader_percent": ("The leader's core with 2,000 puts a second, %", Kind.TIME, {BUSY_SIZE: 25}),
    "idle_learner_frames": ("A learner's frames a second when idle", Kind.TRAFFIC, {}),
    "learner_mib": ("A learner's memory, MiB", Kind.CLUSTER, {}),
}
measured: dict[int, dict[str, float]] = {}


def simulate(size: int) -> dict[str, float]:
    """The idle phase is long enough for every link to replace its keys."""
    if size not in measured:
        phases = ["long-idle", "puts-200", *(["puts-2000"] if size <= BUSY_SIZE else []), "dead-node", "power-cut"]
        command = [str(BUILD / "sim/scale"), "--measure", str(size), *phases]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode:
            raise RuntimeError(f"the simulation of {size} nodes failed: {done.stdout}")
        measured[size] = {name: float(value) for name, value in re.findall(r"^figure (\w+) (\S+)$", done.stdout, re.M)}
    return measured[size]


def rows(size: int) -> Iterator[Row]:
    figures = simulate(size)
    for name, (title, kind, goals) in MEASURES.items():
        if name in figures:
            yield Row(title, figures[name], "at most", goals.get(size), kind=kind)
    if size == LARGEST:
        ratio = figures["idle_learner_frames"] / simulate(SMALLEST)["idle_learner_frames"]
        yield Row(f"Its idle frames, against {SMALLEST} nodes", ratio, "at most", 3, kind=Kind.TRAFFIC)


def draw() -> None:
    """One panel for each measure, with the sizes that ran."""
    lines = ["set terminal svg size 1400,640 noenhanced background 'white'", f"set output '{CHART}'", "set multiplot layout 2,4",
             "set logscale x", f"set xrange [{SMALLEST - 1}:{LARGEST * 1.2}]", f"set xtics ({', '.join(map(str, SIZES))})",
             "unset mxtics", "set xlabel 'Nodes'", "set yrange [0:*]", "set offsets 0, 0, graph 0.1, 0", "set grid", "unset key"]
    for name, (title, _, _) in MEASURES.items():
        if points := [f"{size} {figures[name]}" for size, figures in sorted(measured.items()) if name in figures]:
            lines += [f'set title "{title}"', "plot '-' with linespoints pointtype 7", *points, "e"]
    subprocess.run(["gnuplot"], input="\n".join(lines), text=True, check=True)
    print(f"The costs against the size are drawn in {CHART}.")


def main() -> int:
    parts: dict[str, harness.Part] = {f"{size}-nodes": functools.partial(rows, size) for size in SIZES}
    parts["placing"] = scale_jobs.placing
    parts["large-job"] = large_job.rows
    options = harness.parse_with_parts(argparse.ArgumentParser(description=__doc__), parts)
    status = harness.run("scale", parts, options.parts)
    if measured:
        draw()
    return status


if __name__ == "__main__":
    sys.exit(main())
