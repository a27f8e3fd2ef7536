#!/usr/bin/python3
"""nx_compatible.py FILE.efi: marks a UEFI program as NX-compatible, after checking that its sections allow that."""
import struct
import sys

PAGE = 4096
NX_COMPAT = 0x100
WRITE_AND_EXECUTE = 0xa0000000
# Offsets from the PE signature, and within a section header.
SECTION_COUNT_AT, OPTIONAL_BYTES_AT, OPTIONAL_AT, DLL_FLAGS_AT = 6, 20, 24, 94
SECTION_BYTES, SECTION_ADDRESS_AT, SECTION_FLAGS_AT = 40, 12, 36


def mark(image: bytearray) -> None:
    def field(form: str, at: int) -> int:
        return int(struct.unpack_from("<" + form, image, at)[0])

    header = field("I", 0x3c)
    first = header + OPTIONAL_AT + field("H", header + OPTIONAL_BYTES_AT)
    for at in range(first, first + field("H", header + SECTION_COUNT_AT) * SECTION_BYTES, SECTION_BYTES):
        address, flags = field("I", at + SECTION_ADDRESS_AT), field("I", at + SECTION_FLAGS_AT)
        if address % PAGE or flags & WRITE_AND_EXECUTE == WRITE_AND_EXECUTE:
            sys.exit(f"nx_compatible: section {bytes(image[at:at + 8])!r} shares a page, or is writable and executable")
    struct.pack_into("<H", image, header + DLL_FLAGS_AT, field("H", header + DLL_FLAGS_AT) | NX_COMPAT)


if __name__ == "__main__":
    with open(sys.argv[1], "r+b") as file:
        content = bytearray(file.read())
        mark(content)
        file.seek(0)
        file.write(content)
