"""Programs of each release get right pids on high nodes. Run by `make test-upgrade`."""
import pathlib
import re
import subprocess
import sys

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from clusters import booted  # noqa: E402
from job_cluster import Shell  # noqa: E402
from sdk_build import image_with  # noqa: E402

FIRST_PIDS = {1: 10_000_000, 65: 10_625_000, 1000: 409_375_000}


@pytest.mark.parametrize("version", ["0.2", "0.3", "0.4", "0.5", "0.6"])
def test_old_programs_know_their_pids(version, tmp_path):
    compiler = TOP / f"build/release-{version}/build/sdk/bin/shoal-cc"
    subprocess.run([compiler, "-s", TOP / "tests/guest/own_pids.c", "-o", tmp_path / "old"], check=True)
    build = image_with(tmp_path, [tmp_path / "old"])
    with booted(f"test_pids_{version}", len(FIRST_PIDS), numbers=list(FIRST_PIDS), build=build) as cluster:
        for node, first in FIRST_PIDS.items():
            for command in ("old", "sh -c 'old; true'"):
                rows = re.findall(r"(-?\d+) (\w+)$", Shell(cluster)(f"on {node} {command}"), re.M)
                assert len(rows) == 4 and all(0 < int(pid) - first < 625_000 for pid, _ in rows), rows
                assert rows[0][1] == rows[3][1] == f"node{node}"
