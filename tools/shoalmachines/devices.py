"""python3 -m shoalmachines.devices MANIFESTS PAGE: replaces the manual's table of PCI ids by that of a folder of manifests."""
import itertools
import re
import sys
from pathlib import Path

BEGIN, END = "<!-- make hardware-table: begin -->\n", "<!-- make hardware-table: end -->\n"
NOT_LISTED = {"example"}


def matches(manifest: str) -> str:
    """The ids are written out, so that a search of the page finds them."""
    ids = sorted({pci_id for line in re.findall(r"^device pci (\S+)", manifest, re.M) for pci_id in line.split(",")})
    vendors = [f"**{vendor}:** " + " ".join(pci_id[5:] for pci_id in group)
               for vendor, group in itertools.groupby(ids, lambda pci_id: pci_id[:4])]
    return "; ".join(vendors + [f"class {code}" for code in re.findall(r"^device pci-class (\S+)", manifest, re.M)])


def table(manifests: Path) -> str:
    rows = [(path.name, matches(path.read_text())) for path in sorted(manifests.iterdir()) if path.name not in NOT_LISTED]
    lines = "".join(f"| `{name}` | {ids} |\n" for name, ids in rows if ids)
    return f"{BEGIN}| Driver | Vendor and device ids |\n|---|---|\n{lines}{END}"


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    page = Path(sys.argv[2])
    text = page.read_text()
    page.write_text(text[:text.index(BEGIN)] + table(Path(sys.argv[1])) + text[text.index(END) + len(END):])


if __name__ == "__main__":
    main()
