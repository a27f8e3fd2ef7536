"""One node behind a simulated router that offers DNS and an IPv6 prefix, and sees the node's broadcasts."""
import contextlib
import ipaddress
import re
import socket
import struct
import subprocess
import time

import pytest
from shoalcluster.node import die_with_parent
from limits import HANG_S
from shoalcluster import packets
from shoalcluster.gateway import GATEWAY_MAC, Gateway

from sdk_build import BUILD

A, AAAA = 1, 28
SERVER_FAILURE, NO_SUCH_NAME = 2, 3
RECORDS = {("both", A): "192.0.2.1", ("both", AAAA): "2001:db8::1", ("four", A): "192.0.2.4", ("six", AAAA): "2001:db8::6"}
# A semicolon would end the setting, so printf makes lines.
SCRIPT = ["until ifconfig | grep -q '^address *10.0.0.1'", "do sleep 0.1", "done", "network_probe",
          *(f"network_probe {name}.test" for name in ("both", "four", "six")),
          "network_probe broken.test", "network_probe -4 silent.test 1", "network_probe -4 slow.test 48",
          "until ifconfig | grep 2001:db8:5:", "do sleep 0.1", "done"]


class Router(Gateway):
    def __init__(self):
        super().__init__({"address": "10.0.0.254", "netmask": "255.255.255.0", "pool": "10.0.0.1", "hosts": {}})
        self.discarded, self.delayed, self.listened_to = [], set(), set()
        encode = self.dhcp.encode
        self.dhcp.encode = lambda *arguments: encode(*arguments)[:-1] + bytes([6, 4]) + self.address + b"\xff"

    def frame(self, raw, now):
        if raw[12:14] == b"\x86\xdd" and raw[20] == 0 and raw[62] == 131:  # an MLD report behind its hop-by-hop header
            self.listened_to.add(raw[70:86])
        return super().frame(raw, now)

    def datagram(self, mac, packet, datagram, now):
        if datagram.port == 9:
            self.discarded.append(datagram.data)
        if datagram.port != 53:
            return super().datagram(mac, packet, datagram, now)
        query = datagram.data
        kind, = struct.unpack(">H", query[-4:-2])
        name = query[13:13 + query[12]].decode()
        if name == "silent" or packet.destination != self.address:
            return []
        if name.startswith("slow") and name not in self.delayed:  # only the repetition is answered, so lookups pile up
            self.delayed.add(name)
            return []
        address = "192.0.2.9" if name.startswith("slow") else RECORDS.get((name, kind))
        code = SERVER_FAILURE if name == "broken" else NO_SUCH_NAME if name == "missing" else 0
        answer = query[:2] + struct.pack(">5H", 0x8180 | code, 1, bool(address), 0, 0) + query[12:]
        if address:
            raw = ipaddress.ip_address(address).packed
            answer += struct.pack(">HHHIH", 0xc00c, kind, 1, 60, len(raw)) + raw
        return [self.ip_frame(mac, packets.udp(self.address, 53, packet.source, datagram.source_port, answer))]


def advertisement():
    source, everyone, prefix = (ipaddress.ip_address(text).packed for text in ("fe80::fe", "ff02::1", "2001:db8:5::"))
    body = struct.pack(">BBHBBHII", 134, 0, 0, 64, 0, 1800, 0, 0) + struct.pack(">BBBBII4x", 3, 4, 64, 0xc0, 3600, 3600) + prefix
    check = packets.checksum(source + everyone + struct.pack(">II", len(body), 58) + body)
    header = struct.pack(">IHBB", 6 << 28, len(body), 58, 255) + source + everyone
    return packets.ethernet(b"\x33\x33\0\0\0\1", GATEWAY_MAC, 0x86dd, header + body[:2] + struct.pack(">H", check) + body[4:])


def serve(router, wire):
    """QEMU puts a length before each frame. Every frame from the node is also answered with an advertisement."""
    frames = wire.makefile("rb")
    deadline = time.monotonic() + HANG_S
    while time.monotonic() < deadline and len(length := frames.read(4)) == 4:
        raw = frames.read(int.from_bytes(length, "big"))
        for frame in [*router.frame(raw, time.monotonic()), advertisement()]:
            wire.sendall(len(frame).to_bytes(4, "big") + frame)


def run(folder, script, settings=""):
    router, log = Router(), folder / "console"
    command = 'printf "' + r"\n".join(script) + '" | sh'
    wire, far_end = socket.socketpair()
    wire.settimeout(HANG_S)
    qemu = subprocess.Popen(
        ["qemu-system-x86_64", "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", "128", "-nodefaults", "-display", "none",
         "-serial", f"file:{log}", "-no-reboot", "-device", "isa-debug-exit,iobase=0xf4,iosize=4",
         "-netdev", f"socket,id=wire,fd={far_end.fileno()}", "-device", "virtio-net-pci,disable-legacy=on,netdev=wire,romfile=",
         "-kernel", BUILD / "kernel.elf", "-initrd", BUILD / "testing/shoal.img",
         "-append", f"panic=exit;disk=none;{settings}run={command}"], pass_fds=[far_end.fileno()], preexec_fn=die_with_parent)
    far_end.close()
    with wire, contextlib.suppress(ConnectionError, TimeoutError):
        serve(router, wire)
    qemu.kill()
    qemu.wait()
    return router, log.read_text(errors="replace")


@pytest.fixture(scope="module")
def session(tmp_path_factory):
    return run(tmp_path_factory.mktemp("router"), SCRIPT)


def test_lookups_in_each_family(session):
    found = dict(re.findall(r"^((?:both|four|six)\.test \w+): (.*?)\r?$", session[1], re.M))
    assert found == {
        "both.test any": "192.0.2.1", "both.test ipv4": "192.0.2.1", "both.test ipv6": "2001:db8::1",
        "both.test mapped": "2001:db8::1",
        "four.test any": "192.0.2.4", "four.test ipv4": "192.0.2.4", "four.test ipv6": "none",
        "four.test mapped": "::ffff:192.0.2.4",
        "six.test any": "2001:db8::6", "six.test ipv4": "none", "six.test ipv6": "2001:db8::6", "six.test mapped": "2001:db8::6"}


def test_an_address_from_a_router_advertisement(session):
    assert re.search(r"^ipv6 +2001:db8:5:", session[1], re.M), session[1]


def test_only_programs_of_release_0_1_broadcast_without_the_option(session):
    assert session[0].discarded == [b"old", b"new"]


def test_a_server_that_fails_or_is_silent_is_a_temporary_failure(session):
    assert re.findall(r"^broken.test \w+: (.*?)\r?$", session[1], re.M) == ["again"] * 4
    assert re.search(r"^silent.test ipv4: again", session[1], re.M)


def test_more_lookups_at_once_than_the_resolver_has_in_flight(session):
    assert len(set(re.findall(r"^(slow\d*)\.test ipv4: 192.0.2.9", session[1], re.M))) == 48


def test_the_node_reports_its_solicited_node_group(session):
    address = ipaddress.ip_address(re.search(r"^ipv6 +(2001:db8:5:\S+)", session[1], re.M)[1]).packed
    assert session[0].listened_to == {ipaddress.ip_address("ff02::1:ff00:0").packed[:13] + address[13:]}


@pytest.mark.parametrize("address", ["10.0.0.1/24", "dhcp"])
def test_configured_servers_of_which_the_second_is_down(tmp_path, address):
    script = [*SCRIPT[:3], "network_probe -4 four.test 1", "network_probe -4 missing.test 1", "ifconfig",
              "network_probe -4 four 1"]
    _, text = run(tmp_path, script, f"address={address};dns=10.0.0.254, 10.0.0.253;dns_search=example, test;")
    assert "four ipv4: 192.0.2.4" in text
    assert "four.test ipv4: 192.0.2.4" in text and "missing.test ipv4: none" in text
    assert re.findall(r"^dns +(\S+)", text, re.M) == ["10.0.0.254", "10.0.0.253"]
