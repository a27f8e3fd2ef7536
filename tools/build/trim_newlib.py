#!/usr/bin/python3
"""Makes the newlib that Shoal uses from an installed one. Usage: trim_newlib.py INSTALLED SOURCE ABSENT_LIST OUT

The headers lose what the list names. libc.a gains libm.a and loses the streams, whose code must never meet musl's FILE.
"""
import fnmatch
import re
import shutil
import subprocess
import sys
from pathlib import Path

# A prototype starts a line, and its name may follow on the next.
PROTOTYPE = re.compile(r'^[ \t]*\w[\w \t*]*?[ \t*\n]+(\w+)[ \t]*\((?:[^;{}#"]|"[^"\n]*")*;', re.MULTILINE)


def trim_headers(folder: Path, absent: list[str]) -> None:
    for name in absent:
        if name.endswith(".h"):
            (folder / name).unlink(missing_ok=True)
    is_absent = re.compile("|".join(map(fnmatch.translate, absent))).match
    for header in folder.rglob("*.h"):
        text = header.read_text(encoding="latin-1")
        header.write_text(PROTOTYPE.sub(lambda found: "" if is_absent(found[1]) else found[0], text), encoding="latin-1")


def trim_library(installed: Path, source: Path, out: Path) -> None:
    stream_files = {path.stem for path in (source / "newlib/libc/stdio").glob("*.c")}

    def is_stream_code(member: str) -> bool:
        name = member.partition("-")[2].removesuffix(".o")
        return name in stream_files or "printf" in name or "scanf" in name

    shutil.copy(installed / "libc.a", out)
    members = subprocess.run(["llvm-ar", "t", out], capture_output=True, text=True, check=True).stdout.split()
    subprocess.run(["llvm-ar", "d", out, *filter(is_stream_code, members)], check=True)
    subprocess.run(["llvm-ar", "qLs", out, installed / "libm.a"], check=True)


def main() -> None:
    installed, source, absent_list, out = map(Path, sys.argv[1:])
    shutil.copytree(installed / "include", out / "include")
    trim_headers(out / "include", re.sub("#.*", "", absent_list.read_text()).split())
    (out / "lib").mkdir()
    trim_library(installed / "lib", source, out / "lib/libc.a")


if __name__ == "__main__":
    main()
