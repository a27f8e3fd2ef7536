"""A rack whose boot host has an uplink to another network. Each host is a network namespace."""
import contextlib
import json
import os
import platform
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path

from limits import HANG_S
from namespaces import socket_in
from rack import Rack
from shoalcluster import paths

INSIDE, UPLINK, OUTSIDE = "192.0.2.65", "198.51.100.2", "198.51.100.1"  # the boot host's two, and the site's server
SHOAL = "SSH-2.0-OpenSSH_compatible Shoal"
WITH_RESOLVER = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"']
DNSMASQ = ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-hosts", "--no-resolv", "--bind-interfaces"]


def until(condition):
    deadline = time.monotonic() + HANG_S
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return result


def chronyd():
    """Unpacked, because installing it would replace this machine's time daemon."""
    suite = platform.freedesktop_os_release()["VERSION_CODENAME"]
    subprocess.run(["tools/build/fetch.sh", "chrony", suite, "chrony"], cwd=paths.TOP, check=True)
    return f"{paths.TOP}/build/third_party/chrony/root/usr/sbin/chronyd"


class Host:
    def __init__(self, rack, namespace):
        self.rack, self.namespace, self.listeners, self.accepted = rack, namespace, [], 0

    def shell(self, script):
        return subprocess.check_output([*self.rack.inside(self.namespace), "sh", "-ec", script], text=True)

    def run(self, name, command):
        return self.rack.run(name, command, self.namespace)

    def socket(self, kind=socket.SOCK_STREAM):
        return socket_in(self.namespace, kind)

    def listen(self, port, greeting):
        """Sends the greeting with the client's address and port, and then echoes."""
        def talk(connection, client):
            with connection, contextlib.suppress(OSError):
                connection.sendall(f"{greeting} {client[0]} {client[1]}\n".encode())
                while data := connection.recv(100):
                    connection.sendall(data)

        def accept():
            with listener, contextlib.suppress(OSError):
                while True:
                    threading.Thread(target=talk, args=listener.accept(), daemon=True).start()
                    self.accepted += 1

        listener = self.socket()
        listener.bind(("", port))
        listener.listen()
        self.listeners.append(listener)
        threading.Thread(target=accept, daemon=True).start()

    def stop_listening(self):
        while self.listeners:
            self.listeners.pop().shutdown(socket.SHUT_RDWR)

    def call(self, address, port, source_port=0):
        """The greeting, or "refused", or an empty string after a second of silence."""
        with self.socket() as tcp:
            tcp.bind(("", source_port))
            tcp.settimeout(1)
            try:
                tcp.connect((address, port))
            except ConnectionRefusedError:
                return "refused"
            except OSError:
                return ""
            tcp.settimeout(HANG_S)
            return tcp.recv(100).decode()

    def ask(self, address, port, request):
        with self.socket(socket.SOCK_DGRAM) as udp:
            udp.settimeout(HANG_S)
            udp.connect((address, port))
            udp.send(request)
            return udp.recv(512)

    def resolve(self, name):
        """The address that the boot host's DNS gives, or None."""
        question = b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0\0\1\0\1"
        answer = self.ask(INSIDE, 53, struct.pack("!6H", 1, 0x100, 1, 0, 0, 0) + question)
        return socket.inet_ntoa(answer[-4:]) if answer[7] else None

    def ask_for_lease(self, *wanted):
        """The options of a DHCP offer."""
        discover = struct.pack("!BBBxI2xH16x16s192x", 1, 1, 6, 1, 0x8000, b"\2\0\0\0\1\1")
        with self.socket(socket.SOCK_DGRAM) as udp:
            udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            udp.settimeout(HANG_S)
            udp.bind(("", 68))
            udp.sendto(discover + bytes([99, 130, 83, 99, 53, 1, 1, 57, 2, 5, 0, 55, len(wanted), *wanted, 255]),
                       ("<broadcast>", 67))
            rest, options = udp.recv(1500)[len(discover) + 4:], {}
        while rest[0] != 255:
            options[rest[0]], rest = rest[2:2 + rest[1]], rest[2 + rest[1]:]
        return options

    def ask_time(self):
        """The leap indicator and the stratum of the boot host's NTP answer."""
        answer = self.ask(INSIDE, 123, b"\x23" + bytes(46) + b"\1")
        return answer[0] >> 6, answer[1]


class Site(Rack):
    def __init__(self, folder):
        super().__init__(folder)
        self.hosts = []
        self.boot_host, self.outside = self.host(self.namespace), self.host(self.new_namespace())
        self.boot_host.shell("echo 0 >/proc/sys/net/ipv4/ip_forward")  # a new namespace inherits this machine's setting
        self.plug_uplink()
        self.outside.listen(80, "site")
        names = "mirror.site.test,nfs.site.test,smtp.site.test"
        self.outside.run("site-dns", [*DNSMASQ, f"--host-record={names},{OUTSIDE}", "--local=/test/"]).expect("started")
        self.resolver = folder / "resolv.conf"
        self.resolver.write_text(f"nameserver {OUTSIDE}\nsearch site.test\n")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", folder / "clock_state.so", Path(__file__).with_name("clock_state.c")],
                       check=True)
        self.set_clock_state(error_us=1000)

    def host(self, namespace):
        self.hosts.append(Host(self, namespace))
        return self.hosts[-1]

    def plug_uplink(self):
        self.boot_host.shell(f"ip link add wan type veth peer name eth0 netns {self.outside.namespace};"
                             f"ip addr add {UPLINK}/24 dev wan; ip link set wan up")
        self.outside.shell(f"ip addr add {OUTSIDE}/24 dev eth0; ip link set eth0 up; ip link set lo up")

    def set_clock_state(self, error_us, status=0):
        (self.folder / "clock.new").write_text(f"{error_us} {status}")
        (self.folder / "clock.new").replace(self.folder / "clock")

    def add_nodes(self, *banners):
        """Namespaces that the server knows as approved machines. Node N has the address 192.0.2.(70 + N)."""
        state = self.folder / "state"
        state.mkdir()
        (state / "shoal.key").write_text(os.urandom(32).hex())
        numbers = {f"machine{number}": number for number in range(1, len(banners) + 1)}
        stored = {"version": 2, "numbers": numbers, "voters": ["machine1"], "formed": True}
        (state / "machines.json").write_text(json.dumps(stored))
        nodes = [self.host(self.new_namespace()) for _ in banners]
        for number, (node, banner) in enumerate(zip(nodes, banners), 1):
            self.boot_host.shell(f"ip link add port{number} type veth peer name eth0 netns {node.namespace};"
                                 f"ip link set port{number} master br0 up")
            node.shell(f"ip addr add 192.0.2.{70 + number}/26 dev eth0; ip link set eth0 up; ip route add default via {INSIDE}")
            node.listen(22, f"{banner} node{number}")
            node.listen(443, f"https node{number}")
        return nodes

    def announce(self, *nodes):
        for number, node in enumerate(nodes, 1):
            assert node.ask(INSIDE, 7480, f"SHR1 node{number} 1 joined as node {number}, durable".encode()) == b"1"

    def start_server(self, *options):
        return self.run("server", [*WITH_RESOLVER, self.resolver, "env", f"LD_PRELOAD={self.folder}/clock_state.so",
                                   f"CLOCK_STATE={self.folder}/clock", f"{paths.TOP}/tools/pxe", "serve", "br0",
                                   "--dhcp", "server", "--config", self.config, "--state", self.folder / "state",
                                   "--build", paths.build_folder(), *options])

    def serve(self, *options):
        server = self.start_server(*options)
        server.expect("ready: power the machines on")
        return server

    def settings(self):
        """All that the gateway may change on the boot host."""
        return self.boot_host.shell("nft --stateless list ruleset 2>/dev/null; iptables -S; grep -r . /proc/sys/net/ipv4/conf")

    def close(self):
        for host in self.hosts:
            host.stop_listening()
        super().close()
