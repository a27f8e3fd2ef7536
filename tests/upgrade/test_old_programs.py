"""Programs of each release move without a rebuild. Run by `make test-upgrade`."""
import pathlib
import subprocess
import sys

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from job_cluster import NODES, booted  # noqa: E402
from movable import finish, move_on, start  # noqa: E402
from sdk_build import image_with  # noqa: E402


@pytest.mark.parametrize("version", ["0.1", "0.2", "0.3", "0.4", "0.5", "0.6", "0.7", "0.8"])
def test_old_programs_move(version, tmp_path):
    compiler = TOP / f"build/release-{version}/build/sdk/bin/shoal-cc"
    subprocess.run([compiler, "-s", TOP / "tests/upgrade/rover.c", "-o", tmp_path / "old"], check=True)
    with booted(f"test_moves_{version}", build=image_with(tmp_path, [tmp_path / "old"])) as sh:
        start(sh, "old", "old /tmp/stop")
        for _ in NODES:
            node = move_on(sh, "old")
        sh("touch /tmp/stop", node)  # a program of release 0.1 does not know /data
        assert finish(sh, "old") == "ready\nintact\n"
