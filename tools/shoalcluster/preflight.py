"""Checks the options of `up` and `run` on the host, so that a mistake starts no machine."""
import argparse
import os
import subprocess

from . import paths, qemu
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
