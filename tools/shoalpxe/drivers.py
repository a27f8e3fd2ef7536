"""Which driver a PCI device gets. The rules are those of user/servers/supervisor/plan.c."""
import dataclasses
import functools
import re
import sys

from . import TOP, PxeError, firmware
from .config import Settings
from .devices import Device
from .firmware import Firmware

sys.path.append(str(TOP / "tools/build"))
import mkimage  # noqa: E402

LISTS = ("etc/drivers-first.conf", "etc/drivers.conf", "etc/supervisor.conf", "etc/drivers-last.conf")
MANUAL = TOP / "docs/reference/pci-ids.md"
DPDK_SOURCES = TOP / "drivers/dpdk/sources.mk"
LINUX_ROWS = TOP / "drivers/linux/drivers.mk"


@dataclasses.dataclass(frozen=True)
class Driver:
    name: str
    ids: frozenset[str]
    classes: tuple[str, ...]
    condition: tuple[str, ...] = ()  # `if` or `unless`, a key and a value
    missing_firmware: tuple[Firmware, ...] = ()

    def lacks_for(self, device: Device) -> list[Firmware]:
        return [file for file in self.missing_firmware if file.is_for(device.pci_id)]

    def can_start(self, device: Device) -> bool:
        return not any(file.is_required for file in self.lacks_for(device))

    def matches(self, device: Device) -> bool:
        return device.pci_id in self.ids or any(code.startswith(device.pci_class) for code in self.classes)

    def starts_with(self, settings: Settings) -> bool:
        if not self.condition:
            return True
        keyword, key, value = self.condition
        return (key in settings and value in ("any", settings[key])) == (keyword == "if")


def find(drivers: list[Driver], device: Device, settings: Settings) -> Driver | None:
    if device.is_behind_vmd:
        return None
    return next((driver for driver in drivers if driver.matches(device) and driver.starts_with(settings)), None)


def _lines(text: bytes) -> list[list[str]]:
    return [line.partition("#")[0].split() for line in text.decode(errors="replace").splitlines()]


def _of_manifest(name: str, files: dict[str, bytes]) -> Driver | None:
    lines = _lines(files.get(f"svc/{name}", b""))
    if ["class", "block"] not in lines and ["class", "netdev"] not in lines:
        return None
    ids = frozenset(pci_id for line in lines if line[:-1] == ["device", "pci"] for pci_id in line[-1].split(","))
    classes = tuple(line[-1] for line in lines if line[:-1] == ["device", "pci-class"])
    condition = next((tuple(line) for line in reversed(lines) if line[:-2] in (["if"], ["unless"])), ())
    return Driver(name, ids, classes, condition, firmware.missing(name, files))


def of_image(image: bytes) -> list[Driver]:
    """The disk and NIC drivers that a checked image starts, in the order in which they choose devices."""
    _, _, _, total_bytes, *_ = mkimage.HEADER.unpack_from(image)
    try:
        files = {part.name: part.data for part in mkimage.parse(image[:total_bytes])}
    except mkimage.BundleError as error:
        raise PxeError(f"shoal.img: {error}") from error
    started = [line[-1] for name in LISTS for line in _lines(files.get(name, b"")) if line[:-1] == ["start"]]
    return [driver for name in started if (driver := _of_manifest(name, files))]


@functools.cache
def of_clone(with_debian_firmware: bool = False) -> list[Driver]:
    """The drivers that `make pxe-serve` would build, from the table that the manual generates. Empty in a release."""
    if not DPDK_SOURCES.exists():
        return []
    makefiles = DPDK_SOURCES.read_text() + LINUX_ROWS.read_text()
    conditions: dict[str, tuple[str, ...]] = {}
    for origin, names in re.findall(r"^(\w+)_ALTERNATIVES := (.*)", makefiles, re.M):
        for name in names.split():
            key = "disk_driver" if re.search(rf",{name} +block", makefiles) else "nic_driver"
            conditions[f"{origin.lower()}_{name}"] = ("if", key, origin.lower())
    table = MANUAL.read_text(encoding="utf-8").split("<!-- make hardware-table:")[1]
    drivers = []
    for name, cell in re.findall(r"^\| `(\S+)` \| (.*) \|$", table, re.M):
        ids = frozenset(f"{vendor}:{device}" for vendor, devices in re.findall(r"\*\*(\w{4}):\*\*([^;]*)", cell)
                        for device in devices.split())
        missing = tuple(file for file in firmware.missing(name, ()) if not (with_debian_firmware and file.package))
        drivers.append(Driver(name, ids, tuple(re.findall(r"class (\w{6})", cell)), conditions.get(name, ()), missing))
    return sorted(drivers, key=lambda driver: (not (driver.condition or "dpdk_" in driver.name), "linux_" in driver.name))
