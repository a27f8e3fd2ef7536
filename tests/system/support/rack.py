"""A rack in a private network namespace: a bridge, the PXE server, and machines that get nothing through fw_cfg."""
import os
import pathlib
import re
import shutil
import subprocess
import threading

import namespaces
from shoalcluster import paths, qemu
from shoalcluster.node import die_with_parent
from limits import HANG_S

DISKS = {"nvme": "nvme,serial=disk", "ahci": "ide-hd,bus=ide.0",
         "nvme4k": "nvme,serial=disk,logical_block_size=4096,physical_block_size=4096"}


class Terminal:
    """A process that is typed at and read like a terminal."""

    def __init__(self, command, log):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        bufsize=0, preexec_fn=die_with_parent)
        self.text, self.ended, self.changed = "", False, threading.Condition()
        threading.Thread(target=self.read, args=(log,), daemon=True).start()

    def read(self, log):
        with open(log, "ab", buffering=0) as stream:
            while not self.ended:
                data = self.process.stdout.read(65536)
                stream.write(data)
                with self.changed:
                    self.text += data.decode("latin-1")
                    self.ended = not data
                    self.changed.notify_all()

    def expect(self, pattern, since=0):
        def found():
            return re.search(pattern, self.text[since:])
        with self.changed:
            self.changed.wait_for(lambda: found() or self.ended, HANG_S)
            assert found(), f"no {pattern!r} in:\n{self.text[-2000:]}"
            return found()

    def type(self, line, answer):
        since = len(self.text)
        self.process.stdin.write(line.encode() + b"\n")
        return self.expect(answer, since)

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def cut_power(self):
        self.process.kill()
        self.process.wait()


class Rack:
    def __init__(self, folder):
        self.folder, self.terminals, self.cabled = folder, [], set()
        self.namespace = self.new_namespace()
        self.add_bridge("br0", "192.0.2.65/26")
        self.config = folder / "shoal.conf"
        self.config.write_bytes(pathlib.Path(paths.TOP, "boot/shoal.conf").read_bytes())

    def new_namespace(self):
        """It lasts as long as the process that holds it."""
        holder = Terminal([*namespaces.in_new("--net"), "cat"], os.devnull)
        self.terminals.append(holder)
        holder.type("inside", "inside")
        return holder.process.pid

    def inside(self, namespace=None):
        return namespaces.inside(namespace or self.namespace, "--net")

    def shell(self, script, namespace=None):
        subprocess.run([*self.inside(namespace), "sh", "-ec", script], check=True)

    def run(self, name, command, namespace=None):
        self.terminals.append(Terminal([*self.inside(namespace), *map(str, command)], self.folder / f"{name}.log"))
        return self.terminals[-1]

    def add_bridge(self, name, address):
        self.shell(f"ip link add {name} address 02:00:00:00:00:0{name[-1]} type bridge forward_delay 0;"
                   f"ip addr add {address} dev {name}; ip link set {name} up; ip link set lo up")

    def add_dhcp_server(self, *options):
        """Another host on the bridge."""
        host = self.new_namespace()
        self.shell(f"ip link add uplink type veth peer name eth0 netns {host}; ip link set uplink master br0 up")
        self.shell("ip addr add 192.0.2.66/26 dev eth0; ip link set eth0 up", host)
        self.run("dhcp", ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--no-ping", "--leasefile-ro",
                          "--dhcp-range=192.0.2.70,192.0.2.79", *options], host).expect("IP range")

    def advertise_router(self):
        """Without an IPv6 router advertisement, iPXE spins for 12 s at each boot."""
        if os.path.exists("/proc/net/if_inet6"):
            self.shell("ip addr add fe80::1/64 dev br0 nodad; ip addr add 2001:db8::1/64 dev br0 nodad")
            self.run("router", ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro",
                                "--dhcp-range=2001:db8::,ra-only"])

    def serve(self, *options):
        server = self.run("server", [f"{paths.TOP}/tools/pxe", "serve", "br0", "--config", self.config,
                                     "--state", self.folder / "state", "--build", paths.build_folder(), *options])
        server.expect("ready: power the machines on")
        return server

    def connect(self, number, nic, bridge):
        """Returns QEMU's arguments for the machine's NIC."""
        if number not in self.cabled:
            self.shell(f"ip tuntap add tap{number} mode tap; ip link set tap{number} master {bridge} up")
        return ["-netdev", f"tap,id=net,ifname=tap{number},script=no,downscript=no,vnet_hdr=off",
                "-device", f"{nic},netdev=net,mac={qemu.mac_of(number)},bootindex=1"]

    def power_on(self, number, nic, disk=None, firmware=qemu.firmware(), bridge="br0", extra=(), disk_bytes=64 << 20):
        """The disk and the firmware variables stay from one power-on to the next."""
        variables, image = self.folder / f"variables{number}", self.folder / f"disk{number}"
        if not image.exists():
            image.touch()
            os.truncate(image, disk_bytes)
        network = self.connect(number, nic, bridge)
        if number not in self.cabled:
            self.cabled.add(number)
            if firmware:
                shutil.copy(firmware[1], variables)
        command = [qemu.QEMU, "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", "256", "-nodefaults", "-display", "none",
                   "-serial", "stdio", "-uuid", f"5e0a1000-1111-4222-8333-{number:012}", *network, *extra]
        if firmware:
            command += ["-drive", f"if=pflash,format=raw,readonly=on,file={firmware[0]}",
                        "-drive", f"if=pflash,format=raw,file={variables}"]
        if disk:
            command += ["-drive", f"if=none,id=disk,format=raw,file={image}", "-device", f"{DISKS[disk]},drive=disk"]
        return self.run(f"machine{number}", command)

    def close(self):
        for terminal in reversed(self.terminals):
            terminal.stop()
