"""A cluster of any release whose instructions are counted, for comparisons with this build."""
import contextlib
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from shoalcluster import paths

from .. import fleet
from .counter import BUILD, FILES, Counter
from .machines import CLUSTER_CONFIGURATION, LIMIT_S, CountedCluster

RELEASE_0_5 = BUILD / "release-0.5/build"


def prepare(work: Path, build: Path, nodes: Sequence[int], files: Iterable[Path] = ()) -> dict[int, Counter]:
    """Makes `work` a build folder whose image has `size-mark` and the files in /bin. Returns a counter for each node."""
    added = [f"--file=bin/{path.name}={path}" for path in (FILES / "size-mark", *files)]
    subprocess.run([sys.executable, Path(paths.TOP, "tools/build/mkimage.py"), "-o", work / "shoal.img",
                    "--base", build / "shoal.img", *added], check=True)
    (work / "kernel.elf").symlink_to(build.resolve() / "kernel.elf")
    return {node: Counter(work / f"node{node}.json", "any release", profile=False) for node in nodes}


@contextlib.contextmanager
def counted(build: Path, nodes: Sequence[int], files: Iterable[Path] = ()) -> Iterator[CountedCluster]:
    """`files` are added to /bin."""
    with tempfile.TemporaryDirectory(prefix="shoal-counted-") as folder:
        counters = prepare(Path(folder), build, nodes, files)
        with fleet.Fleet("counted", nodes=len(nodes), boot="pvh", mem=512, build=folder,
                         node_settings={str(node): {"extra": counter.arguments} for node, counter in counters.items()},
                         conf=[[0, line] for line in CLUSTER_CONFIGURATION]) as cluster:
            for node in nodes:
                cluster.wait_shell(node, LIMIT_S)
            cluster.wait_quorum(nodes, LIMIT_S)
            yield CountedCluster(cluster, counters)
