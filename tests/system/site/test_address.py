"""The cluster address on three nodes, seen by a host on their switch. tests/host/net has the network server's timers."""
import contextlib
import itertools
import re

import pytest
from job_cluster import NODES, booted
from limits import HANG_S
from shoalbench.neighbour import Neighbour

ADDRESS = "10.0.0.100"
SETTING = f"cluster_address = {ADDRESS}"


def says(shell, node, text):
    shell.until(lambda: text in shell("service", node), f"node {node} says: {text}")


def settle(shell):
    shell.cluster.wait_quorum(NODES, HANG_S)
    for node in NODES:
        shell.until(lambda: re.search(f"(holds|stands by for) {ADDRESS}", shell("service", node)), f"node {node} competes")


@pytest.fixture(scope="module")
def shell():
    with booted("test_address", conf=[(0, SETTING)]) as started:
        yield started


@pytest.fixture(scope="module")
def neighbour(shell):
    with contextlib.closing(Neighbour(shell.cluster, ADDRESS, range(1, 4))) as made:
        yield made


@pytest.fixture
def holder(shell, neighbour):
    settle(shell)
    node = neighbour.next_holder(shell.cluster).node
    del neighbour.answers[:-1]
    return node


def check_one_move(shell, neighbour, old):
    """Once another node has announced the address, the old holder never answers again."""
    settle(shell)
    new = neighbour.next_holder(shell.cluster, old).node
    assert [node for node, _ in itertools.groupby(answer.node for answer in neighbour.answers)] == [old, new]
    assert next(answer for answer in neighbour.answers if answer.node == new).kind == "announcement"


def check_connection(shell, client, host, server, source):
    shell(f"echo | nc {host} 22", client)
    shell.until(lambda: f"key exchange with {source} failed" in shell("log", server), f"node {server} has seen {source}")


def test_every_node_names_the_holder_and_reaches_it(shell, holder):
    for node in NODES:
        assert f"cluster {ADDRESS}, held by node {holder}\n" in shell("ifconfig", node)
        assert (f"holds {ADDRESS}" in shell("status", node)) == (node == holder)
        shell(f"ping {ADDRESS} 1", node)
        check_connection(shell, node, ADDRESS, holder, ADDRESS if node == holder else f"10.0.0.{node}")
    other = holder % 3 + 1
    check_connection(shell, holder, f"node{other}", other, f"10.0.0.{holder}")
    assert "127.0.0.1" not in shell("log", holder)


def test_a_node_that_is_cut_off_falls_silent_first(shell, neighbour, holder):
    for other in set(NODES) - {holder}:
        shell.cluster.cut(holder, other)
    neighbour.next_holder(shell.cluster, holder)
    shell.cluster.heal()
    check_one_move(shell, neighbour, holder)


def test_a_paused_node_does_not_answer_when_it_resumes(shell, neighbour, holder):
    """It hears nothing from the other nodes, so only its hardware clock tells it."""
    neighbour.asks = False  # an answer that is already on its way to the NIC would leave after the pause
    shell("sleep 2.5", holder)
    shell.cluster.pause(holder)
    for other in set(NODES) - {holder}:
        shell.cluster.cut(holder, other)
    neighbour.asks = True
    neighbour.next_holder(shell.cluster, holder)
    shell.cluster.resume(holder)
    shell.until(lambda: "because the machine was paused" in shell("log", holder), "the pause is noticed")
    shell.cluster.heal()
    check_one_move(shell, neighbour, holder)


@pytest.mark.parametrize("service", ["net", "address"])
def test_the_address_moves_when_a_server_ends(shell, neighbour, holder, service):
    shell(f"service stop {service}", holder)
    check_one_move(shell, neighbour, holder)


def test_a_drained_node_gives_the_address_up(shell, neighbour, holder):
    shell(f"nodes drain {holder}", holder)
    says(shell, holder, f"cannot hold {ADDRESS}: this node is drained")
    neighbour.next_holder(shell.cluster, holder)
    shell(f"nodes undrain {holder}", holder)
    check_one_move(shell, neighbour, holder)


def test_a_node_gives_the_address_up_before_it_reboots(shell, neighbour, holder):
    other = holder % 3 + 1
    with shell.rebooting(holder):
        shell(f"reboot {holder}", other)
        neighbour.next_holder(shell.cluster, holder)
        shell.until(lambda: "this node is shutting down" in shell(f"log --node {holder} --last", other), "its last lines")
    check_one_move(shell, neighbour, holder)


def test_the_address_moves_after_a_power_cut(shell, neighbour, holder):
    shell.cluster.kill(holder)
    neighbour.next_holder(shell.cluster, holder)
    shell.cluster.restart(holder)
    shell.cluster.wait_shell(holder, HANG_S)
    check_one_move(shell, neighbour, holder)


def test_an_address_in_use_is_reported_and_taken_once_it_is_free(shell, neighbour, holder):
    neighbour.claims = True
    shell("service stop address", holder)
    complaint = "not held: the host 02:00:00:00:00:c8 already uses it"
    shell.until(lambda: f"cluster {ADDRESS}, {complaint}" in shell("ifconfig", holder), "every node tells of the conflict")
    assert sum(f"{ADDRESS} is {complaint}" in shell("log", node) for node in NODES) == 1
    assert {answer.node for answer in neighbour.answers} == {holder}
    neighbour.claims = False
    check_one_move(shell, neighbour, holder)
    shell.until(lambda: "held by node" in shell("ifconfig"), "the conflict is over")


def test_a_node_whose_https_server_hangs_gives_the_address_up(shell, neighbour, holder):
    """The holder's checks keep its HTTPS server running."""
    def server():
        return [row["id"] for row in shell.json("ps", holder) if row["command"] == "access" and not row["server"]]
    pids = " ".join(map(str, shell.until(server, "the HTTPS server runs")))
    shell(f"kill -STOP {pids}; true", holder)
    says(shell, holder, f"cannot hold {ADDRESS}: this node's HTTPS server does not answer")
    shell(f"kill -CONT {pids}; true", holder)
    check_one_move(shell, neighbour, holder)


def test_an_address_outside_the_subnet_is_reported(shell):
    stray = shell.cluster.add(conf=["cluster_address = 10.0.1.100"])
    shell.cluster.wait_shell(stray, HANG_S)
    says(shell, stray, "cannot hold 10.0.1.100: it is outside this node's subnet")
    assert "cluster 10.0.1.100, not held" in shell("ifconfig", stray)
