"""Builds the kernel and initramfs of every Linux guest from Debian packages, which are unpacked and never installed."""
import fcntl
import functools
import lzma
import os
import re
import shutil
import subprocess
from pathlib import Path

from shoalcluster import paths

PACKAGES = ["busybox-static", "etcd-server", "dropbear-bin", "openssh-sftp-server", "libtomcrypt1", "libtommath1", "libgmp10",
            "zlib1g", "libcrypt1"]
MODULES = ["virtio_pci", "virtio_net", "virtio_blk"]
SOURCES = Path(paths.TOP, "tests/bench/linux")
SHARED_SOURCES = Path(paths.TOP, "user/bin/bench")


def dependencies(pattern: str, *packages: str) -> list[str]:
    """The packages that these depend on and whose names match."""
    depends = subprocess.run(["apt-cache", "depends", *packages], capture_output=True, text=True, check=False).stdout
    if not (found := sorted(set(re.findall(rf": ({pattern})", depends)))):
        raise RuntimeError(f"apt does not know {packages[0]}; run apt-get update")
    return found


def unpack(name: str, packages: list[str]) -> Path:
    """The files of the packages, in build/linux/NAME. They are fetched again when the list changes."""
    tree = Path(paths.build_folder(), "linux", name).resolve()
    listed = tree / "packages.txt"
    tree.parent.mkdir(parents=True, exist_ok=True)
    with tree.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests that run at once share the tree
        if listed.exists() and listed.read_text().split() == packages:
            return tree
        empty(tree)
        subprocess.run(["apt-get", "download", "-qq", *packages], cwd=tree, check=True)
        for package in tree.glob("*.deb"):
            subprocess.run(["dpkg", "-x", package, tree], check=True)
        listed.write_text("\n".join(packages))
    return tree


@functools.cache
def base() -> Path:
    return unpack("base", [*dependencies(r"linux-image-\d\S+", "linux-image-cloud-amd64"), *PACKAGES])


@functools.cache
def generic_kernel() -> Path:
    """The files of Debian's kernel for physical machines. It has modules that the kernel in base() lacks, such as 9p."""
    return unpack("generic", dependencies(r"linux-image-\d\S+", "linux-image-amd64"))


def kernel(tree: Path | None = None) -> Path:
    return next((tree or base()).glob("boot/vmlinuz-*"))


def empty(folder: Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)


def new_root(name: str, init: str, modules: list[str]) -> Path:
    """A root folder with BusyBox, the script /init, and kernel modules for it to load in the order of /modules/*."""
    root = Path(paths.build_folder(), "linux", f"root-{name}").resolve()
    empty(root)
    for folder in "bin lib lib64 modules etc dev proc sys tmp data root root/.ssh".split():
        (root / folder).mkdir(0o755)
    shutil.copy(program(base(), "busybox"), root / "bin")
    (root / "init").write_text(init)
    (root / "init").chmod(0o755)
    add_modules(root, modules)
    return root


def pack(root: Path) -> Path:
    """The initramfs that holds a root folder."""
    names = "".join(f"{path.relative_to(root)}\n" for path in sorted(root.rglob("*")))
    archive = root.with_suffix(".cpio")
    archive.write_bytes(subprocess.run([program(base(), "busybox"), "cpio", "-o", "-H", "newc", "-R", "0:0"], cwd=root,
                                       input=names.encode(), capture_output=True, check=True).stdout)
    return archive


def program(tree: Path, name: str) -> Path:
    places = ("usr/bin", "usr/sbin", "bin", "sbin", "usr/lib/openssh")
    return next(tree / place / name for place in places if (tree / place / name).exists())


def output_with_libraries(tree: Path, *command: str | Path) -> str:
    libraries = f"{tree}/usr/lib/x86_64-linux-gnu:{tree}/lib/x86_64-linux-gnu"
    return subprocess.check_output(command, env={**os.environ, "LD_LIBRARY_PATH": libraries}, text=True, stderr=subprocess.STDOUT)


def add_programs(tree: Path, root: Path, names: list[str]) -> None:
    """Copies programs of an unpacked tree to /bin, with their libraries."""
    for name in names:
        shutil.copy(program(tree, name), root / "bin")
        add_libraries(tree, root, program(tree, name))


def libraries_of(tree: Path, *users: Path) -> set[str]:
    return set(re.findall(r"(/\S+) \(0x", output_with_libraries(tree, "ldd", *users)))


def add_libraries(tree: Path, root: Path, *users: Path) -> None:
    """Copies the libraries that these programs or plugins need."""
    for library in libraries_of(tree, *users):
        shutil.copy(library, root / ("lib64" if "ld-linux" in library else "lib"))


def add_modules(root: Path, modules: list[str], tree: Path | None = None) -> None:
    """Numbers the modules so that each follows its dependencies. One that has no file is built into the kernel."""
    files = {path.name.split(".")[0].replace("-", "_"): path for path in (tree or base()).rglob("*.ko*")}
    ordered: list[bytes] = []

    def add(name: str) -> None:
        if path := files.pop(name.replace("-", "_"), None):
            data = lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()
            for dependency in re.findall(rb"depends=([^\0]*)", data)[0].decode().split(","):
                add(dependency)
            ordered.append(data)

    for module in modules:
        add(module)
    for number, contents in enumerate(ordered):
        (root / f"modules/{number:02}.ko").write_bytes(contents)


def allow_login(root: Path, user: str, public_key: str) -> None:
    keys = root / "root/.ssh/authorized_keys"
    keys.write_text(public_key + "\n")
    keys.chmod(0o600)
    (root / "etc/passwd").write_text(f"{user}:x:0:0::/root:/bin/sh\n")


def etcd_root() -> Path:
    """The root folder of a cluster with etcd and ssh."""
    root = new_root("etcd", (SOURCES / "init").read_text(), MODULES)
    add_programs(base(), root, ["etcd", "dropbear", "dbclient"])
    for script in ("on", "start-etcd"):
        shutil.copy(SOURCES / script, root / "bin")
    subprocess.run(["clang", "-O2", "-Wall", "-static", "-s", f"-I{SHARED_SOURCES}", "-o", root / "bin/bench",
                    SHARED_SOURCES / "stream.c", *SOURCES.glob("*.c")], check=True)
    printed = output_with_libraries(base(), program(base(), "dropbearkey"), "-t", "ed25519", "-f", root / "root/key")
    allow_login(root, "root", re.findall(r"^ssh-.*", printed, re.M)[0])
    return root
