"""Writes the manifest of a DPDK driver, with the PCI ids that its compiled tables list."""
import argparse
import struct
import sys
from pathlib import Path

import pci_tables

PCI_ID = struct.Struct("<IHHHH")  # struct rte_pci_id
ANY_CLASS, ANY_ID = 0xFFFFFF, 0xFFFF


def read_table(program: Path, table: str) -> list[str]:
    ids = []
    for pci_class, vendor, device, *subsystem in pci_tables.entries(program, table, PCI_ID):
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
    devices = pci_tables.device_lines(pci_id for table in options.tables for pci_id in read_table(options.program, table))
    print(Path(__file__).with_name("common.svc.in").read_text() + "\n".join(devices + options.line))


if __name__ == "__main__":
    main()
