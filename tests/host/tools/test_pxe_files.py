"""The PXE server serves only whole boot files."""
import pathlib
import shutil

import pytest

from shoalcluster import paths
from shoalpxe import PxeError, files

BUILD = pathlib.Path(paths.build_folder())


@pytest.mark.parametrize("name, damage", [
    pytest.param(files.BUNDLE, lambda data: data[:len(data) // 2], marks=pytest.mark.gate), (files.BUNDLE, lambda data: b""),
    (files.BUNDLE, lambda data: data[:len(data) // 2].ljust(len(data), b"\0")),
    (files.LOADER, lambda data: data[:len(data) // 2]), (files.LOADER, lambda data: b"")], ids=range(5))
def test_a_damaged_file_is_refused_and_the_last_good_one_stays(tmp_path, name, damage):
    for source in (*files.NAMES, "check-config"):
        shutil.copy(BUILD / source, tmp_path)
    (tmp_path / "served").mkdir()
    boot_files = files.BootFiles(tmp_path / "served", tmp_path, tmp_path / files.CONFIG, None)
    assert boot_files.refresh()
    good = (tmp_path / name).read_bytes()
    (tmp_path / name).write_bytes(damage(good))
    with pytest.raises(PxeError, match=name):
        boot_files.refresh()
    assert (tmp_path / "served" / name).read_bytes() == good


@pytest.mark.gate
def test_the_notice_for_a_legacy_bios_is_small_enough_to_boot():
    """The PXE specification recommends at most 32 KiB."""
    notice = (BUILD / "bios-notice.0").read_bytes()
    assert len(notice) <= 32 << 10 and b"Switch the boot mode to UEFI" in notice
