"""Writes the manifest of a DPDK driver, with the PCI ids that its compiled tables list."""
import argparse
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

PCI_ID = struct.Struct("<IHHHH")  # struct rte_pci_id
ANY_CLASS, ANY_ID = 0xFFFFFF, 0xFFFF
IDS_PER_LINE = 10


def read_table(program: Path, table: str) -> list[str]:
    symbols = subprocess.check_output(["llvm-nm", "--format=posix", program], text=True).splitlines()
    address = {fields[0]: int(fields[2], 16) for fields in map(str.split, symbols) if len(fields) == 4}
    sections = subprocess.check_output(["llvm-objdump", "-h", program], text=True).splitlines()
    start = next(int(line.split()[3], 16) for line in sections if " .rodata " in line)
    with tempfile.NamedTemporaryFile() as copy:
        subprocess.run(["llvm-objcopy", "-O", "binary", "-j", ".rodata", program, copy.name], check=True)
        constants = Path(copy.name).read_bytes()
    if not start <= address.get(table, 0) < start + len(constants):
        sys.exit(f"{program}: there is no constant table {table}")
    ids = []
    for offset in range(address[table] - start, len(constants), PCI_ID.size):
        pci_class, vendor, device, *subsystem = PCI_ID.unpack_from(constants, offset)
        if vendor == 0:
            break
        if pci_class != ANY_CLASS or subsystem != [ANY_ID, ANY_ID] or ANY_ID in (vendor, device):
            sys.exit(f"{program}: {table} matches {vendor:04x}:{device:04x} in a way that a manifest cannot express")
        ids.append(f"{vendor:04x}:{device:04x}")
    return ids


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("tables", nargs="+", help="arrays of struct rte_pci_id in the program")
    parser.add_argument("--line", action="append", default=[], help="one more line of the manifest")
    options = parser.parse_args()
    ids = sorted({pci_id for table in options.tables for pci_id in read_table(options.program, table)})
    devices = ["device pci " + ",".join(ids[at:at + IDS_PER_LINE]) for at in range(0, len(ids), IDS_PER_LINE)]
    print(Path(__file__).with_name("common.svc.in").read_text() + "\n".join(devices + options.line))


if __name__ == "__main__":
    main()
