"""A machine's NICs and disk controllers, as its loader or lspci reports them."""
import dataclasses
import enum

STORAGE, NETWORK = "01", "02"
KINDS = {STORAGE: "disk controller", "0100": "SCSI controller", "0101": "IDE controller", "0104": "RAID controller",
         "0106": "SATA controller", "0107": "SAS controller", "0108": "NVMe controller", NETWORK: "NIC"}
# Intel's Volume Management Device presents itself as a RAID controller, and hides the PCI buses behind it.
VMD_IDS = frozenset(f"8086:{device}" for device in "201d 28c0 467f 4c3d 7d0b 9a0b a77f ad0b b06f b07f b60b d70b d73b".split())
RAID_CLASS, IDE_CLASS = "0104", "0101"
# A chipset's SATA controller has the RAID class while the firmware's software RAID is on. RAID adapters have other vendors.
INTEL, AMD, ATI = CHIPSET_VENDORS = ("8086", "1022", "1002")


class Use(enum.IntEnum):
    """enum enrol_use of boot/enrolment/enrol_wire.h."""
    UNKNOWN = 0
    USED = 1   # a controller with a disk, or the NIC that booted
    EMPTY = 2  # a controller on which the firmware found no disk


@dataclasses.dataclass(frozen=True)
class Device:
    pci_id: str     # 8086:10d3
    pci_class: str  # 010802, or 0108 if the programming interface is unknown
    use: Use = Use.UNKNOWN
    name: str = ""
    linux_driver: str = ""
    is_behind_vmd: bool = False

    @property
    def is_vmd(self) -> bool:
        return self.pci_id in VMD_IDS or self.linux_driver == "vmd"

    @property
    def is_in_raid_mode(self) -> bool:
        is_sata = self.pci_id.startswith(CHIPSET_VENDORS) or self.linux_driver == "ahci"
        return self.pci_class.startswith(RAID_CLASS) and is_sata and not self.is_vmd

    @property
    def may_be_in_ide_mode(self) -> bool:
        """Virtual machines have an idle IDE controller, which has no other mode."""
        return self.pci_class.startswith(IDE_CLASS) and ("SATA" in self.name or self.use == Use.USED)

    @property
    def base_class(self) -> str:
        return self.pci_class[:2]

    def __str__(self) -> str:
        return f"{KINDS.get(self.pci_class[:4], KINDS[self.base_class])} {self.pci_id}"
