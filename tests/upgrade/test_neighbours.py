"""Programs of a release and of this build start each other and share memory. Run by `make test-upgrade`."""
import pathlib
import subprocess
import sys
import tempfile

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from limits import HANG_S  # noqa: E402
from sdk_build import image_with, make  # noqa: E402
from shoalcluster.client import Cluster  # noqa: E402


@pytest.mark.parametrize("version", ["0.2", "0.3", "0.4", "0.5", "0.6", "0.7"])
def test_old_and_new_programs_work_together(version, tmp_path):
    make("build/sdk.stamp")
    for name, build in (("old", TOP / f"build/release-{version}/build"), ("new", TOP / "build")):
        subprocess.run([build / "sdk/bin/shoal-cc", "-s", TOP / "tests/upgrade/neighbour.c", "-o", tmp_path / name], check=True)
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, nodes=1, smp="2", accel="tcg",
                             build=image_with(tmp_path, [tmp_path / "old", tmp_path / "new"]))
        try:
            cluster.wait_shell(1, HANG_S)
            for command in ("old /bin/new", "new /bin/old", *["old /bin/old"] * 5):
                assert cluster.exec(1, command, HANG_S).text == "counted 900\n", command
        finally:
            cluster.down()
