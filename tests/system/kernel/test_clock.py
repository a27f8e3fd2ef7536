"""The clock where the processor's TSC does not keep time: an emulated one leaps when the machine under the emulator is moved."""
import os
import re
import subprocess
import time

from shoalcluster import paths
from limits import HANG_S

LEAP_S = 100_000
TICKS_PER_S = 6_000_000_000  # at most


def times(cluster):
    """(the guest's, the host's) in seconds."""
    shown = cluster.exec(1, "date +%s.%N", limit=HANG_S).text
    return float(shown), time.monotonic()


def leap(socket):
    """As if the TSC had gone on by more than LEAP_S between two instructions: the course of time began that much earlier. By the symbol's
    address, since the linker's optimiser may lose what the debugger needs to know it by name."""
    kernel = os.path.join(paths.build_folder(), "kernel.elf")
    symbols = subprocess.run(["nm", kernel], capture_output=True, text=True, check=True).stdout
    began = "{unsigned long}0x" + re.search(r"^([0-9a-f]+) \w course(\.llvm\.\d+)?$", symbols, re.M)[1]
    steps = [f"target remote {socket}", f"set {began} = {began} - {LEAP_S * TICKS_PER_S}", "detach"]
    command = ["gdb", "-q", "-batch", "-nx", kernel] + [word for step in steps for word in ("-ex", step)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=HANG_S, stdin=subprocess.DEVNULL, check=False)
    assert done.returncode == 0 and "rror" not in done.stderr and "No symbol" not in done.stderr, done.stdout + done.stderr


def test_a_leap_of_the_tsc_is_no_leap_of_time(start, tmp_path):
    socket = str(tmp_path / "gdb")
    cluster = start(nodes=1, conf=[(0, "kaslr = off")], node_settings={"1": {"extra": ["-gdb", f"unix:{socket},server=on,wait=off"]}})
    cluster.wait_shell(1, HANG_S)
    guest, host = times(cluster)
    leap(socket)
    guest_then, host_then = times(cluster)
    passed, real = guest_then - guest, host_then - host
    assert 0 < passed < real + LEAP_S / 2, f"{passed} s passed there, {real} s here"
    cluster.exec(1, "sleep 1", limit=HANG_S)
