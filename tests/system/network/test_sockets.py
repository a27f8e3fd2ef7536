"""Sockets as programs see them. tests/guest/test_sockets.c runs on Shoal and, as the oracle, on the host."""
import re
import socket
import struct
import subprocess

import pytest
from clusters import booted
from limits import HANG_S
from sdk_build import TOP
from shoalcluster import packets

import strangers

GROUPS = ["ipv4", "ipv6", "pairs", "paths", "errors", "text", "many", "exec", "signals", "shared_port", "details"]


@pytest.fixture(scope="module")
def cluster():
    with booted("test_sockets", 2, mem=256) as running:
        yield running


@pytest.fixture(scope="module")
def on_host(tmp_path_factory):
    program = tmp_path_factory.mktemp("sockets") / "test_sockets"
    subprocess.run(["clang", "-o", program, TOP / "tests/guest/test_sockets.c"], check=True)
    return program


def run(cluster, node, command):
    result = cluster.exec(node, command, HANG_S)
    assert result.status == 0, result.text
    return result.text


@pytest.mark.parametrize("group", GROUPS)
def test_on_shoal(cluster, group):
    assert run(cluster, 1, f"cd /tmp; test_sockets {group}") == ""


@pytest.mark.parametrize("group", GROUPS)
def test_on_linux(on_host, group):
    if group == "ipv6":
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            pytest.skip("the host has no IPv6 loopback address")
    subprocess.run([on_host, group], cwd=on_host.parent, check=True, timeout=HANG_S)


def test_a_remote_program_uses_the_network_of_its_node(cluster):
    def address(node, command):
        return run(cluster, node, command).split()[1]

    assert address(1, "on 2 ifconfig") == address(2, "ifconfig") != address(1, "ifconfig")
    assert address(1, "on 2 sh -c 'export SHOAL_NET=caller; ifconfig'") == address(1, "ifconfig")
    assert run(cluster, 1, "cd /tmp; on 2 test_sockets paths") == ""


@pytest.mark.parametrize("label", ["address", "ipv6"])
def test_between_nodes(cluster, label):
    def address(node):
        return cluster.wait_until(lambda: re.search(rf"^{label} +(\S+)", run(cluster, node, "ifconfig"), re.M), label)[1]

    assert address(1) != address(2)
    assert run(cluster, 1, f"on 2 test_sockets serve | test_sockets dial {address(2)}") == ""


@pytest.mark.parametrize("node", [1, 2])
def test_parallel_streams_stay_intact_with_every_kind_of_call(cluster, node):
    run(cluster, 1, f"run --job --name echo{node} --node {node} --cpu 1 --mem 30M echoes 7000")
    cluster.wait_until(lambda: run(cluster, 1, f"job logs echo{node}"), "the echo server", HANG_S)
    address = run(cluster, node, "ifconfig").split()[1]
    assert run(cluster, 1, f"echoes 7000 {address} 4 2000; job stop echo{node} >/dev/null") == "4 intact\n"


def test_a_signal_interrupts_a_remote_read(cluster):
    assert run(cluster, 1, "on 2 sh -c 'export SHOAL_NET=caller; test_sockets signals'") == ""


def test_500_remote_processes_lose_no_output(cluster):
    assert run(cluster, 1, "crowd 2 500") == ""


def test_an_address_conflict_is_reported(cluster):
    address = packets.ip_bytes(run(cluster, 2, "ifconfig").split()[1])
    claim = struct.pack("!HHBBH6s4s6x4s", 1, packets.ETHERTYPE_IPV4, 6, 4, 1, strangers.MAC, address, address)
    frame = packets.ethernet(packets.BROADCAST_MAC, strangers.MAC, packets.ETHERTYPE_ARP, claim)
    cluster.switch("inject", 0, frame=frame.hex(), times=1)
    report = "address conflict with " + strangers.MAC.hex(":")
    cluster.wait_until(lambda: report in run(cluster, 2, "log"), "the conflict in the log", HANG_S)


def test_busy_sockets_fail_after_a_restart_of_the_server(cluster):
    assert run(cluster, 1, "test_sockets outlive | { read -r busy; service stop net >/dev/null; cat; }") == "failed\n"
