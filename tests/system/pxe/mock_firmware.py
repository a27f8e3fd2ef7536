"""Takes a lease for each of COUNT machines, then has COUNT transfers of the image open at once. Usage: SERVER COUNT"""
import socket
import struct
import sys

DISCOVER, OFFER, REQUEST, ACK = 1, 2, 3, 5


def dhcp(udp, machine, kind, options=b""):
    """The address in the answer, which is of the kind that follows a successful request."""
    head = struct.pack("!4BIHH16x16s192x", 1, 1, 6, 0, machine, 0, 0x8000, b"\2\0\0\1" + machine.to_bytes(2))
    udp.sendto(head + bytes([99, 130, 83, 99, 53, 1, kind]) + options + b"\xff", ("255.255.255.255", 67))
    answer = udp.recv(1500)
    assert answer[4:8] == head[4:8] and answer[240:243] == bytes([53, 1, OFFER if kind == DISCOVER else ACK]), answer
    return answer[16:20]


def main(server, count):
    socket.setdefaulttimeout(120)
    udp, addresses = socket.socket(type=socket.SOCK_DGRAM), set()
    udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    udp.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
    udp.bind(("", 68))
    for machine in range(count):
        offered = dhcp(udp, machine, DISCOVER)
        addresses.add(dhcp(udp, machine, REQUEST, b"\x32\4" + offered + b"\x36\4" + socket.inet_aton(server)))
    print(len(addresses), "leases", flush=True)
    transfers = []
    for _ in range(count):
        tftp = socket.socket(type=socket.SOCK_DGRAM)
        tftp.sendto(b"\0\1shoal.img\0octet\0", (server, 69))
        transfers.append((tftp, tftp.recvfrom(1500)[1]))
    for tftp, source in transfers:
        tftp.sendto(b"\0\4\0\1", source)
        while tftp.recv(1500)[:4] != b"\0\3\0\2":  # the first block may have been repeated
            pass
    print(len(transfers), "transfers", flush=True)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
