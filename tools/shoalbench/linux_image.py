"""Builds the kernel and initramfs of the Linux guests from Debian packages, which are unpacked and never installed."""
import lzma
import os
import re
import shutil
import subprocess
from pathlib import Path

from shoalcluster import paths

PACKAGES = ["busybox-static", "etcd-server", "dropbear-bin", "libtomcrypt1", "libtommath1", "libgmp10", "zlib1g", "libcrypt1"]
PROGRAMS = ["etcd", "dropbear", "dbclient"]
MODULES = ["virtio_pci", "virtio_net", "virtio_blk"]
SOURCES = Path(paths.TOP, "tests/bench/linux")
SHARED_SOURCES = Path(paths.TOP, "user/bin/bench")


def unpack_packages(folder: Path) -> Path:
    tree, partial = folder / "packages", folder / "download"
    if tree.exists():
        return tree
    depends = subprocess.check_output(["apt-cache", "depends", "linux-image-cloud-amd64"], text=True)
    kernel = re.search(r": (linux-image-\d\S+)", depends)
    if not kernel:
        raise RuntimeError("apt does not know linux-image-cloud-amd64; run apt-get update")
    partial.mkdir(parents=True, exist_ok=True)
    subprocess.run(["apt-get", "download", "-qq", kernel[1], *PACKAGES], cwd=partial, check=True)
    for package in partial.glob("*.deb"):
        subprocess.run(["dpkg", "-x", package, partial], check=True)
    return partial.rename(tree)


def program(tree: Path, name: str) -> Path:
    return next(tree / place / name for place in ("usr/bin", "usr/sbin", "bin") if (tree / place / name).exists())


def output_with_libraries(tree: Path, *command: str | Path) -> str:
    libraries = f"{tree}/usr/lib/x86_64-linux-gnu:{tree}/lib/x86_64-linux-gnu"
    return subprocess.check_output(command, env={**os.environ, "LD_LIBRARY_PATH": libraries}, text=True, stderr=subprocess.STDOUT)


def add_programs(tree: Path, root: Path) -> None:
    shutil.copy(program(tree, "busybox"), root / "bin")
    for name in PROGRAMS:
        shutil.copy(program(tree, name), root / "bin")
        for library in re.findall(r"(/\S+) \(0x", output_with_libraries(tree, "ldd", program(tree, name))):
            shutil.copy(library, root / ("lib64" if "ld-linux" in library else "lib"))
    shutil.copy(SOURCES / "init", root)
    shutil.copy(SOURCES / "on", root / "bin")
    subprocess.run(["clang", "-O2", "-Wall", "-static", "-s", f"-I{SHARED_SOURCES}", "-o", root / "bin/bench",
                    SHARED_SOURCES / "stream.c", *SOURCES.glob("*.c")], check=True)


def add_modules(tree: Path, root: Path) -> None:
    """Numbers the modules so that each follows its dependencies. One that has no file is built into the kernel."""
    files = {path.name.split(".")[0].replace("-", "_"): path for path in tree.rglob("*.ko*")}
    ordered: list[bytes] = []

    def add(name: str) -> None:
        if path := files.pop(name.replace("-", "_"), None):
            data = lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()
            for dependency in re.findall(rb"depends=([^\0]*)", data)[0].decode().split(","):
                add(dependency)
            ordered.append(data)

    for module in MODULES:
        add(module)
    for number, contents in enumerate(ordered):
        (root / f"modules/{number:02}.ko").write_bytes(contents)


def add_login(tree: Path, root: Path) -> None:
    printed = output_with_libraries(tree, program(tree, "dropbearkey"), "-t", "ed25519", "-f", root / "root/key")
    keys = root / "root/.ssh/authorized_keys"
    keys.write_text(re.findall(r"^ssh-.*\n", printed, re.M)[0])
    keys.chmod(0o600)
    (root / "etc/passwd").write_text("root:x:0:0:root:/root:/bin/sh\n")


def build() -> tuple[Path, Path]:
    """Returns the kernel and the initramfs."""
    folder = Path(paths.build_folder(), "linux").resolve()
    tree, root, archive = unpack_packages(folder), folder / "root", folder / "initramfs"
    shutil.rmtree(root, ignore_errors=True)
    for name in ". bin lib lib64 modules etc dev proc sys tmp data root root/.ssh".split():
        (root / name).mkdir(0o755)
    add_programs(tree, root)
    add_modules(tree, root)
    add_login(tree, root)
    names = "".join(f"{path.relative_to(root)}\n" for path in sorted(root.rglob("*")))
    archive.write_bytes(subprocess.run([program(tree, "busybox"), "cpio", "-o", "-H", "newc", "-R", "0:0"], cwd=root,
                                       input=names.encode(), capture_output=True, check=True).stdout)
    return next(tree.glob("boot/vmlinuz-*")), archive
