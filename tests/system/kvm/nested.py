"""Runs a command under Linux's KVM on a host that has none: QEMU emulates AMD's SVM, and Debian's kernel uses it.

KVM's interrupt controllers, timers, MSRs and CPUID are the real ones. The processor is still emulated. The command has no
network, and sees the host's /usr, the project and the build folder at their usual paths, all read-only.
"""
import shlex
import subprocess
from pathlib import Path

from shoalbench import linux_image
from shoalcluster import paths
from shoalmachines import emulator

QEMU_RELEASE = 10  # under QEMU 7.2, AVX faults in the inner guest
MEMORY_MIB = 1280
MODULES = ["virtio_pci", "9pnet_virtio", "9p", "kvm_amd"]
MONITOR_S = 60
# QEMU 10.0 can lose the wake-up for a timer interrupt, because its VMRUN changes the word of pending interrupts without the lock.
# After a one-shot timer, Linux then halts for ever with the interrupt waiting in the APIC. A periodic timer raises it again.
PERIODIC_TIMER = "highres=off nohz=off"
SUCCEEDED = "the command succeeded"
# If a step fails, the script ends, Linux panics and QEMU exits.
INIT = """#!/bin/busybox sh
set -e
export HOME=/root PATH=/usr/bin:/bin
busybox mount -t proc proc /proc
busybox mount -t sysfs sys /sys
busybox mount -t devtmpfs dev /dev
busybox ip link set lo up
for module in /modules/*; do busybox insmod $module; done
share() {{ busybox mkdir -p "$2"; busybox mount -t 9p -o trans=virtio,msize=512000,cache=$3 $1 "$2"; }}
{mounts}
{command} && echo {succeeded}
busybox poweroff -f
"""


def initramfs(init: str) -> Path:
    root = linux_image.new_root("kvm", init, [])
    linux_image.add_modules(root, MODULES, linux_image.generic_kernel())
    for name in ("lib", "lib64"):
        (root / name).rmdir()
        (root / name).symlink_to(f"usr/{name}")
    (root / "bin/sh").symlink_to("busybox")
    (root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
    return linux_image.pack(root)


def emulate(command: list[str | Path], limit_s: float) -> None:
    """If Linux is still running at the limit, the failure shows the state of its processor."""
    with subprocess.Popen([*command, "-monitor", "stdio"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as qemu:
        try:
            assert qemu.wait(limit_s) == 0, "QEMU failed"
        except subprocess.TimeoutExpired:
            state, _ = qemu.communicate("info registers\ninfo lapic\nquit\n", MONITOR_S)
            raise AssertionError(f"Linux is still running after {limit_s:g} s:\n{state}") from None
        finally:
            qemu.kill()


def run(command: list[str], logs: Path, limit_s: float) -> None:
    """Fails unless the command succeeds. It may write to `logs`, where linux.log gets its output."""
    mounts, shares = [], []
    for number, folder in enumerate(["/usr", paths.TOP, paths.build_folder(), str(logs)]):
        cache, readonly = ("none", "off") if folder == str(logs) else ("loose", "on")
        mounts.append(shlex.join(["share", f"share{number}", folder, cache]))
        shares += ["-virtfs",
                   f"local,path={folder},mount_tag=share{number},security_model=none,multidevs=remap,readonly={readonly}"]
    init = INIT.format(mounts="\n".join(mounts), command=shlex.join(command), succeeded=SUCCEEDED)
    console = logs / "linux.log"
    emulate([emulator.program_since(QEMU_RELEASE), "-machine", "q35", "-accel", "tcg", "-cpu", "max,-la57",
             "-m", str(MEMORY_MIB), "-nodefaults", "-display", "none", "-no-reboot", "-serial", f"file:{console}", *shares,
             "-kernel", linux_image.kernel(linux_image.generic_kernel()), "-initrd", initramfs(init),
             "-append", f"console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable {PERIODIC_TIMER}"], limit_s)
    output = console.read_text(errors="replace")
    assert SUCCEEDED in output.splitlines(), output
