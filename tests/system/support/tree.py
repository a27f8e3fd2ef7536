"""Copies of the sources with what was built from them, to be changed and built again."""
import os
import pathlib
import shutil
import subprocess

from shoalcluster import paths

BUILD_LIMIT_S = 1200  # only detects hangs
PARTS = {"archives", "boot", "gcm", "gen", "kernel", "lto", "ports", "root", "user"}  # where `make build` works


def left_out(folder, names):
    """The other folders, and files that a `make` beside is just replacing: tests that run meanwhile write to them.

    A folder with a stamp is always copied, since the stamp tells `make` that it is complete.
    """
    top = os.path.samefile(folder, paths.build_folder())
    parts = PARTS | {name.removesuffix(".stamp") for name in names if name.endswith(".stamp")}
    return {name for name in names
            if name.endswith((".new", ".work")) or top and name not in parts and os.path.isdir(os.path.join(folder, name))}


def copy(place):
    """The sources as they stand, committed or not; third-party sources are shared."""
    top, built, place = pathlib.Path(paths.TOP), pathlib.Path(paths.build_folder()), pathlib.Path(place)
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=top, check=True,
                            capture_output=True, text=True).stdout.split("\0")
    for name in filter(None, listed):
        if (top / name).is_file():
            (place / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(top / name, place / name)
    shutil.copytree(built, place / "build", symlinks=True, ignore=left_out)
    (place / "build" / "third_party").symlink_to((built / "third_party").resolve())
    return place


def build(place):
    """The folder of the boot files, whose image has the test programs."""
    environment = {key: value for key, value in os.environ.items() if key not in ("MAKEFLAGS", "MAKELEVEL", "BUILD")}
    done = subprocess.run(["make", "-s", f"-j{os.cpu_count()}", "image", "build/testing/shoal.img"], cwd=place,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=BUILD_LIMIT_S, env=environment, check=False)
    assert done.returncode == 0, done.stdout[-4000:]
    return str(place / "build/testing")
