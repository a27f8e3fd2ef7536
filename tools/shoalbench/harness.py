"""Runs the parts of a benchmark suite, prints and judges their rows, and records them on request.

- A part is a function that returns or yields rows. A part that fails records nothing, and the others still run.
- With RECORD=1 in the environment, each part replaces its committed figures as soon as it ends.
- RECORDED names a file that lists the finished parts of `make bench-record`. Those are skipped.
- The exit status is 1 if a part failed. It is also 1 if a target was missed, unless the run records: the manual then marks it.
"""
import argparse
import datetime
import os
import re
import shlex
import subprocess
import sys
import traceback
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path

from shoalcluster import paths
from shoalcluster.qemu import QEMU

from . import figures
from .fleet import FAILURES
from .row import COLUMNS, Row

TOP = Path(paths.TOP)
Part = Callable[[], Iterable[Row]]


def parse_with_parts(parser: argparse.ArgumentParser, parts: Collection[str]) -> argparse.Namespace:
    """For a suite whose positional arguments name its parts."""
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(parts)}; all by default")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in parts]:
        parser.error(f"unknown part {unknown[0]}; the parts are {', '.join(parts)}")
    return options


def origin() -> str:
    """Completes the sentence "These figures are from"."""
    def output(*command: str) -> str:
        return subprocess.check_output(command, cwd=paths.TOP, text=True).strip()

    source = f"commit {output('git', 'rev-parse', '--short=8', 'HEAD')}"
    if output("git", "status", "--porcelain", "--", ".", f":!{figures.FILE}", ":!*.md"):
        source += " with uncommitted changes"
    cpu = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[0]
    text = f"{source}, measured on {datetime.date.today()} with QEMU {output(QEMU, '--version').split()[3]}"
    return f"{text} on {os.cpu_count()} cores of {cpu}" + (f" (`{shlex.join(sys.argv[1:])}`)" if sys.argv[1:] else "")


def show(cells: Sequence[str]) -> None:
    print("  {:76}{:>14}{:>14}{:>8}  {}".format(*cells).rstrip(), flush=True)


def measure(part: Part) -> list[Row] | None:
    """Prints each row as it arrives. Returns None if the part fails."""
    rows: list[Row] = []
    try:
        for row in part():
            if not rows:
                show(COLUMNS)
            show(row.cells("MISSED"))
            rows.append(row)
    except Exception as error:
        if not isinstance(error, FAILURES):
            traceback.print_exc()
        print(f"  FAILED: {error}", flush=True)
        return None
    return rows


def run(suite: str, parts: Mapping[str, Part], chosen: Collection[str] | None = None, *,
        may_record: bool = True, may_miss: bool = False) -> int:
    """Runs the chosen parts, or all, in the order of `parts`. Returns the exit status."""
    assert set(chosen or ()) <= set(parts)
    recording = may_record and os.environ.get("RECORD") == "1"
    source, ledger = (origin(), os.environ.get("RECORDED")) if recording else ("", None)
    finished = Path(ledger).read_text().splitlines() if ledger and os.path.exists(ledger) else []
    judged, failed = [], []
    for name, part in ((f"{suite}/{name}", part) for name, part in parts.items() if not chosen or name in chosen):
        if name in finished:
            print(f"{name}: already recorded; AGAIN=1 starts over")
            continue
        print(f"{name}:", flush=True)
        load = os.getloadavg()[0]
        if (rows := measure(part)) is None:
            failed.append(name)
            continue
        judged += [row for row in rows if row.target is not None and row.bounded() is not None]
        if recording and rows:
            figures.update(TOP, name, figures.Record(source, rows, load))
            print(f"  recorded in {figures.FILE}; `make format` updates the manual")
        if ledger:
            with open(ledger, "a") as stream:
                print(name, file=stream)
    missed = sum(row.missed() for row in judged)
    print(f"{suite}: {missed} of {len(judged)} targets missed" + (f"; FAILED to measure: {', '.join(failed)}" if failed else ""))
    return int(bool(failed or (missed and not may_miss and not recording)))
