"""Chooses the address that gets the forwarded ports.

It is the cluster address while that answers. Otherwise it is a node whose SSH server answers, so that an admin reaches a
cluster without a quorum, and it stays the same while it answers. A lease says nothing about that: management controllers
take leases too, and they also serve SSH and HTTPS."""
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from . import SSH_PORT

CONNECT_S = 2
TRIES = 2
BANNER_S = 10  # a node creates the host key at the first connection
AT_ONCE = 64


class Targets(NamedTuple):
    cluster_address: str  # empty: none is configured
    nodes: list[str]      # the addresses of the listed machines, in the order of preference


def listens(address: str) -> bool:
    """A node starts a process and logs a warning for each connection. So this resets the connection in place of the
    handshake's last packet, which Linux holds back when quick acknowledgements are off."""
    with socket.socket() as tcp:
        tcp.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
        tcp.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        tcp.settimeout(CONNECT_S)
        return tcp.connect_ex((address, SSH_PORT)) == 0


def is_shoal(address: str) -> bool:
    """Another machine may have taken over a node's address."""
    try:
        with socket.create_connection((address, SSH_PORT), BANNER_S) as tcp, tcp.makefile("rb") as stream:
            return b"Shoal" in stream.readline(255)
    except OSError:
        return False


def choose(current: str, targets: Targets) -> str:
    """An empty string means none."""
    shared, nodes = targets
    if shared and shared != current and listens(shared) and is_shoal(shared):
        return shared
    if current and current in (shared, *nodes) and any(listens(current) for _ in range(TRIES)):
        return current
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for start in range(0, len(nodes), AT_ONCE):
            some = nodes[start:start + AT_ONCE]
            for address, is_listening in zip(some, pool.map(listens, some)):
                if is_listening and is_shoal(address):
                    return address
    return ""
