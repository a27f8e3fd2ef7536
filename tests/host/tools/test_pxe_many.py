"""The PXE server with as many machines as a cluster can have. The machines are mocks on loopback."""
import collections
import contextlib
import errno
import ipaddress
import os
import pathlib
import re
import resource
import socket
import subprocess
import threading
import tracemalloc

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from shoalcluster import paths
from shoalpxe import PxeError, console, dnsmasq, files, network, protocol, ranges, registry, remote
from shoalpxe.devices import Device, Use
from shoalpxe.endpoints import Endpoints
from shoalpxe.protocol import Verdict
from shoalpxe.state import State

COUNT = registry.CLUSTER_NODES_MAX
BUILD = pathlib.Path(paths.build_folder())
HANG_S = 120
SECRET = X25519PrivateKey.generate()


def request_of(machine, key=None, public=None, offers=False):
    mac = b"\2\0\0\0" + machine.to_bytes(2)
    fields = protocol.REQUEST.pack(protocol.MAGIC, bool(key), mac, b"", public or os.urandom(32), b"")[:-16]
    fields = fields[:5] + bytes([offers]) + fields[6:]
    return protocol.Request(fields + HKDF(hashes.SHA256(), 16, b"shoal enrol proof 1", fields).derive(key or b""))


class Server:
    def __init__(self, folder):
        self.said, self.now, self.state = [], 0, State(folder, BUILD)
        self.registry = registry.Registry(self.state, dict, self.said.append, lambda: self.now)

    def ask(self, request):
        return self.registry.answer(request, "192.0.2.1")

    def boot(self, machines, key=None):
        requests = [request_of(machine, key) for machine in machines]
        for request in requests:
            self.ask(request)
        return requests

    def type(self, line):
        self.said.clear()
        console.run_command(self.registry, line)
        return list(self.said)


@pytest.fixture
def server(tmp_path):
    return Server(tmp_path)


@pytest.fixture
def full(server):
    server.boot(range(1, COUNT + 1))
    assert len(server.type("approve all")) == COUNT
    server.now += registry.GONE_S
    return server


@contextlib.contextmanager
def listening(endpoints):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = probe.getsockname()
    with endpoints.listening(*address):
        yield address


def test_the_limits_are_those_of_the_machines():
    def value(header, name):
        return int(re.search(rf"#define {name} +(\d+)", pathlib.Path(paths.TOP, header).read_text())[1])

    assert COUNT == value("abi/include/abi/node_set.h", "CLUSTER_NODES_MAX")
    assert files.CONFIG_BYTES_MAX == value("lib/base/include/base/config.h", "CONFIG_BYTES_MAX") - 1


def test_all_machines_enrol_over_udp(server):
    shared = SECRET.exchange(server.state.identity.public_key())
    requests = [request_of(machine, public=protocol.public_bytes(SECRET)) for machine in range(COUNT)]
    with listening(Endpoints(None, server.registry, print)) as address, socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(HANG_S)
        udp.connect(address)

        def poll(request):
            udp.send(request.data)
            reply = udp.recv(2048)
            secret = SECRET.exchange(X25519PublicKey.from_public_bytes(reply[:32])) + shared
            key = HKDF(hashes.SHA256(), 32, b"shoal enrol reply 1", reply[:32]).derive(secret)
            return ChaCha20Poly1305(key).decrypt(bytes(12), reply[32:], request.data)

        assert {poll(request)[0] for request in requests[:10] * 2} == {Verdict.WAIT}
        for request in requests:
            server.ask(request)
        server.type("approve all")
        for number, request in enumerate(requests, 1):
            assert poll(request).startswith(b"\3" + server.state.cluster_key + f"node = node{number}\n".encode())


def test_a_power_loss_writes_nothing_and_needs_no_space_for_requests(full, tmp_path):
    server = Server(tmp_path)
    server.state.save = lambda: pytest.fail("a boot wrote the state")
    server.boot(range(COUNT + 1, COUNT + registry.APPLICANTS_MAX + 3))
    assert sum("requests are open" in line for line in server.said) == 1
    for key in (server.state.cluster_key, b"earlier"):
        for machine in range(1, COUNT + 1):
            answer = server.ask(request_of(machine, key))
            assert answer.verdict == Verdict.BOOT and answer.settings.startswith(f"node = node{machine}\n")


def test_only_silent_requests_are_forgotten(server):
    requests = server.boot(range(COUNT))
    server.now = registry.GONE_S - 1
    for request in requests[::2]:
        server.ask(request)
    server.now += 1
    assert [applicant.ticket for applicant in server.registry.waiting()] == list(range(1, COUNT, 2))


def test_a_machine_is_listed_only_once_that_is_stored(server, tmp_path, monkeypatch):
    def fail():
        raise OSError(errno.ENOSPC, "full")

    server.boot([1])
    server.type("approve all")
    request = request_of(2, server.state.cluster_key)
    with monkeypatch.context() as patch, pytest.raises(OSError):
        patch.setattr(server.state, "save", fail)
        server.ask(request)
    assert server.ask(request).verdict == Verdict.BOOT and Server(tmp_path).state.numbers[request.machine_id] == 2


def test_ranges_approve_and_reject(server):
    requests = server.boot(range(1, 500)) + server.boot([500], b"another") + server.boot(range(501, COUNT + 1))
    server.type("reject 11-20")
    assert "ends before it begins" in server.type("approve 1-5 9-7")[0]
    assert "no machine #15 is waiting" in server.type("approve 1-5 15")[0]
    server.type("approve 1-600, #550-700 999")
    verdicts = collections.defaultdict(list)
    for ticket, request in enumerate(requests, 1):
        verdicts[server.ask(request).verdict].append(f"#{ticket}")
    assert {verdict: ranges.compress(tickets) for verdict, tickets in verdicts.items()} == {
        Verdict.BOOT_WITH_KEY: "#1-10,21-499,501-700,999", Verdict.REJECTED: "#11-20", Verdict.WAIT: "#500,701-998,1000"}
    assert "only one machine" in server.type("approve 701-702 as node1")[0]


def test_all_twins_are_named_at_once(server):
    server.boot([*range(1, COUNT + 1), 7, 900])
    refusal, = server.type("approve all")
    assert "#7 and #1001 have" in refusal and "#900 and #1002 have" in refusal


def test_known_machines_get_a_rotated_key_together(full):
    *known, other = full.boot(range(1, COUNT + 2), b"earlier")
    assert full.type("list")[1:3] == ["1000 #1001-2000: waiting for approval, known, with another key",
                                      "   1 #2001: waiting for approval, new, with another key"]
    full.type("approve known")
    assert {full.ask(request).cluster_key for request in known} == {full.state.cluster_key}
    assert full.ask(other).verdict == Verdict.WAIT
    assert "no known machine" in full.type("approve known")[0]


def test_one_machine_too_many_warns(full):
    full.boot([COUNT + 1])
    assert "at most 1000 nodes" in full.type("approve all")[-1]


def test_a_generated_name_is_not_that_of_a_later_machine(server):
    server.boot(range(1, 11))
    server.type("rename 10 node5")
    assert sorted(line.partition(":")[0] for line in server.type("approve all")) == sorted(f"node{n}" for n in range(1, 11))


def test_settings_of_many_machines_change_together(full, tmp_path):
    full.type("set node7 labels=gpu=yes")
    assert len(full.type("set node[1-40,961-1000],node50 failure_domain=a")) == 81
    for line, cause in (("node[1-2] name=db", "cannot share"), ("node[1-2] address=192.0.2.9/24", "cannot share"),
                        ("node[999-1001] failure_domain=b", "no machine node1001"), ("node[1-x] mtu=1500", "expected numbers"),
                        ("node[1-99999999999999999999] mtu=1500", "more than"), (", mtu=1500", "no machine")):
        assert cause in full.type(f"set {line}")[0]
    assert "is 2 machines" in full.type("rename node[1-2] db")[0]
    full.type("forget node[961-1000]")
    stored = Server(tmp_path).state
    assert len(stored.numbers) == 960
    assert {stored.numbers[machine]: own for machine, own in stored.settings.items()} == {
        number: {"failure_domain": "a"} | ({"labels": "gpu=yes"} if number == 7 else {}) for number in (*range(1, 41), 50)}


def test_a_long_list_is_grouped(full, tmp_path):
    full.type("forget node[961-1000]")
    for number in {*range(1, 961)} - {17, 18}:
        full.registry.report(f"node{number}", True, f"joined as node {number}, durable (10.0.{number // 256}.{number % 256})")
    full.boot(range(961, 999))
    for machine in (999, 1000):
        full.ask(request := request_of(machine, offers=True))
        full.registry.take_inventory(request.sha256, [Device("1234:0001", "020000", Use.USED)])
    assert full.type("list")[:-1] == [
        " 958 node[1-16,19-960]: joined, durable", "   2 node[17-18]: approved", "  38 #1001-1038: waiting for approval, new",
        "   2 #1039-1040: waiting for approval, new", "     NIC 1234:0001: no driver",
        "     each machine cannot be a voter: no NIC has a driver, and no disk was found on a PCI controller"]
    assert [row.split()[0] for row in full.type("list node[17-18] 1001-1002")] == ["node17", "node18", "#1001", "#1002"]
    assert len(full.type("list waiting")) == 40 + 4
    rows = full.type("list all")
    assert len(rows) == COUNT + 4
    full.said.clear()
    with remote.listening(tmp_path, full.registry, threading.Lock()):
        piped = subprocess.check_output([f"{paths.TOP}/tools/pxe", "list", "--state", tmp_path], text=True)
    assert piped.splitlines() == rows and not full.said


@pytest.mark.parametrize("word", ["node[1-40,45],db", "n[8-12]", "n[008-012,099-100]", "a1,b[1,3],a,b", "r1n[1-2],r2n7"])
def test_names_are_compressed_as_they_are_typed(word):
    assert ranges.compress(name for term in ranges.split(word) for name in ranges.expand(term)) == word


def test_scattered_names_fit_in_a_line():
    assert ranges.compress(f"n{number}" for number in range(1, COUNT, 2)) == "n[1,3,5,7,9,11,13,15,17,19,21,23],..."


def test_all_machines_download_at_once_from_one_copy(tmp_path):
    image = os.urandom(1 << 20)
    (tmp_path / files.BUNDLE).write_bytes(image)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))  # as in a service
    with listening(Endpoints(tmp_path, None, print)) as address, contextlib.ExitStack() as stack:
        tracemalloc.start()
        stack.callback(tracemalloc.stop)
        streams = []
        for _ in range(COUNT):
            client = stack.enter_context(socket.socket())
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1460)  # keeps the buffers smaller than the image
            client.settimeout(HANG_S)
            client.connect(address)
            client.sendall(f"GET /{files.BUNDLE} HTTP/1.1\r\n\r\n".encode())
            streams.append(stack.enter_context(client.makefile("rb")))
        for stream in streams:
            assert f"Content-Length: {len(image)}\r\n".encode() in list(iter(stream.readline, b"\r\n"))
        assert tracemalloc.get_traced_memory()[1] < COUNT * len(image) // 10
        files.write_atomically(tmp_path / files.BUNDLE, b"the next release")
        assert all(stream.read(len(image)) == image for stream in streams[-10:])


def test_a_chosen_range_of_leases():
    def service(text):
        return dnsmasq.Service("eth0", ipaddress.IPv4Interface("10.0.0.9/22"), 7480, False, network.read_range(text))

    assert service("10.0.0.5-10.0.3.254").describe().endswith("10.0.0.5 to 10.0.0.8, 10.0.0.10 to 10.0.3.254 (1017 addresses)")
    assert "can lease" in service("10.0.0.5-10.0.3.254").address_doubt("10.0.0.20/22")
    for text, cause in (("10.0.0.5", "two addresses"), ("10.0.0.5-10.0.0.4", "ends before"), ("10.0.0.5-10.0.3.255", "hosts of"),
                        ("10.0.0.9-10.0.0.9", "hosts of")):
        with pytest.raises(PxeError, match=cause):
            service(text).describe()


@pytest.mark.parametrize("mode, expected", [("server", "--lease-range 10.0.0.5-10.0.3.254\n"), ("proxy", "does not apply")])
def test_the_unit_keeps_the_range(tmp_path, mode, expected):
    done = subprocess.run([f"{paths.TOP}/tools/pxe", "unit", "eth1", "--dhcp", mode, "--state", tmp_path, "--build", BUILD,
                           "--lease-range", "10.0.0.5-10.0.3.254"], env={"HOME": str(tmp_path)}, capture_output=True, text=True,
                          check=False)
    assert expected in done.stdout + done.stderr


def test_a_small_arp_table_warns(tmp_path):
    assert not network.arp_warning(COUNT, tmp_path / "limit")
    (tmp_path / "limit").write_text("1024\n")
    assert not network.arp_warning(768, tmp_path / "limit")
    assert "gc_thresh3=8192" in network.arp_warning(769, tmp_path / "limit")


def test_the_lines_of_the_server_count_towards_the_size_of_the_configuration(tmp_path, capsys):
    source = tmp_path / "source"
    source.write_text("peers = " + ",".join(f"192.168.{100 + n // 100}.{100 + n % 100}" for n in range(1020)))
    files.check_size(source, source.read_bytes())
    assert "will not boot" in capsys.readouterr().err
    with pytest.raises(PxeError, match="a machine accepts 16383"):
        files.BootFiles(tmp_path, BUILD, source, None, added={"enrol_key": "0" * 64}).refresh()
