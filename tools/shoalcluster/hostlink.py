"""TCP connections from the host into a cluster, without root.

A QEMU process without a machine joins its user-mode network stack to the cluster's network, as 10.0.0.253. It listens on
loopback only, and `restrict=on` keeps the nodes from opening connections to anything. It starts with the first forward.
With `up --outbound` it starts at once and is the nodes' router; its own address then stands for the host's loopback.
"""
import asyncio
import os
import re
import socket
import struct
from collections.abc import Awaitable, Callable

from . import packets, qemu
from .node import die_with_parent
from .paths import ClusterError
from .qmp import Qmp, QmpError

HOST_ADDRESS, DNS_ADDRESS = "10.0.0.253", "10.0.0.252"
USER_NETWORK = f"user,id=host,ipv6=off,net=10.0.0.0/24,host={HOST_ADDRESS},dns={DNS_ADDRESS}"
FORWARD_ROW = re.compile(r"HOST_FORWARD\]\s+\d+\s+127\.0\.0\.1\s+(\d+)\s+(\S+)\s+(\d+)")


class HostLink:
    """`plug` makes the cluster's network listen on the Unix socket that it is given."""

    def __init__(self, folder: str, plug: Callable[[str], Awaitable[object]], outbound: bool) -> None:
        self.path, self.plug, self.outbound = os.path.join(folder, "host"), plug, outbound
        self.process: asyncio.subprocess.Process | None = None
        self.lock = asyncio.Lock()

    async def start(self) -> None:
        if os.path.exists(self.path):
            os.unlink(self.path)
        await self.plug(self.path)
        self.process = await asyncio.create_subprocess_exec(
            qemu.QEMU, "-name", "shoal-host-link", "-machine", "none", "-nodefaults", "-no-user-config", "-display", "none",
            "-qmp", "stdio", "-netdev", USER_NETWORK + ("" if self.outbound else ",restrict=on"),
            "-netdev", f"stream,id=cluster,server=off,addr.type=unix,addr.path={self.path}",
            "-netdev", "hubport,id=a,hubid=0,netdev=host", "-netdev", "hubport,id=b,hubid=0,netdev=cluster",
            stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE, preexec_fn=die_with_parent, start_new_session=True)
        assert self.process.stdin
        self.process.stdin.write(b'{"execute": "qmp_capabilities"}\n')  # before any command; Qmp waits for the greeting
        self.qmp = Qmp(self.process.stdout, self.process.stdin, lambda *_: None)
        self.reading = asyncio.create_task(self.qmp.run())

    async def monitor(self, line: str) -> str:
        try:
            if self.reading.done():
                raise QmpError("its QEMU process has ended")
            return str(await self.qmp.command("human-monitor-command", **{"command-line": line}))
        except QmpError as error:
            raise ClusterError(f"the link to the host failed: {error}") from error

    async def find(self, address: str, port: int, local_port: int) -> int:
        """The local port of a matching forward, or 0."""
        rows = FORWARD_ROW.findall(await self.monitor("info usernet"))
        ports = [int(local) for local, *target in rows if target == [address, str(port)]]
        return next((found for found in ports if local_port in (0, found)), 0)

    async def forward(self, node: int, port: int, local_port: int) -> int:
        """The loopback port that leads to a node's TCP port. With local_port 0, any free one."""
        if not 0 < port < 65536 or not 0 <= local_port < 65536:
            raise ClusterError("a port is a number from 1 to 65535")
        address = qemu.address_of(node)
        async with self.lock:
            if not self.process:
                await self.start()
            if found := await self.find(address, port, local_port):
                return found
            if await self.monitor(f"hostfwd_add host tcp:127.0.0.1:{local_port}-{address}:{port}"):
                raise ClusterError(f"cannot listen on 127.0.0.1:{local_port}: the port is in use or needs root")
            return await self.find(address, port, local_port)


async def plug_into_multicast(path: str, group: str) -> None:
    """Relays frames between the Unix socket and the loopback multicast network of a cluster started with --direct."""
    address, _, port = group.partition(":")
    loopback = socket.inet_aton("127.0.0.1")
    network = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    network.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    network.bind((address, int(port)))
    network.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(address) + loopback)
    network.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, loopback)

    def to_host(writer: asyncio.StreamWriter) -> None:
        frame = network.recv(packets.FRAME_BYTES_MAX)
        if packets.is_for_host(frame):
            writer.write(struct.pack(">I", len(frame)) + frame)

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        asyncio.get_running_loop().add_reader(network, to_host, writer)
        try:
            while True:
                length, = struct.unpack(">I", await reader.readexactly(4))
                network.sendto(await reader.readexactly(length), (address, int(port)))
        except (asyncio.IncompleteReadError, ConnectionError):
            asyncio.get_running_loop().remove_reader(network)

    await asyncio.start_unix_server(relay, path)
