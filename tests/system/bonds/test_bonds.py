"""One node with a bond, at Open vSwitch."""
import re

import pytest
from bond_rack import (LACP, LINKS, SWITCH_ID, VIRTIO, Host, bond_rack, check_flows_outlive_each_link, check_lacp, echo,
                       mac_of)
from namespaces import needs_taps

pytestmark = needs_taps


@pytest.fixture
def rack(logs):
    with bond_rack(logs) as made:
        yield made


def test_lacp_outlives_faults_and_reports_them(rack):
    node, flows, drivers = check_lacp(rack, (VIRTIO, VIRTIO))
    for link in LINKS:
        rack.silence(1, link)
        echo(flows)
        node.await_link(1, link, "no LACP partner answers")
        rack.plug(1, link)
        node.await_link(1, link, "active")
        node.say(f"service stop {drivers[link]} || true")
        echo(flows)
        node.until("service", rf"\n{drivers[link]} +running +[\d.]+ +1 ")
        node.await_link(1, link, "active")
        rack.await_members(1)
        echo(flows)
    assert len(set(re.findall(rf"partner {SWITCH_ID} port (\d+)", node.say("ifconfig")))) == 2
    metrics = node.metrics()
    assert "\nshoal_bond_links_up 2\n" in metrics
    for link, driver in enumerate(drivers):
        node.until("events", rf"bond .*link {driver}: no carrier.*link {driver}: active; partner {SWITCH_ID}"
                             rf".*link {driver}: no LACP partner answers")
        labels = f'nic="{driver}",mac="{mac_of(1, link)}"'
        assert f'shoal_bond_link_partner_info{{{labels},partner="{SWITCH_ID}"' in metrics
        assert int(re.search(rf"shoal_bond_link_losses_total{{{labels}}} (\d+)", metrics)[1]) >= 3


@pytest.mark.parametrize("nic", ["e1000", "e1000e", "vmxnet3"])
def test_each_driver_takes_the_bonds_address(rack, nic):
    """The first NIC has offloads that the second lacks, and no known speed."""
    node, _, _ = check_lacp(rack, (VIRTIO, nic))
    assert node.say("ifconfig").count("1000 Mbit/s") == 1


def test_dhcp_and_the_cluster_address_in_a_vlan(rack):
    """The switch passes nothing before LACP, and nothing without a tag."""
    rack.vsctl("set", "port", "switch", "tag=7")
    rack.add_dhcp_server(f"--dhcp-host={mac_of(1, 0)},192.0.2.75")
    rack.ports[1] = (*LACP, "trunks=7")
    rack.boot(1, (VIRTIO, "e1000"), "bond=lacp-slow", "vlan=7", "cluster_address=192.0.2.100")
    node = Host(rack, "192.0.2.100")
    node.until("ifconfig", r"address 192\.0\.2\.75\n")
    rack.await_members(1)
    check_flows_outlive_each_link(rack, node, 1, node.open_flows())


def test_a_slower_link_stands_by(rack):
    rack.ports[1] = LACP
    rack.boot(1, (f"{VIRTIO},speed=25000,duplex=full", "e1000"), "bond=lacp", "address=192.0.2.71/26")
    node = Host(rack, "192.0.2.71")
    node.await_link(1, 1, "standby, slower than the others")
    assert "25000 Mbit/s" in node.say("ifconfig")
    check_flows_outlive_each_link(rack, node, 1, node.open_flows(1), "(?:active|standby, slower than the others)")


@pytest.mark.parametrize("mode, active", [("backup", "active"), ("lacp", "active, but the switch does not speak LACP")])
def test_a_switch_without_lacp_learns_of_a_failover(rack, mode, active):
    """The switch's port stays up, so the switch finds the address only when the node sends."""
    def port_of_address():
        port = re.search(rf"(\d+) +0 +{mac_of(1, 0)}", rack.appctl("fdb/show", "switch"))[1]
        return int(re.search(rf"tap1-(\d) {port}/", rack.appctl("dpif/show"))[1])

    rack.boot(1, (VIRTIO, "e1000"), f"bond={mode}", "address=192.0.2.71/26")
    node = Host(rack, "192.0.2.71")
    node.await_link(1, 0, "(?:active.*?|standby)")
    node.await_link(1, 1, "(?:active.*?|standby)")
    flows = node.open_flows(1)
    for _ in LINKS:
        link = port_of_address()
        rack.set_carrier(1, link, False)
        echo(flows)
        rack.set_carrier(1, link, True)
        node.await_link(1, link, "standby")
        node.await_link(1, 1 - link, active)
        assert port_of_address() == 1 - link
    assert "conflict" not in node.say("log")


def test_a_restarted_network_server_forms_the_bond_again(rack):
    rack.ports[1] = LACP
    machine = rack.boot(1, (VIRTIO, "e1000"), "bond=lacp", "address=192.0.2.71/26")
    node = Host(rack, "192.0.2.71")
    node.await_link(1, 1, "active")
    machine.type("service stop net; echo stopped$?", r"stopped\d")
    node.until("service", r"\nnet +running +[\d.]+ +1 ")
    rack.await_members(1)
    check_flows_outlive_each_link(rack, node, 1, node.open_flows())
