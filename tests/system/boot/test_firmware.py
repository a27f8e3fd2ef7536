"""The loader under firmware that is unlike OVMF."""
import os
import re
import subprocess

import machine
from shoalcluster import paths, qemu
from limits import HANG_S


def start_through(disk, firmware):
    for source, name in (("BOOTX64.EFI", "loader.efi"), (f"boot/{firmware}.efi", "EFI/BOOT/BOOTX64.EFI")):
        subprocess.run(["mcopy", "-o", "-i", disk, f"{paths.build_folder()}/{source}", f"::/{name}"], check=True)


def test_the_console_follows_the_firmware_and_unused_memory_is_named(logs):
    disk = machine.disk_with(logs / "disk.img", config=b"run = status; hw test\n")
    start_through(disk, "server_firmware")
    second = subprocess.run([qemu.QEMU, "-machine", "q35", "-cpu", "max", "-m", "256", "-nodefaults", "-display", "none",
                             "-no-reboot", *qemu.DEBUG_EXIT, *qemu.firmware_arguments(),
                             "-drive", f"if=virtio,format=raw,file={disk}", "-serial", f"file:{logs}/com1", "-serial", "stdio"],
                            stdin=subprocess.DEVNULL, capture_output=True, timeout=HANG_S).stdout.decode(errors="replace")
    assert "boot method uefi" in second and "boot method" not in (logs / "com1").read_text(errors="replace")
    assert re.search(r"WARNING +16\D.* of memory are not used", second), second
    assert re.search(r"capacity +failed +16 MiB of memory are not used", second), second


def test_loader_above_4_gib_with_five_level_paging_and_files_saved_on_windows(node, logs):
    key = os.urandom(32)
    disk = machine.disk_with(logs / "disk.img", config="# é\r\nPANIC = Halt # why\r\n".encode("utf-16"),
                             key=(key.hex() + "\r\n").encode())
    start_through(disk, "odd_firmware")
    cluster = node(boot="uefi", mem=256, diskless=[1],
                   node_settings={"1": {"disk_image": disk, "no_key": True, "machine": "q35,max-ram-below-4g=192M"}})
    cluster.expect(1, "firmware: 5 levels, loader at 4 GiB", limit=HANG_S)
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum([1], HANG_S)
    assert cluster.exec(1, "echo $panic; key show", limit=HANG_S).text.split() == ["halt", key.hex()]
