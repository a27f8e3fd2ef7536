"""Debian's Linux kernel with dropbear, packed so that the cluster runner boots it in place of Shoal."""
import re
import shutil
import subprocess
from pathlib import Path

PROGRAMS = ["/bin/busybox", "/usr/sbin/dropbear", "/usr/lib/sftp-server"]
KERNEL_ARGUMENTS = ["-append", "console=ttyS0 quiet tsc=reliable no_timer_check"]
READY = "dropbear is listening"
INIT = f"""#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc proc /proc; mount -t devtmpfs dev /dev; mount -t tmpfs tmp /tmp
depmod; modprobe virtio_pci; modprobe virtio_net
ip address add 10.0.0.1/24 dev eth0; ip link set eth0 up
/usr/sbin/dropbear -s -R && echo {READY}
exec sleep 100000
"""


def output(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, cwd=cwd, check=True, stdout=subprocess.PIPE, text=True).stdout


def fetch_kernel(folder: Path) -> None:
    package = re.findall(r"Depends: (linux-image-\S+)", output("apt-cache", "depends", "linux-image-cloud-amd64"))[0]
    output("apt-get", "download", package, cwd=folder)
    output("dpkg-deb", "-x", next(folder.glob(f"{package}_*.deb")), folder / "linux")
    shutil.copy(next(folder.glob("linux/boot/vmlinuz-*")), folder / "kernel.elf")


def files(folder: Path, public_key: str) -> dict[str, bytes]:
    libraries = re.findall(r"(/\S+) \(0x", subprocess.run(["ldd", *PROGRAMS], capture_output=True, text=True, check=False).stdout)
    result = {path: Path(path).read_bytes() for path in PROGRAMS + libraries}
    for module in (folder / "linux").rglob("*.ko*"):
        if "virtio" in module.name or "failover" in module.name:
            result["/lib/modules/" + str(module).partition("/lib/modules/")[2]] = module.read_bytes()
    return {**result, "/init": INIT.encode(), "/etc/passwd": b"shoal:x:0:0::/root:/bin/sh\n",
            "/root/.ssh/authorized_keys": public_key.encode() + b"\n",
            **{f"/{empty}/.keep": b"" for empty in ("proc", "tmp", "etc/dropbear")}}


def build(folder: Path, public_key: str) -> None:
    """Writes the kernel and the initramfs under the names that the runner expects."""
    root = folder / "root"
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir(parents=True)
    if not (folder / "kernel.elf").exists():
        fetch_kernel(folder)
    for name, content in files(folder, public_key).items():
        path = root / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    output("sh", "-c", "chmod -R 755 . && find . | cpio --quiet -o -H newc -R 0:0 >../shoal.img", cwd=root)
