"""What all tasks of a full node do at once, in an image, and how many cores each of those operations can fill."""
from pathlib import Path
from typing import TYPE_CHECKING

from images import debian_image

from .. import image_guest
from .counter import FILES
from .machines import LINUX_OPTIONS, Machines
from .report import Row

if TYPE_CHECKING:
    from .parts import Bench

PYTHON = "Python with numpy"
FILE_CORES, OTHER_CORES = 64, 16
NODE_CPUS = 128  # beyond these, a single interrupt would decide the figure
OTHERS = (PYTHON, "starting a process", "round trip over loopback")


class ImageMachines(Machines):
    """Each runs its command in the image, as a cluster of one node with /data in memory. Linux has its layer there."""

    def boot_arguments(self, system: str, node: int, command: str) -> list[str | Path]:
        options = "kaslr=off;" if system == "Shoal" else LINUX_OPTIONS
        return image_guest.SYSTEMS[system](self.work, debian_image(), [FILES / "size-node"],
                                           f"{image_guest.ENVIRONMENT} {command}", options)


def full(bench: "Bench") -> list[Row]:
    """Python, files, loopback and new processes in an image"""
    with ImageMachines(bench.machines.profile) as machines:
        shoal, linux = bench.compare(lambda system: machines.costs(system, f"{image_guest.FILES}/size-node"))
    rows = []
    for name, cost in shoal.items():
        title = name if name.startswith(("stat ", "open ", "read ")) else name[0].upper() + name[1:]
        counted = Row(title, cost.instructions, linux=linux.get(name))
        rows += [counted._replace(relation="ratio at most", target=1) if name == PYTHON else counted,
                 Row(f"{title}: cores", min(cost.cores(), NODE_CPUS), "at least", OTHER_CORES if name in OTHERS else FILE_CORES)]
    return rows
