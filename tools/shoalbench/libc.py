"""make bench-libc: the instructions of mmap and pthread_create with many mappings and threads, against those with 100."""
import sys
from collections.abc import Iterator

from . import harness
from .process import figure, run_alone
from .row import Row

TARGET_RATIO = 1.5
MANY = {"mmap": 20000, "pthread_create": 4000}


def scale() -> Iterator[Row]:
    text = run_alone("libc_scale", memory_mib=512, count_instructions=True)
    for call, count in MANY.items():
        few, many = (figure(rf"{call} at {number}: (\d+) ns", text) for number in (100, count))
        yield Row(f"`{call}` with 100, instructions", few)
        yield Row(f"`{call}` with {count:,}, instructions", many)
        yield Row("The second count, against the first", many / few, "at most", TARGET_RATIO)


if __name__ == "__main__":
    sys.exit(harness.run("libc", {"scale": scale}))
