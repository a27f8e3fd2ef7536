"""A rack from its first boot to a shutdown, with the unpacked release and the steps of its manual."""
import json
import re
import socket
import time

import pytest
from namespaces import needs_taps
from rack import Rack

from access_clients import HANG_S, TOP, ok, run

pytestmark = needs_taps
NIC = "virtio-net-pci,disable-legacy=on,romfile="


class Site:
    def __init__(self, rack, work):
        ok(run("make", "-s", "build/sdk.stamp", cwd=TOP))
        ok(run("tar", "-xf", ok(run("/usr/bin/python3", TOP / "tools/build/release.py", "dist", work)).strip(), cwd=work))
        ok(run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", work / "key"))
        self.rack, self.work, self.command, self.machines = rack, work, next(work.glob("shoal-*/bin")) / "shoal-pxe", {}
        self.server = rack.run("server", [self.command, "serve", "br0", "--dhcp", "server", "--state", rack.folder / "state",
                                          "--ssh-key", work / "key.pub"])
        self.server.expect("ready: power the machines on")

    def pxe(self, *words):
        return ok(run(self.command, *words, "--state", self.rack.folder / "state"))

    def power_on(self, number):
        self.machines[number] = self.rack.power_on(number, NIC, "nvme",
                                                   extra=["-monitor", f"unix:{self.work}/{number},server=on,wait=off"])

    def ticket(self, number):
        return self.server.expect(rf"#(\d+) 52:54:00:53:48:0{number} .*waiting for approval")[1]

    def until(self, node, command, pattern=""):
        """Repeats a command over SSH until it succeeds and prints the pattern."""
        for _ in range(int(HANG_S)):
            done = run(*self.rack.inside(), "ssh", "-F", "none", "-i", self.work / "key", "-oBatchMode=yes",
                       "-oConnectTimeout=30", "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null",
                       f"192.0.2.{70 + node}", command)
            if done.returncode == 0 and re.search(pattern, done.stdout.decode(), re.S):
                return done.stdout.decode()
            time.sleep(1)
        raise AssertionError(done)

    def whole(self):
        self.until(1, "nodes", "voters: 3, 3 up(?!.*lost)")
        self.until(1, "fs status", "healthy")
        assert [(node["name"], node["voter"]) for node in json.loads(self.until(1, "nodes --json"))] == [
            ("db", True), ("node2", True), ("node3", True)]


@pytest.fixture
def site(logs, tmp_path):
    rack = Rack(logs)
    try:
        yield Site(rack, tmp_path)
    finally:
        rack.close()


def test_a_racks_life(site):
    for number in (1, 2, 3):
        site.power_on(number)
    tickets = [site.ticket(number) for number in (1, 2, 3)]
    for number, ticket in enumerate(tickets, 1):
        site.pxe("set", ticket, f"failure_domain=rack{min(number, 2)}", f"address=192.0.2.{70 + number}/26")
    site.pxe("rename", tickets[0], "db")
    site.pxe("approve", *tickets)
    site.until(1, "echo kept >/data/file")
    site.whole()
    assert {store["domain"] for store in json.loads(site.until(1, "fs status --json"))["stores"]} == {"rack1", "rack2"}

    site.until(1, "poweroff node3")
    site.machines[3].process.wait(HANG_S)
    (site.rack.folder / "disk3").unlink()
    site.power_on(3)
    site.until(1, "events --node 3", "no longer votes.*is now a voter")
    site.whole()

    site.machines[2].cut_power()
    (site.rack.folder / "disk2").rename(site.rack.folder / "disk4")
    site.power_on(4)
    site.pxe("approve", site.ticket(4), "as", "node2")
    site.until(2, "raft moved --yes-not-copied $cluster")
    site.until(2, "put moved yes")
    site.whole()

    with socket.socket(socket.AF_UNIX) as monitor:
        monitor.connect(f"{site.work}/3")
        monitor.sendall(b"mce 0 1 0xb200000000000000 0x5 0 0\n")  # an uncorrected machine check
        site.until(1, "events --node 3", "crash .* ended in a panic")
    site.until(1, "log --node 3", "backtrace")
    site.whole()

    site.until(1, "poweroff --all")
    for number in (1, 3, 4):
        site.machines[number].process.wait(HANG_S)
    for number in (1, 3, 4):
        site.power_on(number)
    site.until(3, "cat /data/file; get moved", "kept.*yes")
