"""What all tasks of a full node do at once, in an image, and how many cores each of those operations can fill."""
import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import images

from .. import fleet, image_guest
from ..kind import Kind
from .counter import FILES, Cost, Counter
from .machines import CLUSTER_CONFIGURATION, LIMIT_S, LINUX_OPTIONS, CountedCluster, Machines
from .report import Row, show_costs

if TYPE_CHECKING:
    from .parts import Bench

PYTHON = "Python with numpy"
FILE_CORES, OTHER_CORES = 64, 16
NODE_CPUS = 128  # beyond these, a single interrupt would decide the figure
TIMER_ACQUISITIONS = 20  # of the kernel lock, by the node's timers, which fall into a short measure or miss it
OTHERS = (PYTHON, "starting a process", "round trip over loopback", "a source file", "one of 128")
COMPILER = (*images.SHELL, "gcc", "libc6-dev", "make")
RATIOS_TO_LINUX = {PYTHON: 1, "reading a small file in /data": 1}


class ImageMachines(Machines):
    """Each runs its command in the image, as a cluster of one node with /data in memory. Linux has its layer there."""

    def __init__(self, profile: bool, packages: Sequence[str] = images.PYTHON) -> None:
        super().__init__(profile)
        self.packages = packages

    def boot_arguments(self, system: str, node: int, command: str) -> list[str | Path]:
        options = "kaslr=off;pausable=no;" if system == "Shoal" else LINUX_OPTIONS
        return image_guest.SYSTEMS[system](self.work, images.debian_image(self.packages), [FILES / "size-node"],
                                           f"{image_guest.ENVIRONMENT} {command}", options)


def rows_of(shoal: dict[str, Cost], linux: dict[str, float], server: str = "fsd", kind: Kind = Kind.COUNT) -> list[Row]:
    """`server` has the shared files."""
    rows = []
    for name, cost in shoal.items():
        title = name if name.startswith(("stat ", "open ", "read ")) else name[0].upper() + name[1:]
        counted = Row(title, cost.instructions, linux=linux.get(name), kind=kind)
        cores = OTHER_CORES if name.startswith(OTHERS) else FILE_CORES
        rows += [counted._replace(relation="ratio at most", target=RATIOS_TO_LINUX[name]) if name in RATIOS_TO_LINUX else counted,
                 Row(f"{title}: serial time, ns", cost.serial_ns(), kind=kind, slack=50),
                 Row(f"{title}: exclusive acquisitions", cost.exclusive_acquisitions(), kind=kind,
                     slack=max(0.2, TIMER_ACQUISITIONS / cost.operations)),
                 Row(f"{title}: cores", min(cost.cores(), NODE_CPUS), "at least", cores, kind=kind)]
        if name.startswith(f"{PYTHON} in"):
            rows.append(Row(f"{title}: messages to the server", cost.shared[server].turns, kind=kind))
    return rows


def full(bench: "Bench") -> list[Row]:
    """Python, files, 128 writers, loopback and new processes in an image"""
    with ImageMachines(bench.machines.profile) as machines:
        shoal, linux = bench.compare(lambda system: machines.costs(system, f"{image_guest.FILES}/size-node"))
    return rows_of(shoal, linux)


def build(bench: "Bench") -> list[Row]:
    """`make -j8` with gcc, in /data"""
    with ImageMachines(bench.machines.profile, COMPILER) as machines:
        shoal, linux = bench.compare(lambda system: machines.costs(system, f"{image_guest.FILES}/size-node build"))
    return rows_of(shoal, linux)


def net(bench: "Bench") -> list[Row]:
    """Python and files on nfs-ganesha; needs root"""
    from nfs_site import HOST, GaneshaServer  # the tests that import this module do not have it on their path
    machines = bench.machines
    counter = Counter(machines.work / "net.json", "Shoal", machines.profile)
    with (fleet.Fleet("size-net", nodes=1, boot="pvh", mem=2048, node_settings={"1": {"extra": counter.arguments}},
                      build=str(machines.shoal_image.parent), conf=[[0, line] for line in CLUSTER_CONFIGURATION]) as cluster,
          contextlib.closing(GaneshaServer(machines.work)) as server):
        cluster.wait_shell(1, LIMIT_S)
        cluster.wait_quorum([1], LIMIT_S)
        (server.folder / "open").chmod(0o777)
        server.plug_into(cluster)
        server.start()
        images.add_image(cluster, "python", images.debian_image())
        node = CountedCluster(cluster, {1: counter})
        node.run(1, f"mount add open {HOST}:/open")
        shoal = counter.take(node.run(1, f"image run python {image_guest.FILES}/size-node /net/open"))
    show_costs(shoal, {})
    return rows_of(shoal, {}, "nfs-client", Kind.TRAFFIC)
