"""The calls on files, descriptors, terminals and sockets return what they return on the host's Linux."""
import pytest

from access_clients import shell
from images import add_image
from probes import probed


@pytest.fixture(scope="module")
def probes(tmp_path_factory):
    root = tmp_path_factory.mktemp("image")
    (root / "var").mkdir()
    (root / "bin").symlink_to("/shoal/bin")
    with probed("test_file_calls", "files", mem=256) as running:
        add_image(running.cluster, "box", root)
        yield running


@pytest.mark.parametrize("kind", ["linux", "sdk"])
def test_calls_do_as_on_linux(probes, kind):
    probes.compare(kind)


@pytest.mark.parametrize("place, prefix", [("/data", ""), ("/var", "image run box")])
def test_every_file_system_does_as_linux(probes, place, prefix):
    probes.compare("linux", place, prefix, lambda group: group.startswith("path_"))


def test_the_user_of_an_image_can_write_in_the_admins_folders(probes):
    script = "mkdir -m 700 /data/results; image run --user 999 box touch /data/results/new; stat -c %u /data/results/new"
    assert shell(probes.cluster, script) == "999\n"
