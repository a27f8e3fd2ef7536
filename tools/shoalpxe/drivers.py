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

LISTS = ("etc/drivers.conf", "etc/drivers-first.conf", "etc/supervisor.conf", "etc/drivers-last.conf")
MANUAL = TOP / "docs/reference/pci-ids.md"
LINUX_ROWS = TOP / "drivers/linux/drivers.mk"


@dataclasses.dataclass(frozen=True)
class Driver:
    name: str
    ids: frozenset[str]
    classes: tuple[str, ...]
    condition: tuple[str, ...] = ()  # `if` or `unless`, a key and a value
    missing_firmware: tuple[Firmware, ...] = ()
    alternative: str = ""  # another driver for its devices
    alternative_key: str = ""  # the setting that chooses between the two
    ceded_ids: frozenset[str] = frozenset()  # those that the alternative gets by default

    def lacks_for(self, device: Device) -> list[Firmware]:
        return [file for file in self.missing_firmware if file.is_for(device.pci_id)]

    def can_start(self, device: Device) -> bool:
        return not any(file.need == "required" for file in self.lacks_for(device))

    def matches(self, device: Device) -> bool:
        return device.pci_id in self.ids or any(code.startswith(device.pci_class) for code in self.classes)

    def starts_with(self, settings: Settings) -> bool:
        if not self.condition:
            return True
        keyword, key, value = self.condition
        return (key in settings and value in ("any", settings[key])) == (keyword == "if")

    def keeps(self, device: Device, settings: Settings) -> bool:
        if self.alternative_key in settings:
            return settings[self.alternative_key] == "shoal"
        return device.pci_id not in self.ceded_ids


def find(drivers: list[Driver], device: Device, settings: Settings) -> Driver | None:
    if device.is_behind_vmd:
        return None
    matching = {driver.name: driver for driver in drivers if driver.matches(device) and driver.starts_with(settings)}
    first = next(iter(matching.values()), None)
    if first and first.alternative in matching and not first.keeps(device, settings):
        return matching[first.alternative]
    return first


def _lines(text: bytes) -> list[list[str]]:
    return [line.partition("#")[0].split() for line in text.decode(errors="replace").splitlines()]


def _ids(lines: list[list[str]]) -> frozenset[str]:
    return frozenset(pci_id for line in lines if line[:-1] == ["device", "pci"] for pci_id in line[-1].split(","))


def _of_manifest(name: str, files: dict[str, bytes]) -> Driver | None:
    lines = _lines(files.get(f"svc/{name}", b""))
    if ["class", "block"] not in lines and ["class", "netdev"] not in lines:
        return None
    classes = tuple(line[-1] for line in lines if line[:-1] == ["device", "pci-class"])
    condition = next((tuple(line) for line in reversed(lines) if line[:-2] in (["if"], ["unless"])), ())
    driver = Driver(name, _ids(lines), classes, condition, firmware.missing(name, files))
    for number, line in enumerate(lines):
        if line[:-2] == ["alternative"]:
            return dataclasses.replace(driver, alternative=line[1], alternative_key=line[2], ceded_ids=_ids(lines[number:]))
    return driver


def of_image(image: bytes) -> list[Driver]:
    """The disk and NIC drivers that a checked image starts, in the order in which they choose devices."""
    _, _, _, total_bytes, *_ = mkimage.HEADER.unpack_from(image)
    try:
        files = {part.name: part.data for part in mkimage.parse(image[:total_bytes])}
    except mkimage.BundleError as error:
        raise PxeError(f"shoal.img: {error}") from error
    started = [line[-1] for name in LISTS for line in _lines(files.get(name, b"")) if line[:-1] == ["start"]]
    listed = [driver for name in started if (driver := _of_manifest(name, files))]
    return [driver for own in listed for driver in (own, _of_manifest(own.alternative, files)) if driver]


@functools.cache
def of_clone(with_debian_firmware: bool = False) -> list[Driver]:
    """The drivers that `make pxe-serve` would build. Linux's come from the manual's generated table. Empty in a release."""
    if not LINUX_ROWS.exists():
        return []
    manifests = {f"svc/{path.stem}": path.read_bytes() for path in sorted(TOP.glob("drivers/*/*.svc"))}
    drivers = [driver for path in manifests if (driver := _of_manifest(path.removeprefix("svc/"), manifests))]
    table = MANUAL.read_text(encoding="utf-8").split("<!-- make hardware-table:")[1]
    for name, cell in re.findall(r"^\| `(linux_\S+)` \| (.*) \|$", table, re.M):
        ids = frozenset(f"{vendor}:{device}" for vendor, devices in re.findall(r"\*\*(\w{4}):\*\*([^;]*)", cell)
                        for device in devices.split())
        missing = () if with_debian_firmware else firmware.missing(name, ())
        drivers.append(Driver(name, ids, tuple(re.findall(r"class (\w{6})", cell)), missing_firmware=missing))
    return drivers
