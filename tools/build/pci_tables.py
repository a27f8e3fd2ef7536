"""Reads a driver's table of PCI ids from its linked program, for its manifest."""
import re
import struct
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

IDS_PER_LINE = 10


def entries(program: Path, table: str, entry: struct.Struct) -> Iterator[tuple[int, ...]]:
    """`table` is NAME, or FILE.c:NAME if several source files have an array of that name."""
    file, _, name = table.rpartition(":")
    symbols = subprocess.check_output(["llvm-nm", "--format=posix", "--no-sort", "--debug-syms", program], text=True)
    if file:  # a file's local symbols follow its name
        symbols = "".join(part for part in re.split(r"^(?=\S+ a )", symbols, flags=re.M) if part.startswith(f"{file} "))
    found = re.findall(rf"^{re.escape(name)} [rRdD] (\w+) (\w+)$", symbols, re.M)
    if len(found) != 1:
        sys.exit(f"{program}: there are {len(found)} tables with the name {table}")
    address, size = (int(field, 16) for field in found[0])
    headers = subprocess.check_output(["llvm-readelf", "--program-headers", program], text=True)
    segments = [(int(start, 16), int(offset, 16)) for offset, start in re.findall(r"LOAD +(\w+) +(\w+)", headers)]
    start, offset = max(segment for segment in segments if segment[0] <= address)
    return entry.iter_unpack(program.read_bytes()[offset + address - start:][:size])


def device_lines(ids: Iterable[str]) -> list[str]:
    unique = sorted(set(ids))
    return ["device pci " + ",".join(unique[at:at + IDS_PER_LINE]) for at in range(0, len(unique), IDS_PER_LINE)]
