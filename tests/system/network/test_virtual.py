"""What virtual servers have: other MTUs, VLANs, legacy virtio and pvscsi."""
import re
import struct

import pytest
from shoalcluster import packets, qemu
from shoalmachines import matrix
from shoalmachines.matrix import HANG_S, say, transfer, until


def captured(path):
    data, at = path.read_bytes(), 24
    while at + 16 <= len(data):
        length, = struct.unpack_from("<I", data, at + 8)
        yield data[at + 16:at + 16 + length]
        at += 16 + length


def longest(path, node, column):
    """The longest frame to (column 0) or from (column 6) a node."""
    mac = packets.mac_bytes(qemu.mac_of(node))
    return max(len(frame) for frame in captured(path) if frame[column:column + 6] == mac)


def mtu_of(cluster, node):
    return int(re.search(r"^mtu +(\d+)", say(cluster, node, "ifconfig"), re.M)[1])


def use_the_links(cluster, source, target):
    """Output that fills whole frames of the cluster's own link."""
    assert say(cluster, source, f"on {target} seq 20000 | tail -n 1").strip() == "20000"


def test_nodes_with_different_mtus_and_devices(start, tmp_path):
    capture = tmp_path / "frames"
    machines = {"1": {"nic": "virtio-legacy", "disk_model": "virtio-legacy"}, "2": {"nic": "vmxnet3", "disk_model": "pvscsi"},
                "3": {"nic": "e1000e", "disk_model": "virtio-scsi-legacy"}}
    cluster = start(nodes=3, mtu=9000, conf=[(3, "mtu = 1280")], node_settings=machines, capture=str(capture))
    cluster.wait_quorum((1, 2, 3), HANG_S)
    assert [mtu_of(cluster, node) for node in (1, 2, 3)] == [9000, 9000, 1280]
    until(cluster, 1, "nodes | grep -c durable", "^3$")
    transfer(cluster, 1)
    use_the_links(cluster, 1, 3)
    use_the_links(cluster, 3, 1)
    assert longest(capture, 2, 6) == 9014
    assert 1200 < longest(capture, 3, 0) <= 1294 and 1200 < longest(capture, 3, 6) <= 1294


@pytest.mark.parametrize("mtu", [1280, 1460])
def test_the_mtu_from_dhcp(start, mtu):
    cluster = start(nodes=2, mtu=mtu)
    cluster.wait_quorum((1, 2), HANG_S)
    assert mtu_of(cluster, 1) == mtu
    transfer(cluster, 2)
    use_the_links(cluster, 1, 2)


@pytest.mark.parametrize("nic", ["virtio", "e1000", "e1000e", "vmxnet3"])
def test_jumbo_frames_in_a_vlan_and_after_a_driver_restart(start, tmp_path, nic):
    capture = tmp_path / "frames"
    conf = [(0, "vlan = 2049"), (0, "mtu = 9000"), *((node, f"address = 10.0.0.{node}/24") for node in (1, 2))]
    cluster = start(nodes=2, nic=nic, conf=conf, capture=str(capture))
    cluster.wait_quorum((1, 2), HANG_S)
    matrix.check_nic_survives_a_kill(cluster, matrix.Machine(nic, "virtio"))
    transfer(cluster, 2)
    assert longest(capture, 2, 6) == 9018
    assert {frame[12:16] for frame in captured(capture) if len(frame) >= 16} == {b"\x81\x00\x08\x01"}


@pytest.mark.parametrize("properties, conf, mtu", [
    (["host_mtu=1450"], [], 1450),
    (["host_mtu=1450"], [(0, "mtu = 9000")], 1450),
    (["host_mtu=8896", "mrg_rxbuf=off"], [], 8896),
    (["mrg_rxbuf=off", "any_layout=off", "rx_queue_size=1024"], [(0, "mtu = 9000")], 1500),
], ids=str)
def test_the_mtu_from_a_virtio_device(start, properties, conf, mtu):
    own = {"extra": [word for text in properties for word in ("-global", "virtio-net-device." + text)]}
    cluster = start(nodes=2, conf=conf, node_settings={"1": {**own, "nic": "virtio-legacy"}, "2": own})
    cluster.wait_quorum((1, 2), HANG_S)
    assert [mtu_of(cluster, node) for node in (1, 2)] == [mtu, mtu]
    assert (f"the MTU is {mtu} instead of 9000" in say(cluster, 1, "log")) == bool(conf)
    transfer(cluster, 2)


@pytest.mark.parametrize("machine", [m for m in matrix.MATRIX if re.search("legacy|pvscsi", m.disk)], ids=str)
def test_drivers_survive_kills_and_a_power_cut(start, machine):
    matrix.check(start(**machine.settings()), machine)


@pytest.mark.parametrize("model, setting", [("virtio", "virtio-blk-device.queue-size=4"),
                                            ("virtio-scsi-legacy", "virtio-scsi-device.virtqueue_size=4")])
def test_a_disk_queue_that_holds_one_request(node, model, setting):
    cluster = node(disk_model=model, node_settings={"1": {"extra": ["-global", setting]}})
    until(cluster, 1, "echo x >/data/first && echo stored", "stored")
    say(cluster, 1, "for n in 1 2 3; do seq 100000 >/data/$n & done; for n in $(seq 30); do put k $n; done; wait; sync")
    assert say(cluster, 1, "cat /data/[123] | wc -l").strip() == "300000"
    assert "failed" not in say(cluster, 1, "log")
