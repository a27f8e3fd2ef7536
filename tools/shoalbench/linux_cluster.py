"""Three Linux guests with etcd and ssh, on the same kind of network and disks as `tools/cluster up --direct`."""
import contextlib
import json
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from shoalcluster.direct import GROUP
from shoalcluster.node import die_with_parent

from .fleet import DISKS, MACHINE, NODES

HANG_S = 600
END = "@@END "


class Guest:
    def __init__(self, node: int, image: tuple[Path, Path], folder: str, port: int, memory: object, extra: list[str]) -> None:
        disk = f"{folder}/disk{node}"
        subprocess.run(["/sbin/mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", disk, "512M"],
                       check=True, stdout=subprocess.DEVNULL)
        self.console = image[1].with_name(f"console{node}.log")
        self.control, theirs = socket.socketpair()
        self.control.settimeout(HANG_S)
        self.lines = self.control.makefile(errors="replace")
        with theirs:
            self.process = subprocess.Popen([
                "qemu-system-x86_64", "-machine", "q35", "-accel", "tcg", "-cpu", str(MACHINE["cpu"]), "-m", str(memory),
                "-nodefaults", "-display", "none", "-no-reboot", "-serial", f"file:{self.console}",
                "-chardev", f"socket,id=control,fd={theirs.fileno()}", "-serial", "chardev:control",
                "-netdev", f"socket,id=net,mcast={GROUP}:{port},localaddr=127.0.0.1",
                "-device", f"virtio-net-pci,netdev=net,mac=52:54:00:77:00:0{node},romfile=",
                "-drive", f"if=virtio,file={disk},format=raw,cache=writeback", "-kernel", image[0], "-initrd", image[1],
                "-append", f"console=ttyS0 quiet tsc=reliable no_timer_check panic=-1 NODE={node}", *extra],
                stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()], preexec_fn=die_with_parent)

    def start(self, command: str) -> None:
        self.control.sendall(f"{command}\n".encode())

    def finish(self) -> str:
        text = ""
        for line in self.lines:
            if line == f"{END}0\n":
                return text
            if line.startswith(END):
                raise RuntimeError(f"a command failed on Linux: {text.strip()}")
            text += line
        raise RuntimeError(f"a Linux guest stopped after {text!r}; see {self.console}")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.lines.close()
        self.control.close()


def etcd_leader(run: Callable[[int, str], str]) -> int:
    for node in NODES * 20:
        status = json.loads(run(node, "busybox wget -qO- --post-data {} http://127.0.0.1:2379/v3/maintenance/status"))
        if status.get("leader") == status["header"]["member_id"]:
            return node
    raise RuntimeError("etcd has no leader")


class LinuxCluster:
    def __init__(self, guests: dict[int, Guest]) -> None:
        self.guests = guests

    def run(self, node: int, command: str) -> str:
        self.guests[node].start(command)
        return self.guests[node].finish()

    def pids(self) -> list[int]:
        return [guest.process.pid for guest in self.guests.values()]

    def leader(self) -> int:
        return etcd_leader(self.run)

    def run_across_power_cut(self, node: int, command: str, victim: int) -> str:
        self.guests[node].start(command)
        self.guests[node].lines.readline()
        self.guests[victim].process.kill()
        return self.guests[node].finish()


@contextlib.contextmanager
def running(image: tuple[Path, Path], memory: object = MACHINE["mem"],
            nodes: tuple[int, ...] = NODES, extra: dict[int, list[str]] | None = None) -> Iterator[LinuxCluster]:
    """`extra` has arguments for QEMU, by node."""
    extra = extra or {}
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="shoal-linux", dir=DISKS))
        reserved = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        reserved.bind(("127.0.0.1", 0))
        port = reserved.getsockname()[1]
        guests = {node: stack.enter_context(contextlib.closing(Guest(node, image, folder, port, memory, extra.get(node, []))))
                  for node in nodes}
        for guest in guests.values():
            guest.finish()
        yield LinuxCluster(guests)
