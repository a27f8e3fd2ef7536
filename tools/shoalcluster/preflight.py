"""Checks the options of `up` and `run` on the host, so that a mistake starts no machine."""
import argparse
import os
import subprocess
import sys
from pathlib import Path

from . import models, paths, qemu
from .paths import ClusterError


def check_conf(conf: list[tuple[int, str]], nodes: int) -> None:
    """Each entry is a node, or 0 for all, and a line. Releases without the checker report bad lines at boot."""
    for only, line in conf:
        if only > nodes:
            raise ClusterError(f"--conf '{only}:{line}': there is no node {only}")
    checker = os.path.join(paths.build_folder(), "check-config")
    if not conf or not os.path.exists(checker):
        return
    texts = {"\n".join(line for only, line in conf if only in (0, node)) for node in range(1, nodes + 1)}
    for text in sorted(texts):
        done = subprocess.run([checker, "/dev/stdin"], input=os.fsencode(text), capture_output=True, check=False)
        if done.returncode:
            raise ClusterError("--conf: " + done.stderr.decode(errors="replace").partition(" ")[2].strip())


def cpu_count(text: str) -> str:
    """QEMU's topology may follow the count."""
    if not text.partition(",")[0].isdecimal():
        raise argparse.ArgumentTypeError(f"'{text}' is not a number of CPUs")
    return text


def check_nic(model: str) -> None:
    """Every supported QEMU has the other models."""
    if model == "igb" and '"igb"' not in subprocess.check_output([qemu.QEMU, "-device", "help"], text=True):
        folder = os.path.join(paths.build_folder(), "qemu-backport")
        raise ClusterError(f"--nic igb needs QEMU 8 or later. Name one in SHOAL_QEMU; on Debian 12, run "
                           f"`tools/build/qemu_backport.sh {folder}` and set SHOAL_QEMU={folder}/qemu")


def provide_drivers(nic: str, disk: str) -> None:
    """Builds Linux's drivers if a model needs them. Later builds keep them, since a restarted node reads the image again."""
    needed = [model for model in (nic, disk) if model in models.LINUX_MODELS]
    image = Path(paths.image_folder(), "shoal.img")
    if not needed or (image.exists() and b"bin/linux_driver\0" in image.read_bytes()):
        return
    if image != Path(paths.TOP, "build/shoal.img") or not Path(paths.TOP, "Makefile").exists():
        raise ClusterError(f"{image} has no driver for {needed[0]}; build it with LINUX=1")
    print(f"Adding Linux's driver for {needed[0]} to the image.", file=sys.stderr)
    for goal in ("setup", "product", "remember-drivers"):
        if subprocess.run(["tools/build/build.sh", "make", "LINUX=1", goal], cwd=paths.TOP, stdin=subprocess.DEVNULL,
                          stdout=sys.stderr, check=False).returncode:
            raise ClusterError("Linux's drivers could not be built; see the messages above")
