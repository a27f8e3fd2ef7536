"""`tools/pxe check` judges a machine by the output of lspci."""
import pathlib
import re
import shutil
import subprocess
import sys
import textwrap

import mkimage
import pytest
from shoalcluster import paths
from shoalpxe import PxeError, drivers, lspci
from shoalpxe.fitness import assess

BUILD = pathlib.Path(paths.build_folder())
BRIDGE = "00:00.0 Host bridge [0600]: Intel Corporation Sky Lake-E DMI3 Registers [8086:2020] (rev 07)\n"
SATA = "00:17.0 SATA controller [0106]: Intel Corporation C620 SATA Controller [AHCI mode] [8086:a182] (rev 09)\n"
RAID = "18:00.0 RAID bus controller [0104]: HighPoint Technologies, Inc. RocketRAID 2722 [1103:2722] (rev c3)\n"
NIC = "19:00.0 Ethernet controller [0200]: Intel Corporation I350 Gigabit Network Connection [8086:1521] (rev 01)\n"
X710, OLD_NIC, WIFI = "20:00.0 0200: 8086:1572\n", "21:00.0 0200: 8086:1229\n", "22:00.0 0280: 8086:2723\n"
NVME = "23:00.0 0108: 144d:a808\n"
VMD = "0000:00:0e.0 RAID bus controller [0104]: Intel Corporation Volume Management Device NVMe RAID Controller [8086:467f]\n"
BEHIND_VMD = "10000:e0:06.0 0604: 8086:464d\n10000:e1:00.0 0108: 144d:a808\n"
NO_DISK = "cannot be a voter: no disk is on a controller that has a driver"
TO_AHCI = "; this is SATA in RAID mode; set the SATA mode to AHCI in the firmware"
SERVER = BRIDGE + SATA + RAID + NIC
DETAILS = "\n\tSubsystem: Dell Device [1028:0716]\n\tFlags: bus master, IRQ 16\n\tKernel driver in use: mvsas\n\n"
WITHOUT_IDS = re.sub(r" \[[0-9a-f:]+\]", "", SERVER)
PASTES = {
    "nn": SERVER, "n": re.sub(r" .*\[(\w{4})\]: .*\[(\w{4}:\w{4})\]", r" \1: \2", SERVER),
    "v": SERVER.replace("09)", "09) (prog-if 01 [AHCI 1.0])").replace("\n", DETAILS), "D": textwrap.indent(SERVER, "0000:"),
    "prompt": f"[root@db ~]# lspci -nn\n{SERVER}[root@db ~]# ".replace("\n", "\r\n"), "mail": textwrap.indent(SERVER, "> "),
    "wrapped": re.sub("(.{80})", "\\1\n", SERVER), "grep": SERVER.replace("1103", "\x1b[01;31m\x1b[K1103\x1b[m\x1b[K"),
    "web": f"```\n{SERVER}```".replace(" ", "\u00a0"), "twice": f"{WITHOUT_IDS}$ lspci -nn\n{SERVER}"}


def check(text, *words):
    """-S hides the installed Python packages, which a new clone may lack."""
    return subprocess.run([sys.executable, "-S", f"{paths.TOP}/tools/pxe", "check", *words], input=text, capture_output=True,
                          text=True, check=False)


@pytest.mark.parametrize("style", PASTES)
def test_pasted_output(style):
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        devices = lspci.parse(lspci.decode(PASTES[style].encode(encoding)))
        assert [device.pci_id for device in devices] == ["8086:2020", "8086:a182", "1103:2722", "8086:1521"]
        assert str(assess(devices, drivers.of_clone(), {})) == "can be a voter only if SATA controller 8086:a182 has a disk"


@pytest.mark.parametrize("text, cause", [(WITHOUT_IDS, "run `lspci -nn`"), (BRIDGE[:60] + "\n" + RAID[:60] + DETAILS, "18:00.0"),
                                         (NIC + NIC.replace("1521", "1533"), "one machine at a time")], ids=range(3))
def test_unusable_output(text, cause):
    with pytest.raises(PxeError, match=cause):
        lspci.parse(lspci.decode(text.encode()))


@pytest.mark.parametrize("text, settings, verdict", [
    (SERVER + NVME + WIFI, {}, "can be a voter"), (NIC, {"disk": "none"}, "can be a voter"),
    (OLD_NIC + NVME, {}, "cannot be a voter: no NIC has a driver"),
    (OLD_NIC + X710 + SATA, {}, "can be a voter only if NIC 8086:1572 is connected"),
    (NIC + SATA.replace("rev 09", "prog-if 00"), {}, "cannot be a voter: no disk is on a controller that has a driver"),
    (BRIDGE, {}, "cannot be a voter: no PCI NIC was found, and no disk was found on a PCI controller")], ids=range(6))
def test_verdicts(text, settings, verdict):
    assert str(assess(lspci.parse(text), drivers.of_clone(), settings)) == verdict


@pytest.mark.parametrize("pci_id, by_choice", [
    ("8086:10c9", ["igb", "igb", "linux_igb"]), ("8086:1521", ["linux_igb", "igb", "linux_igb"]),
    ("8086:10d3", ["e1000e", "e1000e", "linux_e1000e"]), ("8086:15b8", ["linux_e1000e", "e1000e", "linux_e1000e"]),
    ("8086:10fb", ["linux_ixgbe", "ixgbe", "linux_ixgbe"]), ("15ad:07b0", ["vmxnet3", "vmxnet3", "linux_vmxnet3"]),
    ("8086:1011", ["linux_e1000"] * 3), ("8086:1572", ["linux_i40e"] * 3), ("1af4:1041", ["virtio_net"] * 3)], ids=range(9))
def test_whose_driver_a_nic_gets(pci_id, by_choice):
    (nic,) = lspci.parse(f"01:00.0 0200: {pci_id}\n")
    choices = [{}, *({"nic_driver": name} for name in ("shoal", "linux", "dpdk"))]
    assert [drivers.find(drivers.of_clone(), nic, settings).name for settings in choices] == [*by_choice, by_choice[-1]]


@pytest.mark.parametrize("nic, disks, names", [
    ("14e4:168a", "1000:005d", ["linux_bnx2x", "linux_megaraid_sas"]), ("14e4:1657", "103c:3239", ["linux_tg3", "linux_hpsa"]),
    ("15b3:1007", "9005:028d", ["linux_mlx4_en", "linux_aacraid"])], ids=["R630", "DL360 Gen9", "ConnectX-3 and Adaptec"])
def test_second_hand_servers_can_be_voters(nic, disks, names):
    result = assess(lspci.parse(f"01:00.0 0200: {nic}\n02:00.0 0104: {disks}\n"), drivers.of_clone(with_debian_firmware=True), {})
    assert str(result) == "can be a voter" and [line.split()[-1] for line in result.supported] == names


@pytest.mark.parametrize("text, verdict", [
    (NIC + VMD + BEHIND_VMD, NO_DISK),
    (NIC + VMD + BEHIND_VMD + "10000:e0:17.0 0106: 8086:7ae2\n", NO_DISK),
    (NIC + VMD + BEHIND_VMD + SATA, "can be a voter only if SATA controller 8086:a182 has a disk"),
    (NIC + VMD + BEHIND_VMD + NVME, "can be a voter"),
    (NIC + VMD, NO_DISK),
    (NIC + "00:0e.0 0104: 8086:ffff\n\tKernel driver in use: vmd\n", NO_DISK),
    (f"10001:{NIC}{NVME}", "cannot be a voter: no NIC has a driver")], ids=range(7))
def test_devices_behind_vmd_have_no_driver(tmp_path, text, verdict):
    done = check(text, "--build", tmp_path)
    refused = [line for line in done.stdout.splitlines() if ": no driver" in line]
    assert refused and all(line.endswith("turn VMD off in the firmware") for line in refused)
    assert done.stdout.endswith(f"This machine {verdict}.\n") and done.returncode == verdict.startswith("cannot")


@pytest.mark.parametrize("controller, remedy", [
    ("RAID bus controller [0104]: Intel Corporation C600/X79 series chipset SATA RAID Controller [8086:2826] (rev 09)", TO_AHCI),
    ("0104: 8086:2822", TO_AHCI), ("0104: 1022:7916", f"{TO_AHCI}, and turn NVMe RAID off"),
    ("0104: 1b4b:9230\n\tKernel driver in use: ahci", TO_AHCI), ("0104: 1103:2722", ""), ("0101: 8086:7010", ""),
    ("IDE interface [0101]: Intel Corporation C610/X99 4-port SATA Controller [IDE mode] [8086:8d00]",
     "; if this is SATA in IDE mode, set the SATA mode to AHCI in the firmware")], ids=range(7))
def test_sata_in_another_mode(controller, remedy):
    result = assess(lspci.parse(lspci.decode(f"{NIC}00:17.0 {controller}\n".encode())), drivers.of_clone(), {})
    assert str(result) == NO_DISK and [line.partition(": ")[2] for line in result.warnings] == [f"no driver{remedy}"]


@pytest.mark.parametrize("text, opening", [
    ("SecureBoot enabled", "on"), ("System:\n   Secure Boot: enabled (user)", "on"), ("SecureBoot disabled", ""),
    ("This system doesn't support Secure Boot", ""), ("bash: mokutil: command not found", "not shown")], ids=range(5))
def test_secure_boot(tmp_path, text, opening):
    done = check(f"{NIC}{NVME}{text}\n", "--build", tmp_path)
    named = re.findall(r"^Secure Boot: (on|not shown).*turn it off in the firmware, or sign the loader", done.stdout, re.M)
    condition = " only if Secure Boot is off or trusts the loader" if opening == "on" else ""
    assert "".join(named) == opening and done.stdout.endswith(f"This machine can be a voter{condition}.\n")


def test_another_segment_is_not_vmd():
    assert str(assess(lspci.parse(f"{NIC}ffff:{NVME}"), drivers.of_clone(), {})) == "can be a voter"


def test_a_clone_without_an_image(tmp_path):
    done = check(X710 + RAID.replace("\n", DETAILS), "--build", tmp_path)
    assert done.returncode == 1 and "NIC 8086:1572: driver linux_i40e\n" in done.stdout
    assert "RocketRAID 2722): no driver; Linux uses mvsas\n" in done.stdout
    assert "lists no PCI device" in check("", "--build", tmp_path).stderr


def test_the_manifests_of_the_image_decide(tmp_path):
    files = {"etc/supervisor.conf": "start own\nstart other\n", "etc/drivers-last.conf": "start linux_a\nstart linux_b\n",
             "svc/own": "device pci-class 010601\nclass block # disks\n", "svc/other": "device pci 8086:1572\n",
             "svc/linux_a": "device pci 8086:a182,1103:2722\npatience 300\nbundle\nclass block\n",
             "svc/linux_b": "device pci 8086:1521\nclass netdev\nif nic_driver dpdk\n",
             "svc/unlisted": "device pci 8086:1572\nclass netdev\n"}
    parts = [mkimage.Part(name, mkimage.KIND_FILE, 0o444, text.encode()) for name, text in files.items()]
    (tmp_path / "shoal.img").write_bytes(mkimage.build(parts))
    shutil.copy(BUILD / "check-config", tmp_path)
    (tmp_path / "machine.txt").write_text(PASTES["n"] + X710 + NVME + "SecureBoot disabled\n")
    assert check("", tmp_path / "machine.txt", "--build", tmp_path).stdout.splitlines() == [
        "SATA controller 8086:a182: driver own",
        "RAID controller 1103:2722: driver linux_a",
        "NIC 8086:1521: no driver; linux_b starts if `nic_driver = dpdk` is set",
        "NIC 8086:1572: no driver; this image lacks linux_i40e, which `make pxe-serve` includes",
        "NVMe controller 144d:a808: no driver; this image lacks nvme, which `make pxe-serve` includes",
        "This machine cannot be a voter: no NIC has a driver.", "With the image of `make pxe-serve`, it can be a voter."]
    (tmp_path / "shoal.conf").write_text("nic_driver = dpdk\n")
    assert check(SERVER, "--build", tmp_path).returncode == 0


def test_the_manual_agrees_with_the_image():
    listed = {driver.name: driver for driver in drivers.of_clone()}
    built = {driver.name: driver for driver in drivers.of_image((BUILD / "shoal.img").read_bytes())}
    for name in ("igb", "nvme", "e1000e"):
        assert listed[name] == built[name]


def test_a_configuration_is_still_checked(tmp_path):
    text = f"# {NIC}cluster=a\n"
    (tmp_path / "a.conf").write_text(text)
    for path in (tmp_path / "a.conf", "/dev/stdin"):
        assert check(text, path, "--build", BUILD).stdout == "cluster = a\n"
