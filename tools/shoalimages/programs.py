"""Runs the distribution's programs that images are built with, and installs them on first use."""
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence

from shoalcluster.paths import TOP, ClusterError

PACKAGE_SETS = {"mkfs.erofs": "images", "skopeo": "images-oci", "umoci": "images-oci", "zstd": "images-oci",
                "mmdebstrap": "images-debian"}
ERROR_LINES = 8
SCRATCH = os.environ.get("TMPDIR") or "/var/tmp"  # /tmp is often in memory, and too small for a root


def say(text: str) -> None:
    print(f"image: {text}", file=sys.stderr, flush=True)


class Progress:
    """A percentage: one changing line on a terminal, else a line for each quarter."""

    def __init__(self, what: str, total: int) -> None:
        self.what, self.total, self.shown = f"{what} {total / (1 << 20):.1f} MiB", max(total, 1), -1

    def reached(self, done: int) -> None:
        step = 1 if sys.stderr.isatty() else 25
        percent = done * 100 // self.total // step * step
        if percent > self.shown:
            self.shown = percent
            end = "\r" if sys.stderr.isatty() and percent < 100 else "\n"
            print(f"image: {self.what}: {percent} %", end=end, file=sys.stderr, flush=True)


def require(program: str) -> None:
    if shutil.which(program):
        return
    if program in PACKAGE_SETS:
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([os.path.join(TOP, "tools/build/setup.sh"), PACKAGE_SETS[program], os.path.join(folder, "stamp")],
                           stdout=sys.stderr, check=False)
    if not shutil.which(program):
        raise ClusterError(f"{program} is not installed")


def run_quietly(command: Sequence[str], environment: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    require(command[0])
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False,
                          env={**os.environ, **(environment or {})})


def run_checked(command: Sequence[str], failure: str,
                environment: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """Runs a program quietly. If it fails, the error is `failure` and the program's last words."""
    done = run_quietly(command, environment)
    if done.returncode:
        raise ClusterError(f"{failure}: " + "\n".join((done.stderr or done.stdout).strip().splitlines()[-ERROR_LINES:]))
    return done


def output_of(command: Sequence[str], failure: str, environment: dict[str, str] | None = None) -> str:
    return run_checked(command, failure, environment).stdout


def run_visibly(command: Sequence[str], failure: str) -> None:
    """Runs a program that shows its own progress and errors."""
    require(command[0])
    if subprocess.run(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, check=False,
                      env={**os.environ, "TMPDIR": SCRATCH}).returncode:
        raise ClusterError(f"{failure}; {command[0]} gives the cause above")
