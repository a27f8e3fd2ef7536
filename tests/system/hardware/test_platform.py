"""Server platforms: PCI topology, several NICs, consoles, machine checks, the power button, the IOMMU, many CPUs."""
import json
import re
import socket
import struct
import subprocess

import machine
import pytest
from shoalcluster import models, qemu
from shoalmachines import emulator
from shoalmachines.matrix import HANG_S, say, until

KEY_NAMES = {" ": ["spc"], "\n": ["ret"], "/": ["slash"], ">": ["shift", "dot"], "\b": ["backspace"]}


def devices(*names):
    return [word for name in names for word in ("-device", name)]


def boot(node, extra, **settings):
    return node(node_settings={"1": {"extra": extra}}, **settings)


def run_once(config, *arguments, program=qemu.QEMU):
    """What a machine that powers itself off writes to its last serial port."""
    command = [program, "-machine", "q35", "-cpu", "max", "-m", "256", "-nodefaults", "-display", "none", "-no-reboot",
               *qemu.DEBUG_EXIT, *qemu.door_arguments({"boot": "pvh", "build": machine.build()}),
               "-append", f"panic=exit;{config}", *arguments, "-serial", "stdio"]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=HANG_S).stdout.decode(errors="replace")


def madt_with(folder, apic_ids):
    """The arguments for a table that replaces QEMU's."""
    table = folder / "madt"
    cpus = b"".join(struct.pack("<BB2xIII", 9, 16, apic_id, 1, apic_id) for apic_id in apic_ids)
    table.write_bytes(struct.pack("<II", 0xfee00000, 1) + cpus + struct.pack("<BB2xII", 1, 12, 0xfec00000, 0))
    return ["-acpitable", f"sig=APIC,data={table}"]


def test_a_second_root_bus_with_many_functions(node):
    filler = [f"pci-testdev,addr={8 + n // 8:x}.{n % 8},multifunction=on" for n in range(72)]
    cluster = boot(node, devices(*filler, "pxb-pcie,id=second,bus_nr=128", "pcie-root-port,id=uplink,bus=second,chassis=1",
                                 "vmxnet3,bus=uplink,romfile="))
    until(cluster, 1, "hw", r"^0000:81:00.0 +15ad:07b0 +network +vmxnet3-0 +running: 52:54")
    assert [row["state"] for row in json.loads(say(cluster, 1, "hw --json")) if row["id"] == "1b36:0005"] == ["unsupported"] * 72
    cluster.qmp(1, "system_powerdown")
    cluster.expect(1, "the power button was pressed", limit=HANG_S)
    cluster.wait_until(lambda: cluster.status()["nodes"][0]["state"] == "off", "the machine is off", HANG_S)


def test_more_functions_than_the_limit(node):
    bridges = [f"pci-bridge,id=b{n},chassis_nr={n + 1},shpc=off" for n in range(5)]
    filler = [f"i6300esb,bus=b{n // 256},addr={n // 8 % 32:x}.{n % 8},multifunction=on" for n in range(1030)]
    assert len(re.findall("^0000:", say(boot(node, devices(*bridges, *filler)), 1, "hw"), re.M)) == 1024


def test_nics_are_chosen_by_preference_and_link(node):
    extra = []
    for number, model in enumerate(("virtio", "vmxnet3", "e1000e"), 1):
        extra += ["-netdev", f"user,id=n{number},restrict=on,net=10.{number}.0.0/24",
                  *models.nic_arguments(model, f"n{number}", qemu.mac_of(number))]
    cluster = node(conf=[(0, f"nic = {qemu.mac_of(3)}")], node_settings={"1": {"no_net": True, "extra": extra}})
    for link, up, expected in ((1, False, 3), (3, False, 2), (3, True, 3)):
        cluster.wait_shell(1, HANG_S)
        cluster.qmp(1, "set_link", name=f"n{link}", up=up)
        until(cluster, 1, "ifconfig", rf"10\.{expected}\.0\.15, link up")


def test_a_restart_resets_the_bus_of_a_lone_function_without_flr(node, tmp_path):
    """QEMU's e1000e, pvscsi and vmxnet3 have no FLR. Its trace shows what the kernel writes to the ports."""
    disk, trace = tmp_path / "disk", tmp_path / "trace"
    disk.write_bytes(bytes(16 << 20))
    ports = [f"pcie-root-port,id=port{n},chassis={n},addr={0x10 + n:x}" for n in (1, 2, 3)]
    extra = ["-netdev", "user,id=uplink,restrict=on,net=10.1.0.0/24", "-drive", f"if=none,id=lone,format=raw,file={disk}",
             "-trace", "pci_cfg_write", "-D", str(trace),
             *devices(*ports, f"e1000e,bus=port1,netdev=uplink,mac={qemu.mac_of(1)},romfile=", "pvscsi,id=hba,bus=port2",
                      "scsi-hd,bus=hba.0,drive=lone,serial=lone",
                      "vmxnet3,bus=port3,addr=0.0,multifunction=on,romfile=", "pci-testdev,bus=port3,addr=0.1")]
    cluster = node(conf=[(0, "disk = serial:lone"), (0, f"nic = {qemu.mac_of(1)}")],
                   node_settings={"1": {"no_net": True, "extra": extra}})
    cluster.wait_quorum((1,), HANG_S)
    until(cluster, 1, "ping 10.1.0.2 1", "^1 of 1 answered")
    assert "resetting the bus" not in say(cluster, 1, "log")
    for restarts in (1, 2):
        for driver in ("vmxnet3-0", "e1000e0", "pvscsi0"):
            say(cluster, 1, f"service stop {driver}")
            until(cluster, 1, "service", rf"^{driver} +running +[\d.]+ +{restarts} ")
        until(cluster, 1, "ping 10.1.0.2 1", "^1 of 1 answered")
        until(cluster, 1, f"put restarts {restarts} && status", ", durable")
    writes = re.findall(r"00:(1\d)\.0 @0x3e <- (\w+)", trace.read_text())
    assert sorted(port for port, value in writes if int(value, 16) & 0x40) == ["11", "11", "12", "12"]


def test_the_shell_follows_spcr_to_com2(tmp_path):
    table, trace = tmp_path / "spcr", tmp_path / "trace"
    table.write_bytes(struct.pack("<I4BQBBIB", 0, 1, 8, 0, 1, 0x2f8, 1, 3, 0, 3).ljust(44, b"\0"))  # 9600 baud
    text = run_once("run=echo on the second port", "-serial", "null", "-acpitable", f"sig=SPCR,data={table}",
                    "-trace", "serial_update_parameters", "-D", trace)
    assert "on the second port" in text
    assert "baudrate=9600 parity='N' data=8" in trace.read_text()


def test_a_setting_chooses_the_port_even_for_a_bad_configuration(tmp_path):
    table = tmp_path / "spcr"
    table.write_bytes(struct.pack("<I4BQBBIB", 0, 1, 8, 0, 1, 0x3f8, 1, 4, 0, 7).ljust(44, b"\0"))
    ports = ["-serial", "null", "-acpitable", f"sig=SPCR,data={table}"]
    assert "on the second port" in run_once("serial_port=com2;run=echo on the second port", *ports)
    assert "the boot stops" in run_once("serial_port=com2;colour=blue", *ports)


def test_an_nmi_is_logged_and_a_deferred_error_is_not_called_corrected(node):
    """The banks outlast a reset, and the kernel reads them when it boots."""
    cluster = node(cpu="max,vendor=AuthenticAMD")
    cluster.wait_shell(1, HANG_S)
    cluster.qmp(1, "inject-nmi")
    until(cluster, 1, "log", "an NMI has arrived")
    for bank, status in (1, "0x8000100000000000"), (2, "0x8000000000000000"):
        cluster.qmp(1, "human-monitor-command", **{"command-line": f"mce 0 {bank} {status} 0 0 0"})
    cluster.qmp(1, "system_reset")
    cluster.expect(1, "machine check: deferred uncorrected error on CPU 0, bank 1", limit=HANG_S)
    cluster.expect(1, "machine check: corrected error on CPU 0, bank 2", limit=HANG_S)


def test_a_panic_spares_unstarted_cpus_and_is_kept_after_a_halt(node, tmp_path):
    """The table hides two of four CPUs, so they stay in the firmware's loop."""
    trace = tmp_path / "trace"
    cluster = boot(node, [*madt_with(tmp_path, (0, 1)), "-d", "int", "-D", str(trace)], boot="uefi", smp="4",
                   conf=[(0, "panic = halt")])
    cluster.wait_shell(1, HANG_S)
    cluster.qmp(1, "human-monitor-command", **{"command-line": "mce 0 2 0xb60000000000009f 0x5 0x1234000 0"})
    cluster.expect(1, "halted", limit=HANG_S)
    cluster.qmp(1, "system_reset")
    cluster.expect(1, r"\| \*\*\* panic on cpu 0: machine check: uncorrected", limit=HANG_S)
    assert trace.read_text().count(" v=02 ") == 1


def test_an_amd_iommu_that_the_firmware_left_on_blocks_no_nic(node, tmp_path):
    """Its device table lies in a DIMM that the kernel does not know, and denies all DMA on bus 0."""
    table, registers, denies = 1 << 32, 0xfed80000, struct.pack("<Q24x", 0x203)
    cluster = boot(node, [*devices("amd-iommu", f"pc-dimm,memdev=table,addr={table}"), "-m", "slots=1,maxmem=1G",
                          "-object", "memory-backend-ram,id=table,size=2M", "-S",
                          "-qtest", f"unix:{tmp_path}/qtest,server=on,wait=off", "-qtest-log", "none"], nic="e1000")
    with socket.socket(socket.AF_UNIX) as line:
        line.settimeout(HANG_S)
        cluster.wait_until(lambda: line.connect_ex(f"{tmp_path}/qtest") == 0, "QEMU listens", HANG_S)
        for command in (f"write {table} {256 * len(denies)} 0x{denies.hex() * 256}", f"writeq {registers} {table | 1}",
                        f"writeq {registers + 0x18} 1"):
            line.sendall(f"{command}\n".encode())
            assert line.recv(64) == b"OK\n"
    cluster.qmp(1, "cont")
    cluster.wait_shell(1, HANG_S)
    until(cluster, 1, "ifconfig", r"\d+\.\d+\.\d+\.[1-9]\d*, link up")  # by DHCP


def test_a_machine_check_names_its_cause(node):
    cluster = node(conf=[(0, "panic = halt")])
    cluster.wait_shell(1, HANG_S)
    cluster.qmp(1, "human-monitor-command", **{"command-line": "mce 0 2 0xb60000000000009f 0x5 0x1234000 0"})
    cluster.expect(1, "machine check: uncorrected error on CPU 0, bank 2, status b60000000000009f, address 1234000", limit=HANG_S)


@pytest.mark.parametrize("server_table", [False, True])
def test_the_iommu_confines_dma(tmp_path, server_table):
    """QEMU's DMAR table lists every device. A server's has a catch-all unit, and reserved memory for some devices."""
    table = tmp_path / "dmar"
    table.write_bytes(struct.pack("<B11x", 38) + struct.pack("<HHBxHQ", 0, 16, 1, 0, 0xfed90000) +
                      struct.pack("<HH2xHQQBB3xBBB", 1, 32, 0, 0xe0000, 0xeffff, 1, 8, 0, 0x1f, 2))
    text = run_once("init=test/dma_confinement", *devices("intel-iommu", "edu", "edu"),
                    *(["-acpitable", f"sig=DMAR,data={table}"] if server_table else []))
    assert re.search(r"VT-d confines (\d+) of \1 PCI functions\s", text), text
    assert " 0 failed" in text and "iommu: blocked a DMA write" in text, text


@pytest.mark.parametrize("restrict", ["", "nomsix", "nomsix,nomsi"])
def test_interrupts_are_remapped(node, restrict):
    """The shell's serial port, the disk, the NIC and the power button all need their interrupts."""
    cluster = boot(node, devices("intel-iommu,intremap=on"), nic="e1000e", disk_model="ahci", smp="2",
                   conf=[(0, f"restrict = {restrict}")] if restrict else [])
    cluster.wait_quorum((1,), HANG_S)
    assert "iommu: interrupts are remapped" in say(cluster, 1, "log")
    say(cluster, 1, "put a 1")
    until(cluster, 1, "ifconfig", r"\d+\.\d+\.\d+\.[1-9]\d*, link up")
    cluster.qmp(1, "system_powerdown")
    cluster.expect(1, "the power button was pressed", limit=HANG_S)


@pytest.mark.parametrize("iommu, expected", [("intremap=on,eim=on", "to x2APIC ids"), ("intremap=on,eim=off", "to xAPIC ids")])
def test_real_hardware_uses_x2apic_only_with_remapping(iommu, expected):
    text = run_once("run=sleep 0.1", "-smp", "2", "-cpu", "max,-hypervisor", *devices("intel-iommu," + iommu),
                    program=emulator.program_since(emulator.FIRST_WITH_X2APIC))
    assert "interrupts are remapped, " + expected in text and "cpu: 2 of 2 run" in text, text


@pytest.mark.parametrize("unreachable", [255, 256])
def test_xapic_mode_leaves_out_an_id_that_it_cannot_address(tmp_path, unreachable):
    """In 8 bits, these ids mean every CPU and the boot CPU."""
    text = run_once("run=true", "-smp", "2", "-cpu", "max,-x2apic", *madt_with(tmp_path, (0, unreachable, 1)))
    assert f"APIC id {unreachable} did not start" in text and "cpu: 2 of 3 run" in text, text


def test_cpus_beyond_the_limit_are_named(node, tmp_path):
    """The first 254 of the others have ids that the kernel cannot address, and the rest exceed its list."""
    cluster = boot(node, madt_with(tmp_path, (0, 1, *range(1000, 1382))), smp="2", cpu="max,-x2apic")
    until(cluster, 1, "status", "^WARNING +382 of 384 CPUs are not used")
    assert json.loads(say(cluster, 1, "status --json"))["unused_cpus"] == 382
    tested = cluster.exec(1, "hw test", limit=HANG_S)
    assert tested.status == 1 and "382 of 384 are not used" in tested.text


def test_real_hardware_measures_its_tsc_for_longer():
    assert "measured with the ACPI PM timer over 125 ms" in run_once("run=true", "-cpu", "max,-hypervisor")


def test_a_hardware_reduced_machine_powers_off():
    command = [qemu.QEMU, "-machine", "microvm,pcie=on,rtc=on", "-cpu", "max", "-m", "256", "-nodefaults", "-display", "none",
               *qemu.door_arguments({"boot": "pvh", "build": machine.build()}), "-append", "disk=none;run=echo ran",
               "-serial", "stdio"]
    text = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=HANG_S).stdout.decode(errors="replace")
    assert "ran" in text and "cannot be turned off" not in text, text


def test_entropy_without_rdrand_or_a_seed():
    assert "seeded from CPU timing jitter" in run_once("run=true", "-cpu", "max,-rdrand,-rdseed")


def test_more_than_64_cpus():
    text = run_once("init=test/test_basic", "-smp", "72", "-accel", "tcg,thread=single")
    assert "cpu: 72 of 72 run" in text and " 0 failed" in text, text


def test_256_cpus():
    text = run_once("init=test/test_basic", "-smp", "256", "-accel", "tcg,thread=single",
                    *devices("intel-iommu,intremap=on,eim=on"), program=emulator.program_since(emulator.FIRST_WITH_X2APIC))
    assert "cpu: 256 of 256 run" in text and " 0 failed" in text, text


def type_keys(cluster, text):
    for character in text:
        keys = KEY_NAMES.get(character) or ["shift"] * character.isupper() + [character.lower()]
        cluster.qmp(1, "send-key", keys=[{"type": "qcode", "data": key} for key in keys], **{"hold-time": 40})


def check_typing(cluster, word):
    """An emulated keyboard drops or repeats keys while the host is busy, so a line may need another try."""
    def typed():
        type_keys(cluster, f"\necho {word}x\b >/tmp/k\n")
        return cluster.exec(1, "sleep 2; cat /tmp/k", limit=HANG_S).text == word + "\n"
    cluster.wait_until(typed, f"{word} was typed", HANG_S)


def test_a_shell_on_the_screen_with_both_keyboards(node, logs):
    """QEMU sends keys to the keyboard that was added last."""
    cluster = boot(node, devices("VGA", "qemu-xhci", "usb-hub,port=1", "usb-tablet,port=1.1"), boot="uefi",
                   conf=[(0, "console = both")])
    until(cluster, 1, "service", "^screen_shell +running")
    check_typing(cluster, "Ps2")
    cluster.qmp(1, "device_add", driver="usb-kbd", port="1.3", id="remote")
    until(cluster, 1, "log", "keyboard on hub port 3")
    check_typing(cluster, "Hub")
    cluster.qmp(1, "device_del", id="remote")
    say(cluster, 1, "service stop xhci0; service stop screen0")
    cluster.qmp(1, "device_add", driver="usb-kbd", port="2")
    until(cluster, 1, "log", "keyboard on root port")
    check_typing(cluster, "Usb")
    assert 500 < machine.lit_pixels(cluster, 1, logs / "screen.ppm") < 200000
