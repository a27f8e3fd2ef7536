#!/usr/bin/python3
"""Compiles the time zone database into one file for the boot bundle. Usage: pack_zones.py TZDATA_ZI OUT

The format is described in user/libc/time/zone.c.
"""
import os
import shutil
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

HEADER = struct.Struct("<8sII")
ENTRY = struct.Struct("<40sII")
MAGIC, VERSION = b"SHOALTZS", 1


def compile_zones(source: str) -> dict[str, bytes]:
    zic = shutil.which("zic", path=os.environ["PATH"] + ":/usr/sbin")
    if not zic or not os.path.exists(source):
        sys.exit(f"pack_zones.py: needs zic and {source}; `make setup` installs them")
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([zic, "-b", "slim", "-d", folder, source], check=True)
        return {str(path.relative_to(folder)): path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


def pack(zones: dict[str, bytes]) -> bytes:
    index, body = HEADER.pack(MAGIC, VERSION, len(zones)), b""
    offsets: dict[bytes, int] = {}
    for name, rules in sorted(zones.items()):
        assert len(name) < 40, name
        if rules not in offsets:
            offsets[rules] = HEADER.size + ENTRY.size * len(zones) + len(body)
            body += rules
        index += ENTRY.pack(name.encode(), offsets[rules], len(rules))
    return index + body


if __name__ == "__main__":
    Path(sys.argv[2]).write_bytes(pack(compile_zones(sys.argv[1])))
