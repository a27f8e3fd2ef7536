"""What the fences of /data cost a program that is alone, against release 0.7: instructions of a whole node, and flushes."""
import argparse
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path

from . import fleet, harness
from .kind import Kind
from .row import Row
from .size.any_release import counted
from .size.counter import BUILD, FILES

RATIO, ROUNDS, COMMITS = 1.03, 5, 200
OPERATIONS = {"write": "Instructions of a buffered write", "commit": "Instructions of a write and its fsync",
              "read": "Instructions of a cached read"}
FLUSHES = "Flushes of a write and its fsync"


def costs(build: Path) -> dict[str, float]:
    """Medians."""
    found: dict[str, list[float]] = {name: [] for name in (*OPERATIONS.values(), FLUSHES)}
    with counted(build, [1], [FILES / "size-one-writer"]) as node:
        for number in range(ROUNDS):
            for operation, name in OPERATIONS.items():
                before = node.disk(1)["flushes"]
                found[name].append(node.cost(1, f"size-one-writer {operation} /data/{operation}{number}").instructions)
                if operation == "commit":
                    found[FLUSHES].append((node.disk(1)["flushes"] - before) / COMMITS)
    return {name: statistics.median(values) for name, values in found.items()}


def compare(release: Path) -> Iterator[Row]:
    old, new = costs(release), costs(BUILD)
    fleet.log(f"{new} against {old}")
    for name in new:
        yield Row(f"{name}, against release 0.7", new[name] / old[name], "at most", RATIO, kind=Kind.CLUSTER)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", type=Path, default=BUILD / "release-0.7/build", help="the build folder of release 0.7")
    options = parser.parse_args()
    return harness.run("fences", {"all": lambda: compare(options.release)}, workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
