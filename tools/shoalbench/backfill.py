"""make bench-backfill: the simulated use of a cluster's cores, against EASY backfill."""
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from shoalcluster import paths

from . import harness
from .kind import Kind
from .row import Row

SEEDS, JOBS = 32, 1000


def simulate(first_seed: int, least_lead: float | None) -> Iterator[Row]:
    """The program's exit status is only its own verdict. If one of its checks fails, a line is absent."""
    command = [str(word) for word in (Path(paths.build_folder(), "bench/backfill"), SEEDS, JOBS, first_seed)]
    text = subprocess.run(command, stdout=subprocess.PIPE, text=True).stdout
    mixes = re.findall(r"^(.*): use ([\d.]+) %, EASY ([\d.]+) %.* [1-9]\d* jobs backfilled", text, re.M)
    if len(mixes) != 2:
        raise RuntimeError(f"the simulation failed or backfilled no job: {text}")
    for mix, own, easy in mixes:
        yield Row(f"Use of the cores when wide jobs take {mix}, %", float(own), "at least", kind=Kind.EXACT)
        yield Row("Its lead over EASY, percentage points", float(own) - float(easy), "at least", least_lead, kind=Kind.EXACT)


if __name__ == "__main__":
    sys.exit(harness.run("backfill", {"tuned": lambda: simulate(1, 0), "fresh": lambda: simulate(101, None)}))
