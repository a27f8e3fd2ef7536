"""make bench-size: the instructions that Shoal needs at size, and how long it holds what a whole node shares."""
import argparse
import sys

from ..fleet import FAILURES
from .machines import Machines
from .parts import PARTS, Bench
from .report import COSTS_HEADER, show_rows


def parse() -> argparse.Namespace:
    listed = "".join(f"\n  {name:10}{part.__doc__}" for name, part in PARTS.items())
    parser = argparse.ArgumentParser(prog="make bench-size SIZE_ARGS=", description=__doc__, epilog=f"parts:{listed}",
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help="all by default")
    parser.add_argument("--no-linux", action="store_true", help="measure only Shoal")
    parser.add_argument("--profile", action="store_true", help="name the functions of the kernel and servers that ran most")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in PARTS]:
        parser.error(f"unknown part {unknown[0]}; the parts are {', '.join(PARTS)}")
    return options


def main() -> int:
    options = parse()
    rows, failed = [], []
    print(COSTS_HEADER)
    with Machines(options.profile) as machines:
        bench = Bench(machines, not options.no_linux)
        for name in [name for name in PARTS if name in options.parts or not options.parts]:
            print(f"{name}: {PARTS[name].__doc__}", flush=True)
            try:
                rows += PARTS[name](bench)
            except FAILURES as error:
                print(f"  FAILED: {error}", flush=True)
                failed.append(name)
    show_rows(rows)
    missed = sum(row.missed() for row in rows)
    print(f"{missed} of {len(rows)} targets missed" + (f"; FAILED to measure: {', '.join(failed)}" if failed else ""))
    return int(bool(missed or failed))


if __name__ == "__main__":
    sys.exit(main())
