"""Who gets the cluster key and the genesis flag from the PXE server."""
import ipaddress
import os
import pathlib
import subprocess
import threading

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from shoalcluster import paths
from shoalpxe import PxeError, console, dnsmasq, drivers, network, protocol, remote
from shoalpxe.devices import Use
from shoalpxe.drivers import Driver
from shoalpxe.endpoints import Endpoints
from shoalpxe.protocol import Verdict
from shoalpxe.registry import Registry
from shoalpxe.state import State

NIC, SPARE_NIC = (0x8086, 0x1521, b"\2\0\0", Use.USED), (0x8086, 0x1521, b"\2\0\0", Use.UNKNOWN)
SATA, EMPTY_SATA = (0x8086, 0xa182, b"\1\6\1", Use.USED), (0x8086, 0xa182, b"\1\6\1", Use.EMPTY)
ODD_NIC, ODD_RAID = (0x1234, 1, b"\2\0\0", Use.USED), (0x1234, 2, b"\1\4\0", Use.USED)
FIT, DOUBTFUL, UNFIT = (NIC, SATA), (ODD_NIC, SPARE_NIC, SATA), (NIC, EMPTY_SATA, ODD_RAID)


def inventory(request, devices):
    head = protocol.INVENTORY.pack(protocol.INVENTORY_MAGIC, request.sha256, len(devices))
    return head + b"".join(protocol.DEVICE.pack(*device) for device in devices)


class Server:
    def __init__(self, folder):
        self.said, self.now = [], 0
        self.registry = Registry(State(folder, pathlib.Path(paths.build_folder())), dict, self.said.append, lambda: self.now)
        self.drivers = [Driver("igb", frozenset(["8086:1521"]), ()), Driver("ahci", frozenset(), ("010601",))]
        self.registry.drivers = lambda: self.drivers

    def send(self, data):
        return Endpoints(None, self.registry, self.said.append).message(data, "192.0.2.1")

    def boot_with(self, machine, devices):
        request = self.boot(machine, offers=True)
        assert self.send(inventory(request, devices))
        return request

    def ask(self, request):
        return self.registry.answer(request, "192.0.2.1")

    def boot(self, machine, has_key=False, key=None, offers=False):
        fields = protocol.REQUEST.pack(protocol.MAGIC, has_key, bytes([machine] * 6), b"", os.urandom(32), b"")[:-16]
        fields = fields[:5] + bytes([offers]) + fields[6:]
        proof = HKDF(hashes.SHA256(), 16, b"shoal enrol proof 1", fields).derive(key or self.registry.state.cluster_key)
        request = protocol.Request(fields + proof)
        self.ask(request)
        return request

    def type(self, line):
        console.run_command(self.registry, line)
        return self.said[-1]


@pytest.fixture
def server(tmp_path):
    return Server(tmp_path)


def test_only_the_approved_request_gets_the_key(server):
    approved, waiting, rejected = server.boot(1), server.boot(2), server.boot(3)
    server.type("approve 1")
    server.type("reject #3")
    answer = server.ask(approved)
    assert answer.cluster_key == server.registry.state.cluster_key
    assert answer.cluster_key not in protocol.encrypt_reply(approved, answer, server.registry.state.identity)
    others = [server.ask(request) for request in (waiting, rejected, server.boot(1), server.boot(1, has_key=True))]
    assert [other.verdict for other in others] == [Verdict.WAIT, Verdict.REJECTED, Verdict.WAIT, Verdict.BOOT]
    assert not any(any(other.cluster_key) for other in others)


def test_genesis_goes_to_the_first_voters_until_the_cluster_has_formed(server, tmp_path):
    requests = [server.boot(machine) for machine in range(1, 5)]
    server.type("approve all")
    assert ["genesis" in server.ask(request).settings for request in requests] == [True, True, True, False]
    server = Server(tmp_path)
    assert "genesis" in server.ask(server.boot(2, has_key=True)).settings
    server.registry.report("node1", True, "joined")
    server = Server(tmp_path)
    settings = server.ask(server.boot(2, has_key=True)).settings
    assert "node = node2" in settings and "genesis" not in settings


def test_a_machine_of_another_cluster_keeps_its_key(server):
    request = server.boot(1, has_key=True, key=b"another")
    assert "no new machine" in server.type("approve all")
    for server.now in (30, 61):
        answer = server.ask(request)
    assert answer == protocol.Answer(Verdict.BOOT)


def test_a_known_machine_gets_a_new_key_only_by_approval(server, tmp_path):
    server.boot(1)
    server.type("approve all")
    old, new = server.registry.state.cluster_key, os.urandom(32)
    (tmp_path / "shoal.key").write_text(new.hex())
    server = Server(tmp_path)
    unattended = server.boot(1, has_key=True, key=old)
    assert "is node1 and holds an earlier key; `approve 1`" in server.said[-1]
    for server.now in (30, 61):
        answer = server.ask(unattended)
    assert answer.verdict == Verdict.BOOT and "node = node1" in answer.settings and not any(answer.cluster_key)
    attended = server.boot(1, has_key=True, key=old)
    server.type("approve 2")
    assert server.ask(attended).cluster_key == new


def test_a_bad_approval_approves_nothing(server):
    requests = [server.boot(1), server.boot(1)]
    assert "same identity" in server.type("approve all")
    assert "no machine #7" in server.type("approve 1 7")
    assert {server.ask(request).verdict for request in requests} == {Verdict.WAIT}


def test_a_lost_key_is_not_replaced(server, tmp_path):
    server.boot(1)
    server.type("approve all")
    (tmp_path / "shoal.key").unlink()
    with pytest.raises(PxeError, match="shoal.key is missing"):
        Server(tmp_path)


@pytest.mark.parametrize("own, ranges", [
    ("10.0.0.254/24", "10.0.0.128-10.0.0.253"), ("10.0.0.70/26", "10.0.0.65-10.0.0.69 10.0.0.71-10.0.0.126"),
    ("10.1.0.1/16", "10.1.128.0-10.1.255.254"), ("10.0.0.1/30", "10.0.0.2-10.0.0.2")])
def test_leases_stay_in_the_subnet(own, ranges):
    assert " ".join(f"{low}-{high}" for low, high in network.pool(ipaddress.IPv4Interface(own))) == ranges


def formed(server, count=3):
    for machine in range(1, count + 1):
        server.boot(machine)
    server.type("approve all")


def settings_of(server, machine):
    return dict(line.split(" = ") for line in server.ask(server.boot(machine, has_key=True)).settings.splitlines())


def test_a_machine_has_settings_of_its_own(server, tmp_path):
    first, _ = server.boot(1), server.boot(2)
    server.type("set #1 Name = Web failure_domain=rack1 labels = gpu=yes, ssd=no address=10.0.0.5/24")
    server.type("approve all")
    assert "failure_domain = rack1" in server.ask(first).settings
    assert "is named Web" in server.type("rename node2 Web")
    assert "Web has the address" in server.type("set node2 address=10.0.0.5/16")
    assert "leading zero" in server.type("set node2 address=10.0.0.06/24")
    assert "unknown key 'rack'" in server.type("set node2 rack=1")
    assert "cannot differ" in server.type("set node2 genesis=yes")
    assert "no machine node9" in server.type("set node9 name=x")
    server.type("rename 02:02:02:02:02:02 db")
    server.type("set Web address=")
    server = Server(tmp_path)
    assert settings_of(server, 1).items() >= {"node": "Web", "failure_domain": "rack1", "labels": "gpu=yes,ssd=no"}.items()
    assert "address" not in settings_of(server, 1)
    assert settings_of(server, 2)["node"] == "db" and "failure_domain" not in settings_of(server, 2)


def test_a_doubtful_address_warns(server):
    server.registry.address_doubt = dnsmasq.Service("eth0", ipaddress.IPv4Interface("192.0.2.1/24"), 7480, False).address_doubt
    server.boot(1)
    causes = {"192.0.2.1": "this server", "192.0.2.200": "can lease", "10.0.0.5": "outside", "192.0.2.9": ""}
    for address, cause in causes.items():
        server.said.clear()
        server.type(f"set 01-01-01-01-01-01 address={address}/24")
        assert len(server.said) == 1 + bool(cause) and cause in server.said[0]
    assert server.type("list").endswith("waiting for approval  [address=192.0.2.9/24]")


def test_a_new_mainboard_takes_over(server):
    formed(server)
    server.type("set node3 failure_domain=b")
    server.boot(9)
    server.type("approve 4 as node3")
    assert settings_of(server, 9).items() >= {"node": "node3", "failure_domain": "b"}.items()
    assert settings_of(server, 9)["voters"].endswith("09:09:09:09:09:09")


def test_a_forgotten_number_is_used_again(server):
    formed(server, 4)
    server.type("set node2 failure_domain=a")
    assert "nodes remove node2" in server.type("forget node2")
    server.boot(9)
    server.type("approve all")
    assert settings_of(server, 9)["node"] == "node2" and "failure_domain" not in settings_of(server, 9)


def test_obstacles_are_named_with_their_remedies(server):
    server.drivers = drivers.of_clone()
    bcm57810, vmd, raid_mode = (0x14e4, 0x168e, b"\2\0\0"), (0x8086, 0x201d, b"\1\4\0"), (0x8086, 0x2826, b"\1\4\0")
    server.boot_with(1, [(*device, Use.USED) for device in (bcm57810, vmd, raid_mode)])
    nic, first, second, restart, verdict = lines = server.said[1:]
    assert "bnx2x/bnx2x-e" in nic and "DEBIAN_FIRMWARE=1" in nic and "restart it" in restart
    assert "turn VMD off" in first and "set the SATA mode to AHCI" in second
    assert "cannot be a voter: the driver of its NIC lacks a firmware file, and no disk" in verdict
    assert server.registry.table()[1:] == lines
    assert "nothing was approved" in server.type("approve all")


def test_missing_drivers_are_named_before_approval(server):
    server.boot_with(1, FIT)
    server.boot_with(2, UNFIT)
    assert server.said[2:] == ["  RAID controller 1234:0002: no driver",
                               "  machine 2 cannot be a voter: no disk is on a controller that has a driver"]
    assert server.registry.table() == server.said


@pytest.mark.parametrize("machines, command, voters", [
    ([UNFIT, FIT, DOUBTFUL, FIT, FIT, FIT], "all", [2, 4, 5]), ([DOUBTFUL, FIT, (ODD_NIC, SATA)], "all", [2]),
    ([(), DOUBTFUL, (NIC, EMPTY_SATA)], "ALL", [2]), ([(*FIT, ODD_RAID), FIT], "all", [1, 2]), ([FIT, UNFIT], "2 1", [2, 1])])
def test_the_choice_of_first_voters(server, machines, command, voters):
    requests = [server.boot_with(number, devices) for number, devices in enumerate(machines, 1)]
    server.type(f"approve {command}")
    assert {server.ask(request).verdict for request in requests} == {Verdict.BOOT_WITH_KEY}
    assert [n for n, request in enumerate(requests, 1) if "genesis" in server.ask(request).settings] == sorted(voters)
    assert [settings_of(server, voter)["node"] for voter in voters] == ["node1", "node2", "node3"][:len(voters)]


@pytest.mark.parametrize("remedy", [lambda server: server.type("set 1 disk=none"),
                                    lambda server: server.drivers.append(Driver("raid", frozenset(["1234:0002"]), ()))])
def test_nothing_is_approved_until_a_machine_can_vote(server, remedy):
    request = server.boot_with(1, UNFIT)
    assert "nothing was approved" in server.type("approve all")
    assert server.ask(request) == protocol.Answer(Verdict.WAIT)
    remedy(server)
    server.type("approve all")
    assert "genesis" in server.ask(request).settings


def test_an_unfit_machine_does_not_replace_a_forgotten_first_voter(server):
    formed(server)
    server.type("forget node2")
    server.boot_with(8, UNFIT)
    assert "node4 is not a first voter" in server.type("approve all")
    server.boot_with(9, UNFIT)
    assert "will not form without node2" in server.type("approve 5")


def test_a_machine_is_listed_when_its_inventory_arrives_or_is_given_up(server, tmp_path):
    request = server.boot_with(1, UNFIT)
    server = Server(tmp_path)
    assert server.ask(request).settings == protocol.SEND_INVENTORY
    whole = inventory(request, UNFIT)
    assert not any(server.send(bad) for bad in (whole[:10], whole[:-8], whole[:-1] + b"\7"))
    assert "no new machine" in server.type("approve all")
    assert [bool(server.ask(request).settings) for _ in range(5)] == [True] * 4 + [False]
    assert "did not report its devices" in server.said[-1]
    assert "node1: approved" in server.type("approve all")
    assert server.ask(server.boot(1, has_key=True, offers=True)).verdict == Verdict.BOOT


def test_commands_reach_a_server_without_a_terminal(server, tmp_path):
    def pxe(*words):
        return subprocess.run([f"{paths.TOP}/tools/pxe", *words, "--state", tmp_path], capture_output=True, text=True,
                              check=False)

    server.boot(1)
    with remote.listening(tmp_path, server.registry, threading.Lock()):
        assert "node1: approved" in pxe("approve", "all").stdout
        refused = pxe("rename", "node1", "a b")
        assert refused.returncode == 1 and "not a valid value" in refused.stderr
    assert "no server" in pxe("list").stderr


def test_the_first_admin_key_and_the_unit(tmp_path):
    def unit(*words):
        return subprocess.run([f"{paths.TOP}/tools/pxe", "unit", "eth1", "--dhcp", "server", "--state", tmp_path / "a 100%",
                               "--build", paths.build_folder(), *words], env={"HOME": str(tmp_path)}, capture_output=True,
                              text=True, check=False)

    assert "nobody can log in" in unit().stderr
    (tmp_path / ".ssh").mkdir()
    key = tmp_path / ".ssh/id_ed25519"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "me, myself", "-f", key], check=True)
    assert "private key" in unit("--ssh-key", key).stderr
    assert f'serve eth1 --dhcp server --port 7480 --state "{tmp_path}/a 100%%" --build /' in unit().stdout
    assert (tmp_path / "a 100%/admin.pub").read_text().split() == key.with_suffix(".pub").read_text().split()[:2]
