"""What stands in the keeper where the switch and the disk process are otherwise, when QEMU's own disks and network are wanted:
faster, and as other systems in QEMU have them; nothing can be harmed on purpose."""
import os
import socket

from .paths import ClusterError

GROUP = "230.0.0.2"


def refuse(what):
    raise ClusterError(f"this needs the runner's {what}, which `up --direct` does not use: start the cluster without --direct")


def check(settings):
    """Says what cannot be had together before anything is started."""
    if settings.get("mtu") is not None and not 1280 <= settings["mtu"] <= 9000:
        raise ClusterError(f"--mtu {settings['mtu']}: expected 1280 to 9000")
    if not settings["direct"]:
        return
    if settings.get("mtu"):
        raise ClusterError("--direct has no switch to apply --mtu: use --conf 'mtu = BYTES'")
    if settings["boot"] == "pxe":
        raise ClusterError("--direct cannot boot over the network: use --boot uefi or pvh")
    if settings.get("ntp_offset_s") is not None:
        raise ClusterError("--direct has no NTP server: omit --ntp")
    if settings["capture"]:
        raise ClusterError("--direct cannot --capture frames: omit one of the two")


class Network:
    """QEMU's multicast network, on a port that no other cluster of this machine has while this process lives."""
    process = None

    async def start(self, _settings):
        self.reserved = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.reserved.bind(("127.0.0.1", 0))

    def group(self):
        return f"{GROUP}:{self.reserved.getsockname()[1]}"

    async def command(self, **_):
        return {"links": []}


class Disks:
    """Plain files. At a power cut the host keeps what the machine had written."""
    process = None

    async def start(self, settings):
        self.files = {disk["number"]: (disk["path"], disk["size"]) for disk in settings["disks"]}
        for number, (path, _) in self.files.items():
            if not os.path.exists(path):
                self.blank(number)

    def blank(self, number):
        path, size = self.files[number]
        with open(path, "wb") as stream:
            stream.truncate(size)

    def path(self, number):
        return self.files[number][0]

    async def command(self, op, disk=None, **spec):
        if op == "add":
            self.files[spec["number"]] = (spec["path"], spec["size"])
            self.blank(spec["number"])
        if op == "blank":
            self.blank(disk)
        return {"words": []}
