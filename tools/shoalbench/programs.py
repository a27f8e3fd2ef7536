"""SQLite's speedtest1 and a Lua workload on Shoal and on Linux, built from the same sources with the same options.

QEMU runs with -icount, so a guest nanosecond is one instruction, whatever the host's load.
"""
import re
import shutil
import subprocess
import sys
from pathlib import Path

from shoalcluster import paths
from shoalcluster.qemu import COUNT_INSTRUCTIONS

from . import harness, linux_image
from .row import Row

TARGET_RATIO = 1.1
WORKLOADS = {"speedtest1": "speedtest1 --size 5 /tmp/speed.db", "lua": "lua /bin/workload.lua"}
SCRIPT = "".join(f"time -f 'RESULT {name} %e %x' {command} > /dev/null\n" for name, command in WORKLOADS.items())
BUILD = Path(paths.build_folder()).resolve()
FOLDER = BUILD / "bench-programs"
LUA_WORKLOAD = Path(paths.TOP, "tests/bench/workload.lua")


def boot(kernel: Path, image: Path, arguments: str) -> dict[str, float]:
    """Millions of instructions for each workload."""
    output = subprocess.run(
        ["qemu-system-x86_64", "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", "256", "-nodefaults", "-display", "none",
         "-serial", "stdio", "-no-reboot", *COUNT_INSTRUCTIONS, "-device", "isa-debug-exit,iobase=0xf4,iosize=4",
         "-kernel", kernel, "-initrd", image, "-append", arguments],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", timeout=1800).stdout
    results = {name: 1000 * float(seconds) for name, seconds in re.findall(r"RESULT (\w+) ([\d.]+) 0\b", output)}
    if results.keys() != WORKLOADS.keys() or "terminated by signal" in output:
        raise RuntimeError(f"a workload failed under {kernel.name}:\n{output[-2000:]}")
    return results


def on_shoal() -> dict[str, float]:
    script, image = FOLDER / "workloads", FOLDER / "shoal.img"
    script.write_text(SCRIPT)
    files = [f"--file=bin/{path.name}={path}" for path in (script, LUA_WORKLOAD, BUILD / "sdk/usr/bin/speedtest1")]
    subprocess.run([sys.executable, Path(paths.TOP, "tools/build/mkimage.py"), "-o", image, "--root", BUILD / "root",
                    "--kernel", BUILD / "kernel/plain.elf", *files], check=True)
    return boot(BUILD / "kernel.elf", image, "panic=exit;disk=none;run=sh /bin/workloads")


def on_linux() -> dict[str, float]:
    root = linux_image.new_root("programs", "#!/bin/busybox sh\n/bin/busybox --install -s /bin\nmount -t devtmpfs dev /dev\n"
                                f"{SCRIPT}sleep 1\nreboot -f\n", [])
    for path in (LUA_WORKLOAD, *FOLDER.glob("linux/bin/*")):
        shutil.copy(path, root / "bin")
    return boot(linux_image.kernel(), linux_image.pack(root), "console=ttyS0 quiet panic=-1")


def compare() -> list[Row]:
    shoal, linux = on_shoal(), on_linux()
    return [Row(f"`{name}`, millions of instructions", shoal[name], "ratio at most", TARGET_RATIO, linux[name])
            for name in WORKLOADS]


if __name__ == "__main__":
    sys.exit(harness.run("programs", {"all": compare}))
