#!/usr/bin/python3
"""The places in the kernel that KASLR must change.

    relocations.py KERNEL.elf TABLE

KERNEL.elf is linked with --emit-relocs. TABLE gets the 32-bit offset into the image of each place that holds the absolute
address of something in the image.
"""
import struct
import sys
from collections.abc import Iterator

from symtab import SymbolError, sections

SHT_RELA = 4
SHF_ALLOC = 2
RELA = struct.Struct("<QQq")
SYMBOL_BYTES, SYMBOL_VALUE_AT = 24, 8
R_64, R_PC32, R_PLT32, R_32, R_32S = 1, 2, 4, 10, 11
# R_32 holds a physical address, for the PVH entry, which runs before the image moves.
UNCHANGED = {R_PC32, R_PLT32, R_32}


def places(data: bytes, name: str) -> Iterator[int]:
    table = [{"type": s[1], "flags": s[2], "address": s[3], "offset": s[4], "size": s[5], "link": s[6], "target": s[7]}
             for s in sections(data, name)]
    start = min(s["address"] for s in table if s["flags"] & SHF_ALLOC)
    for section in table:
        if section["type"] != SHT_RELA or not table[section["target"]]["flags"] & SHF_ALLOC:
            continue
        for place, info, _ in RELA.iter_unpack(data[section["offset"]:section["offset"] + section["size"]]):
            kind, symbol = info & 0xffffffff, info >> 32
            if kind in UNCHANGED:
                continue
            (value,) = struct.unpack_from("<Q", data, table[section["link"]]["offset"] + symbol * SYMBOL_BYTES + SYMBOL_VALUE_AT)
            if kind not in (R_64, R_32S) or value < start:
                raise SymbolError(f"{name}: cannot move relocation type {kind} at {place:#x}, to {value:#x}")
            yield place - start


def main(kernel: str, out: str) -> None:
    with open(kernel, "rb") as source:
        offsets = sorted(places(source.read(), kernel))
    if not offsets:
        raise SymbolError(f"{kernel}: has no relocations; link it with --emit-relocs")
    with open(out, "wb") as file:
        file.write(struct.pack(f"<{len(offsets)}I", *offsets))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except (SymbolError, OSError) as error:
        sys.exit(f"relocations: {error}")
