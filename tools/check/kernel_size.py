"""The limits on the size of the kernel, measured on a finished build."""
import os
import subprocess
from pathlib import Path

from conditionals import TOKEN

BYTES_MAX = 829_200
LINES_MAX = 47_200
ASSERTIONS = ("ASSERT", "assert", "_Static_assert", "static_assert")


def image_bytes(top: Path) -> int:
    """Code, constants, relocations and function names: the `text` column of size(1)."""
    table = subprocess.check_output(["size", "--format=berkeley", top / "build/kernel.elf"], text=True)
    return int(table.splitlines()[1].split()[0])


def code_lines(source: str) -> int:
    """The number of lines that hold something other than comments and assertions."""
    counted = set()
    line = depth = 0
    in_assertion = after_assertion = False
    for match in TOKEN.finditer(source):
        token = match[0]
        line += token.count("\n")
        if token.startswith(("/*", "//")) or token.endswith("\n"):
            continue
        if in_assertion:
            depth += (token == "(") - (token == ")")
            in_assertion, after_assertion = depth > 0, depth == 0
            continue
        if token in ASSERTIONS and source.startswith("(", match.end()):
            in_assertion = True
        elif not (after_assertion and token == ";"):
            counted.add(line)
        after_assertion = False
    return len(counted)


def source_lines(top: Path) -> int:
    """The lines of code of every file in kernel/ and lib/ that the compiler read for the kernel."""
    objects = (top / "build/kernel/objects.list").read_text().split()
    read = {os.path.normpath(word.rstrip(":")) for name in objects for word in (top / name).with_suffix(".d").read_text().split()}
    return sum(code_lines((top / name).read_text()) for name in read if name.startswith(("kernel/", "lib/")))


def check(top: str) -> list[str]:
    if not Path(top, "build/kernel.elf").exists():
        return ["build/kernel.elf is missing; run `make kernel`"]
    measures = [(image_bytes(Path(top)), BYTES_MAX, "bytes"), (source_lines(Path(top)), LINES_MAX, "lines of code")]
    print("kernel: " + ", ".join(f"{size:,} of {limit:,} {unit}" for size, limit, unit in measures))
    return [f"the kernel exceeds its limit of {limit:,} {unit} by {size - limit:,}; see docs/internals/kernel-size.md"
            for size, limit, unit in measures if size > limit]
