"""Three nodes of the previous release, which are then upgraded to this build."""
import contextlib
import pathlib
import tempfile
from collections.abc import Iterator
from typing import Any

from job_cluster import NODES, Shell
from limits import HANG_S
from shoalcluster.client import Cluster

TOP = pathlib.Path(__file__).resolve().parents[3]
RELEASE, RELEASE_LEVEL = "0.8", 9
RELEASE_BUILD = TOP / f"build/release-{RELEASE}/build"
OLD, NEW = 1, 2


@contextlib.contextmanager
def released(**settings: Any) -> Iterator[Shell]:
    """A node that restarts boots this build."""
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        link = pathlib.Path(folder, "boot")
        link.symlink_to(RELEASE_BUILD)
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, accel="tcg", boot="pvh", build=str(link), **settings)
        try:
            shell = Shell(cluster)
            for node in NODES:
                cluster.wait_shell(node, HANG_S)
            shell.all_ready()
            link.unlink()
            link.symlink_to(TOP / "build")
            yield shell
        finally:
            cluster.down()


def upgrade(shell: Shell, node: int) -> None:
    shell.cluster.restart(node)
    shell.cluster.wait_shell(node, HANG_S)
    shell.all_ready()


@contextlib.contextmanager
def half_upgraded(first_command: str = "true") -> Iterator[Shell]:
    """`first_command` runs while all nodes still have the release."""
    with released() as shell:
        shell(first_command)
        upgrade(shell, NEW)
        yield shell
