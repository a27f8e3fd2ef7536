"""Programs that drop their ids use the files of nodes of a release and of this build. Run by `make test-upgrade`.

The servers of release 0.5 refuse a request with ids, so the present libc must send the plain one and set the owner itself."""
import pathlib
import subprocess
import sys
from collections.abc import Iterator

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from access_clients import Visitor, ok  # noqa: E402
from job_cluster import Shell  # noqa: E402
from mixed_cluster import NEW, OLD, half_upgraded  # noqa: E402
from sdk_build import make  # noqa: E402

FOLDERS = ("/tmp", "/dev/shm", "/data")


@pytest.fixture(scope="module", params=["0.5", "0.6", "0.7"])
def sh(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """/data/old and /data/new are the same program, built with each SDK."""
    make("build/sdk.stamp")
    folder = tmp_path_factory.mktemp("programs")
    with half_upgraded(request.param) as shell:
        for name, build in (("old", TOP / f"build/release-{request.param}/build"), ("new", TOP / "build")):
            subprocess.run([build / "sdk/bin/shoal-cc", "-s", TOP / "tests/upgrade/dropper.c", "-o", folder / name], check=True)
            shell.cluster.copy_in(OLD, folder / name, f"/data/{name}")
        yield shell


def commands(program: str, home: int, node: int) -> list[str]:
    """A program uses the /tmp of the node that it was started from, and can watch that only there."""
    return [f"on {node} /data/{program} {folder} {'--watch' * (node == home or folder != '/tmp')}" for folder in FOLDERS]


@pytest.mark.parametrize("program", ["old", "new"])
@pytest.mark.parametrize("home, node", [(OLD, OLD), (OLD, NEW), (NEW, OLD), (NEW, NEW)])
def test_the_ids_of_an_admin_own_its_files(sh: Shell, program: str, home: int, node: int) -> None:
    for command in commands(program, home, node):
        assert sh(command, home) == "done\n"


def test_the_user_role_drops_its_ids(sh: Shell, tmp_path: pathlib.Path) -> None:
    visitor = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(OLD, "access add-key visitor --role user", visitor.public))
    for node in (OLD, NEW):
        for command in commands("new", OLD, node):
            assert visitor(command).stdout == b"done\n", command
