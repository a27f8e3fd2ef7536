"""The limits on the size of the kernel, measured on a finished build."""
import os
import subprocess
from pathlib import Path

BYTES_MAX = 800_000
LINES_MAX = 53_000


def image_bytes(top: Path) -> int:
    """Code, constants, relocations and function names: the `text` column of size(1)."""
    table = subprocess.check_output(["size", "--format=berkeley", top / "build/kernel.elf"], text=True)
    return int(table.splitlines()[1].split()[0])


def source_lines(top: Path) -> int:
    """All lines of every file in kernel/ and lib/ that the compiler read for the kernel."""
    objects = (top / "build/kernel/objects.list").read_text().split()
    read = {os.path.normpath(word.rstrip(":")) for name in objects for word in (top / name).with_suffix(".d").read_text().split()}
    return sum((top / name).read_bytes().count(b"\n") for name in read if name.startswith(("kernel/", "lib/")))


def check(top: str) -> list[str]:
    if not Path(top, "build/kernel.elf").exists():
        return ["build/kernel.elf is missing; run `make kernel`"]
    measures = [(image_bytes(Path(top)), BYTES_MAX, "bytes"), (source_lines(Path(top)), LINES_MAX, "lines")]
    print("kernel: " + ", ".join(f"{size:,} of {limit:,} {unit}" for size, limit, unit in measures))
    return [f"the kernel exceeds its limit of {limit:,} {unit} by {size - limit:,}; see docs/internals/kernel-size.md"
            for size, limit, unit in measures if size > limit]
