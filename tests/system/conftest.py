"""Fixtures of the system tests: clusters of Shoal in QEMU, with logs in build/test/system/TEST/."""
import os
import pathlib
import shutil
import sys
import tempfile

import pytest

TOP = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(TOP / folder) for folder in ("tools", "tools/build", "tools/testing", "tests/system/support")]

from shoalcluster import paths  # noqa: E402
from shoalcluster.client import Cluster  # noqa: E402
from job_cluster import booted  # noqa: E402
from limits import HANG_S  # noqa: E402
import node_numbers  # noqa: E402
from outcomes import log_folder  # noqa: E402
from ssh_options import QUICK_EXCHANGE  # noqa: E402

Cluster.default_limit = HANG_S
Cluster.more_ssh_config = f"    {QUICK_EXCHANGE}\n"
os.environ["SHOAL_IMAGE_DIR"] = os.path.join(paths.build_folder(), "testing")  # the image with the test programs


def pytest_addoption(parser):
    parser.addoption("--numbers", metavar="1:N:N", help="the numbers of the nodes; see support/node_numbers.py")


def pytest_configure(config):
    if numbers := config.getoption("--numbers", None):
        node_numbers.choose(map(int, numbers.split(":")))


@pytest.fixture
def logs(request):
    """Where this test's console logs and captures go."""
    folder = TOP / log_folder(request.node.nodeid)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


@pytest.fixture
def start(logs):
    """start(**settings) -> Cluster, powered on; ended when the test ends. Settings as in shoalcluster.client.DEFAULTS."""
    started = []

    def begin(**settings):
        folder = tempfile.mkdtemp(prefix="shoal-t")
        where = logs if not started else logs / str(len(started))
        settings.setdefault("boot", "pvh")
        settings.setdefault("accel", "tcg")
        settings = node_numbers.settings_for(settings.get("nodes", 3)) | settings
        cluster = Cluster.up(folder=os.path.join(folder, "c"), attached=True, logs=str(where), **settings)
        started.append((cluster, folder))
        (where / "seed").write_text(f"seed {cluster.status()['seed']}\n")
        node_numbers.promote_voters(cluster, settings.get("numbers", []))
        return cluster

    yield begin
    for cluster, folder in started:
        if os.path.exists(cluster.control_path()):
            print(f"seed {cluster.status()['seed']}")
            cluster.down()
        shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture
def node(start):
    """node(**settings) -> a cluster of one."""
    return lambda **settings: start(nodes=1, **settings)


@pytest.fixture
def joined(start):
    """Three nodes that have become one cluster."""
    cluster = start(nodes=3)
    for number in (1, 2, 3):
        cluster.wait_shell(number, HANG_S)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    return cluster


@pytest.fixture(scope="module")
def shared(request):
    """The same, once for all tests of a file that cause no fault. It runs until the file ends, so those tests come last."""
    with booted(request.path.stem) as shell:
        yield shell.cluster
