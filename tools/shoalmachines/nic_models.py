"""Images in which one of Linux's drivers serves its model from tests/linux_drivers/models, on top of QEMU's 82574."""
import re
import shutil
import struct
import subprocess
import sys
from pathlib import Path

from shoalcluster import paths

CARRIER = "e1000e"
PACKAGE_PATH = "lib/firmware/intel/ice/ddp/ice.pkg"


def service(driver: str) -> str:
    return f"linux_{driver}0" if not driver[-1].isdigit() else f"linux_{driver}-0"


def ice_package() -> bytes:
    """The least that ice accepts: one segment, with a buffer for the device and a buffer that names the package."""
    def buffer(section_type: int, data: bytes) -> bytes:
        return (struct.pack("<HHIHH", 1, 12 + len(data), section_type, 12, len(data)) + data).ljust(4096, b"\0")

    unknown_section, metadata_section, e810_segment = 1000, 1, 0x10
    name = struct.pack("<4B28sI", 1, 3, 1, 0, b"for the model", 0)
    tables = struct.pack("<3I", 0, 0, 2) + buffer(unknown_section, bytes(4)) + buffer(metadata_section, name)
    segment = struct.pack("<I4BI32s", e810_segment, 1, 3, 0, 0, 44 + len(tables), b"") + tables
    return struct.pack("<4BII", 1, 0, 0, 0, 1, 12) + segment


def build(folder: Path, driver: str, variants: str = "", files: dict[str, bytes] | None = None, heap_mib: int = 0) -> str:
    """Returns a build folder for the runner. The driver keeps its own manifest, but for the ids and one argument."""
    built = Path(paths.build_folder())
    manifest = re.sub(r"device .*\n", "", (built / f"root/svc/linux_{driver}").read_text()) + "device pci 8086:10d3\n"
    manifest = re.sub(r"^args .*", rf"\g<0> model.is={driver},{variants}", manifest, flags=re.M)
    if heap_mib:
        manifest = re.sub(r"^(args netdev \d+) \d+", rf"\1 {heap_mib}", manifest, flags=re.M)
    contents = {f"svc/linux_{driver}": manifest.encode(), "bin/linux_driver": (built / "linux-drivers/models").read_bytes()}
    arguments = []
    for number, (path, data) in enumerate((contents | (files or {})).items()):
        (folder / str(number)).write_bytes(data)
        arguments.append(f"--file={path}={folder / str(number)}")
    subprocess.run([sys.executable, f"{paths.TOP}/tools/build/mkimage.py", "-o", str(folder / "shoal.img"),
                    "--base", str(built / "testing/shoal.img"), *arguments], check=True)
    shutil.copy(built / "kernel.elf", folder)
    return str(folder)
