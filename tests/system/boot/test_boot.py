"""The kernel's boot through the PVH door: processors, clocks, memory sizes, missing hardware, refusals, the last panic.

Each case is one short QEMU run; the guest ends it through the emulator's exit device. Limits only detect hangs.
"""
import concurrent.futures
import os
import pathlib
import struct
import subprocess
import sys
import tempfile

import pytest

from limits import HANG_S

BUILD = pathlib.Path(os.environ.get("BUILD", "build"))
EXIT_GOOD = 1        # (0 << 1) | 1: the first program asked for it
EXIT_STOPPED = 0x7f  # (0x3f << 1) | 1: boot_stop()
EXIT_PANIC = 0xff    # (0x7f << 1) | 1
HEADER_BYTES = 128
PART = struct.Struct("<64sIIQQ32s8x")
GOOD = "init=test/test_basic"


def command(config, *arguments, image=None, machine="q35", memory=256, serial="stdio", cpu="max", reboot="-no-reboot"):
    return ["qemu-system-x86_64", "-machine", machine, "-cpu", cpu, "-accel", "tcg", "-m", str(memory), "-nodefaults",
            "-display", "none", "-serial", serial, *([reboot] if reboot else []),
            "-device", "isa-debug-exit,iobase=0xf4,iosize=4", "-kernel", str(BUILD / "kernel.elf"),
            *(["-initrd", str(image or BUILD / "testing/shoal.img")] if image is not False else []), "-append", config, *arguments]


def boot(config, *arguments, **options):
    """(exit status, console text) of a run."""
    done = subprocess.run(command("panic=exit;" + config, *arguments, **options), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=HANG_S)
    return done.returncode, done.stdout.decode(errors="replace")


def boot_well(config="", *arguments, **options):
    status, text = boot(f"{config};{GOOD}", *arguments, **options)
    assert status == EXIT_GOOD, text
    assert " 0 failed" in text
    return text


def boot_refused(config, *arguments, **options):
    status, text = boot(config, *arguments, **options)
    assert status == EXIT_STOPPED, text
    assert "*** the boot stops: " in text and "*** what to do: " in text
    return text


@pytest.mark.gate
@pytest.mark.parametrize("cpus", [1, 2, 4])
def test_processors(cpus):
    text = boot_well("", "-smp", str(cpus))
    assert cpus == 1 or f"cpu: {cpus} of {cpus} run" in text


def test_a_processor_that_does_not_start_is_left_out():
    text = boot_well("restrict=deadcpu", "-smp", "3")
    assert "did not start; it is left out" in text
    assert "cpu: 2 of 3 run" in text


@pytest.mark.parametrize("restrict, clock", [("", "ACPI PM timer"), ("nopmtimer", "HPET"), ("nopmtimer,nohpet", "PIT")])
def test_clocks(restrict, clock):
    text = boot_well(f"restrict={restrict}" if restrict else "")
    assert f"measured with the {clock}" in text


def test_the_hpet_is_the_clock_only_if_it_runs():
    assert "using the HPET" in boot_well()
    assert "using the HPET" not in boot_well("restrict=deadhpet")


def test_without_pit_and_hpet():
    boot_well(machine="q35,pit=off,hpet=off")


def test_without_any_clock_it_says_so():
    status, text = boot("restrict=nopmtimer,nohpet,nopit")
    assert status == EXIT_PANIC
    assert "no clock on this machine works" in text
    assert "clock_init+0x" in text  # the backtrace has names


@pytest.mark.parametrize("memory", [64, 3500])
def test_memory_sizes(memory, tmp_path):
    """Boots the shipped bundle with one test program. The other test programs would fill a small node."""
    image = tmp_path / "shoal.img"
    subprocess.run([sys.executable, "tools/build/mkimage.py", "-o", image, "--base", BUILD / "shoal.img",
                    "--file", f"test/test_basic={BUILD}/root/test/test_basic"], check=True)
    assert f"{memory - 1} MiB of memory" in boot_well(memory=memory, image=image)


def test_old_machine_and_old_processor():
    boot_well(machine="pc")
    assert "seeded from CPU timing jitter" in boot_well(cpu="qemu64")


def test_without_serial_port():
    status, _ = boot(GOOD, serial="none")
    assert status == EXIT_GOOD


@pytest.mark.gate
@pytest.mark.parametrize("line, says", [
    ("colour = red", "unknown key 'colour'; the keys are: cluster"),
    ("console = loud", "'loud' is not a valid value for 'console'"),
    ("address = 10.0.0.300/24", "'10.0.0.300/24' is not a valid value for 'address'"),
    ("just words", "is not of the form"),
    ("heartbeat_ms = 0", "takes 1 to 60000"),
])
def test_bad_configuration(line, says):
    text = boot_refused(f"node = a;{line}")
    assert says in text
    assert "configuration line 3" in text


def test_doubtful_configuration_gets_warnings():
    status, text = boot("node = all;ssh_key = a;ssh_key = b;run = true")
    assert status == EXIT_GOOD, text
    assert "warning: configuration line 2: `on all` means every node" in text
    assert "warning: configuration line 3 is ignored" in text


def test_the_power_goes_when_every_nvme_controller_is_shut_down():
    disks = [word for n in range(3)
             for word in ("-blockdev", f"null-co,node-name=d{n},read-zeroes=on", "-device", f"nvme,serial={n},drive=d{n}")]
    status, text = boot('disk = none;run = sh -c "$(printf \'until [ $(hw | grep -c nvme.*running) = 3 ]\\ndo :\\ndone\')"',
                        *disks, "-trace", "pci_nvme_mmio_shutdown_set")
    assert status == EXIT_GOOD and text.count("shutdown_set") == 3 and "did not shut down" not in text, text


@pytest.mark.gate
def test_missing_bundle():
    assert "there is no boot bundle" in boot_refused("", image=False)


def test_missing_first_program():
    assert "the first program is not in the bundle" in boot_refused("init = bin/nothing")


def parts():
    with open(BUILD / "testing/shoal.img", "rb") as file:
        data = file.read()
    count, _, offset = struct.unpack_from("<IQQ", data, 12)
    rows = [PART.unpack_from(data, offset + i * PART.size) for i in range(count)]
    return data, offset, [(name.rstrip(b"\0").decode(), at, size) for name, _, _, at, size, _ in rows]


def boot_damaged(data, at):
    damaged = bytearray(data)
    damaged[at] ^= 0x20
    with tempfile.NamedTemporaryFile(suffix=".img") as file:
        file.write(damaged)
        file.flush()
        return boot_refused("", image=file.name)


@pytest.mark.parametrize("step", [pytest.param(20, marks=pytest.mark.gate), 1])
def test_a_damaged_part_is_named(step):
    data, _, rows = parts()
    assert len(rows) > 10
    places = sorted({(at, size) for _, at, size in rows if size})  # equal parts share their bytes
    places = places[:-1:step] + places[-1:]
    with concurrent.futures.ThreadPoolExecutor(min(8, os.cpu_count())) as several:
        texts = several.map(lambda place: boot_damaged(data, place[0] + place[1] // 2), places)
        for (at, _), text in zip(places, texts):
            assert any(f"'{name}' is damaged" in text for name, where, _ in rows if where == at)


def test_a_damaged_header_or_table_is_told():
    data, table, _ = parts()
    assert "wrong magic number" in boot_damaged(data, 0)
    assert "its header is damaged" in boot_damaged(data, 20)
    assert "its part table is damaged" in boot_damaged(data, table + 3)


@pytest.mark.gate
def test_a_bundle_cut_short_is_told():
    with tempfile.NamedTemporaryFile(suffix=".img") as file:
        file.write(parts()[0][:-8192])
        file.flush()
        assert "cut off" in boot_refused("", image=file.name)


def test_a_panic_is_told_by_the_next_boot():
    """The end of the first process is a panic; the machine restarts and finds the text."""
    lines = []
    process = subprocess.Popen(["timeout", str(HANG_S), *command("init=bin/false", reboot=None)], stdin=subprocess.DEVNULL,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    try:
        for raw in process.stdout:
            lines.append(raw.decode(errors="replace").rstrip())
            if "| backtrace:" in lines[-1]:
                break
    finally:
        process.terminate()
        process.wait()
    text = "\n".join(lines)
    assert "*** panic on cpu" in text
    assert "the last run of this node ended in a panic" in text
    assert text.index("*** panic on cpu") < text.index("the last run of this node") < text.rindex("bin/false ended")
