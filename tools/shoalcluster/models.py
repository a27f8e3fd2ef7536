"""The NIC and disk models of `tools/cluster up --nic MODEL --disk MODEL`, as QEMU devices."""
from .paths import ClusterError

NICS = {"virtio": "virtio-net-pci,disable-legacy=on", "virtio-legacy": "virtio-net-pci,disable-legacy=off,disable-modern=on",
        "e1000": "e1000", "e1000e": "e1000e", "igb": "igb", "vmxnet3": "vmxnet3", "rtl8139": "rtl8139"}
DISKS = ("virtio", "virtio-4k", "nvme", "nvme-4k", "ahci", "virtio-scsi", "virtio-scsi-4k", "virtio-legacy",
         "virtio-scsi-legacy", "pvscsi", "mptsas1068", "megasas-gen2")
LINUX_MODELS = ("rtl8139", "mptsas1068", "megasas-gen2")  # only an image that was built with LINUX=1 has their drivers
REPORT_ERRORS = "werror=report,rerror=report"


def nic_arguments(model: str, netdev: str, mac: str, boots: bool = False) -> list[str]:
    """OVMF has its own driver for virtio only. Other models boot from the iPXE option ROM that comes with QEMU."""
    if model not in NICS:
        raise ClusterError(f"--nic {model}: expected one of {', '.join(NICS)}")
    if boots and model == "igb":
        raise ClusterError("--nic igb: QEMU has no boot ROM for it; use --boot uefi or pvh")
    rom = "" if boots and not model.startswith("virtio") else ",romfile="
    return ["-device", f"{NICS[model]},netdev={netdev},mac={mac}{rom}{',bootindex=0' if boots else ''}"]


def sector_bytes(model: str) -> int:
    return 4096 if model.endswith("-4k") else 512


def disk_arguments(model: str, drive: str, serial: str) -> list[str]:
    """The disk and a controller of its own."""
    if model not in DISKS:
        raise ClusterError(f"--disk {model}: expected one of {', '.join(DISKS)}")
    sector, controller = sector_bytes(model), f"{drive}-hba"
    disk = f"drive={drive},serial={serial},write-cache=on,logical_block_size={sector},physical_block_size={sector}"
    virtio = "disable-legacy=off,disable-modern=on" if model.endswith("-legacy") else "disable-legacy=on"
    scsi_disk = f"scsi-hd,bus={controller}.0,{disk},{REPORT_ERRORS}"
    devices = {
        "virtio": [f"virtio-blk-pci,{virtio},{disk},{REPORT_ERRORS}"],
        "nvme": [f"nvme,{disk}"],
        "ahci": [f"ahci,id={controller}", f"ide-hd,bus={controller}.0,{disk},{REPORT_ERRORS}"],
        "virtio-scsi": [f"virtio-scsi-pci,{virtio},id={controller}", scsi_disk],
        "pvscsi": [f"pvscsi,id={controller}", scsi_disk],
        "mptsas1068": [f"mptsas1068,id={controller}", f"{scsi_disk},wwn=0x5000000000000001"],  # its SAS address
        "megasas-gen2": [f"megasas-gen2,id={controller}", scsi_disk],
    }
    return [word for device in devices[model.removesuffix("-4k").removesuffix("-legacy")] for word in ("-device", device)]
