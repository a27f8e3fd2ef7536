"""The Linux image with MooseFS, which /data is compared with."""
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from shoalcluster import paths

from . import linux_image

PACKAGES = ["moosefs-master", "moosefs-chunkserver", "moosefs-client", "iproute2"]
PROGRAMS = ["mfsmaster", "mfschunkserver", "mfsmount", "mfssetgoal", "mfsfileinfo", "tc"]


def build(files: Sequence[Path] = ()) -> tuple[Path, Path]:
    """Returns the kernel and the initramfs, with `files` in /bin."""
    libraries = linux_image.dependencies(r"lib(?:fuse|mfs|bpf|elf|mnl|xtables)\S+", *PACKAGES)
    tree = linux_image.unpack("moosefs", PACKAGES + libraries)
    root = linux_image.new_root("moosefs", Path(paths.TOP, "tests/bench/moosefs/init").read_text(),
                                [*linux_image.MODULES, "fuse", "sch_netem"])
    linux_image.add_programs(tree, root, PROGRAMS)
    for file in files:
        shutil.copy(file, root / "bin")
    subprocess.run(["clang", "-O2", "-static", "-o", root / "bin/fs_load", Path(paths.TOP, "tests/guest/fs_load.c")], check=True)
    return linux_image.kernel(), linux_image.pack(root)
