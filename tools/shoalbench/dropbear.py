"""Debian's Linux kernel with dropbear, packed so that the cluster runner boots it in place of Shoal."""
import shutil
from pathlib import Path

from . import linux_image

KERNEL_ARGUMENTS = ["-append", "console=ttyS0 quiet tsc=reliable no_timer_check"]
READY = "dropbear is listening"
INIT = f"""#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc proc /proc; mount -t devtmpfs dev /dev; mount -t tmpfs tmp /tmp
for module in /modules/*; do insmod "$module"; done
ip address add 10.0.0.1/24 dev eth0; ip link set eth0 up
mkdir -p /etc/dropbear /usr/lib; ln -s /bin/sftp-server /usr/lib
dropbear -s -R && echo {READY}
exec sleep 100000
"""


def build(folder: Path, public_key: str) -> None:
    """Writes the kernel and the initramfs under the names that the runner expects."""
    root = linux_image.new_root("dropbear", INIT, linux_image.MODULES)
    linux_image.add_programs(linux_image.base(), root, ["dropbear", "sftp-server"])
    linux_image.allow_login(root, "shoal", public_key)
    linux_image.empty(folder)
    shutil.copy(linux_image.kernel(), folder / "kernel.elf")
    shutil.copy(linux_image.pack(root), folder / "shoal.img")
