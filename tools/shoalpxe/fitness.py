"""Judges by its devices whether a machine can be a voter: that takes a NIC and, unless `disk = none`, a disk."""
import dataclasses
import enum

from . import drivers, firmware
from .config import Settings
from .devices import AMD, NETWORK, STORAGE, Device, Use
from .drivers import Driver

# IDE and floppy controllers and wireless NICs. Unless one is known to be in use, its lack of a driver raises no doubt.
SELDOM_USED = ("0101", "0102", "0280")


class Fitness(enum.IntEnum):
    FIT = 0
    DOUBTFUL = 1
    UNFIT = 2


@dataclasses.dataclass(frozen=True)
class Assessment:
    fitness: Fitness = Fitness.FIT
    reasons: tuple[str, ...] = ()
    supported: tuple[str, ...] = ()  # this and the next have a line for each model of device
    warnings: tuple[str, ...] = ()
    lacks_firmware: bool = False

    def __str__(self) -> str:
        opening = {Fitness.FIT: "can be a voter", Fitness.DOUBTFUL: "can be a voter only if ",
                   Fitness.UNFIT: "cannot be a voter: "}
        return opening[self.fitness] + ", and ".join(self.reasons)

    def only_if(self, condition: str) -> "Assessment":
        if self.fitness == Fitness.UNFIT:
            return self
        return dataclasses.replace(self, fitness=Fitness.DOUBTFUL, reasons=(*self.reasons, condition))


def _judge(base_class: str, bound: dict[Device, Driver | None]) -> tuple[Fitness, str]:
    is_nic = base_class == NETWORK
    candidates = [device for device in bound if device.base_class == base_class and device.use != Use.EMPTY]
    working = [device for device in candidates if (driver := bound[device]) and driver.can_start(device)]
    if not candidates:
        return Fitness.UNFIT, "no PCI NIC was found" if is_nic else "no disk was found on a PCI controller"
    if not working and any(bound[device] for device in candidates):
        return Fitness.UNFIT, f"the driver of its {'NIC' if is_nic else 'disk controller'} lacks a firmware file"
    if not working:
        return Fitness.UNFIT, "no NIC has a driver" if is_nic else "no disk is on a controller that has a driver"
    unsupported = [device for device in candidates
                   if device not in working and (device.use == Use.USED or not device.pci_class.startswith(SELDOM_USED))]
    if not unsupported or any(device.use == Use.USED for device in working):
        return Fitness.FIT, ""
    choices = " or ".join(dict.fromkeys(map(str, working)))
    return Fitness.DOUBTFUL, f"{choices} {'is connected' if is_nic else 'has a disk'}"


def _missing_driver(device: Device, present: list[Driver], settings: Settings) -> str:
    if device.is_behind_vmd:
        return "no driver can reach it behind Intel VMD; turn VMD off in the firmware"
    if device.is_vmd:
        return "no driver; this is Intel VMD, which hides the disks behind it; turn VMD off in the firmware"
    if disabled := next((driver for driver in present if driver.matches(device)), None):
        keyword, key, value = disabled.condition
        return f"no driver; {disabled.name} starts {keyword} `{key} = {value}` is set"
    if unbuilt := drivers.find(drivers.of_clone(), device, settings):
        return f"no driver; this image lacks {unbuilt.name}, which `make pxe-serve` includes"
    if device.is_in_raid_mode:
        nvme = ", and turn NVMe RAID off" if device.pci_id.startswith(AMD) else ""
        return f"no driver; this is SATA in RAID mode; set the SATA mode to AHCI in the firmware{nvme}"
    if device.may_be_in_ide_mode:
        return "no driver; if this is SATA in IDE mode, set the SATA mode to AHCI in the firmware"
    return f"no driver; Linux uses {device.linux_driver}" if device.linux_driver else "no driver"


def _missing_firmware(device: Device, driver: Driver) -> str:
    files = driver.lacks_for(device)
    effect = firmware.EFFECTS[files[0].need]
    return (f"driver {driver.name}; this image lacks the firmware {' and '.join(file.pattern for file in files)}, {effect}; "
            + firmware.remedy(files, is_clone=bool(drivers.of_clone())))


def assess(devices: list[Device], present: list[Driver], settings: Settings) -> Assessment:
    needed = [NETWORK] if settings.get("disk") == "none" else [NETWORK, STORAGE]
    bound = {device: drivers.find(present, device, settings) for device in devices if device.base_class in needed}
    supported, warnings = [], []
    for device, driver in bound.items():
        label = f"{device} ({device.name})" if device.name else str(device)
        if not driver:
            warnings.append(f"{label}: {_missing_driver(device, present, settings)}")
        elif driver.lacks_for(device):
            warnings.append(f"{label}: {_missing_firmware(device, driver)}")
        else:
            supported.append(f"{label}: driver {driver.name}")
    findings = [_judge(base_class, bound) for base_class in needed]
    worst = max(fitness for fitness, _ in findings)
    reasons = tuple(reason for fitness, reason in findings if fitness == worst and reason)
    lacks_firmware = any(driver.lacks_for(device) for device, driver in bound.items() if driver)
    return Assessment(worst, reasons, tuple(dict.fromkeys(supported)), tuple(dict.fromkeys(warnings)), lacks_firmware)
