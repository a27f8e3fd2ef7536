"""Firmware files: which ones the PXE tools miss, and how the build adds them."""
import os
import pathlib
import platform
import subprocess

import mkimage
import pytest
from shoalcluster import paths
from shoalpxe import drivers, firmware, lspci
from shoalpxe.fitness import assess

TOP = pathlib.Path(paths.TOP)
ICE, QED, TG3 = "intel/ice/ddp/ice.pkg", "qed/qed_init_values_zipped-8.59.1.0.bin", "tigon/tg3.bin"
OLD_QED, BCM57800 = "qed/qed_init_values-8.40.33.0.bin", "14e4:168a"
E810, FASTLINQ, FASTLINQ_VF, RTL8125, BCM5720, I350 = "8086:159b", "1077:8070", "1077:8090", "10ec:8125", "14e4:165f", "8086:1521"
FIT, UNFIT = "can be a voter", "cannot be a voter: the driver of its NIC lacks a firmware file"
# The rules of firmware.mk alone, with a goal that copies the files to BUILD/root.
MAKEFILE = """include tools/mk/program.mk drivers/firmware.mk
files: $(ROOT_FILES) ; @echo $(DRIVERS_WITH_FIRMWARE)
"""


def image_with(*files):
    parts = {"etc/drivers.conf": "".join(f"start {driver.name}\n" for driver in drivers.of_clone())}
    parts |= {f"svc/{driver.name}": f"class netdev\ndevice pci {','.join(driver.ids)}\n" for driver in drivers.of_clone()}
    parts |= {f"lib/firmware/{file}": "code" for file in files}
    return drivers.of_image(mkimage.build([mkimage.Part(name, mkimage.KIND_FILE, 0o444, text.encode())
                                           for name, text in parts.items()]))


def judge(nics, present):
    listing = "".join(f"01:00.{number} 0200: {nic}\n" for number, nic in enumerate(nics))
    return assess(lspci.parse(listing), present, {"disk": "none"})


@pytest.mark.parametrize("nics, files, verdict, words", [
    ([E810], [TG3, "intel/ice/ddp/other.pkg"], FIT, [ICE, "safe mode", "DEBIAN_FIRMWARE=1"]), ([E810], [ICE], FIT, []),
    ([BCM57800, I350], [], f"{FIT} only if NIC {I350} is connected", ["bnx2x/bnx2x-e2-7.13.21.0.fw"]),
    ([FASTLINQ], [OLD_QED], UNFIT, [QED, "does not start"]), ([FASTLINQ_VF], [], FIT, []), ([BCM5720], [], FIT, []),
    ([RTL8125], ["rtl_nic/rtl8168h-2.fw"], FIT, ["rtl_nic/rtl8125*.fw", "some revisions"]),
    ([RTL8125], ["rtl_nic/rtl8125b-2.fw"], FIT, [])], ids=range(8))
def test_only_the_files_of_the_chip_count(nics, files, verdict, words):
    result = judge(nics, image_with(*files))
    assert str(result) == verdict and len(result.warnings) == bool(words)
    assert all(word in result.warnings[0] for word in words)


def test_a_release_has_no_make(monkeypatch):
    present = image_with()
    monkeypatch.setattr(drivers, "of_clone", list)
    ice, qede = judge([E810, FASTLINQ], present).warnings
    assert ice.endswith("take it from Debian's firmware-intel-misc, and add it as docs/operations/firmware.md describes")
    assert "firmware-qlogic" in qede and "make" not in qede


def test_check_says_that_debian_helps(tmp_path):
    done = subprocess.run([TOP / "tools/pxe", "check", "--build", tmp_path], capture_output=True, text=True, check=False,
                          input=f"01:00.0 0200: {FASTLINQ}\n02:00.0 0108: 144d:a808\n")
    assert done.returncode == 1 and done.stdout.splitlines()[-1] == f"With the image of {firmware.WITH_DEBIAN}, it {FIT}."


def test_the_table_names_real_drivers_and_their_devices():
    ids = {driver.name: driver.ids for driver in drivers.of_clone()}
    for file in firmware.table():
        assert file.ids <= ids[file.driver], file


def fill(folder, files, text):
    for file in files:
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        (folder / file).write_text(text)


def make(folder, *settings):
    """APT's only mirror is an empty folder."""
    (folder / "sources.list").write_text(f"deb file:{folder} {platform.freedesktop_os_release()['VERSION_CODENAME']} main\n")
    (folder / "apt.conf").write_text(f'Dir::Etc::sourcelist "{folder}/sources.list";\nDir::Etc::sourceparts "-";\n')
    (folder / "Makefile").write_text(MAKEFILE)
    done = subprocess.run(["make", "-s", "-f", folder / "Makefile", "files", f"BUILD={folder}", f"THIRD={folder}", *settings],
                          cwd=TOP, env={"PATH": os.environ["PATH"], "APT_CONFIG": f"{folder}/apt.conf"}, capture_output=True,
                          text=True, check=False)
    root = folder / "root/lib/firmware"
    return done, {str(path.relative_to(root)): path.read_text() for path in root.rglob("*") if path.is_file()}


@pytest.mark.parametrize("settings, expected", [
    ("LINUX=1", {}), ("LINUX=1 FIRMWARE={}", {ICE: "own", QED: "own"}),
    ("LINUX=1 DEBIAN_FIRMWARE=1", {ICE: "debian", TG3: "debian"}),
    ("LINUX=1 DEBIAN_FIRMWARE=1 FIRMWARE={}/", {ICE: "own", QED: "own", TG3: "debian"})], ids=range(4))
def test_the_build_takes_the_files_of_its_drivers(tmp_path, settings, expected):
    fill(tmp_path / "own", [ICE, QED, "other.bin"], "own")
    fill(tmp_path / "firmware/root/usr/lib/firmware", [ICE, TG3, "rtl_nic/rtl8153a-2.fw"], "debian")
    fill(tmp_path / "firmware", ["packages"], " ".join(sorted({file.package for file in firmware.table()})))
    done, files = make(tmp_path, *settings.format(tmp_path / "own").split())
    assert files == expected and not done.stderr
    assert set(done.stdout.split()) == {file.driver for file in firmware.table()}


@pytest.mark.parametrize("setting, cause", [("DEBIAN_FIRMWARE=1", "non-free-firmware (trixie) are not available from file:"),
                                            ("DEBIAN_FIRMWARE=yes", "expected 0 or 1"),
                                            ("FIRMWARE=tools", "has none of these files")], ids=range(3))
def test_the_build_stops_without_the_firmware_that_was_asked_for(tmp_path, setting, cause):
    done, files = make(tmp_path, "LINUX=1", setting)
    assert done.returncode and cause in done.stderr and not files
