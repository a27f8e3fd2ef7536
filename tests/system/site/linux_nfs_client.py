"""Debian's kernel in QEMU as a second client of a test cluster's NFS server."""
import contextlib
import tempfile
from pathlib import Path

from linux_nfs_server import write_initramfs
from nfs_server import HOST
from shoalbench import linux_cluster, linux_image

TOP, SWITCH_PORT = "/net/open", 249


@contextlib.contextmanager
def linux_client(cluster, memory_mib):
    """Yields a function that runs one line of shell there as root. The export `open` is at TOP."""
    with tempfile.TemporaryDirectory(prefix="shoal-nfs-client") as name:
        folder = Path(name)
        write_initramfs(folder, Path(__file__).with_suffix(".init"), [*linux_image.MODULES, "nfsv3"])
        cluster.switch("add_port", number=SWITCH_PORT, path=str(folder / "port"))
        nic = ["-netdev", f"stream,id=site,server=off,addr.type=unix,addr.path={folder}/port",
               "-device", "virtio-net-pci,netdev=site,mac=52:54:00:78:00:01,romfile="]
        with linux_cluster.running((linux_image.kernel(), folder / "initramfs"), memory_mib, (1,), {1: nic}) as linux:
            linux.run(1, f"ip addr add 10.0.0.{SWITCH_PORT}/24 dev eth1 && ip link set eth1 up && mkdir -p {TOP} &&"
                         f"mount -t nfs -o vers=3,proto=tcp,mountproto=tcp,addr={HOST} {HOST}:/open {TOP}")
            yield lambda command: linux.run(1, command)
