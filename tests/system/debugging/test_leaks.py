"""The leak sanitizer stops the threads of its program with ptrace, and searches their stacks."""
import shutil
import subprocess
from pathlib import Path

import pytest

from clusters import booted
from limits import HANG_S
from sdk_build import image_with
from shoalbench import linux_image

BUILDS = {"gcc-leak": ["gcc", "-fsanitize=leak"],
          "gcc-address": ["gcc", "-fsanitize=address", "-static-libasan"],
          "clang-leak": ["clang", "-fsanitize=leak"]}
LOADER = "ld-linux-x86-64.so.2"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("leaks")
    for name, command in BUILDS.items():
        subprocess.run([*command, f"-Wl,-S,--dynamic-linker=/bin/{LOADER},-rpath,/bin,--disable-new-dtags",
                        Path(__file__).with_name("leaky.c"), "-o", folder / name], check=True)
    for library in linux_image.libraries_of(folder, *(folder / name for name in BUILDS)):
        shutil.copy(library, folder)
    with booted("test_leaks", 1, smp="2", mem=512, direct=True, build=image_with(folder, list(folder.iterdir()))) as running:
        yield running


@pytest.mark.parametrize("way", ["", "allow --"])
@pytest.mark.parametrize("program", BUILDS)
def test_only_the_lost_block_is_reported(cluster, program, way):
    clean, leaking = (cluster.exec(1, f"{way} {program} {argument} 2>&1", HANG_S) for argument in ("", "lose"))
    assert (clean.status, clean.text) == (0, "")
    assert leaking.status and ": 77 byte(s) leaked in 1 allocation(s)" in leaking.text, leaking.text
