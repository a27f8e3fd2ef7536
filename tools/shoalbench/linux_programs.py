"""make bench-linux: the same Linux programs, from the same image, on Shoal and on Linux."""
import argparse
import functools
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from images import SHELL, debian_image
from shoalcluster import paths

from . import harness, image_guest, ping_pong
from .kind import Kind
from .row import Row

ROWS = {"python": Row("`python3 -c pass`, instructions", None, "ratio at most", 1),
        "fork": Row("`fork`, `exec` and `wait` of a dynamic program, instructions", None, "ratio at most", 1),
        "call": Row("`getpid` in a Linux program, instructions", None, "ratio at most", 1.5),
        "memory": Row("Memory of 20 idle Python processes, bytes", None, "ratio at most", 1.2, kind=Kind.CLUSTER),
        "nginx": Row("nginx over loopback, requests in 10⁹ instructions, the client's included", None, "ratio at least", 1),
        "mpi": Row("MPI ping-pong between two nodes, one way, ms", None, "ratio at most", 1, kind=Kind.TIME)}


def count_instructions(system: str, names: list[str]) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as work:
        program = Path(work, "measure")
        subprocess.run(["gcc", "-O2", Path(paths.TOP, "tests/bench/linux_programs/measure.c"), "-o", program], check=True)
        text = "\n".join(image_guest.console_lines(system, debian_image((*SHELL, "python3", "nginx")), [program],
                                                   f"{image_guest.FILES}/measure {' '.join(names)}"))
    results = {name: float(value) for name, value in re.findall(r"RESULT (\w+) (\d+)", text)}
    if results.keys() != set(names):
        raise RuntimeError(f"a measure failed on {system}:\n{text[-2000:]}")
    return results


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=ROWS, action="append")
    names = parser.parse_args().only or list(ROWS)

    @functools.cache
    def counts(system: str) -> dict[str, float]:
        return count_instructions(system, [name for name in names if name != "mpi"])

    def measure(name: str) -> list[Row]:
        if name == "mpi":
            return [ROWS[name]._replace(value=ping_pong.on_shoal() / 1e6, linux=ping_pong.on_linux() / 1e6)]
        return [ROWS[name]._replace(value=counts("Shoal")[name], linux=counts("Linux")[name])]

    return harness.run("linux", {name: functools.partial(measure, name) for name in ROWS}, names)


if __name__ == "__main__":
    sys.exit(main())
