"""A cable between two guests that carries virtio's offloads: two bridged TAP devices in a network namespace of their own."""
import contextlib
import fcntl
import os
import socket
import struct
import subprocess
import sys

TUNSETIFF = 0x400454CA
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x0002, 0x1000, 0x4000
NAMES = ("tap0", "tap1")


class Taps(contextlib.ExitStack):
    """The guests get `plugs`. The namespace lasts as long as those are open."""

    def __init__(self) -> None:
        super().__init__()
        here, there = socket.socketpair()
        with here, there:
            made = subprocess.run(["unshare", "--net", "--map-root-user", sys.executable, __file__], stdin=there.fileno(),
                                  capture_output=True, text=True)
            if made.returncode:
                raise RuntimeError(f"no network namespace with TAP devices: {made.stderr}")
            self.plugs = [self.enter_context(open(fd, "rb", 0)) for fd in socket.recv_fds(here, 1, len(NAMES))[1]]


def make_devices() -> None:
    devices = [os.open("/dev/net/tun", os.O_RDWR) for _ in NAMES]
    subprocess.run(["ip", "link", "add", "name", "cable", "up", "type", "bridge"], check=True)
    for name, device in zip(NAMES, devices):
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI | IFF_VNET_HDR))
        subprocess.run(["ip", "link", "set", name, "up", "master", "cable"], check=True)
    socket.send_fds(socket.socket(fileno=0), [b"."], devices)


if __name__ == "__main__":
    make_devices()
