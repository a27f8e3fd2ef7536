"""Reads the output of `lspci -nn` or `lspci -n`, with or without -D, -k and -v, as people paste it."""
import codecs
import re

from . import PxeError
from .devices import NETWORK, STORAGE, Device, Use

SLOT = re.compile(r"^(?:([0-9a-f]{4,8}):)?([0-9a-f]{2}:[0-9a-f]{2}\.[0-7])\s+", re.M)
NUMERIC = re.compile(r"(?P<code>[0-9a-f]{4}): (?P<name>)(?P<id>[0-9a-f]{4}:[0-9a-f]{4})")
NAMED = re.compile(r"[^:]*\[(?P<code>[0-9a-f]{4})\]:(?P<name>.*?)\[(?P<id>[0-9a-f]{4}:[0-9a-f]{4})\]")
NAMED_CLASS = re.compile(r"[^:]*\[([0-9a-f]{2})[0-9a-f]{2}\]:")
DETAIL = re.compile(r"\n[A-Z][\w ]+: ")  # such as Subsystem, whose ids are not the device's
NVME_CLASS = "0108"
FIRST_VMD_DOMAIN = 0x10000  # the firmware's segments have 16 bits, and Linux numbers the domains of Intel VMD after them


def decode(data: bytes) -> str:
    """Removes what terminals, editors and mail add: colours, indentation and quotation marks."""
    encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    text = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", data.decode(encoding, errors="replace")).replace("\u00a0", " ")
    return "\n".join(line.lstrip(" \t>`") for line in text.splitlines())


def recognizes(text: str) -> bool:
    return bool(SLOT.search(text))


def _device(record: str, domain: int) -> Device | None:
    heading = DETAIL.split(record)[0].replace("\n", "")  # a terminal may have wrapped it anywhere
    match = NUMERIC.match(heading) or NAMED.match(heading)
    if not match:
        return None
    interface = re.search(r"\(prog-if ([0-9a-f]{2})", heading)
    driver = re.search(r"^Kernel (?:driver in use|modules): (?!vfio|pci-stub)([\w-]+)", record, re.M)
    use = Use.USED if match["code"] == NVME_CLASS else Use.UNKNOWN  # an NVMe controller is part of its disk
    return Device(match["id"], match["code"] + (interface[1] if interface else ""), use, match["name"].strip(),
                  driver[1] if driver else "", is_behind_vmd=domain >= FIRST_VMD_DOMAIN)


def parse(text: str) -> list[Device]:
    """The text may hold several runs of lspci on one machine."""
    pieces = SLOT.split(text)
    devices: dict[str, Device] = {}
    unreadable = []
    for domain, address, record in zip(pieces[1::3], pieces[2::3], pieces[3::3]):
        slot = address if domain in (None, "0000") else f"{domain}:{address}"
        if device := _device(record, int(domain or "0", 16)):
            if devices.get(slot, device).pci_id != device.pci_id:
                raise PxeError(f"two different devices are at {slot}; check one machine at a time")
            devices[slot] = device
        elif not (named := NAMED_CLASS.match(record)) or named[1] in (STORAGE, NETWORK):
            unreadable.append(slot)
    for slot in unreadable:
        if slot not in devices:
            raise PxeError(f"cannot find the PCI ids of device {slot}; run `lspci -nn` and copy whole lines")
    return list(devices.values())
