"""make bench-linux: the same Linux programs, from the same image, on Shoal and on Linux."""
import argparse
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from images import SHELL, debian_image
from shoalcluster import paths

from . import image_guest, ping_pong


class Measure(NamedTuple):
    text: str
    target: float  # Shoal's figure divided by Linux's
    higher_is_better: bool = False


MEASURES = {"python": Measure("python3 -c pass, instructions", 1.0),
            "fork": Measure("dynamic fork, exec and wait, instructions", 1.0),
            "call": Measure("null system call, instructions", 1.5),
            "memory": Measure("20 idle Python processes, bytes", 1.2),
            "nginx": Measure("nginx requests per 10^9 instructions", 1.0, higher_is_better=True),
            "mpi": Measure("MPI ping-pong between nodes, one way, ns", 1.0)}


def count_instructions(system: str, names: list[str]) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as work:
        program = Path(work, "measure")
        subprocess.run(["gcc", "-O2", Path(paths.TOP, "tests/bench/linux_programs/measure.c"), "-o", program], check=True)
        text = "\n".join(image_guest.console_lines(system, debian_image((*SHELL, "python3", "nginx")), [program],
                                                   f"{image_guest.FILES}/measure {' '.join(names)}"))
    results = {name: float(value) for name, value in re.findall(r"RESULT (\w+) (\d+)", text)}
    if results.keys() != set(names):
        sys.exit(f"a measure failed on {system}:\n{text[-2000:]}")
    return results


def report(measure: Measure, shoal: float, linux: float) -> bool:
    ratio = shoal / linux
    met = ratio >= measure.target if measure.higher_is_better else ratio <= measure.target
    print(f"{measure.text:<44} Shoal {shoal:>12,.0f}   Linux {linux:>12,.0f}   ratio {ratio:.2f}   "
          f"target: at {'least' if measure.higher_is_better else 'most'} {measure.target}{'' if met else '   MISSED'}")
    return met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=MEASURES, action="append")
    names = parser.parse_args().only or list(MEASURES)
    counted = [name for name in names if name != "mpi"]
    shoal, linux = (count_instructions(system, counted) if counted else {} for system in ("Shoal", "Linux"))
    if "mpi" in names:
        shoal["mpi"], linux["mpi"] = ping_pong.on_shoal(), ping_pong.on_linux()
    return int(not all([report(MEASURES[name], shoal[name], linux[name]) for name in names]))


if __name__ == "__main__":
    sys.exit(main())
