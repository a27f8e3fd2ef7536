"""Chooses between KVM and emulation.

Some nested hosts have a /dev/kvm under which guests hang, so small guests probe it. Every start on such a host waits for
the probe's time limit, which must therefore be short. A slow or busy host needs a long one. The limit thus grows with the
time that the same guest takes without KVM.
"""
import contextlib
import os
import re
import select
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import NamedTuple

from . import qemu
from .paths import ClusterError

KVM_DEVICE = "/dev/kvm"
TINY_LIMIT_S = 3.0
FIRMWARE_LIMIT_S = 10.0
LONGEST_LIMIT_S = 60.0
SLOWDOWN_MAX = 4  # of KVM against emulation
PROBE_EXIT = 0x2a
KVM_ERROR = re.compile(rb"(KVM internal error|KVM: entry failed).*\n")  # QEMU then pauses the guest and does not end


class Choice(NamedTuple):
    name: str
    kvm_rejected: str = ""  # the reason


class Guest(NamedTuple):
    """It passes by writing to its serial line or by leaving with PROBE_EXIT."""
    name: str
    arguments: list[str]
    limit_s: float  # on a fast host


def probe_image() -> bytes:
    """A PVH guest of a few instructions that uses the FPU and SSE and leaves with PROBE_EXIT."""
    base = 0x100000
    code = bytes.fromhex("0f20c0" "83e0fb" "83c802" "0f22c0"   # CR0: no emulation, monitor
                         "0f20e0" "0d00060000" "0f22e0"       # CR4: SSE
                         "dbe3" "0f57c0"                      # fninit; xorps
                         "0fa2"                               # cpuid
                         "b0%02x" "66baf400" "ee" "f4" "ebfd" % PROBE_EXIT)
    note = struct.pack("<III4sI", 4, 4, 18, b"Xen\0", base)
    text_offset = 64 + 2 * 56 + len(note) + 4
    text_offset = (text_offset + 15) // 16 * 16
    header = struct.pack("<16sHHIQQQIHHHHHH", b"\x7fELF\x02\x01\x01" + bytes(9), 2, 62, 1, base, 64, 0, 0, 64, 56, 2, 0, 0, 0)
    load = struct.pack("<IIQQQQQQ", 1, 5, text_offset, base, base, len(code), len(code), 16)
    notes = struct.pack("<IIQQQQQQ", 4, 4, 64 + 2 * 56, 0, 0, len(note), len(note), 4)
    image = header + load + notes + note
    return image + bytes(text_offset - len(image)) + code


@contextlib.contextmanager
def started(guest: Guest, accel: str) -> Iterator[subprocess.Popen[bytes]]:
    command = [qemu.QEMU, "-machine", "q35", "-cpu", "max", "-accel", accel, "-nodefaults", "-display", "none", "-no-reboot",
               *guest.arguments]
    try:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    except FileNotFoundError as error:
        raise ClusterError(f"{qemu.QEMU} is not installed; install the package qemu-system-x86") from error
    with process:
        try:
            yield process
        finally:
            process.kill()


def await_verdict(process: subprocess.Popen[bytes], deadline: float, errors: bytearray) -> bool | None:
    """Returns whether the guest has passed, or None at the deadline. Adds QEMU's messages to `errors`."""
    assert process.stdout and process.stderr
    while ready := select.select([process.stdout, process.stderr], [], [], max(0.0, deadline - time.monotonic()))[0]:
        text = os.read(process.stderr.fileno(), 4096) if process.stderr in ready else b""
        if not text:
            return bool(process.stdout.read(1)) or process.wait() == PROBE_EXIT << 1 | 1
        errors += text
        if KVM_ERROR.search(errors):
            return False
    return None


def emulated_seconds(guest: Guest) -> float:
    began = time.monotonic()
    with started(guest, "tcg") as process:
        await_verdict(process, began + LONGEST_LIMIT_S / SLOWDOWN_MAX, bytearray())
        return time.monotonic() - began


def guest_fault(guest: Guest, is_required: bool) -> str:
    """Returns why the guest does not run under KVM, or an empty string."""
    began, errors = time.monotonic(), bytearray()
    limit_s = LONGEST_LIMIT_S if is_required else guest.limit_s
    with started(guest, "kvm") as process:
        passed = await_verdict(process, began + limit_s / 2, errors)
        if passed is None:
            limit_s = max(limit_s, SLOWDOWN_MAX * emulated_seconds(guest))
            passed = await_verdict(process, began + limit_s, errors)
    if passed:
        return ""
    fault = f"{guest.name} did not boot within {limit_s:.0f} s" if passed is None else f"{guest.name} failed"
    lines = errors.decode(errors="replace").splitlines()
    return next((f"{fault}: {line}" for line in lines if line and "warning:" not in line), fault)


def kvm_fault(boot: str, is_required: bool) -> str:
    """Returns why KVM cannot run the nodes, or an empty string."""
    if not os.path.exists(KVM_DEVICE):
        return f"{KVM_DEVICE} does not exist"
    if not os.access(KVM_DEVICE, os.R_OK | os.W_OK):
        return f"you may not open {KVM_DEVICE}; join the group kvm"
    with tempfile.NamedTemporaryFile(prefix="shoal-probe") as image:
        image.write(probe_image())
        image.flush()
        tiny = Guest("a test guest", ["-m", "32", "-kernel", image.name, *qemu.DEBUG_EXIT], TINY_LIMIT_S)
        fault = guest_fault(tiny, is_required)
    if fault or boot == "pvh":
        return fault
    firmware = Guest("the UEFI firmware", ["-m", "96", "-serial", "stdio", *qemu.firmware_arguments()], FIRMWARE_LIMIT_S)
    return guest_fault(firmware, is_required)


def choose(wanted: str, boot: str) -> Choice:
    if wanted == "tcg":
        return Choice("tcg")
    fault = kvm_fault(boot, is_required=wanted == "kvm")
    if fault and wanted == "kvm":
        raise ClusterError(f"--accel kvm: {fault}. `--accel tcg` runs without KVM")
    return Choice("tcg", fault) if fault else Choice("kvm")


def describe(choice: Choice) -> str:
    reason = f" (emulation). KVM was rejected: {choice.kvm_rejected}" if choice.kvm_rejected else ""
    return f"accelerator: {choice.name}{reason}"
