"""Which firmware files a driver loads into which devices, according to firmware.txt."""
import dataclasses
import fnmatch
import functools
from collections.abc import Iterable
from pathlib import Path

TABLE = Path(__file__).with_name("firmware.txt")
FOLDER = "lib/firmware/"  # in the boot image
WITH_DEBIAN = "`make pxe-serve DEBIAN_FIRMWARE=1`"
EFFECTS = {"required": "without which the device does not start",
           "advised": "without which the device runs in a safe mode that has no offloads",
           "optional": "which some revisions of this chip load"}


@dataclasses.dataclass(frozen=True)
class Firmware:
    driver: str
    need: str  # a key of EFFECTS
    package: str
    pattern: str
    ids: frozenset[str]  # empty for all of the driver's devices

    def is_for(self, pci_id: str) -> bool:
        return not self.ids or pci_id in self.ids


@functools.cache
def table() -> list[Firmware]:
    rows = filter(None, (line.partition("#")[0].split() for line in TABLE.read_text(encoding="utf-8").splitlines()))
    return [Firmware(driver, need, package, pattern, frozenset(ids.split(",")) - {"all"})
            for driver, need, package, patterns, ids in rows for pattern in patterns.split(",")]


def missing(driver: str, paths: Iterable[str]) -> tuple[Firmware, ...]:
    """The driver's files that are not among the paths of an image."""
    present = [path.removeprefix(FOLDER) for path in paths if path.startswith(FOLDER)]
    return tuple(file for file in table() if file.driver == driver and not fnmatch.filter(present, file.pattern))


def remedy(files: list[Firmware], is_clone: bool) -> str:
    if is_clone:
        return f"{WITH_DEBIAN} adds Debian's non-free firmware"
    packages = " and ".join(sorted({file.package for file in files}))
    return f"take it from Debian's {packages}, and add it as docs/operations/firmware.md describes"
