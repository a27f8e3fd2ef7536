"""One machine that runs a command in a container image, under Shoal or under Linux, without a disk or a network.

QEMU runs with -icount: the guest's time counts instructions, whatever the host's load, and idle time is skipped.
"""
import contextlib
import os
import secrets
import select
import shutil
import struct
import subprocess
import sys
import tempfile
import uuid
import zlib
from collections.abc import Callable, Generator
from pathlib import Path

from shoalcluster import paths
from shoalcluster.node import die_with_parent
from shoalcluster.qemu import COUNT_INSTRUCTIONS, DEBUG_EXIT, QEMU
from shoalimages import imagefile

from . import linux_image

FILES = "/shoal/bin"  # where the command finds the files that it was given
MEMORY_MIB = 2048
SILENCE_S = 120
ENVIRONMENT = "env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/tmp LANG=C.UTF-8"
NIC = ["-netdev", "hubport,id=net,hubid=0", "-device", "virtio-net-pci,netdev=net,romfile="]  # a cluster needs one
SHOAL_SCRIPT = """for try in 1 2 3 4 5; do touch /data/ready && break; done
image import root /bin/root.img && cd / && image run root {command} </dev/null 2>&1 | cat
sleep 1
"""
LINUX_SCRIPT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
for module in /modules/*; do insmod "$module"; done
mkdir /lower /layer /new
mount -t erofs -o loop,ro /root.erofs /lower && mount -t tmpfs layer /layer && mkdir /layer/upper /layer/work
mount -t overlay -o lowerdir=/lower,upperdir=/layer/upper,workdir=/layer/work root /new && cd /new
mkdir -p data dev proc sys tmp shoal && cp -r /files shoal/bin
mount -t devtmpfs dev dev && mkdir dev/pts dev/shm && ln -s /proc/self/fd dev/fd
mount -t devpts pts dev/pts; mount -t tmpfs shm dev/shm; mount -t tmpfs tmp tmp; mount -t proc proc proc; mount -t sysfs sys sys
ip link set lo up; hostname node1; printf '127.0.0.1 localhost node1\\n::1 localhost\\n' >etc/hosts
"""


def write_file_system(image: Path, target: Path) -> None:
    """The EROFS file system of an image file."""
    data = image.read_bytes()
    _, root_bytes, settings_bytes, _ = imagefile.SIZES.unpack_from(data, imagefile.IDENTITY.size)
    table, count = imagefile.IDENTITY.size + imagefile.SIZES.size + settings_bytes, -(-root_bytes // imagefile.BLOCK_BYTES)
    ends = struct.unpack_from(f"<{count}Q", data, table)
    with target.open("wb") as out:
        out.writelines(zlib.decompress(data[start:end]) for start, end in zip((table + 8 * count, *ends), ends))


def boot_shoal(work: Path, image: Path, files: list[Path], command: str, options: str = "") -> list[str | Path]:
    build = Path(paths.build_folder())
    (work / "start").write_text(SHOAL_SCRIPT.format(command=command))
    added = [f"--file=bin/root.img={image}", *(f"--file=bin/{path.name}={path}" for path in (work / "start", *files))]
    subprocess.run([sys.executable, Path(paths.TOP, "tools/build/mkimage.py"), "-o", work / "shoal.img", "--root", build / "root",
                    "--kernel", build / "kernel/plain.elf", *added], check=True)
    machine = uuid.uuid4()
    return ["-kernel", build / "kernel.elf", "-initrd", work / "shoal.img", "-uuid", str(machine),
            "-fw_cfg", f"name=opt/shoal/key,string={secrets.token_hex(16)}",
            "-append",
            f"{options}panic=exit;disk=none;cluster=alone;voters={machine};genesis=yes;address=10.0.0.1/24;run=sh /bin/start"]


def linux_archive(work: Path, image: Path, files: list[Path], script: str) -> Path:
    """An initramfs that mounts the image, and then runs the script in the image's root folder."""
    root = linux_image.new_root(work.name, LINUX_SCRIPT + script, ["loop", "erofs", "overlay", *linux_image.MODULES])
    write_file_system(image, root / "root.erofs")
    (root / "files").mkdir()
    for path in files:
        shutil.copy(path, root / "files")
    archive = shutil.move(linux_image.pack(root), work)
    shutil.rmtree(root)
    return Path(archive)


def boot_linux(work: Path, image: Path, files: list[Path], command: str,
               options: str = "console=ttyS0 quiet panic=-1") -> list[str | Path]:
    archive = linux_archive(work, image, files, f"chroot . {command} </dev/null 2>&1 | cat\nsleep 1\nreboot -f\n")
    return ["-kernel", linux_image.kernel(), "-initrd", archive, "-append", options]


SYSTEMS: dict[str, Callable[..., list[str | Path]]] = {"Shoal": boot_shoal, "Linux": boot_linux}


def cpu_s(pid: int) -> float:
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def await_output(qemu: subprocess.Popen[bytes], silence_s: int) -> bytes:
    """Empty if the machine has ended, or has been silent for that much of QEMU's CPU time or ten times as long in all."""
    assert qemu.stdout
    limit_s = cpu_s(qemu.pid) + silence_s
    for _ in range(10 * silence_s):
        if select.select([qemu.stdout], [], [], 1)[0]:
            return os.read(qemu.stdout.fileno(), 1 << 16)
        if cpu_s(qemu.pid) > limit_s:
            break
    return b""


def console_lines(system: str, image: Path, files: list[Path], command: str, shift: int = 0,
                  silence_s: int = SILENCE_S) -> Generator[str, None, None]:
    """Yields the console's lines until the machine ends or hangs.

    The command has no shell syntax. An instruction takes 2 ** shift nanoseconds.
    """
    counting = [word.replace("shift=0", f"shift={shift}") for word in COUNT_INSTRUCTIONS]
    with tempfile.TemporaryDirectory(prefix="shoal-guest-") as work, contextlib.ExitStack() as stack:
        qemu = stack.enter_context(subprocess.Popen(
            [QEMU, "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", str(MEMORY_MIB), "-nodefaults", "-display", "none",
             "-serial", "stdio", "-no-reboot", *counting, *DEBUG_EXIT, *(NIC if system == "Shoal" else []),
             *SYSTEMS[system](Path(work), image, files, f"{ENVIRONMENT} {command}")],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_parent))
        stack.callback(qemu.kill)
        rest = b""
        while data := await_output(qemu, silence_s):
            *lines, rest = (rest + data).split(b"\n")
            yield from (line.decode(errors="replace").rstrip("\r") for line in lines)
