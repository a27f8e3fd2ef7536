"""A watchdog resets a hung machine, and no other."""
import os
import re
import struct
import subprocess

import pytest

from limits import HANG_S
from shoalcluster import paths

KINDS = {1: "Intel TCO", 2: "IPMI KCS", 3: "ACPI WDAT"}
TCO = ["-global", "ICH9-LPC.noreboot=false"]
BMC = ["-device", "ipmi-bmc-sim,id=bmc", "-device", "isa-ipmi-kcs,bmc=bmc"]
MEMORY, PORT = 0, 1


def acpi_table(folder, signature, body):
    (folder / signature).write_bytes(body)
    return ["-acpitable", f"sig={signature},data={folder / signature}"]


def wdat(folder, space=PORT, base=0x660):
    """Describes QEMU's TCO timer. A row has the action, instruction, register, bit offset, value and mask."""
    rows = [(1, 2, 0, 0, 1, 1), (6, 0x83, 0x12, 0, 0, 0x3ff), (9, 0x82, 8, 11, 0, 1), (11, 0x82, 8, 11, 1, 1),
            (32, 0, 6, 1, 1, 1), (33, 2, 6, 1, 1, 1)]
    entries = [struct.pack("<BB2x4BQII", action, instruction, space, 16, shift, 2, base + register, value, mask)
               for action, instruction, register, shift, value, mask in rows]
    entries.append(struct.pack("<BB2x4BQII", 17, 0x82, MEMORY, 32, 5, 3, 0xfed1f410, 0, 1))  # it clears NO_REBOOT
    return acpi_table(folder, "WDAT", struct.pack("<I8x5I", 32, 600, 1023, 2, 1, len(entries)) + b"".join(entries))


def await_log(cluster, n, pattern):
    cluster.wait_shell(n, HANG_S)
    cluster.wait_until(lambda: re.search(pattern, cluster.exec(n, "log").text, re.S), pattern, HANG_S)


def start_each_kind(start, folder, *conf, tco_cpus="1"):
    spmi = acpi_table(folder, "SPMI", struct.pack("<BBH8x4BQ5x", 1, 1, 0x200, PORT, 8, 0, 1, 0xca2))
    devices = {1: TCO, 2: BMC + spmi, 3: TCO + wdat(folder)}
    settings = {str(n): {"extra": [*devices[n], "-gdb", f"unix:{folder}/gdb{n},server=on,wait=off"]} for n in KINDS}
    settings["1"]["smp"] = tco_cpus
    cluster = start(nodes=3, node_settings=settings,
                    conf=[(0, line) for line in ("watchdog = auto", "watchdog_s = 15", "kaslr = off", *conf)])
    for n, kind in KINDS.items():
        await_log(cluster, n, f"{kind} is armed with a time-out of 15 s")
    cluster.wait_quorum(KINDS, HANG_S)
    return cluster


def spin_at(socket, function):
    """The first CPU to enter the function disables interrupts and loops. The loop replaces code that only a boot needs."""
    kernel = os.path.join(paths.build_folder(), "kernel.elf")
    steps = [f"target remote {socket}", f"hbreak {function}", "continue", "delete",
             "set {unsigned}boot_stop = 0xfeebfa", "set $pc = boot_stop", "detach"]
    done = subprocess.run(["gdb", "-q", "-batch", "-nx", kernel, *(f"-ex={step}" for step in steps)],
                          capture_output=True, text=True, timeout=HANG_S, stdin=subprocess.DEVNULL, check=False)
    assert "Breakpoint 1," in done.stdout and "Cannot" not in done.stderr, done.stdout + done.stderr


def restarts(cluster):
    return [row["restarts"] for row in cluster.status()["nodes"]]


def monitor(cluster, n, line):
    return cluster.qmp(n, "human-monitor-command", **{"command-line": line})


def timer_runs(cluster, n):
    """Asks the device itself, so the guest must not be using it."""
    def read(size, port):
        return int(monitor(cluster, n, f"i /{size} {port}").split("=")[1], 16)

    if KINDS[n] != "IPMI KCS":
        return not read("h", 0x668) & 0x800
    abort = [(0xca3, 0x60), (0xca2, 0), (0xca2, 0x68)]
    for port, value in [*abort, (0xca3, 0x61), (0xca2, 0x18), (0xca3, 0x62), (0xca2, 0x25), *[(0xca2, 0x68)] * 3]:
        monitor(cluster, n, f"o /b {port} {value}")
    use = read("b", 0xca2)
    assert use & 7 == 4
    monitor(cluster, n, "o /b 0xca2 0x68")
    return read("b", 0xca2) != 0  # its action


def test_a_node_whose_kernel_spins_rejoins(start, tmp_path):
    cluster = start_each_kind(start, tmp_path, tco_cpus="2")
    assert cluster.exec(1, "put before hang").status == 0
    spin_at(tmp_path / "gdb1", "syscall_entry thread 1")  # it holds no lock, and the other CPU runs on
    for n in (2, 3):
        spin_at(tmp_path / f"gdb{n}", "sys_control")
    cluster.wait_until(lambda: all(restarts(cluster)), "all were reset", HANG_S)
    for n, kind in KINDS.items():
        await_log(cluster, n, f"the previous boot ended in a reset by the {kind} watchdog")
    cluster.wait_quorum(KINDS, HANG_S)
    cluster.wait_until(lambda: len(re.findall("crash.*reset by the", cluster.exec(1, "events").text)) >= 3, "the events", HANG_S)
    for n in KINDS:
        assert "hang" in cluster.exec(n, "get before").text
        assert cluster.exec(n, "service stop watchdog0").status == 0
        await_log(cluster, n, "watchdog0 ended.*is armed")
        assert cluster.exec(n, "log").text.count("watchdog0: the previous boot") == 1
    assert restarts(cluster) == [1, 1, 1]


def test_neither_load_nor_a_new_driver_nor_a_halt_resets(start, tmp_path):
    cluster = start_each_kind(start, tmp_path, "panic = halt")
    for n in KINDS:
        assert cluster.exec(n, "service stop watchdog0").status == 0
    cluster.type(2, "for i in 1 2 3 4 5 6 7 8; do while :; do :; done & done; echo busy$i\n")
    cluster.expect(2, "busy8", limit=HANG_S)
    assert cluster.exec(1, "sleep 33").status == 0  # longer than the TCO timer's two countdowns
    for n in KINDS:
        assert re.search(r"platform +watchdog0 +running: .* is armed", cluster.exec(n, "hw").text)
    for n in KINDS:
        cluster.qmp(n, "stop")
        assert timer_runs(cluster, n)  # this also leaves a transfer of the BMC unfinished
        monitor(cluster, n, "mce 0 2 0xb60000000000009f 0x5 0x1234000 0")
        cluster.qmp(n, "cont")
        cluster.expect(n, "halted", limit=HANG_S)
        assert not timer_runs(cluster, n)
    assert restarts(cluster) == [0, 0, 0]


@pytest.mark.parametrize("command", ["reboot", "poweroff"])
def test_the_timer_stops_before_the_firmware_takes_over(start, tmp_path, command):
    cluster = start_each_kind(start, tmp_path)
    for n in KINDS:
        cluster.qmp(n, "set-action", reboot="shutdown", shutdown="pause")
        cluster.type(n, f"{command} --force\n")
    cluster.wait_until(lambda: all(cluster.qmp(n, "query-status")["status"] == "shutdown" for n in KINDS), "all ended", HANG_S)
    assert not any(timer_runs(cluster, n) for n in KINDS)


def test_smbios_names_the_bmc(node):
    cluster = node(boot="uefi", conf=[(0, "watchdog = IPMI")], node_settings={"1": {"extra": BMC}})
    await_log(cluster, 1, "IPMI KCS is armed with a time-out of 60 s")


@pytest.mark.parametrize("line, machine, message", [
    ("watchdog = auto", "pc", "it has no ACPI WDAT, IPMI KCS or Intel TCO watchdog"),
    ("watchdog = ipmi", "q35", "it has no IPMI KCS watchdog"),
    ("watchdog_s = 30", "q35", "warning: .*the watchdog is off")])
def test_a_setting_that_cannot_work_is_reported(node, line, machine, message):
    await_log(node(conf=[(0, line)], node_settings={"1": {"machine": machine}}), 1, message)


@pytest.mark.parametrize("key, value, takes", [("watchdog", 60, "off.auto"), ("watchdog_s", 5, "15 to 600")])
def test_a_bad_value_stops_the_boot(node, key, value, takes):
    node(conf=[(0, f"{key} = {value}")]).expect(1, f"not a valid value for '{key}'.*it takes {takes}", limit=HANG_S)


def test_a_table_that_points_into_ram_is_refused(node, tmp_path):
    cluster = node(conf=[(0, "watchdog = wdat")], node_settings={"1": {"extra": wdat(tmp_path, MEMORY, 0x2000000)}})
    await_log(cluster, 1, "cannot use the register that the firmware names at 0x2000008")
    assert re.search(r"drivers.*watchdog0: unused", cluster.exec(1, "hw test").text)


@pytest.mark.parametrize("conf", [[], [(0, "watchdog = off")]])
def test_it_is_off_unless_configured(node, conf):
    cluster = node(conf=conf)
    cluster.wait_shell(1, HANG_S)
    devices = cluster.exec(1, "hw").text
    assert "serial0" in devices and "platform" not in devices
