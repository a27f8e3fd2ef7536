"""Limits follow from memory. The host backs a guest's memory only where it is used."""
import contextlib
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from limits import HANG_S
from sdk_build import TOP, image_with
from shoalcluster import paths
from shoalcluster.client import Cluster


@pytest.fixture(scope="module")
def image():
    with tempfile.TemporaryDirectory(prefix="shoal-t") as name:
        program = Path(name, "size")
        source = TOP / "tests/system/kernel/size.c"
        subprocess.run(["gcc", "-static", "-O1", "-s", "-pthread", "-o", program, source], check=True)
        yield Path(name), image_with(Path(name), [program])


@contextlib.contextmanager
def node_with(image, mib):
    folder, build = image
    logs = Path(paths.build_folder(), "test", "system", "test_size", str(mib))
    shutil.rmtree(logs, ignore_errors=True)
    lazy = ["-object", f"memory-backend-ram,id=ram,size={mib}M,reserve=off", "-machine", "memory-backend=ram"]
    cluster = Cluster.up(folder=str(folder / str(mib)), attached=True, nodes=1, mem=mib, boot="pvh", accel="tcg",
                         logs=str(logs), build=build, node_settings={"1": {"extra": lazy}})
    try:
        cluster.wait_shell(1, HANG_S)
        yield cluster
    finally:
        cluster.down()


@pytest.fixture(scope="module")
def large(image):
    with node_with(image, 64 * 1024) as cluster:
        cluster.wait_until(lambda: cluster.exec(1, "touch /data/first", HANG_S).status == 0, "/data", HANG_S)
        yield cluster


@pytest.mark.parametrize("case", ["private", "shared", "long-file", "segment", "map-far /data",
                                  "threads", "own-threads", "descriptors", "pipes", "files", "some-files /data"])
def test_a_large_node_grants(large, case):
    done = large.exec(1, f"size {case}", HANG_S)
    assert done.status == 0, done.text


@pytest.mark.parametrize("case", ["pipes", "files"])
def test_with_a_full_table_a_new_session_still_works(image, case):
    with node_with(image, 128) as small:
        small.exec(1, f"run --job --name greedy size {case} /tmp 999", HANG_S)
        small.wait_until(lambda: " of " in small.exec(1, "job logs greedy", HANG_S).text, "the limit", HANG_S)
        assert "Success" not in small.exec(1, "job logs greedy", HANG_S).text
        assert small.exec(1, "echo in | cat", HANG_S).text == "in\n"


def test_too_many_threads_stop_only_their_program(image):
    with node_with(image, 128) as small:
        done = small.exec(1, "run --mem 32M size own-threads", HANG_S)
        assert done.status in (1, 137) and "Success" not in done.text, done.text
        assert small.exec(1, "echo in | cat", HANG_S).text == "in\n"
