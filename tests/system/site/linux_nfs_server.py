"""Debian's kernel with nfs-kernel-server in QEMU. It exports ext4."""
import base64
import contextlib
import os
import shutil
import socket
import subprocess
import threading
from pathlib import Path

import namespaces
from nfs_server import EXPORT_NAMES, HOST, SWITCH_PORT, NfsServer
from rack import Terminal
from shoalbench import linux_image
from shoalcluster import qemu
from shoalcluster.node import die_with_parent
from site_network import until

PACKAGES = ["nfs-kernel-server", "nfs-common", "rpcbind", "acl", "iproute2", "netbase", "libtirpc-common"]
PROGRAMS = ["rpcbind", "rpc.statd", "rpc.mountd", "rpc.nfsd", "exportfs", "ss", "ip", "getfacl", "setfacl"]
MODULES = [*linux_image.MODULES, "virtio_console", "nfsd", "tcp_diag"]
MEMORY_MIB, DISK_BYTES, LOCK_PORT = 384, 2 << 30, 32803
GRACE_S = 240  # the longest that lockd allows, since the tests end it themselves
FILES = {"passwd": "root:x:0:0::/:\n_rpc:x:100:65534::/:\n",
         "nsswitch.conf": "hosts: files\n",
         "nfs.conf": f"[mountd]\nport = 20048\n[lockd]\nport = {LOCK_PORT}\n",
         "exports": "/open *(rw,no_root_squash,no_subtree_check,fsid=1)\n"
                    "/home *(rw,root_squash,no_subtree_check,fsid=2)\n"
                    "/sealed *(ro,no_root_squash,no_subtree_check,fsid=3)\n"}


def write_initramfs(folder, init=Path(__file__).with_suffix(".init"), modules=MODULES):
    tree = linux_image.unpack("nfs-server", PACKAGES)
    root = linux_image.new_root(folder.name, init.read_text(), modules)
    linux_image.add_programs(tree, root, PROGRAMS)
    linux_image.add_programs(linux_image.base(), root, ["sftp-server"])
    for name in "netconfig", "protocols", "services", "rpc":
        shutil.copy(tree / "etc" / name, root / "etc")
    for name, text in FILES.items():
        (root / "etc" / name).write_text(text)
    shutil.move(linux_image.pack(root), folder / "initramfs")
    shutil.rmtree(root)


class LinuxServer(NfsServer):
    """This machine reaches the files through sshfs, which makes no special files and shows no ACLs, inode numbers, link counts
    or fractions of a second. `shell` serves for these. It has BusyBox, `getfacl` and `setfacl`."""

    LOCK_KIND = "POSIX"

    def __init__(self, logs):
        super().__init__(logs)
        self.machine, self.sshfs, self.turn = None, None, threading.Lock()
        self.wiring = None  # the command that enters its network namespace, its -netdev, and its address
        self.disk, self.view = self.folder / "disk", self.folder / "view"
        write_initramfs(self.folder)
        self.disk.touch()
        os.truncate(self.disk, DISK_BYTES)
        subprocess.run(["/sbin/mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1", self.disk], check=True)
        self.view.mkdir()
        for name in EXPORT_NAMES:
            (self.folder / name).symlink_to(self.view / name)

    def shell(self, script):
        with self.turn:
            line = base64.b64encode(script.encode()).decode()
            output, status = self.machine.type(line, r"(?s)\A(.*)@@END (\d+)\n").groups()
        if int(status):
            raise subprocess.CalledProcessError(int(status), script, output)
        return output

    def plug_into(self, cluster):
        port = self.folder / "port"
        cluster.switch("add_port", number=SWITCH_PORT, path=str(port))
        self.wiring = [], f"stream,server=off,addr.type=unix,addr.path={port}", HOST
        self.power_on()

    def power_on(self):
        """Also after `cut_power`. The host refuses connections until `start`."""
        inside, netdev, address = self.wiring
        sftp = self.folder / "sftp"
        self.machine = Terminal([
            *inside, qemu.QEMU, "-machine", "q35", "-accel", "tcg", "-cpu", "qemu64", "-m", str(MEMORY_MIB), "-nodefaults",
            "-display", "none", "-no-reboot", "-serial", f"file:{self.logs}/linux-server-console.log", "-serial", "stdio",
            "-netdev", f"{netdev},id=net", "-device", "virtio-net-pci,netdev=net,mac=52:54:00:78:00:fa,romfile=",
            "-chardev", f"socket,id=sftp,path={sftp},server=on,wait=on", "-device", "virtio-serial-pci",
            "-device", "virtserialport,chardev=sftp", "-drive", f"if=virtio,file={self.disk},format=raw,cache=unsafe",
            "-kernel", linux_image.kernel(), "-initrd", self.folder / "initramfs",
            "-append", "console=ttyS0 quiet tsc=reliable no_timer_check cryptomgr.notests panic=-1"],
            self.logs / "linux-server.log")
        self.machine.expect("waiting for connection")
        with socket.socket(socket.AF_UNIX) as channel:
            until(lambda: channel.connect_ex(str(sftp)) == 0)
            self.machine.expect("@@END 0\n")
            options = "passive,auto_unmount,sshfs_sync,dir_cache=no,attr_timeout=0,entry_timeout=0,negative_timeout=0"
            self.sshfs = subprocess.Popen(["sshfs", "-f", "-o", options, ":/", self.view], stdin=channel, stdout=channel,
                                          preexec_fn=die_with_parent)
        until(self.view.is_mount)
        self.shell(f"mkdir -p {self.folder.parent}; ln -s / {self.folder};"
                   f"ip addr add {address}/24 dev eth0; ip link set eth0 up")

    def cut_power(self):
        """What the server has not synced is lost. The files cannot be reached until `power_on`."""
        if self.sshfs:
            subprocess.run(["umount", "--lazy", self.view], check=False)
            self.sshfs.kill()
            self.sshfs.wait()
        if self.machine:
            self.machine.cut_power()
        self.machine = self.sshfs = None

    def start(self, in_grace=False):
        """In its grace period, which lasts until `end_grace`, the server grants only reclaimed locks."""
        self.shell(f"exportfs -r; rpc.nfsd --no-nfs-version 4 --grace-time {GRACE_S} 8")
        if not in_grace:
            self.end_grace()

    def end_grace(self):
        self.shell("echo Y >/proc/fs/nfsd/v4_end_grace; echo Y >/proc/fs/lockd/nlm_end_grace")

    def kill(self):
        self.shell("ss -HtK state established sport = 2049; echo THAWED >/freezer/nfsd/freezer.state; rpc.nfsd 0; exportfs -au")

    @contextlib.contextmanager
    def stalled(self):
        self.shell("cd /freezer/nfsd; for thread in $(pidof nfsd lockd); do echo $thread >tasks; done;"
                   "echo FROZEN >freezer.state; until grep -q FROZEN freezer.state; do sleep 0.1; done")
        try:
            yield
        finally:
            self.shell("echo THAWED >/freezer/nfsd/freezer.state")

    def break_lock_connections(self):
        """The server keeps its locks."""
        self.shell(f"ss -HtK state established sport = {LOCK_PORT}")

    @contextlib.contextmanager
    def hiding_lock_manager(self):
        """As a firewall that drops its packets."""
        rule = f"ipproto tcp sport {LOCK_PORT} blackhole"
        self.shell(f"/bin/ip rule add {rule}")
        try:
            yield
        finally:
            self.shell(f"/bin/ip rule del {rule}")

    def close(self):
        self.cut_power()
        super().close()


class LinuxServerBehindNat(LinuxServer):
    """It sees all nodes at one address, as it does behind the gateway. HOST is the router between them."""

    ROUTER, SERVER = "198.51.100.2", "198.51.100.1"

    def plug_into(self, cluster):
        router = Terminal([*namespaces.in_new("--net"), "cat"], os.devnull)
        self.terminals.append(router)
        router.type("inside", "inside")
        inside = namespaces.inside(router.process.pid, "--net")
        self.plug_namespace_into(cluster, inside)
        rules = (f"table ip nat {{ chain in {{ type nat hook prerouting priority dstnat; iif eth0 dnat to {self.SERVER}; }};"
                 "chain out { type nat hook postrouting priority srcnat; oif wan masquerade; }; }")
        subprocess.run([*inside, "sh", "-ec", f"ip tuntap add wan mode tap; ip addr add {self.ROUTER}/24 dev wan;"
                        f"ip link set wan up; echo 1 >/proc/sys/net/ipv4/ip_forward; nft '{rules}'"], check=True)
        self.wiring = inside, "tap,ifname=wan,script=no,downscript=no", self.SERVER
        self.power_on()
