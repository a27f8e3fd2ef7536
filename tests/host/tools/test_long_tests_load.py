"""The tests that `make test` does not run can still be imported, in the way in which the runner imports them."""
import pathlib
import subprocess
import sys

import pytest

TOP = pathlib.Path(__file__).resolve().parents[3]


@pytest.mark.parametrize("folder", ["tests/system", "tests/upgrade", "tests/conformance"])
def test_the_runner_collects(folder, tmp_path):
    done = subprocess.run([sys.executable, "tools/testing/run_pytest.py", tmp_path / "results", tmp_path / "log",
                           "--collect-only", folder], cwd=TOP, capture_output=True, text=True)
    assert done.returncode == 0 and " tests collected" in done.stdout, done.stdout + done.stderr
