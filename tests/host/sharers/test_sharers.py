"""Runs workload.c, which ThreadSanitizer ends at the first data race."""
import subprocess
from pathlib import Path

import pytest

# The sanitizer cannot start at some of the addresses that a host with 32 random bits chooses.
STARTS = 300


@pytest.mark.parametrize("machine", ["physical", "pausable"])
def test_faults_futexes_and_scheduling_race_with_holders(machine):
    program = Path(__file__).parents[3] / "build/host/sharers/sharers"
    for _ in range(STARTS):
        run = subprocess.run([program, machine], capture_output=True, text=True, timeout=240,
                             env={"TSAN_OPTIONS": "halt_on_error=1"}, check=False)
        if run.stdout.startswith("started"):
            break
    assert run.returncode == 0 and "finished" in run.stdout, run.stdout + run.stderr
