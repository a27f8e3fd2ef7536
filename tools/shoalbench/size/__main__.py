"""make bench-size: the instructions that Shoal needs at size, and how long it holds what a whole node shares."""
import argparse
import functools
import sys

from .. import harness
from .machines import Machines
from .parts import PARTS, Bench
from .report import COSTS_HEADER


def parse() -> argparse.Namespace:
    listed = "".join(f"\n  {name:10}{part.__doc__}" for name, part in PARTS.items())
    parser = argparse.ArgumentParser(prog="make bench-size SIZE_ARGS=", description=__doc__, epilog=f"parts:{listed}",
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--no-linux", action="store_true", help="measure only Shoal")
    parser.add_argument("--profile", action="store_true", help="name the functions of the kernel and servers that ran most")
    return harness.parse_with_parts(parser, PARTS)


def main() -> int:
    options = parse()
    print(COSTS_HEADER)
    with Machines(options.profile) as machines:
        bench = Bench(machines, not options.no_linux)
        status = harness.run("size", {name: functools.partial(part, bench) for name, part in PARTS.items()}, options.parts)
    return status


if __name__ == "__main__":
    sys.exit(main())
