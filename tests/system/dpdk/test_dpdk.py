"""DPDK's drivers through the adapter. These tests need `make system-needs DPDK=1`, which `make test-long` runs."""
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
import tap_peer
from shoalcluster import paths
from shoalmachines import devices, matrix
from shoalmachines.matrix import HANG_S, Machine, say, until

TOP = pathlib.Path(paths.TOP)
BUILD = pathlib.Path(paths.build_folder())
MACHINES = [Machine("e1000", "virtio", iommu=True, dpdk=True), Machine("vmxnet3", "virtio", iommu=True, dpdk=True),
            Machine("virtio", "virtio", iommu=True, cpus=2, dpdk=True), Machine("e1000e", "virtio", dpdk=True),
            Machine("virtio", "virtio", "INTx", dpdk=True), Machine("virtio-legacy", "virtio", dpdk=True)]


@pytest.fixture(autouse=True)
def built_with_dpdk():
    assert (BUILD / "root/etc/drivers.conf").exists(), "run `make system-needs DPDK=1` first"


@pytest.mark.parametrize("machine", MACHINES, ids=str)
def test_traffic_survives_link_loss_kills_and_a_power_cut(start, machine):
    cluster = start(**machine.settings())
    cluster.wait_quorum(matrix.NODES, HANG_S)
    for up, state in ((False, "no carrier"), (True, "link up")):
        cluster.qmp(1, "set_link", name="net", up=up)
        until(cluster, 1, "ifconfig", state)
    until(cluster, 1, "ping 10.0.0.2 1", "1 of 1 answered")
    assert re.search(rf"^{machine.nic_driver()} +running +[\d.]+ +0 ", say(cluster, 1, "service"), re.M)
    matrix.check(cluster, machine)


@pytest.mark.parametrize("nic", ["e1000e", "virtio", "vmxnet3"])
def test_jumbo_frames_in_a_vlan(start, nic):
    addresses = [(node, f"address = 10.0.0.{node}/24") for node in matrix.NODES]
    cluster = start(nodes=2, nic=nic, conf=[(0, "nic_driver = dpdk"), (0, "vlan = 2049"), (0, "mtu = 9000"), *addresses])
    cluster.wait_quorum(matrix.NODES, HANG_S)
    assert re.search(r"^mtu +9000", say(cluster, 1, "ifconfig"), re.M)
    matrix.check_nic_survives_a_kill(cluster, Machine(nic, "virtio", dpdk=True))


def test_three_machines_boot_over_pxe_with_an_mtu_of_1400(start):
    conf = [(0, "nic_driver = dpdk"), (0, "mitigations = isolation")]
    cluster = start(nodes=3, boot="pxe", mtu=1400, conf=conf)
    for number in (1, 2, 3):
        cluster.wait_shell(number, HANG_S)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    assert re.search(r"^mtu +1400", say(cluster, 1, "ifconfig"), re.M)
    assert "dpdk_virtio0" in say(cluster, 1, "hw") and "virtio_net" not in say(cluster, 1, "service")
    assert all("isolation" in say(cluster, number, "status") for number in (1, 2, 3))
    until(cluster, 1, "seq 50000 > /data/numbers && sync && echo stored", "stored")
    say(cluster, 2, "run --job --wait 'grep -qx 50000 /data/numbers'")
    for number in (1, 2, 3):
        cluster.disk("fate", number, fate="dropped")
        cluster.kill(number)
    for number in (1, 2, 3):
        cluster.restart(number)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    until(cluster, 3, "wc -l < /data/numbers", "^50000$")


def test_shoals_own_driver_is_the_default(node):
    cluster = node(nic="vmxnet3")
    until(cluster, 1, "hw", r"15ad:07b0 +network +vmxnet3-0 +running")
    assert "dpdk" not in say(cluster, 1, "service")
    assert "supervisor:" not in say(cluster, 1, "log | grep -e invalid -e 'not started' || true")


def test_a_cpu_that_dpdk_cannot_use_is_named(node):
    cluster = node(conf=[(0, "nic_driver = dpdk")], node_settings={"1": {"extra": ["-cpu", "qemu64"]}})
    until(cluster, 1, "hw", r"dpdk_virtio0 .*needs a CPU with SSE4\.2")


def test_the_manual_lists_the_ids_of_the_manifests():
    page = (TOP / "docs/reference/pci-ids.md").read_text()
    built, listed = (re.sub(r"\| `linux_.*\n", "", text) for text in (devices.table(BUILD / "root/svc"), page))
    assert built in listed, "run `make hardware-table`"


def build_with_driver(folder, name, manifest, files):
    """Adds a driver and files to the image, as an operator would."""
    manifest = (TOP / "drivers/dpdk/common.svc.in").read_text() + "bundle\n" + manifest
    arguments = []
    for number, (path, data) in enumerate({f"svc/{name}": manifest, "etc/drivers.conf": f"start {name}\n", **files}.items()):
        (folder / str(number)).write_bytes(data.encode() if isinstance(data, str) else data)
        arguments += ["--file", f"{path}={folder / str(number)}"]
    subprocess.run([sys.executable, TOP / "tools/build/mkimage.py", "-o", folder / "shoal.img",
                    "--base", BUILD / "testing/shoal.img", *arguments], check=True)
    shutil.copy(BUILD / "kernel.elf", folder)


@pytest.fixture
def edu(node, tmp_path):
    """edu(files) -> a node whose image has tests/dpdk/requests.c as a driver, and these files."""
    def boot(files, conf=()):
        build_with_driver(tmp_path, "edu", "device pci 1234:11e8\nprogram test/dpdk_requests\n", files)
        extra = [*matrix.IOMMU, "-device", "edu,dma_mask=0xffffffffff"]
        return node(build=str(tmp_path), conf=list(conf), node_settings={"1": {"extra": extra}})
    return boot


def test_a_missing_firmware_file_is_named(edu):
    until(edu({}), 1, "hw", r"1234:11e8 .* edu0 .*needs /lib/firmware/edu\.bin")


@pytest.mark.parametrize("interrupts", ["default", "INTx"])
def test_the_requests_of_drivers_that_have_no_emulator(edu, interrupts):
    cluster = edu({"lib/firmware/edu.bin": "microcode"}, matrix.RESTRICTIONS[interrupts])
    until(cluster, 1, "log", "unsupported request: rte_bus_find_by_name|assertion failed")
    log = say(cluster, 1, "log")
    assert "edu0: PMD: the device returned 'microcode'" in log and "iommu: blocked" not in log, log
    assert "unsupported request: a write to PCI configuration space at 0xa8" in log
    until(cluster, 1, "hw", r"1234:11e8 .* edu0 .*made an unsupported request")


def test_virtio_sends_large_frames_to_linux(logs):
    assert tap_peer.mean_frame_bytes(logs, "virtio-net-pci", "nic_driver = dpdk")[0] > 1514


@pytest.fixture
def modelled(start, tmp_path):
    """modelled(driver, variant) -> two nodes whose NICs are that driver's model in tests/dpdk/models."""
    def boot(driver, variant, conf=(), mem=256, **settings):
        program = (BUILD / "dpdk/models" / driver).read_bytes()
        build_with_driver(tmp_path, "model", "device pci 8086:10d3\n", {"bin/model": program})
        conf = [(0, f"labels = {variant}=1"), *conf]
        cluster = start(nodes=2, nic="e1000e", mem=mem, build=str(tmp_path), conf=conf, **settings)
        cluster.wait_quorum(matrix.NODES, HANG_S)
        return cluster
    return boot


def restarts(cluster, service):
    return [int(re.search(rf"^{service} +running +[\d.]+ +(\d+) ", say(cluster, node, "service"), re.M)[1])
            for node in matrix.NODES]


@pytest.mark.parametrize("driver", ["i40e", "ice"])
def test_a_transfer_survives_the_reset_of_a_modelled_nic(modelled, driver):
    cluster = modelled(driver, "reset")
    assert restarts(cluster, "model0") == [0, 0]
    matrix.transfer(cluster, 4)
    assert restarts(cluster, "model0") == [1, 1] and restarts(cluster, "net") == [0, 0]
    assert all("model0: the NIC was reset" in say(cluster, node, "log") for node in matrix.NODES)


JUMBO_VLAN = {"conf": [(0, "vlan = 2049"), (0, "mtu = 9000"), *((node, f"address = 10.0.0.{node}/24") for node in matrix.NODES)]}
SETTINGS = {"usual": {}, "jumbo-vlan": JUMBO_VLAN, "jumbo-dhcp": {"mtu": 9000}}


@pytest.mark.parametrize("driver, variant, network", [
    ("i40e", "plain", "jumbo-vlan"), ("ice", "plain", "jumbo-dhcp"), ("bnxt", "truflow", "jumbo-vlan"), ("bnxt", "thor", "usual"),
    ("ena", "plain", "jumbo-vlan")])
def test_a_modelled_nic_starts_once_and_uses_interrupts_and_offloads(modelled, driver, variant, network):
    cluster = modelled(driver, variant, mem=2048, **SETTINGS[network])  # enough for the largest receive rings
    assert re.search(rf"^mtu +{1500 if network == 'usual' else 9000}", say(cluster, 2, "ifconfig"), re.M)
    matrix.transfer(cluster, 4)
    until(cluster, 2, "log", "model: uses receive interrupts")
    log = say(cluster, 2, "log")
    expected = ["uses checksum", "MTU 9000", "BAR 2 combines writes"] if driver == "ena" else ["uses segmentation"]
    assert all(f"model: {line}" in log for line in expected) and not re.search("the port was stopped|BAR 0 combines", log), log
    assert restarts(cluster, "model0") == [0, 0]
