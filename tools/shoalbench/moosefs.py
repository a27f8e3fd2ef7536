"""The Linux benchmark image with MooseFS added, from Debian packages that are unpacked and never installed."""
import lzma
import re
import shutil
import subprocess
from pathlib import Path

from shoalcluster import paths

from . import linux_image

PROGRAMS = ["mfsmaster", "mfschunkserver", "mfsmount", "mfssetgoal", "mfsfileinfo"]


def unpack_packages(folder: Path) -> Path:
    tree, partial = folder / "packages", folder / "download"
    if tree.exists():
        return tree
    names = ["moosefs-master", "moosefs-chunkserver", "moosefs-client"]
    names += set(re.findall(r": (lib(?:fuse|mfs)\S+)", subprocess.check_output(["apt-cache", "depends", *names], text=True)))
    partial.mkdir(parents=True, exist_ok=True)
    subprocess.run(["apt-get", "download", "-qq", *names], cwd=partial, check=True)
    for package in partial.glob("*.deb"):
        subprocess.run(["dpkg", "-x", package, partial], check=True)
    return partial.rename(tree)


def build() -> tuple[Path, Path]:
    """Returns the kernel and the initramfs. Linux unpacks concatenated archives in order, so this init wins."""
    kernel, base = linux_image.build()
    linux_tree, folder = kernel.parent.parent, Path(paths.build_folder(), "moosefs").resolve()
    tree, root = unpack_packages(folder), folder / "root"
    shutil.rmtree(root, ignore_errors=True)
    for name in ("bin", "lib", "modules"):
        (root / name).mkdir(parents=True)
    for name in PROGRAMS:
        program = shutil.copy(linux_image.program(tree, name), root / "bin")
        for library in re.findall(r"=> (/\S+)", linux_image.output_with_libraries(tree, "ldd", program)):
            shutil.copy(library, root / "lib")
    for module in linux_tree.rglob("fuse.ko*"):
        (root / "modules/fuse.ko").write_bytes(lzma.open(module).read() if module.suffix == ".xz" else module.read_bytes())
    shutil.copy(Path(paths.TOP, "tests/bench/moosefs/init"), root)
    subprocess.run(["clang", "-O2", "-static", "-o", root / "bin/fs_load", Path(paths.TOP, "tests/guest/fs_load.c")], check=True)
    names = "".join(f"{path.relative_to(root)}\n" for path in sorted(root.rglob("*")))
    added = subprocess.run([linux_image.program(linux_tree, "busybox"), "cpio", "-o", "-H", "newc", "-R", "0:0"], cwd=root,
                           input=names.encode(), capture_output=True, check=True).stdout
    (folder / "initramfs").write_bytes(base.read_bytes() + added)
    return kernel, folder / "initramfs"
