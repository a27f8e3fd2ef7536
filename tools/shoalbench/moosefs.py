"""The Linux image with MooseFS, which /data is compared with."""
import subprocess
from pathlib import Path

from shoalcluster import paths

from . import linux_image

PACKAGES = ["moosefs-master", "moosefs-chunkserver", "moosefs-client"]
PROGRAMS = ["mfsmaster", "mfschunkserver", "mfsmount", "mfssetgoal", "mfsfileinfo"]


def build() -> tuple[Path, Path]:
    """Returns the kernel and the initramfs."""
    tree = linux_image.unpack("moosefs", PACKAGES + linux_image.dependencies(r"lib(?:fuse|mfs)\S+", *PACKAGES))
    root = linux_image.new_root("moosefs", Path(paths.TOP, "tests/bench/moosefs/init").read_text(),
                                [*linux_image.MODULES, "fuse"])
    linux_image.add_programs(tree, root, PROGRAMS)
    subprocess.run(["clang", "-O2", "-static", "-o", root / "bin/fs_load", Path(paths.TOP, "tests/guest/fs_load.c")], check=True)
    return linux_image.kernel(), linux_image.pack(root)
