"""Writes the manifest for one row of drivers.mk, with the PCI ids that the driver's compiled table lists."""
import argparse
import struct
import sys
from pathlib import Path

import pci_tables

PCI_ID = struct.Struct("<6I16x")  # struct pci_device_id
ANY_ID, WHOLE_CLASS = 0xFFFFFFFF, 0xFFFFFF
PATIENCE_S = {"block": 600, "netdev": 300}


def device_lines(program: Path, table: str, parameters: list[str]) -> list[str]:
    """Subsystem ids are left to Linux, which refuses a model that it does not know."""
    ids: list[str] = []
    classes: list[str] = []
    for vendor, device, _, _, pci_class, class_mask in pci_tables.entries(program, table, PCI_ID):
        if vendor == 0:
            break
        if ANY_ID not in (vendor, device):
            ids.append(f"{vendor:04x}:{device:04x}")
        elif vendor == device and class_mask == WHOLE_CLASS and not classes:
            classes.append(f"device pci-class {pci_class:06x}")
        elif not ids:  # after a list of models, a wildcard is only a guess at others
            print(f"{table}: a manifest cannot express the wildcard {vendor:x}:{device:x}, so it is left out", file=sys.stderr)
    ids += [word.partition(",")[2] for word in parameters if word.startswith("new_id=")]
    return classes or pci_tables.device_lines(ids)  # beside a class, ids only select quirks


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("name")
    parser.add_argument("kind", choices=PATIENCE_S)
    parser.add_argument("mib", type=int)
    parser.add_argument("table")
    parser.add_argument("parameters", nargs="*")
    parser.add_argument("--firmware", action="store_true", help="let it read firmware files from the boot image")
    parser.add_argument("--bits", type=int, choices=(32, 64), default=32, help="the address width of its devices")
    row = parser.parse_args()
    patience = PATIENCE_S[row.kind]
    print(f"# Linux's {row.name} driver.", "program bin/linux_driver", "level 1", "system log", "lasting",
          "memory 50%", "priority 22", "restart always", f"class {row.kind}", f"patience {patience}",
          " ".join([f"args {row.kind} {patience} {row.mib} {row.bits}", *row.parameters]),
          *device_lines(row.program, row.table, row.parameters), sep="\n")
    if row.firmware:
        print("bundle")


if __name__ == "__main__":
    main()
