"""What the tests can do with either NFS server."""
import abc
import contextlib
import os
import pathlib
import subprocess
import tempfile
from typing import NamedTuple

from rack import Terminal
from shoalcluster import qemu
from site_network import until

HOST, SWITCH_PORT = "10.0.0.250", 250
EXPORT_NAMES = ("open", "home", "sealed")


class Lock(NamedTuple):
    path: str  # as "open/file", or the inode's number if the file has no name
    is_exclusive: bool
    first: int
    last: int | None  # None is the end of the file


class NfsServer(abc.ABC):
    """Exports `folder`/NAME as /NAME to clients on ports below 1024. `home` squashes root, and `sealed` is read-only.
    A test can change the files directly."""

    LOCK_KIND: str  # of its locks in /proc/locks

    def __init__(self, logs):
        self.logs, self.terminals = logs, []
        self.private = tempfile.TemporaryDirectory(prefix="shoal-nfs")
        self.folder = pathlib.Path(self.private.name)
        self.folder.chmod(0o755)

    @abc.abstractmethod
    def shell(self, script):
        """Runs on the server's host, where `folder` has the same path."""

    @abc.abstractmethod
    def plug_into(self, cluster):
        """It becomes HOST. `cluster.cut(SWITCH_PORT)` pulls the cable."""

    @abc.abstractmethod
    def start(self):
        """Also after `kill`. There is no grace period."""

    @abc.abstractmethod
    def kill(self):
        """The server forgets its locks. Its host stays up, and refuses connections."""

    @abc.abstractmethod
    def stalled(self) -> contextlib.AbstractContextManager:
        """The server accepts requests, and answers them afterwards."""

    def plug_namespace_into(self, cluster, inside):
        """The network namespace that the command `inside` enters becomes HOST. A QEMU without a machine relays the frames."""
        port = self.folder / "port"
        cluster.switch("add_port", number=SWITCH_PORT, path=str(port))
        script = f"ip tuntap add eth0 mode tap; ip addr add {HOST}/24 dev eth0; ip link set eth0 up txqueuelen 10000"
        subprocess.run([*inside, "sh", "-ec", script], check=True)
        self.terminals.append(Terminal([
            *inside, qemu.QEMU, "-machine", "none", "-nodefaults", "-display", "none",
            "-netdev", "tap,id=host,ifname=eth0,script=no,downscript=no,vnet_hdr=off",
            "-netdev", f"stream,id=cluster,server=off,addr.type=unix,addr.path={port}",
            "-netdev", "hubport,id=a,hubid=0,netdev=host", "-netdev", "hubport,id=b,hubid=0,netdev=cluster"],
            self.logs / "cable.log"))
        until(lambda: b"LOWER_UP" in subprocess.check_output([*inside, "ip", "link", "show", "eth0"]))

    def has_unread_calls(self):
        return any(int(line.split()[0]) for line in self.shell("ss -Htn state established sport = 2049").splitlines())

    def may_hold(self, inode):
        """Whether a lock on a file that has no name in the exports can be the server's."""
        return True

    def locks(self):
        """The record locks that the server's kernel has on the exported files, in the order of their paths."""
        exports = " ".join(f"{name}/" for name in EXPORT_NAMES)
        devices = set(map(int, self.shell(f"cd {self.folder}; stat -c %d {exports}").split()))
        found = []
        for line in self.shell("cat /proc/locks").splitlines():
            *_, kind, _, mode, _, file, first, last = line.split()
            major, minor, inode = file.split(":")
            if kind == self.LOCK_KIND and os.makedev(int(major, 16), int(minor, 16)) in devices:
                path = self.shell(f"cd {self.folder}; find {exports} -inum {inode} | head -n 1").strip()
                if path or self.may_hold(inode):
                    found.append(Lock(path or inode, mode == "WRITE", int(first), None if last == "EOF" else int(last)))
        return sorted(found, key=lambda lock: lock[:3])

    def close(self):
        for terminal in reversed(self.terminals):
            terminal.cut_power()
        self.private.cleanup()
