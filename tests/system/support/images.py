"""Debian images for tests. Each is built once for a machine, and cached."""
import hashlib
import inspect
import os
import shutil
import subprocess
import sys
from pathlib import Path

import downloads
from shoalcluster.paths import TOP
from shoalimages import cli, imagefile, sources

RECIPE = 1  # raise it when a change here makes cached images wrong
SHELL = ("bash", "dash", "coreutils", "grep", "sed", "findutils", "tar", "gzip", "libc-bin", "base-passwd")
PYTHON = (*SHELL, "python3", "python3-numpy")
UNUSED = ["usr/share/doc", "usr/share/man", "usr/share/info", "usr/share/locale", "usr/lib/x86_64-linux-gnu/gconv", "var/cache",
          "var/lib/apt", "usr/lib/python3/dist-packages/numpy/**/tests"]
# What the packages' scripts would have made: a link and the pattern of its target.
LINKS = {"usr/lib/x86_64-linux-gnu/libblas.so.3": "usr/lib/x86_64-linux-gnu/blas/libblas.so.3",
         "usr/lib/x86_64-linux-gnu/liblapack.so.3": "usr/lib/x86_64-linux-gnu/lapack/liblapack.so.3",
         "usr/bin/cc": "usr/bin/gcc", "usr/bin/awk": "usr/bin/mawk", "usr/bin/java": "usr/lib/jvm/java-*/bin/java",
         "etc/passwd": "usr/share/base-passwd/passwd.master", "etc/group": "usr/share/base-passwd/group.master",
         "etc/nsswitch.conf": "usr/share/libc-bin/nsswitch.conf"}


def finish_root(root):
    for pattern in UNUSED:
        for folder in list(root.glob(pattern)):
            shutil.rmtree(folder)
    for link, pattern in LINKS.items():
        target = next(root.glob(pattern), None)
        if target and not os.path.lexists(root / link):
            (root / link).symlink_to("/" / target.relative_to(root))
    for name in ("bin", "sbin", "lib", "lib64"):  # Debian 13's packages leave these links to base-files
        if not os.path.lexists(root / name):
            (root / name).symlink_to(f"usr/{name}")
    if libraries := list(root.glob("usr/lib/python3*")):
        subprocess.run(["/usr/bin/python3", "-m", "compileall", "-qq", "-s", root, "-p", "/", *libraries], check=False)
    subprocess.run(["/sbin/ldconfig", "-r", root], check=False)


def bootstrap(packages, archive, release, variant):
    own, *mirrors = sources.debian_mirrors()
    if release == own and variant == "extract":
        sources.bootstrap_debian(list(packages), archive, variant)
        return
    subprocess.run(["mmdebstrap", f"--variant={variant}", "--architectures=amd64", f"--include={','.join(packages)}", release,
                    archive, *(mirror.replace(f" {own}", f" {release}") for mirror in mirrors)], check=True)


def debian_image(packages=PYTHON, extend=None, inputs=(), release=None, is_installed=False):
    """The file of an image with these packages and what they depend on.

    `extend` may add files to its root folder, and return its Config. `inputs` are the files of the tree that it reads.
    `release` is a code name of Debian, by default the host's. The packages are only unpacked, unless `is_installed` is set.
    Then their scripts run, and the image has Debian's essential packages and all documentation, which holds many examples.
    """
    release = release or sources.debian_mirrors()[0]
    key = hashlib.sha256(repr((RECIPE, imagefile.VERSION, release, sorted(packages))).encode())
    key.update(inspect.getsource(extend).encode() if extend else b"")
    key.update(b"installed" if is_installed else b"")
    for path in inputs:
        key.update(path.read_bytes())

    def build(image):
        with cli.work_folder() as work:
            bootstrap(packages, Path(work, "root.tar"), release, "essential" if is_installed else "extract")
            root, config = sources.unpack(f"{work}/root.tar", Path(work), insecure=False)
            if not is_installed:
                finish_root(root)
            if extend:
                config = extend(root) or config
            imagefile.write(root, config, image, keep_owners=False)
    return downloads.cached(f"{packages[-1]}-{key.hexdigest()[:16]}.img", "", build)


def registry_program():
    return downloads.debian_program("docker-registry", "docker-registry")


def image_tool(cluster, *words):
    """Runs `tools/cluster image`."""
    return subprocess.run([f"{TOP}/tools/cluster", "--dir", cluster.folder, "image", *map(str, words)], capture_output=True,
                          text=True, check=False)


def add_image(cluster, name, *source):
    done = image_tool(cluster, "add", name, *source)
    assert done.returncode == 0, done.stderr


if __name__ == "__main__":
    print(debian_image((*SHELL, *sys.argv[1:]) if sys.argv[1:] else PYTHON))
