"""The UEFI loader of each release boots this build's default image. Run by `make test-upgrade`."""
import pathlib
import subprocess
import sys
import tempfile

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from limits import HANG_S  # noqa: E402
from shoalcluster.client import Cluster  # noqa: E402


@pytest.mark.parametrize("version", ["0.1", "0.2", "0.3", "0.4", "0.5", "0.6", "0.7", "0.8"])
def test_old_loaders_boot_the_default_image(version, tmp_path):
    build, disk = TOP / "build", tmp_path / "disk.img"
    subprocess.run([TOP / "tools/build/mkdisk.sh", disk, build / f"release-{version}/build/BOOTX64.EFI", build / "shoal.img",
                    build / "shoal.conf"], check=True)
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, logs=str(build / f"test/system/test_old_loaders_{version}"),
                             nodes=1, boot="uefi", accel="tcg", node_settings={"1": {"disk_image": str(disk)}})
        try:
            cluster.wait_shell(1, HANG_S)
            cluster.wait_quorum([1], HANG_S)
            assert cluster.exec(1, "seq 3", limit=HANG_S).text.split() == ["1", "2", "3"]
        finally:
            cluster.down()
