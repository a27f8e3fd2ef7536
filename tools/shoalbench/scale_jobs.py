"""The scheduler's part of `make bench-scale`. It needs $(BENCH_PLACING), which is tests/host/sched/placing.c."""
import subprocess
from collections.abc import Iterator
from pathlib import Path

from shoalcluster import paths

from .kind import Kind
from .row import Row

SMALL, LARGE = 64, 1000


def placing() -> Iterator[Row]:
    """An array fills nodes of 8 CPUs. Then single tasks end, and each takes a whole pass, which reports can share."""
    command = [str(word) for word in (Path(paths.build_folder(), "bench/placing"), SMALL, LARGE)]
    lines = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
    element_ns = {}
    for nodes, element, whole_pass in (map(int, line.split()) for line in lines):
        element_ns[nodes] = element
        yield Row(f"Placing an array element on {nodes:,} nodes, µs", element / 1000, kind=Kind.TIME)
        yield Row(f"A pass of the scheduler on {nodes:,} full nodes, µs", whole_pass / 1000, kind=Kind.TIME)
    yield Row(f"Placing an array element on {LARGE:,} nodes, against {SMALL}", element_ns[LARGE] / element_ns[SMALL],
              "at most", 2, kind=Kind.RATIO)
