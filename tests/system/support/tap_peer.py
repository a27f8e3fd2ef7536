"""The host's Linux as a guest's peer, through a TAP device with virtio's offloads, in a network namespace of its own."""
import contextlib
import fcntl
import os
import random
import socket
import struct
import subprocess
import sys
from pathlib import Path

import pytest
from limits import HANG_S
from shoalcluster import paths
from shoalcluster.node import die_with_parent

TUNSETIFF = 0x400454CA
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x0002, 0x1000, 0x4000
ADDRESSES = ("10.0.0.2", "fe80::2")
PORT = 5000
DATA = random.Random(1).randbytes(3_000_001)


def make_namespace() -> None:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", b"tap0", IFF_TAP | IFF_NO_PI | IFF_VNET_HDR))
    script = f"link set tap0 up\naddress add {ADDRESSES[0]}/24 dev tap0\naddress add {ADDRESSES[1]}/64 dev tap0 nodad\n"
    subprocess.run(["ip", "-batch", "-"], input=script, text=True, check=True)
    listener = socket.create_server(("::", PORT), family=socket.AF_INET6, dualstack_ipv6=True)
    socket.send_fds(socket.socket(fileno=0), [b"."], [tap, listener.fileno(), os.open("/proc/net/dev", os.O_RDONLY)])


def open_namespace() -> list[int]:
    here, there = socket.socketpair()
    with here, there:
        if not os.access("/dev/net/tun", os.W_OK) or subprocess.run(["unshare", "--net", "--map-root-user", "true"]).returncode:
            pytest.skip("needs a network namespace and /dev/net/tun")
        subprocess.run(["unshare", "--net", "--map-root-user", sys.executable, __file__], stdin=there.fileno(), check=True,
                       env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})
        return socket.recv_fds(here, 1, 3)[1]


def mean_frame_bytes(logs: Path, device: str, conf: str = "") -> tuple[float, float]:
    """A guest fetches DATA and sends it back, over IPv4 and IPv6. Returns the mean size of its sent and its received frames."""
    build = Path(paths.build_folder())
    tap, listening, counters = open_namespace()
    # The script must not end: the guest would power off while its last bytes are still queued.
    script = "".join(f"tcp_mirror {a} {PORT}; " for a in ADDRESSES) + "while sleep 60; do true; done"
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, tap)
        listener, statistics = stack.enter_context(socket.socket(fileno=listening)), stack.enter_context(open(counters))
        qemu = stack.enter_context(subprocess.Popen(
            ["qemu-system-x86_64", "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", "256", "-nodefaults",
             "-display", "none", "-serial", f"file:{logs}/console.log",
             "-kernel", build / "kernel.elf", "-initrd", build / "testing/shoal.img",
             "-fw_cfg", f"name=opt/shoal/conf,string=disk = none\naddress = 10.0.0.1/24\n{conf}\nrun = {script}",
             "-netdev", f"tap,id=net,fd={tap}", "-device", f"{device},netdev=net,romfile="],
            pass_fds=[tap], preexec_fn=die_with_parent))
        stack.callback(qemu.kill)
        listener.settimeout(HANG_S)
        for _ in ADDRESSES:
            with listener.accept()[0] as connection, connection.makefile("rb") as stream:
                connection.settimeout(HANG_S)
                connection.sendall(DATA)
                connection.shutdown(socket.SHUT_WR)
                assert stream.read() == DATA
        counts = [int(word) for word in statistics.read().split("tap0:")[1].split()[:10]]
        return counts[0] / counts[1], counts[8] / counts[9]


if __name__ == "__main__":
    make_namespace()
