"""The loader under firmware that is unlike OVMF."""
import os
import subprocess

import machine
from shoalcluster import paths
from limits import HANG_S


def test_loader_above_4_gib_with_five_level_paging_and_files_saved_on_windows(node, logs):
    key = os.urandom(32)
    disk = machine.disk_with(logs / "disk.img", config="# é\r\nPANIC = Halt # why\r\n".encode("utf-16"),
                             key=(key.hex() + "\r\n").encode())
    for source, name in (("BOOTX64.EFI", "loader.efi"), ("boot/odd_firmware.efi", "EFI/BOOT/BOOTX64.EFI")):
        subprocess.run(["mcopy", "-o", "-i", disk, f"{paths.build_folder()}/{source}", f"::/{name}"], check=True)
    cluster = node(boot="uefi", mem=256, diskless=[1],
                   node_settings={"1": {"disk_image": disk, "no_key": True, "machine": "q35,max-ram-below-4g=192M"}})
    cluster.expect(1, "firmware: 5 levels, loader at 4 GiB", limit=HANG_S)
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum([1], HANG_S)
    assert cluster.exec(1, "echo $panic; key show", limit=HANG_S).text.split() == ["halt", key.hex()]
