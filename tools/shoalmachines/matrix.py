"""The machines that are tested, and the checks that each must pass as a cluster of two."""
import concurrent.futures
import dataclasses
import re
from typing import Any

from shoalcluster.client import Cluster
from shoalcluster.qemu import COUNT_INSTRUCTIONS

HANG_S = 300.0
NODES = (1, 2)
RESTRICTIONS: dict[str, list[tuple[int, str]]] = {
    "default": [], "MSI": [(0, "restrict = nomsix")], "INTx": [(0, "restrict = nomsix, nomsi")]}
IOMMU = ["-device", "intel-iommu", "-global", "virtio-device.iommu_platform=on"]
DRIVERS = {"virtio": "virtio_net0", "virtio-legacy": "virtio_net0", "e1000": "e1000-0", "vmxnet3": "vmxnet3-0"}
LINUX_DRIVERS = {"e1000": "linux_e1000-0", "e1000e": "linux_e1000e0", "igb": "linux_igb0", "vmxnet3": "linux_vmxnet3-0",
                 "rtl8139": "linux_8139cp0", "nvme": "linux_nvme0", "mptsas1068": "linux_mptsas0",
                 "megasas_gen2": "linux_megaraid_sas0"}
PREFER_LINUX = [(0, "nic_driver = linux"), (0, "disk_driver = linux")]
COUNTING = [word.removesuffix(",sleep=off") for word in COUNT_INSTRUCTIONS]  # two nodes must both idle in real time


@dataclasses.dataclass(frozen=True)
class Machine:
    nic: str
    disk: str
    interrupts: str = "default"
    chipset: str = "q35"
    boot: str = "pvh"
    iommu: bool = False
    cpus: int = 1
    linux: bool = False  # needs an image that was built with LINUX=1
    counted: bool = False  # an instruction takes a nanosecond

    def __str__(self) -> str:
        return "-".join([self.nic, self.disk, self.interrupts, self.chipset, self.boot] + ["vtd"] * self.iommu +
                        ["linux"] * self.linux)

    def nic_driver(self) -> str:
        if self.linux:
            return LINUX_DRIVERS[self.nic]
        return DRIVERS.get(self.nic, self.nic + "0")

    def disk_driver(self) -> str:
        family = self.disk.removesuffix("-4k").removesuffix("-legacy").replace("-", "_")
        if self.linux and family in LINUX_DRIVERS:
            return LINUX_DRIVERS[family]
        return "virtio_blk0" if family == "virtio" else family + "0"

    def settings(self) -> dict[str, Any]:
        own = {"machine": self.chipset, "extra": IOMMU * self.iommu + COUNTING * self.counted}
        return {"nodes": len(NODES), "nic": self.nic, "disk_model": self.disk, "boot": self.boot, "smp": str(self.cpus),
                "conf": RESTRICTIONS[self.interrupts] + PREFER_LINUX * self.linux,
                "node_settings": {str(node): own for node in NODES}}


QUICK = [Machine("e1000e", "nvme-4k", iommu=True), Machine("vmxnet3", "ahci"), Machine("e1000", "virtio-scsi", "INTx")]
MATRIX = QUICK + [
    Machine("e1000e", "nvme-4k", "MSI", iommu=True),
    Machine("igb", "nvme"),
    Machine("igb", "ahci", "MSI", iommu=True),
    Machine("virtio", "virtio-4k", iommu=True),
    Machine("virtio", "virtio", "INTx"),
    Machine("e1000e", "virtio-scsi-4k", "MSI", cpus=2),
    Machine("e1000e", "ahci", "INTx", chipset="pc"),
    Machine("vmxnet3", "nvme", "INTx"),
    Machine("e1000", "nvme", boot="uefi"),
    Machine("virtio-legacy", "virtio-legacy", chipset="pc"),
    Machine("virtio-legacy", "virtio-scsi-legacy", "INTx"),
    Machine("vmxnet3", "pvscsi"),
    Machine("e1000", "pvscsi", "INTx", chipset="pc"),
]


def say(cluster: Cluster, node: int, command: str) -> str:
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == 0, (command, result.text)
    return str(result.text)


def until(cluster: Cluster, node: int, command: str, pattern: str) -> None:
    cluster.wait_until(lambda: re.search(pattern, cluster.exec(node, command, limit=HANG_S).text, re.M),
                       f"`{command}` shows {pattern}", HANG_S)


def transfer(cluster: Cluster, mib: int, meanwhile: str = "true") -> int:
    """Sends over TCP from node 2 to node 1 and compares the hashes. Returns KiB/s."""
    def send() -> str:
        assert not receiver.done(), receiver.result()
        result = cluster.exec(2, f"{meanwhile} & blast 10.0.0.1 5000 {mib} && wait", limit=HANG_S)
        connected = "blast: 10.0.0.1:" not in result.text  # node 1 may not listen yet, or the driver may be restarting
        assert result.status == 0 or not connected, result.text
        return str(result.text) if connected else ""

    with concurrent.futures.ThreadPoolExecutor() as pool:
        receiver = pool.submit(say, cluster, 1, "blast -l 5000")
        reports = cluster.wait_until(send, "node 1 listens", HANG_S), receiver.result()
    sent, received = (re.search(rf" {mib << 20} bytes, sha256 (\w+), (\d+) KiB/s", report) for report in reports)
    assert sent and received and sent[1] == received[1], reports
    return int(received[2])


def check_nic_survives_a_kill(cluster: Cluster, machine: Machine) -> None:
    driver = machine.nic_driver()
    transfer(cluster, 4, f"sh -c 'ping 10.0.0.1 1; service stop {driver}'")
    until(cluster, 2, "service", rf"^{driver} +running +[\d.]+ +[1-9]")
    assert re.search(r"^net +running +[\d.]+ +0 ", say(cluster, 2, "service"), re.M)


def check_disk_survives_a_kill(cluster: Cluster, machine: Machine) -> None:
    """Both nodes vote, so no write is acknowledged without this disk."""
    driver = machine.disk_driver()
    cluster.exec(1, f"sh -c '{'put load x; ' * 6}' & put load y; service stop {driver}; wait", limit=HANG_S)
    until(cluster, 1, "put after kill && echo stored", "stored")
    until(cluster, 1, "service", rf"^{driver} +running +[\d.]+ +1 ")


def check_power_cut(cluster: Cluster) -> None:
    """The disks drop every write that was not flushed."""
    until(cluster, 1, "put last words && echo stored", "stored")
    for node in NODES:
        cluster.disk("fate", node, fate="dropped")
        cluster.kill(node)
    for node in NODES:
        cluster.restart(node)
    cluster.wait_quorum(NODES, HANG_S)
    until(cluster, 2, "get after; get last", r"^kill\nwords$")


def check(cluster: Cluster, machine: Machine) -> None:
    cluster.wait_quorum(NODES, HANG_S)
    assert ("DMA protected" in say(cluster, 1, "status")) == machine.iommu
    check_nic_survives_a_kill(cluster, machine)
    check_disk_survives_a_kill(cluster, machine)
    log = say(cluster, 1, "log")
    if machine.linux and machine.nic == "vmxnet3":  # it issues a command before it gives the device its tables' address
        log = log.replace("iommu: blocked a DMA read at 0 ", "")
    assert not re.search("iommu: blocked|it is polled|resetting the device", log), log
    check_power_cut(cluster)
