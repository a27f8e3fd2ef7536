"""make bench-native: the time of Shoal's shipped routines on the host's processor, divided by that of the host's libraries."""
import argparse
import functools
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from shoalcluster import paths

from . import fleet, harness
from .kind import Kind
from .row import Row

PARTS = ("memory", "strings", "malloc", "hashes", "ciphers", "images")


def worst_ratios(part: str) -> Iterator[Row]:
    """Prints the times at each size, and yields one row for all sizes of a routine that share a target."""
    ratios: dict[tuple[str, str, float], dict[int, float]] = defaultdict(dict)
    for line in fleet.json_lines(subprocess.check_output([Path(paths.build_folder(), "bench-native/bench"), part], text=True)):
        print("    {name:38}{bytes:9} bytes{ns:12.1f} ns against{peer_ns:12.1f} ns".format(**line))
        ratios[line["name"], line["peer"], line["target"]][line["bytes"]] = line["ns"] / line["peer_ns"]
    for (name, peer, target), by_size in ratios.items():
        sizes = " to ".join(f"{size:,}" for size in sorted({min(by_size), max(by_size)}))
        yield Row(f"{name}, {sizes} bytes, against {peer}", max(by_size.values()), "at most", target or None,
                  kind=Kind.ERRATIC if "two threads" in name else Kind.STEADY)


def main() -> int:
    options = harness.parse_with_parts(argparse.ArgumentParser(description=__doc__), PARTS)
    return harness.run("native", {part: functools.partial(worst_ratios, part) for part in PARTS}, options.parts)


if __name__ == "__main__":
    sys.exit(main())
