"""This build meets a running cluster of the previous release that was never finalized. Run by `make test-upgrade`."""
import json
import pathlib
import subprocess
import sys
import tempfile

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from further_disks import attach  # noqa: E402
from job_cluster import NODES, Shell  # noqa: E402
from limits import HANG_S  # noqa: E402
from mixed_cluster import RELEASE_BUILD  # noqa: E402
from shoalcluster.client import Cluster  # noqa: E402


def test_the_releases_refuse_each_other_and_say_what_to_do():
    def boot(node):
        cluster.restart(node)
        cluster.wait_shell(node, HANG_S)

    def await_text(node, command, text):
        sh.until(lambda: text in cluster.exec(node, command, HANG_S).text, f"node {node} says {text!r}")

    with tempfile.TemporaryDirectory(prefix="shoal-t") as name:
        folder, link = pathlib.Path(name), pathlib.Path(name, "boot")
        subprocess.run(["tar", "-xf", TOP / "tests/upgrade/fixtures/0.7-cluster.tar.xz", "--no-same-owner", "-C", folder],
                       check=True)
        answers = json.loads((folder / "answers.json").read_text())
        machines = {str(node): {"extra": []} for node in NODES}
        for disk, node in answers["disks"].items():
            machines[str(node)]["extra"] += attach(folder / "disks", disk)
        link.symlink_to(RELEASE_BUILD)
        cluster = Cluster.up(folder=str(folder / "cluster"), attached=True, accel="tcg", cpu=answers["cpu"], build=str(link),
                             node_settings=machines, logs=str(TOP / "build/test/upgrade/consoles-unfinalized"))
        try:
            sh = Shell(cluster)
            cluster.wait_quorum(NODES, HANG_S)
            link.unlink()
            link.symlink_to(TOP / "build")

            boot(3)
            await_text(3, "status", "earlier_release")
            sh.until(lambda: cluster.exec(1, "echo beside > /data/beside && put beside yes", HANG_S).status == 0, "it goes on")
            assert not cluster.has_quorum(3)[0]

            boot(2)
            await_text(2, "status", "not_finalized")
            await_text(2, "nodes", "its image is too old")
            await_text(1, "log", "boot a newer image")
            assert "node 1 " in sh("upgrade finalize", 2, status=1)

            boot(1)
            sh.until(lambda: cluster.exec(2, "upgrade finalize", HANG_S).status == 0, "the upgrade is finalized")
            assert sh("cat /data/mine /data/beside; get beside", 2) == "user\nbeside\nyes\n"
        finally:
            cluster.down()
