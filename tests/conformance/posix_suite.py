"""Builds the Open POSIX Test Suite, from Debian's source package posixtestsuite, as Linux programs."""
import concurrent.futures
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from shoalcluster import paths

SOURCE = Path(paths.TOP, "build/third_party/posixtestsuite/src")
PATCHES = sorted(Path(paths.TOP, "tools/patches/posixtestsuite").iterdir())
FOLDER = "opt/posix"  # in the image
COMPILE = ["gcc", "-std=gnu99", "-fpermissive", "-w", "-s", "-D_GNU_SOURCE", "-Iinclude"]


def functions() -> list[str]:
    subprocess.run(["tools/build/fetch.sh", "--for-tests", "posixtestsuite"], cwd=paths.TOP, check=True)
    return sorted({source.parent.name for source in SOURCE.glob("conformance/interfaces/*/[0-9]*-*.c")})


def build(root: Path) -> None:
    """Adds FOLDER/FUNCTION/NUMBER to a root folder, for each test that compiles."""
    subprocess.run(["tools/build/fetch.sh", "--for-tests", "posixtestsuite"], cwd=paths.TOP, check=True)

    def compile_one(source: Path) -> None:
        program = root / FOLDER / source.parent.name / source.stem
        program.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run([*COMPILE, source, "-o", program, "-pthread", "-lrt", "-lm"], cwd=copy, capture_output=True, check=False)

    with tempfile.TemporaryDirectory() as work, concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        copy = shutil.copytree(SOURCE, Path(work, "src"), symlinks=True)
        subprocess.run(["tools/build/apply_patches.sh", "posixtestsuite", copy], cwd=paths.TOP, check=True)
        list(pool.map(compile_one, copy.glob("conformance/interfaces/*/[0-9]*-*.c")))
