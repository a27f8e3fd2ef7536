"""Drivers and the network server, from outside: nodes in QEMU that are told what to do through the agent on COM2."""
import os
import pathlib
import re
import select
import signal
import socket
import subprocess
import sys
import time

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
import strangers  # noqa: E402
import tap_peer  # noqa: E402
from shoalcluster import agent  # noqa: E402
from shoalcluster.node import die_with_parent  # noqa: E402
from limits import HANG_S  # noqa: E402

BUILD = pathlib.Path(os.environ.get("BUILD", "build"))
CAPTURED_BYTES = 16 + 14  # of a frame in a capture file: its record and its Ethernet header
POLL_S = 0.1


class Node:
    """One machine. COM1 goes to a file, COM2 is the agent's."""

    def __init__(self, name, folder, config, *arguments):
        self.console, self.keyboard = folder / f"{name}.log", folder / f"{name}.keys"
        self.next_id = 0
        self.decoder = agent.Decoder()
        config += "\nagent = com2"
        self.process = subprocess.Popen(
            ["qemu-system-x86_64", "-name", name, "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", "256",
             "-nodefaults", "-display", "none", "-no-reboot", "-serial", "chardev:com1", "-serial", "stdio",
             "-chardev", f"socket,id=com1,path={self.keyboard},server=on,wait=off,logfile={self.console}",
             "-kernel", str(BUILD / "kernel.elf"), "-initrd", str(BUILD / "testing/shoal.img"),
             "-fw_cfg", f"name=opt/shoal/conf,string={config.replace(',', ',,')}", *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        self.events = []
        self.wait_for(lambda event: event[0] == "ready")

    def wait_for(self, wanted):
        """The first event that is wanted; those before it are dropped."""
        end = time.monotonic() + HANG_S
        while True:
            while self.events:
                event = self.events.pop(0)
                if wanted(event):
                    return event
            left = end - time.monotonic()
            readable, _, _ = select.select([self.process.stdout], [], [], max(left, 0))
            assert readable, f"nothing came; console:\n{self.console.read_text(errors='replace')}"
            data = os.read(self.process.stdout.fileno(), 65536)
            assert data, "the machine ended:\n" + self.console.read_text(errors="replace")
            self.events += self.decoder.feed(data)

    def has_output(self, limit_s):
        return bool(select.select([self.process.stdout], [], [], limit_s)[0])

    def start(self, command):
        self.next_id += 1
        self.process.stdin.write(agent.request(self.next_id, command))
        self.process.stdin.flush()

    def finish(self):
        """(exit status, output) of what was started last."""
        text = b""
        while True:
            event = self.wait_for(lambda event: event[0] in ("out", "exit") and event[1] == self.next_id)
            if event[0] == "exit":
                return event[2], text.decode(errors="replace")
            text += event[2]

    def interrupt(self):
        self.process.stdin.write(agent.CANCEL)
        self.process.stdin.flush()
        self.wait_for(lambda event: event[0] == "ready")

    def run(self, command):
        self.start(command)
        return self.finish()

    def until(self, command, wanted):
        """Runs a command until its output matches; for what needs a moment to come about."""
        end = time.monotonic() + HANG_S
        while True:
            _, text = self.run(command)
            if re.search(wanted, text):
                return text
            assert time.monotonic() < end, text
            self.has_output(POLL_S)

    def end(self):
        self.process.kill()
        self.process.wait()


@pytest.fixture
def nodes(tmp_path):
    """Starts nodes; ends them after the test."""
    running = []

    def start(name, config, *arguments):
        running.append(Node(name, tmp_path, config, *arguments))
        return running[-1]

    yield start
    for node in running:
        node.end()


def card(netdev, number):
    return ("-netdev", f"{netdev},id=n0", "-device",
            f"virtio-net-pci,netdev=n0,disable-legacy=on,romfile=,mac=52:54:00:00:00:{number:02x}")


def disk(path):
    return ("-drive", f"if=none,id=d0,format=raw,file={path}", "-device", "virtio-blk-pci,drive=d0,disable-legacy=on")


def free_port(kind=socket.SOCK_STREAM):
    with socket.socket(type=kind) as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


@pytest.fixture
def pair(nodes, tmp_path):
    """Two nodes on one wire."""
    port = free_port()
    first = nodes("one", "address = 10.0.0.1/24", *card(f"socket,listen=127.0.0.1:{port}", 1))
    second = nodes("two", "address = 10.0.0.2/24", *card(f"socket,connect=127.0.0.1:{port}", 2),
                   "-object", f"filter-dump,id=dump,netdev=n0,maxlen=14,file={tmp_path}/frames")
    second.capture = tmp_path / "frames"
    first.until("ifconfig", r"10\.0\.0\.1, link up")
    second.until("ifconfig", r"10\.0\.0\.2, link up")
    return first, second


def moved(text):
    """(bytes, hash) that blast reports."""
    match = re.search(r"(?:sent|received) (\d+) bytes, sha256 ([0-9a-f]{64})", text)
    assert match, text
    return int(match[1]), match[2]


def test_a_node_without_disk_and_card_says_so(nodes):
    node = nodes("bare", "")
    text = node.until("service", r"logstore +running.*\n.*net +running")
    assert "there is no log disk" in text
    assert "no NIC" in text
    status, text = node.run("ping 127.0.0.1 1")
    assert status == 0 and "1 of 1 answered" in text


def test_services_are_found_however_long_it_takes(nodes):
    """The machine stands still for over a second, again and again: now and then while the supervisor is asked."""
    node = nodes("halting", "")
    node.until("ping 127.0.0.1 1", "1 of 1 answered")
    node.start("""lua -e 'print() local e = os.time() + 20 while os.time() < e do assert(io.open("/svc/net")):close() end'""")
    node.wait_for(lambda event: event[0] == "out")
    for _ in range(20):
        if node.events or node.has_output(0.05):
            break
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(1.05)  # the fault itself: longer than a lookup's first deadline
        node.process.send_signal(signal.SIGCONT)
    assert node.finish() == (0, "")


def test_a_datagram_of_many_frames_is_read_whole(nodes):
    port, text = free_port(socket.SOCK_DGRAM), "".join(f"{number:05}" for number in range(6000))
    node = nodes("long", "address = dhcp", *card(f"user,hostfwd=udp:127.0.0.1:{port}-:5000", 1))
    node.until("ping 10.0.2.2 1", "1 of 1 answered")
    node.start("datagram 5000")
    node.wait_for(lambda event: event[0] == "out")
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.sendto(text.encode(), ("127.0.0.1", port))
    assert node.finish() == (0, text)
    assert node.run("ping 10.0.2.2 1")[0] == 0
    assert re.search(r"^net +running +[\d.]+ +0 ", node.run("service")[1], re.M)


def test_nobody_takes_the_buffers_that_the_cluster_lives_by(nodes):
    """Neither fragments that never end nor sockets that are never read. That ARP is answered tells that all before it was worked."""
    port = free_port()
    node = nodes("flooded", "address = 10.0.0.1/24", *card(f"socket,listen=127.0.0.1:{port}", 1))
    with socket.create_connection(("127.0.0.1", port), HANG_S) as wire, wire.makefile("rb") as back:
        def send(*frames):
            wire.sendall(b"".join(len(frame).to_bytes(4, "big") + frame for frame in (*frames, strangers.who_has("10.0.0.1"))))
            end = time.monotonic() + HANG_S
            while not back.read(int.from_bytes(back.read(4), "big")).startswith(strangers.MAC):
                assert node.process.poll() is None and time.monotonic() < end

        def lost():
            return int(re.search(r"(\d+) frames lost", node.run("ifconfig")[1])[1])

        node.until("ifconfig", r"10\.0\.0\.1, link up")
        before = lost()
        send(*strangers.fragments(1, strangers.PORT, range(31)), *strangers.fragments(2, strangers.PORT, [0]), strangers.ethernet(b"x"))
        assert lost() == before
        for sockets in (1, 5):
            ports = range(1000 * sockets, 1000 * sockets + sockets)
            node.start("deaf " + " ".join(map(str, ports)))
            node.wait_for(lambda event: event[0] == "out")
            for number in range(30):
                send(*strangers.fragments(ports[0] + number, ports[number % sockets], range(32)))
            node.interrupt()
            assert lost() == before


def test_an_address_by_dhcp(nodes):
    node = nodes("leased", "address = dhcp", *card("user", 1))
    text = node.until("ifconfig", r"10\.0\.2\.15, link up")
    assert "gateway 10.0.2.2" in text
    status, text = node.run("ping 10.0.2.2 2")
    assert status == 0, text


def test_ping_both_ways_and_an_absent_machine(pair):
    first, second = pair
    assert first.run("ping 10.0.0.2 2")[0] == 0
    assert second.run("ping -s 1400 10.0.0.1 2")[0] == 0
    status, text = first.run("ping 10.0.0.77 1")
    assert status == 1 and "0 of 1 answered" in text


def blast(first, second, mebibytes, meanwhile=""):
    """Sends from the second node to the first, once that listens. After 1,000 frames, `meanwhile` is typed at the sender."""
    first.start("blast -l 5000")
    second.start(f"while blast 10.0.0.1 5000 {mebibytes} > /tmp/sent 2>&1; status=$?; grep -q refused /tmp/sent; do :; done; "
                 "cat /tmp/sent; exit $status")
    end = time.monotonic() + HANG_S
    while second.capture.stat().st_size < 1000 * CAPTURED_BYTES and not second.has_output(POLL_S):
        assert time.monotonic() < end
    with socket.socket(socket.AF_UNIX) as keyboard:
        keyboard.connect(str(second.keyboard))
        keyboard.sendall(meanwhile.encode() + b"\r")
        return second.finish()


def test_a_hundred_megabytes_arrive_as_they_were(pair):
    first, second = pair
    status, text = blast(first, second, 100)
    assert status == 0, text
    status, other = first.finish()
    assert status == 0, other
    assert moved(text) == moved(other)
    assert moved(text)[0] == 100 << 20


def test_a_killed_card_driver_costs_a_pause(pair):
    first, second = pair
    status, text = blast(first, second, 30, "service stop virtio_net0")
    assert status == 0, text
    status, other = first.finish()
    assert status == 0, other
    assert moved(text) == moved(other)
    second.until("service", r"virtio_net0 +running +[\d.]+ +1 ")


def test_a_killed_network_server_refuses_honestly_and_comes_back(pair):
    first, second = pair
    status, text = blast(first, second, 2000, "service stop net")
    assert status != 0 and "blast: sending" in text
    second.until("service", r"net +running +[\d.]+ +1 ")
    second.until("ifconfig", r"10\.0\.0\.2, link up")
    second.run("ping 10.0.0.1 1")
    status, text = second.run("blast 10.0.0.1 5001 1")
    assert status != 0 and "refused" in text


def test_a_driver_that_receives_frames_outlives_the_network_server(nodes):
    with socket.socket(type=socket.SOCK_DGRAM) as wire:
        wire.bind(("127.0.0.1", 0))
        port = free_port(socket.SOCK_DGRAM)
        node = nodes("one", "address = 10.0.0.1/24",
                     *card(f"socket,udp=127.0.0.1:{wire.getsockname()[1]},localaddr=127.0.0.1:{port}", 1))
        node.until("ifconfig", "link up")
        node.start("service stop net >/dev/null; until service | grep -E '^net +running +[0-9.]+ +1 .*link up'; do :; done")
        end = time.monotonic() + HANG_S
        while not node.has_output(0.005):
            assert time.monotonic() < end
            wire.sendto(b"\xff" * 60, ("127.0.0.1", port))
        assert node.finish()[0] == 0
        assert re.search(r"virtio_net0 +running +[\d.]+ +0\b", node.run("service")[1])


def test_a_killed_disk_driver_is_found_again(nodes, tmp_path):
    image = tmp_path / "disk.img"
    with open(image, "wb") as f:
        f.truncate(16 << 20)
    node = nodes("disk", "", *disk(image))
    node.until("service", "the log disk is blank")
    assert node.run("service stop virtio_blk0")[0] == 0
    node.until("service", r"virtio_blk0 +running +[\d.]+ +1 ")
    assert node.run("service stop logstore")[0] == 0
    node.until("service", r"logstore +running +[\d.]+ +1 .*the log disk is blank")


def test_a_disk_of_somebody_else_is_left_alone(nodes, tmp_path):
    image = tmp_path / "disk.img"
    content = bytearray(16 << 20)
    content[510:512] = b"\x55\xaa"
    image.write_bytes(content)
    node = nodes("foreign", "", *disk(image))
    node.until("service", "there is no log disk")
    assert image.read_bytes() == bytes(content)


def test_a_killed_serial_driver_comes_back(nodes):
    node = nodes("serial", "")
    assert node.run("service stop serial0")[0] == 0
    node.until("service", r"serial0 +running +[\d.]+ +1 ")
    node.run("log > /dev/null")
    assert node.run("echo still here")[1] == "still here\n"


def test_the_example_driver_gives_random_bytes(nodes):
    node = nodes("random", "", "-device", "virtio-rng-pci,disable-legacy=on")
    node.until("service", r"example0 +running")
    status, text = node.run("head -n 20 /svc/random > /tmp/b; hash /tmp/b; wc -c < /tmp/b")
    assert status == 0 and int(text.split()[-1]) > 500, text
    again = node.run("head -n 20 /svc/random > /tmp/d; hash /tmp/d")[1]
    assert text.split()[0] != again.split()[0]


CLUSTER_OF_ONE = "cluster = test\nvoters = 52:54:00:00:00:01\naddress = 10.0.0.1/24"


def member(nodes, folder, name, config):
    """A node that is a cluster by itself, its log on folder/disk.img."""
    key, image = folder / "key", folder / "disk.img"
    if not image.exists():
        key.write_bytes(bytes(range(32)))
        with open(image, "wb") as f:
            f.truncate(32 << 20)
    node = nodes(name, config, *card("user", 1), *disk(image), "-fw_cfg", f"name=opt/shoal/key,file={key}")
    node.until("status", r"cluster +test: member")
    return node


def test_what_was_put_survives_logstore_its_driver_and_the_machine(nodes, tmp_path):
    node = member(nodes, tmp_path, "first", CLUSTER_OF_ONE + "\ngenesis = yes")
    assert node.run("put a 1; put b 2")[0] == 0
    assert node.run("service stop logstore")[0] == 0
    node.until("put c 3 && echo done", "done")
    assert node.run("service stop virtio_blk0")[0] == 0
    node.until("put d 4 && echo done", "done")
    node.until("service", r"logstore +running +[\d.]+ +2 .*the log is valid")
    node.end()
    again = member(nodes, tmp_path, "second", CLUSTER_OF_ONE)
    for key, value in zip("abcd", "1234"):
        assert again.run(f"get {key}") == (0, value + "\n")


def test_card_and_disk_are_asked_for_no_more_than_is_needed(node):
    """The card gives only what is for this machine; a log write is one request, which the disk itself makes durable."""
    cluster = node()
    cluster.wait_quorum((1,), HANG_S)
    assert [card["promiscuous"] for card in cluster.qmp(1, "query-rx-filter")] == [False]

    def counts():
        return [cluster.qmp(1, "query-blockstats")[0]["stats"][f"{kind}_operations"] for kind in ("wr", "flush")]
    writes, flushes = counts()
    for number in range(10):
        assert cluster.exec(1, f"put key{number} value", limit=HANG_S).status == 0
    assert counts()[0] >= writes + 10 and counts()[1] == flushes


@pytest.mark.parametrize("options, large", [
    ("disable-legacy=on", [True, True]),
    ("disable-legacy=off,disable-modern=on,mrg_rxbuf=off,any_layout=off", [True, False]),
    ("host_tso4=off,host_tso6=off", [False, True])], ids=["all", "legacy", "no-tso"])
def test_virtio_exchanges_large_frames_with_linux(logs, options, large):
    assert [size > 1514 for size in tap_peer.mean_frame_bytes(logs, f"virtio-net-pci,{options}")] == large
