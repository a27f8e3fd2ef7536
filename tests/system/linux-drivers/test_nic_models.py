"""Linux's drivers on the models in tests/linux_drivers/models. These tests need `make system-needs LINUX=1`."""
import re

import pytest
from shoalmachines import matrix, nic_models
from shoalmachines.matrix import HANG_S, NODES, say, until

JUMBO_VLAN = {"conf": [(0, "vlan = 2049"), (0, "mtu = 9000"), *((node, f"address = 10.0.0.{node}/24") for node in NODES)]}
NETWORKS = {"usual": {}, "jumbo-vlan": JUMBO_VLAN, "jumbo-dhcp": {"mtu": 9000}}
PACKAGE = {nic_models.PACKAGE_PATH: nic_models.ice_package()}
TROUBLE = "WARNING:|BUG:|allocation failure|assertion failed|page fault|VLAN filtering must be|the boot image has no .*/ice-"

SEGMENTS, CHECKSUMS = "model: uses segmentation offload", "model: uses checksum offload"
STRIPS, SPREADS = "model: removes VLAN tags", "model: spreads a frame over several buffers"
SAFE_MODE = "the boot image has no /" + nic_models.PACKAGE_PATH


@pytest.fixture
def modelled(start, tmp_path):
    def boot(driver, variants, files=None, heap_mib=0, **settings):
        return start(nic=nic_models.CARRIER, build=nic_models.build(tmp_path, driver, variants, files, heap_mib),
                     **{"nodes": len(NODES), "mem": 768, **settings})
    return boot


def restarts(cluster, service, nodes=NODES):
    return [int(re.search(rf"^{service} +running +[\d.]+ +(\d+) ", say(cluster, node, "service"), re.M)[1]) for node in nodes]


def both_logs(cluster):
    """Node 2 sends, and node 1 receives."""
    logs = [say(cluster, node, "log") for node in NODES]
    assert not any(re.search(TROUBLE, log) for log in logs), logs
    return logs


@pytest.mark.parametrize("driver, variants, network, files, expected", [
    pytest.param("i40e", "", "jumbo-vlan", {}, [SEGMENTS, STRIPS, SPREADS], id="i40e"),
    pytest.param("i40e", "v710", "usual", {}, [SEGMENTS, "[8086:101f]"], id="i40e-by-a-new-id"),
    pytest.param("ice", "double", "jumbo-vlan", PACKAGE, [SEGMENTS, STRIPS, SPREADS, "was successfully loaded"], id="ice"),
    pytest.param("ice", "", "usual", {}, [SAFE_MODE], id="ice-without-package"),
    pytest.param("bnxt_en", "", "usual", {}, [SEGMENTS], id="bnxt"),
    pytest.param("bnxt_en", "thor", "jumbo-vlan", {}, [SEGMENTS, STRIPS, SPREADS], id="bnxt-thor"),
    pytest.param("ena", "llq", "jumbo-dhcp", {}, [CHECKSUMS, SPREADS, "model: BAR 2 combines writes"], id="ena")])
def test_connections_survive_a_reset_a_link_loss_and_a_crash(modelled, driver, variants, network, files, expected):
    service = nic_models.service(driver)
    cluster = modelled(driver, variants + ",reset,crash", files, **NETWORKS[network])
    cluster.wait_quorum(NODES, HANG_S)
    assert re.search(rf"^mtu +{1500 if network == 'usual' else 9000}", say(cluster, 2, "ifconfig"), re.M)

    matrix.transfer(cluster, 3)
    logs = both_logs(cluster)
    assert all("model: the firmware resets the NIC" in log and "model: receives all multicast" in log for log in logs), logs
    assert [line for line in expected if line not in "".join(logs)] == [], logs
    for up, state in ((False, "no carrier"), (True, "link up")):
        cluster.qmp(1, "set_link", name="net", up=up)
        until(cluster, 1, "ifconfig", state)
    assert restarts(cluster, service) == [0, 0]

    matrix.transfer(cluster, 8)
    assert all("model: the process crashes" in log for log in both_logs(cluster))
    assert restarts(cluster, service) == [1, 1] and restarts(cluster, "net") == [0, 0]
    until(cluster, 1, "put after crash && echo stored", "stored")


def test_a_reset_that_never_ends_is_followed_by_a_new_process(modelled):
    """ena gives up, and only leaves its link down."""
    cluster = modelled("ena", "fatal")
    cluster.wait_quorum(NODES, HANG_S)
    matrix.transfer(cluster, 3)
    assert all("Reset attempt failed" in log and "the link has not come back" in log for log in both_logs(cluster))
    assert restarts(cluster, nic_models.service("ena")) == [1, 1] and restarts(cluster, "net") == [0, 0]


@pytest.mark.parametrize("driver, variants, files, heap_mib, reason", [
    pytest.param("bnxt_en", "thor,roce", {}, 0, "deadlocked on memory", id="contexts-for-rdma"),
    pytest.param("ice", "", PACKAGE, 16, "deadlocked on memory", id="probe"),
    pytest.param("ice", "", PACKAGE, 20, "the heap is too small for the NIC's rings", id="ring")])
def test_a_heap_that_is_too_small_grows(modelled, driver, variants, files, heap_mib, reason):
    cluster = modelled(driver, variants, files, heap_mib, nodes=1, mem=1024, mtu=9000)
    until(cluster, 1, "ifconfig", r"^mtu +9000")
    until(cluster, 1, "ifconfig", "link up")
    log = say(cluster, 1, "log")
    assert reason in log and "the next start gets twice as much" in log, log


def test_a_large_heap_is_not_taken_for_too_small(modelled):
    """By default, Linux holds 8 MiB of a heap above 32 MiB back."""
    cluster = modelled("ice", "", PACKAGE, 36, nodes=1, mem=1024, mtu=9000)
    until(cluster, 1, "ifconfig", r"^mtu +9000")
    until(cluster, 1, "ifconfig", "link up")
    assert restarts(cluster, nic_models.service("ice"), [1]) == [0]
