"""Three nodes of a release, of which one is then upgraded to this build."""
import contextlib
import pathlib
import tempfile
from collections.abc import Iterator

from job_cluster import NODES, Shell
from limits import HANG_S
from shoalcluster.client import Cluster

TOP = pathlib.Path(__file__).resolve().parents[3]
OLD, NEW = 1, 2


@contextlib.contextmanager
def half_upgraded(version: str, first_command: str = "true") -> Iterator[Shell]:
    """`first_command` runs while all nodes still have the release."""
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        link = pathlib.Path(folder, "boot")
        link.symlink_to(TOP / f"build/release-{version}/build")
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, accel="tcg", boot="pvh", build=str(link))
        try:
            shell = Shell(cluster)
            for node in NODES:
                cluster.wait_shell(node, HANG_S)
            shell.all_ready()
            shell(first_command)
            link.unlink()
            link.symlink_to(TOP / "build")
            cluster.restart(NEW)
            cluster.wait_shell(NEW, HANG_S)
            shell.all_ready()
            yield shell
        finally:
            cluster.down()
