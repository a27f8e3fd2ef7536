"""`tar` and `backup` against release 0.5: the instructions of a whole node, the commands' memory, and the boot image's size."""
import argparse
import contextlib
import io
import random
import statistics
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

from . import fleet, harness
from .kind import Kind
from .row import Row
from .size.any_release import RELEASE_0_5, counted
from .size.counter import BUILD
from .size.machines import CountedCluster

INSTRUCTIONS_RATIO, MEMORY_RATIO, GROWTH_MB = 1.05, 1.1, 1.0
ROUNDS = 7
SMALL_FILES, LARGE_BYTES = 300, 2 << 20
UNPACK, BACKUP = "tar -C /data -xf /tmp/tree.tar", "backup --all --quiet /dev/null"
COUNTED = {"tar -x": UNPACK, "backup": BACKUP, "tar -xz into /tmp": "tar -C /tmp -xzf /bin/tree1.tgz"}
WEIGHED = {"tar -x": UNPACK, "backup": BACKUP, "tar -c": "tar -C /data -cf /dev/null tree"}
CLEAN = "rm -rf /data/tree /tmp/tree"


def write_tree(path: Path, scale: int) -> None:
    """Small files in ten directories, and one large file."""
    draw = random.Random(1)
    sizes = {f"tree/{number * 10 // SMALL_FILES}/{number}.c": draw.randrange(8000) for number in range(SMALL_FILES)}
    with tarfile.open(path, "w:gz", compresslevel=1) as archive:
        for name in ("tree", *(f"tree/{number}" for number in range(10))):
            member = tarfile.TarInfo(name)
            member.type, member.mode = tarfile.DIRTYPE, 0o755
            archive.addfile(member)
        for name, size in {**sizes, "tree/large": LARGE_BYTES}.items():
            member = tarfile.TarInfo(name)
            member.size = size * scale
            archive.addfile(member, io.BytesIO(draw.randbytes(1000) * (member.size // 1000 + 1)))


@contextlib.contextmanager
def running(build: Path) -> Iterator[CountedCluster]:
    with tempfile.TemporaryDirectory(prefix="shoal-archives-") as folder:
        work = Path(folder)
        for scale in (1, 10):
            write_tree(work / f"tree{scale}.tgz", scale)
        with counted(build, [1], work.glob("*.tgz")) as node:
            yield node


def instructions(node: CountedCluster) -> dict[str, float]:
    """Medians, in millions."""
    counts: dict[str, list[float]] = {name: [] for name in COUNTED}
    for _ in range(ROUNDS):
        node.run(1, f"{CLEAN}; zcat /bin/tree1.tgz >/tmp/tree.tar")
        for name, command in COUNTED.items():
            counts[name].append(node.cost(1, f"size-mark && {command} && size-mark 1000000 command").instructions)
    return {name: statistics.median(values) for name, values in counts.items()}


def memory(node: CountedCluster, scale: int) -> dict[str, float]:
    """Peaks, in KiB."""
    node.run(1, f"{CLEAN}; zcat /bin/tree{scale}.tgz >/tmp/tree.tar")
    return {name: int(node.run(1, f"time -f %M {command}")) for name, command in WEIGHED.items()}


def compare(release: Path) -> Iterator[Row]:
    with running(release) as node:
        old = instructions(node)
    with running(BUILD) as node:
        new, small, large = instructions(node), memory(node, 1), memory(node, 10)
    fleet.log(f"millions of instructions: {new} against {old}; KiB: {large} against {small}")
    for name in COUNTED:
        yield Row(f"Instructions of {name}, against release 0.5", new[name] / old[name], "at most", INSTRUCTIONS_RATIO,
                  kind=Kind.CLUSTER)
    for name in WEIGHED:
        yield Row(f"Peak memory of {name} with ten times the data, as a ratio", large[name] / small[name],
                  "at most", MEMORY_RATIO, kind=Kind.CLUSTER)
    growth = (BUILD / "shoal.img").stat().st_size - (release / "shoal.img").stat().st_size
    yield Row("Growth of the boot image since release 0.5, MB", growth / 1e6, "at most", GROWTH_MB)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", type=Path, default=RELEASE_0_5, help="the build folder of release 0.5")
    options = parser.parse_args()
    return harness.run("archives", {"all": lambda: compare(options.release)}, workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
