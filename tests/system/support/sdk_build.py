"""Building with the SDK, and booting what was built."""
import os
import pathlib
import subprocess
import sys

TOP = pathlib.Path(__file__).resolve().parents[3]
BUILD = TOP / "build"


def make(target):
    subprocess.run(["make", "-s", target], cwd=TOP, check=True, stdout=subprocess.DEVNULL, timeout=3600)


def image_with(folder, programs, with_tests=True):
    """What machines boot from: this build's, and the programs. `make image ADD=...` does the same in place."""
    files = [word for program in programs for word in ("--file", f"bin/{program.name}={program}")]
    base = ["--kernel", BUILD / "kernel/plain.elf", "--root", BUILD / "root"] if with_tests else ["--base", BUILD / "shoal.img"]
    subprocess.run([sys.executable, TOP / "tools" / "build" / "mkimage.py", "-o", folder / "shoal.img", *base, *files],
                   check=True, timeout=120)
    os.symlink(BUILD / "kernel.elf", folder / "kernel.elf")
    return str(folder)
