"""A host on a cluster's switch that keeps asking for one address, and notes which nodes answer."""
import contextlib
import os
import socket
import struct
import threading
import time
from typing import NamedTuple

from shoalcluster import packets, qemu
from shoalcluster.client import Cluster
from shoalcluster.gateway import ARP

PORT, MAC, ADDRESS = 200, packets.mac_bytes("02:00:00:00:00:c8"), packets.ip_bytes("10.0.0.200")
REQUEST, REPLY = 1, 2
TCP = struct.Struct(">HHIIBBHHH")
PROTOCOL_TCP, SYN, RST, ACK, SSH_PORT = 6, 2, 4, 16, 22
INTERVAL_S = 0.05


class Answer(NamedTuple):
    time: float  # of time.monotonic
    node: int
    kind: str  # "announcement", "arp", "ssh" for an accepted SYN, or "other"


class Neighbour:
    """It asks by ARP, and sends a SYN to each node's MAC address, as a client with an outdated ARP entry would."""

    def __init__(self, cluster: Cluster, address: str, nodes: range) -> None:
        self.address, self.nodes = packets.ip_bytes(address), {packets.mac_bytes(qemu.mac_of(node)): node for node in nodes}
        self.answers: list[Answer] = []
        self.asks = True
        self.claims = False  # it uses the address itself
        path = os.path.join(cluster.folder, "neighbour")
        cluster.switch("add_port", number=PORT, path=path)
        self.wire, self.lock = socket.socket(socket.AF_UNIX), threading.Lock()
        self.wire.connect(path)
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self._ask, self._listen)]
        for thread in self.threads:
            thread.start()

    def close(self) -> None:
        self.wire.shutdown(socket.SHUT_RDWR)
        for thread in self.threads:
            thread.join()
        self.wire.close()

    def _send(self, to: bytes, ethertype: int, payload: bytes) -> None:
        frame = packets.ethernet(to, MAC, ethertype, payload)
        with self.lock:
            self.wire.sendall(struct.pack(">I", len(frame)) + frame)

    def _send_arp(self, to: bytes, operation: int, sender: bytes, target: bytes) -> None:
        self._send(to, packets.ETHERTYPE_ARP, ARP.pack(1, packets.ETHERTYPE_IPV4, 6, 4, operation, MAC, sender, to, target))

    def _send_tcp(self, to: bytes, port: int, sequence: int, flags: int) -> None:
        def header(checksum: int) -> bytes:
            return TCP.pack(port, SSH_PORT, sequence, 0, TCP.size // 4 << 4, flags, 1000, checksum, 0)
        checksum = packets.checksum(ADDRESS + self.address + struct.pack(">HH", PROTOCOL_TCP, TCP.size) + header(0))
        self._send(to, packets.ETHERTYPE_IPV4, packets.ipv4(ADDRESS, self.address, PROTOCOL_TCP, header(checksum)))

    def _ask(self) -> None:
        port = 0
        with contextlib.suppress(OSError):
            while self.wire.send(b"") == 0:  # it raises after close()
                time.sleep(INTERVAL_S)
                if not self.asks:
                    continue
                port = port % 60000 + 1
                self._send_arp(packets.BROADCAST_MAC, REQUEST, ADDRESS, self.address)
                for mac in self.nodes:
                    self._send_tcp(mac, port, 0, SYN)

    def _take_arp(self, payload: bytes) -> str:
        *_, operation, mac, sender, _, target = ARP.unpack_from(payload)
        if operation == REQUEST and (target == ADDRESS or (target == self.address and self.claims)):
            self._send_arp(mac, REPLY, target, sender)
        if sender != self.address:
            return ""
        return "announcement" if target == sender else "arp"

    def _take_ipv4(self, mac: bytes, payload: bytes) -> str:
        packet = packets.Ipv4Packet(payload)
        if not packet.valid or packet.source != self.address:
            return ""
        if packet.protocol != PROTOCOL_TCP or packet.destination != ADDRESS:
            return "other"
        _, port, _, acknowledged, _, flags, *_ = TCP.unpack_from(packet.payload)
        if flags != SYN | ACK:
            return "other"
        self._send_tcp(mac, port, acknowledged, RST)  # so that no SSH server starts
        return "ssh"

    def _listen(self) -> None:
        with contextlib.suppress(OSError), self.wire.makefile("rb") as stream:
            while len(head := stream.read(4)) == 4:
                frame = stream.read(int.from_bytes(head))
                mac, ethertype, kind = frame[6:12], int.from_bytes(frame[12:14]), ""
                if ethertype == packets.ETHERTYPE_ARP:
                    kind = self._take_arp(frame[14:])
                elif ethertype == packets.ETHERTYPE_IPV4:
                    kind = self._take_ipv4(mac, frame[14:])
                if kind:
                    self.answers.append(Answer(time.monotonic(), self.nodes[mac], kind))

    def next_holder(self, cluster: Cluster, other_than: int = 0) -> Answer:
        """Waits until a node accepts a connection, from now on."""
        start = len(self.answers)

        def look() -> Answer | None:
            return next((a for a in self.answers[start:] if a.kind == "ssh" and a.node != other_than), None)
        found: Answer = cluster.wait_until(look, "a node answers for the cluster address", pause_s=INTERVAL_S)
        return found
