#!/usr/bin/python3
"""Compiles each NAME.c into NAME.o beside it, on every CPU. Usage: compile_many.py CLANG FLAG... -- [HEADER.h] FILE...

Starting clang costs more than compiling a typical file of a C library. Its driver starts a process for each file, so this
asks the driver for the front end's command and gives that many files at once.

HEADER.h is parsed once, and comes before each file. It must not change the code: compare the objects with and without it.
A file that sets a macro above an #include may be configuring a header, so it is compiled without HEADER.h.
"""
import concurrent.futures
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

FILES_PER_PROCESS = 32
MACRO = re.compile(rb"^\s*#\s*(define|undef)\b", re.MULTILINE)
INCLUDE = re.compile(rb"^\s*#\s*include\b", re.MULTILINE)


def front_end(compiler: list[str]) -> list[str]:
    """The command without its input and output."""
    plan = subprocess.run([*compiler, "-fdebug-compilation-dir=.", "-###", "-c", "-x", "c", "-"], capture_output=True,
                          text=True, check=False)
    if plan.returncode or "error:" in plan.stderr:
        sys.exit(plan.stderr)
    words = shlex.split(next(line for line in plan.stderr.splitlines() if '"-cc1"' in line))
    for option in ("-o", "-main-file-name"):
        at = words.index(option)
        del words[at:at + 2]
    return [word for word in words if word not in ("-", "-disable-free")]


def precompile(compiler: list[str], header: str) -> list[str]:
    """The flags that include the result."""
    if subprocess.call([*compiler, "-x", "c-header", "-c", header, "-o", f"{header}.pch"]):
        sys.exit(1)
    return ["-include-pch", f"{header}.pch"]


def configures_headers(file: str) -> bool:
    text = Path(file).read_bytes()
    macro = MACRO.search(text)
    return bool(macro and INCLUDE.search(text, macro.end()))


def batches(compiler: list[str], files: list[str]) -> list[list[str]]:
    command = front_end(compiler)
    return [command + files[at:at + FILES_PER_PROCESS] for at in range(0, len(files), FILES_PER_PROCESS)]


def main() -> None:
    split = sys.argv.index("--")
    compiler, files = sys.argv[1:split], sys.argv[split + 1:]
    commands = []
    if files and files[0].endswith(".h"):
        with_header = compiler + precompile(compiler, files.pop(0))
        commands = batches(with_header, [file for file in files if not configures_headers(file)])
        files = list(filter(configures_headers, files))
    commands += batches(compiler, files)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        sys.exit(any(pool.map(subprocess.call, commands)))


if __name__ == "__main__":
    main()
