"""The part of `make bench-fs` that runs the simulator's scenario `laggards`. Its times are simulated, and so repeatable."""
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

from shoalcluster import paths

from .kind import Kind
from .row import Row

SEEDS, LEASE_S = 200, 5
# A run ends at its first call that is too slow, and otherwise reports its longest one.
WAIT = re.compile(r"(?:the longest call took|gives error 0 on node \d+ after) (\d+) ms")


def longest_waits_s(nodes: int) -> list[float]:
    command = [Path(paths.build_folder(), "sim/fs"), "--scenario", "laggards", "--nodes", nodes, "--seeds", SEEDS, "--trace"]
    run = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    waits = [int(ms) / 1000 for ms in WAIT.findall(run.stdout)]
    if len(waits) != SEEDS:
        raise RuntimeError(f"of {SEEDS} runs with {nodes} nodes, {len(waits)} report a wait:\n{run.stdout[-1000:]}")
    return waits


def measure() -> Iterator[Row]:
    for nodes in 3, 10:
        yield Row(f"Seconds of the longest call beside a slow, lossy or stalled node, among {nodes} (simulated)",
                  max(longest_waits_s(nodes)), "at most", LEASE_S + 3, kind=Kind.STEADY)
