"""A rack whose machines have two NICs each, at Open vSwitch. That runs in the rack's namespace, without kernel modules."""
import contextlib
import hashlib
import json
import os
import pathlib
import re
import socket
import subprocess
import tempfile
import time

from access_clients import ok, run
from limits import HANG_S
from rack import Rack
from shoalcluster import paths, qemu

VIRTIO = "virtio-net-pci,disable-legacy=on,romfile="
LINKS = (0, 1)
SWITCH_ID, TOKEN = "02:00:00:00:00:aa", "bond-test-token"
LACP = ("lacp=active", "bond_mode=balance-tcp", "other_config:lacp-time=fast", f"other_config:lacp-system-id={SWITCH_ID}")


def mac_of(number, link):
    return f"52:54:00:53:{0x48 + link:02x}:{number:02x}"


def until(condition, what):
    limit = time.monotonic() + HANG_S
    while not (result := condition()):
        assert time.monotonic() < limit, f"still waiting for {what}"
        time.sleep(0.2)
    return result


class BondRack(Rack):
    """`work` is a folder with a short path, for sockets."""

    def __init__(self, folder, work):
        super().__init__(folder)
        self.work, self.key = work, work / "key"
        self.ports = {}  # by machine: the settings of its bond at the switch. Without any, it gets two plain ports

    def start_switch(self):
        ok(run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.key))
        self.ovs = ["env", *(f"OVS_{name}DIR={self.work}" for name in ("RUN", "LOG", "DB", "SYSCONF"))]
        ok(run(*self.ovs, "ovsdb-tool", "create"))
        self.run("ovsdb", [*self.ovs, "ovsdb-server", f"--remote=punix:{self.work}/db.sock"])
        self.vsctl("--retry", "--no-wait", "init")
        self.run("switch", [*self.ovs, "ovs-vswitchd", "--pidfile", "--disable-system"])
        self.vsctl("add-br", "switch", "--", "set", "bridge", "switch", "datapath_type=netdev")
        self.shell("ip link set switch master br0 up")

    def vsctl(self, *words):
        ok(run(*self.ovs, "ovs-vsctl", *words))

    def appctl(self, *words):
        return ok(run(*self.ovs, "ovs-appctl", *words))

    def connect(self, number, nic, bridge):
        """`nic` names both models. The host's own stack must not answer on the taps."""
        taps = [f"tap{number}-{link}" for link in LINKS]
        if number not in self.cabled:
            self.shell(";".join(f"ip tuntap add {tap} mode tap; ip link set {tap} arp off addrgenmode none up" for tap in taps))
            if number in self.ports:
                self.vsctl("add-bond", "switch", f"bond{number}", *taps, *self.ports[number])
            else:
                self.vsctl(*(word for tap in taps for word in ("--", "add-port", "switch", tap)))
        return ["-qmp", f"unix:{self.work}/qmp{number},server=on,wait=off"] + [word for link in LINKS for word in (
            "-netdev", f"tap,id=link{link},ifname={taps[link]},script=no,downscript=no,vnet_hdr=off",
            "-device", f"{nic[link]},netdev=link{link},mac={mac_of(number, link)},bootindex={link + 1}")]

    def boot(self, number, nics, *settings):
        """A cluster of one, without firmware."""
        lines = ["disk=none", "cluster=alone", f"voters={mac_of(number, 0)}", "genesis=yes", f"nic={mac_of(number, 0)}",
                 f"ssh_key={self.key.with_suffix('.pub').read_text().strip()}",
                 f"api_token_sha256={hashlib.sha256(TOKEN.encode()).hexdigest()}", *settings]
        (self.work / f"conf{number}").write_text("\n".join(lines))
        (self.work / "cluster-key").write_bytes(os.urandom(32))
        door = qemu.door_arguments({"boot": "pvh", "build": paths.image_folder()})
        return self.power_on(number, nics, firmware=None, extra=[
            *door, "-fw_cfg", f"name=opt/shoal/conf,file={self.work}/conf{number}",
            "-fw_cfg", f"name=opt/shoal/key,file={self.work}/cluster-key"])

    def set_carrier(self, number, link, is_up):
        with socket.socket(socket.AF_UNIX) as monitor:
            monitor.connect(f"{self.work}/qmp{number}")
            for command in ({"execute": "qmp_capabilities"},
                            {"execute": "set_link", "arguments": {"name": f"link{link}", "up": is_up}, "id": 1}):
                monitor.sendall(json.dumps(command).encode())
            answer = next(message for message in map(json.loads, monitor.makefile()) if "id" in message)
        assert "error" not in answer, answer

    def silence(self, number, link):
        """The NIC keeps its carrier."""
        self.shell(f"ip link set tap{number}-{link} down")

    def pull(self, number, link):
        self.set_carrier(number, link, False)
        self.silence(number, link)

    def plug(self, number, link):
        self.shell(f"ip link set tap{number}-{link} up")
        self.set_carrier(number, link, True)

    def prefer_first_link(self, number):
        """For as long as the switch falls back from LACP."""
        until(lambda: f"tap{number}-0: enabled" in self.appctl("bond/show", f"bond{number}"), "a carrier at the switch")
        self.appctl("bond/set-active-member", f"bond{number}", f"tap{number}-0")

    def await_members(self, number):
        """The switch uses both links, by LACP."""
        def is_whole():
            text = self.appctl("bond/show", f"bond{number}")
            return "lacp_status: negotiated" in text and text.count(": enabled") == len(LINKS)
        until(is_whole, f"both links of bond{number} at the switch")


@contextlib.contextmanager
def bond_rack(logs):
    with tempfile.TemporaryDirectory(prefix="shoal-t") as work, contextlib.closing(BondRack(logs, pathlib.Path(work))) as rack:
        rack.start_switch()
        yield rack


class Host:
    """A node, as the rack's boot host reaches it."""

    def __init__(self, rack, address):
        self.rack, self.address = rack, address
        self.ssh = ["ssh", "-F", "none", "-i", rack.key, "-oBatchMode=yes", "-oConnectTimeout=5", "-oLogLevel=error",
                    "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null", address]

    def say(self, command, stdin=b""):
        return ok(run(*self.rack.inside(), *self.ssh, command, stdin=stdin))

    def until(self, command, pattern):
        def answer():
            done = run(*self.rack.inside(), *self.ssh, command)
            return done.returncode == 0 and re.search(pattern, done.stdout.decode(), re.S)
        return until(answer, f"{pattern!r} from `{command}`")

    def await_link(self, number, link, state):
        return self.until("ifconfig", rf"link +(\S+) {mac_of(number, link)}: {state}\n")[1]

    def metrics(self):
        return subprocess.check_output([*self.rack.inside(), "curl", "-sSfk", "--noproxy", "*", "-H",
                                        f"Authorization: Bearer {TOKEN}", f"https://{self.address}/metrics?local=1"], text=True)

    def open_flows(self, links=len(LINKS)):
        """Connections that echo, until the node answers on that many links."""
        def sent():
            return [int(count) for count in re.findall(r"received, (\d+) sent", self.say("ifconfig"))]
        flows, used = [], set()
        while len(used) < links:
            assert len(flows) < 30, "all flows take one link"
            flows.append(self.rack.run(f"flow{len(flows)}", [*self.ssh, "cat"]))
            before = sent()
            echo(flows[-1:], 50000)
            growth = [now - then for now, then in zip(sent(), before)]
            used.add(growth.index(max(growth)))
        return flows


def echo(flows, size=5000):
    for flow in flows:
        word = os.urandom(8).hex()
        flow.type("." * size + word, word)


def check_flows_outlive_each_link(rack, node, number, flows, idle="active"):
    """`idle` is the state of a link that has come back."""
    for link in LINKS:
        rack.pull(number, link)
        echo(flows)
        node.await_link(number, link, "no carrier")
        rack.plug(number, link)
        node.await_link(number, link, idle)
        echo(flows)


def check_lacp(rack, nics, *settings):
    """Returns the node and its connections."""
    rack.ports[1] = LACP
    rack.boot(1, nics, "bond=lacp", "address=192.0.2.71/26", *settings)
    node = Host(rack, "192.0.2.71")
    drivers = [node.await_link(1, link, "active") for link in LINKS]
    rack.await_members(1)
    flows = node.open_flows()
    check_flows_outlive_each_link(rack, node, 1, flows)
    return node, flows, drivers
