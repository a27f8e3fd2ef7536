"""The kernel's own tests on Bochs, whose processors have PCIDs. It faults at a wrong use of CR3, CR4 or INVPCID."""
import os
import re
import struct
import subprocess
import sys
import time
from pathlib import Path

import pytest
from limits import HANG_S
from shoalcluster import paths
from shoalcluster.node import die_with_parent

BUILD = Path(paths.build_folder())
MIB = 1 << 20
MEMORY = 256 * MIB
START_INFO, BUNDLE = MIB, 6 * MIB
CYLINDER = 16 * 63 * 512
HASWELL, IVY_BRIDGE = "corei7_haswell_4770", "corei7_ivy_bridge_3770k"
SETTINGS = """display_library: term
megs: {mib}
cpu: model={model}, count={cpus}, ips=200000000, ignore_bad_msrs=1, reset_on_triple_fault=0
romimage: file=/usr/share/bochs/BIOS-bochs-latest, options=fastboot
vgaromimage: file=/usr/share/vgabios/vgabios.bin
ata0-master: type=disk, path=disk, mode=flat
boot: disk
com1: enabled=1, mode=file, dev=console
sound: driver=dummy
speaker: enabled=0
log: log
panic: action=fatal
"""


def load_kernel(memory):
    """Returns the address of its PVH door."""
    kernel = (BUILD / "kernel.elf").read_bytes()
    for n in range(struct.unpack_from("<H", kernel, 56)[0]):
        offset, at, size = struct.unpack_from("<8xQ8xQQ", kernel, 64 + 56 * n)
        assert at + size <= BUNDLE
        memory[at:at + size] = kernel[offset:offset + size]
    return struct.unpack_from("<I", kernel, offset + 16)[0]  # the last segment is the note


def describe(memory, config):
    """Writes the structures that kernel/arch/x86_64/boot/pvh.c reads."""
    module, ranges, line = START_INFO + 64, START_INFO + 128, START_INFO + 512
    struct.pack_into("<4I4QI", memory, START_INFO, 0x336ec578, 1, 0, 1, module, line, 0, ranges, 3)
    struct.pack_into("<2Q", memory, module, BUNDLE, len(memory) - BUNDLE)
    struct.pack_into("<9Q", memory, ranges, 0, 0x9f000, 1, MIB, MEMORY - 2 * MIB, 1, MEMORY - MIB, MIB, 3)
    memory[line:line + len(config)] = config.encode()


def write_disk(folder, program, config):
    subprocess.run([sys.executable, Path(paths.TOP, "tools/build/mkimage.py"), "-o", folder / "bundle", "--kernel",
                    BUILD / "kernel/plain.elf", "--file", f"test/{program}={BUILD}/root/test/{program}"], check=True)
    memory = bytearray(BUNDLE) + (folder / "bundle").read_bytes()
    entry = load_kernel(memory)
    describe(memory, f"init=test/{program};panic=halt;{config}")
    sectors = -((START_INFO - len(memory)) // 512)
    subprocess.run(["clang", "-m32", "-c", f"-DSTART_INFO={START_INFO}", f"-DSECTORS={sectors}", f"-DENTRY={entry}",
                    Path(__file__).parent / "pvh_sector.S"], cwd=folder, check=True)
    subprocess.run("ld -m elf_i386 -e 0 -Ttext 0x7c00 --oformat binary pvh_sector.o -o sector".split(), cwd=folder, check=True)
    disk = (folder / "sector").read_bytes()[:512] + memory[START_INFO:]
    (folder / "disk").write_bytes(disk + bytes(-len(disk) % CYLINDER + CYLINDER))


def run(folder, model, cpus, program, config):
    """Returns the console of a program that has passed."""
    write_disk(folder, program, config)
    (folder / "settings").write_text(SETTINGS.format(mib=MEMORY // MIB, model=model, cpus=cpus))
    (folder / "commands").write_text("continue\nquit\n")
    console = folder / "console"
    console.touch()
    with (folder / "output").open("w") as output:
        bochs = subprocess.Popen(["bochs-bin", "-q", "-f", "settings", "-rc", "commands"], cwd=folder, stdin=subprocess.DEVNULL,
                                 stdout=output, stderr=output, env=os.environ | {"TERM": "vt100"}, preexec_fn=die_with_parent)
    try:
        end = time.monotonic() + HANG_S
        while bochs.poll() is None and time.monotonic() < end and b"*** panic" not in console.read_bytes():
            time.sleep(0.2)
    finally:
        bochs.kill()
        bochs.wait()
    text = console.read_text(errors="replace")
    assert text, (folder / "output").read_text(errors="replace")
    # The power goes off while the UART still holds the end of the summary.
    assert b"soft power off" in (folder / "log").read_bytes() and "ok 1 " in text and "not ok" not in text, text
    return text


@pytest.mark.parametrize("program", ["test_faults", "test_ipc"])
@pytest.mark.parametrize("model, mitigations", [(HASWELL, "off"), (HASWELL, "all"), (IVY_BRIDGE, "all")])
def test_two_cpus_with_pcids(tmp_path, model, mitigations, program):
    text = run(tmp_path, model, 2, program, f"mitigations={mitigations}")
    assert "2 of 2 run" in text and f"PCIDs are in use, {'with' if model == HASWELL else 'without'} INVPCID" in text


@pytest.mark.parametrize("config", ["mitigations=off", "mitigations=isolation", "mitigations=off;restrict=nopcid"])
def test_messages_take_the_fast_path(tmp_path, config):
    """Bochs's TSC counts instructions, and `pytest -s` shows them."""
    text = run(tmp_path, HASWELL, 1, "bench_kernel", config)
    row = re.search(r'"call and reply, 4 words".*', text)[0]
    print(config, row)
    assert '"fastpath": 2' in row and ("PCIDs" in text) != ("nopcid" in config)
