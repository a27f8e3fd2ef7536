"""Machines with the counter, and with the programs of tests/bench/size in /bin."""
import collections
import contextlib
import functools
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import BinaryIO

from shoalcluster import paths
from shoalcluster.client import Cluster
from shoalcluster.node import die_with_parent
from shoalcluster.qemu import COUNT_INSTRUCTIONS, DEBUG_EXIT, QEMU

from .. import fleet, image_guest, linux_image
from .counter import BUILD, FILES, KERNEL, Cost, Counter

CPU = "max,-erms,-fsrm,-la57"  # with these features Linux copies single bytes, which is slow to emulate
SILENCE_S = 600
LIMIT_S = 1800
CLUSTER_MIB = 4096
# The kernel's addresses must be those of its file. Long timers keep a busy host from causing elections.
# AES takes fewer instructions, but an emulated node would not choose it: there it takes more time.
# Counts are to stand for a physical machine, which cannot be paused.
CLUSTER_CONFIGURATION = ["kaslr = off", "pausable = no", "lease_ms = 60000", "election_ms = 10000", "heartbeat_ms = 1000",
                         "link_cipher = aes"]
LINUX_OPTIONS = "console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable no_timer_check cryptomgr.notests"
LINUX_SCRIPT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t tmpfs tmp /tmp
for module in /modules/*; do insmod "$module"; done
ip link set lo up; ip addr add "10.0.0.$NODE/24" dev eth0; ip link set eth0 up
eval "$(sed 's/.*@@//' /proc/cmdline)"
"""


def programs() -> list[Path]:
    if not (found := sorted(FILES.glob("size-*"))):
        raise RuntimeError(f"{FILES} has no programs; `make bench-size` builds them")
    return found


def lazy_memory(mib: int) -> list[str]:
    return ["-object", f"memory-backend-ram,id=ram,size={mib}M,reserve=off", "-machine", "memory-backend=ram"]


class Guest:
    """One machine outside any cluster, which runs one command line."""

    def __init__(self, qemu: subprocess.Popen[bytes], counter: Counter) -> None:
        self.qemu, self.counter = qemu, counter

    def output(self) -> str:
        """Waits for the command."""
        output = b""
        while b"THE END" not in output:
            if not (more := image_guest.await_output(self.qemu, SILENCE_S)):
                raise RuntimeError(f"the guest failed or hangs:\n{output.decode(errors='replace')[-1500:]}")
            output += more
        return output.decode(errors="replace")

    def costs(self) -> dict[str, Cost]:
        return self.counter.take(self.output())


class CountedCluster:
    """Three nodes."""

    def __init__(self, cluster: Cluster, counters: dict[int, Counter]) -> None:
        self.cluster, self.counters = cluster, counters

    def run(self, node: int, command: str) -> str:
        return str(fleet.run(self.cluster, node, command, LIMIT_S))

    def cost(self, node: int, command: str) -> Cost:
        """Of a command with one measure."""
        (cost,) = self.counters[node].take(self.run(node, command)).values()
        return cost

    def disk(self, node: int) -> collections.Counter[str]:
        """Since the node was powered on."""
        stats = self.cluster.qmp(node, "query-blockstats")[0]["stats"]
        return collections.Counter(read=stats["rd_bytes"], written=stats["wr_bytes"], flushes=stats["flush_operations"])


class Machines(contextlib.ExitStack):
    """Builds each image and the cluster when they are first used, and removes them on exit. `qemu` runs the single guests."""

    def __init__(self, profile: bool = False, qemu: str = QEMU, files: Sequence[Path] = ()) -> None:
        super().__init__()
        self.profile, self.qemu = profile, qemu
        self.files = files  # for /bin, beside the programs
        self.work = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="shoal-size-")))

    @functools.cached_property
    def shoal_image(self) -> Path:
        image = self.work / "shoal.img"
        subprocess.run([sys.executable, Path(paths.TOP, "tools/build/mkimage.py"), "-o", image, "--base", BUILD / "shoal.img",
                        *(f"--file=bin/{path.name}={path}" for path in (*programs(), *self.files))], check=True)
        (self.work / "kernel.elf").symlink_to(KERNEL)
        return image

    @functools.cached_property
    def linux_archive(self) -> Path:
        root = linux_image.new_root(self.work.name, LINUX_SCRIPT, linux_image.MODULES)
        for path in (*programs(), *self.files):
            shutil.copy(path, root / "bin")
        archive = shutil.move(linux_image.pack(root), self.work)
        shutil.rmtree(root)
        return Path(archive)

    def boot_arguments(self, system: str, node: int, command: str) -> list[str | Path]:
        command += ' && echo THE" "END && sleep 999'
        if system == "Shoal":
            return ["-kernel", KERNEL, "-initrd", self.shoal_image,
                    "-append", f"panic=exit;kaslr=off;pausable=no;disk=none;address=10.0.0.{node}/24;run={command}"]
        return ["-kernel", linux_image.kernel(), "-initrd", self.linux_archive,
                "-append", f"{LINUX_OPTIONS} NODE={node} -- @@{command}"]

    @contextlib.contextmanager
    def guest(self, system: str, command: str, mib: int = 2048, smp: str = "1", node: int = 1,
              cable: socket.socket | BinaryIO | None = None, counted: bool = True) -> Iterator[Guest]:
        """A counted one has a clock of instructions. Idle time is skipped, unless it has a cable to another machine."""
        counter = Counter(self.work / f"guest{node}.json", system, self.profile)
        clock = [word.replace("sleep=off", "sleep=on") for word in COUNT_INSTRUCTIONS] if cable else COUNT_INSTRUCTIONS
        kind = "socket" if isinstance(cable, socket.socket) else "tap"
        with subprocess.Popen(
                [self.qemu, "-machine", "q35", "-cpu", CPU, "-accel", "tcg,thread=single", "-m", str(mib), "-smp", smp,
                 *lazy_memory(mib), "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot", *DEBUG_EXIT,
                 "-netdev", f"{kind},id=net,fd={cable.fileno()}" if cable else "hubport,id=net,hubid=0",
                 "-device", f"virtio-net-pci,netdev=net,mac=52:54:00:00:00:0{node},romfile=",
                 *([*clock, *counter.arguments] if counted else []), *self.boot_arguments(system, node, command)],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                pass_fds=[cable.fileno()] if cable else [], preexec_fn=die_with_parent) as qemu:
            try:
                yield Guest(qemu, counter)
            finally:
                qemu.kill()

    def costs(self, system: str, command: str, mib: int = 2048, smp: str = "1") -> dict[str, Cost]:
        with self.guest(system, command, mib, smp) as guest:
            return guest.costs()

    @functools.cached_property
    def cluster(self) -> CountedCluster:
        counters = {node: Counter(self.work / f"node{node}.json", "Shoal", self.profile) for node in fleet.NODES}
        own = {str(node): {"extra": [*lazy_memory(CLUSTER_MIB), *counter.arguments]} for node, counter in counters.items()}
        cluster = self.enter_context(fleet.Fleet(
            "size", nodes=len(counters), boot="pvh", mem=CLUSTER_MIB, node_settings=own, build=str(self.shoal_image.parent),
            conf=[[0, line] for line in CLUSTER_CONFIGURATION]))
        for node in counters:
            cluster.wait_shell(node, LIMIT_S)
        cluster.wait_quorum(counters, LIMIT_S)
        return CountedCluster(cluster, counters)
