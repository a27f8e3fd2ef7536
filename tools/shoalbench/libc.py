"""make bench-libc: the instructions of mmap and pthread_create with many mappings and threads, against those with 100."""
import sys

from .process import figure, report, run_alone

TARGET_RATIO = 1.5
MANY = {"mmap": 20000, "pthread_create": 4000}


def main() -> int:
    text = run_alone("libc_scale", memory_mib=512, count_instructions=True)
    met = True
    for call, count in MANY.items():
        few, many = (figure(rf"{call} at {number}: (\d+) ns", text) for number in (100, count))
        met &= report(f"{call}: {many:.0f} at {count} / {few:.0f} at 100", round(many / few, 2), TARGET_RATIO)
    return int(not met)


if __name__ == "__main__":
    sys.exit(main())
