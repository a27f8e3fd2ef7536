"""Prints the address of a DHCP server that makes an offer on an interface. Takes no lease. Runs alone, as root."""
import os
import select
import socket
import struct
import sys
import time

ATTEMPTS = 3
WAIT_S = 2.0  # a server may ping the address for three seconds before its first offer
SERVER_PORT, CLIENT_PORT = 67, 68
BROADCAST_FLAG = 0x8000
DISCOVER_OPTIONS = bytes([99, 130, 83, 99, 53, 1, 1, 255])


def hardware_address(interface: str) -> bytes:
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as link:
        link.bind((interface, 0))
        return bytes(link.getsockname()[4])


def probe(interface: str) -> str:
    transaction = os.urandom(4)
    discover = struct.pack("!BBBx4s2xH16x16s192x64s", 1, 1, 6, transaction, BROADCAST_FLAG, hardware_address(interface),
                           DISCOVER_OPTIONS)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, interface.encode())
        udp.bind(("", CLIENT_PORT))
        for _ in range(ATTEMPTS):
            udp.sendto(discover, ("<broadcast>", SERVER_PORT))
            deadline = time.monotonic() + WAIT_S
            while (left := deadline - time.monotonic()) > 0 and select.select([udp], [], [], left)[0]:
                reply, (sender, _) = udp.recvfrom(2048)
                if reply[4:8] == transaction and any(reply[16:20]):
                    return str(sender)
    return ""


if __name__ == "__main__":
    try:
        print(probe(sys.argv[1]))
    except OSError as error:
        sys.exit(f"DHCP probe: {error}")
