"""The UEFI loader of the previous release boots this build's default image. Run by `make test-upgrade`."""
import pathlib
import subprocess
import sys
import tempfile

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from limits import HANG_S  # noqa: E402
from mixed_cluster import RELEASE_BUILD  # noqa: E402
from shoalcluster.client import Cluster  # noqa: E402


def test_old_loaders_boot_the_default_image(tmp_path):
    build, disk = TOP / "build", tmp_path / "disk.img"
    subprocess.run([TOP / "tools/build/mkdisk.sh", disk, RELEASE_BUILD / "BOOTX64.EFI", build / "shoal.img",
                    build / "shoal.conf"], check=True)
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, logs=str(build / "test/system/test_old_loaders"),
                             nodes=1, boot="uefi", accel="tcg", node_settings={"1": {"disk_image": str(disk)}})
        try:
            cluster.wait_shell(1, HANG_S)
            cluster.wait_quorum([1], HANG_S)
            assert cluster.exec(1, "seq 3", limit=HANG_S).text.split() == ["1", "2", "3"]
        finally:
            cluster.down()
