"""Runs the parts of a benchmark suite, prints and judges their rows, and records them on request.

- A part is a function that returns or yields rows. A part that fails records nothing, and the others still run.
- With RECORD=1 in the environment, each part replaces its committed figures as soon as it ends. A part that is worse than
  its guards needs WORSE=1 as well. Without that it is kept in REFUSED, from where accept.py can record it.
- RECORDED names a file that lists the finished parts of `make bench-record`. Those are skipped.
- The exit status is 1 if a part or a check failed, if a figure is beyond its guard or is no longer measured, or if a recording
  was refused. A missed goal is only marked.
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
from .guard import Comparison
from .row import COLUMNS, Row

TOP = Path(paths.TOP)
REFUSED = Path(paths.build_folder(), "bench-refused.toml")
Part = Callable[[], Iterable[Row]]


def parse_with_parts(parser: argparse.ArgumentParser, parts: Collection[str]) -> argparse.Namespace:
    """For a suite whose positional arguments name its parts."""
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(parts)}; all by default")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in parts]:
        parser.error(f"unknown part {unknown[0]}; the parts are {', '.join(parts)}")
    return options


def workload_of(parser: argparse.ArgumentParser, options: argparse.Namespace, *ignored: str) -> str:
    """The options that differ from their defaults, without `only` and the others that leave a part's work as it is."""
    return " ".join(f"{name}={value}" for name, value in sorted(vars(options).items())
                    if name not in ("only", *ignored) and value != parser.get_default(name))


def output(*command: str) -> str:
    return subprocess.check_output(command, cwd=paths.TOP, text=True).strip()


def host() -> str:
    cpu = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())[0]
    return f"QEMU {output(QEMU, '--version').split()[3]} on {os.cpu_count()} cores of {cpu}"


def origin() -> str:
    """Completes the sentence "These figures are from"."""
    source = f"commit {output('git', 'rev-parse', '--short=8', 'HEAD')}"
    if output("git", "status", "--porcelain", "--", ".", f":!{figures.FILE}", f":!{figures.OTHER_HOSTS}", ":!*.md"):
        source += " with uncommitted changes"
    arguments = f" (`{shlex.join(sys.argv[1:])}`)" if sys.argv[1:] else ""
    return f"{source}, measured on {datetime.date.today()} with {host()}{arguments}"


def show(cells: Sequence[str]) -> None:
    print("  {:76}{:>14}{:>14}{:>8}  {:32}{}".format(*cells).rstrip(), flush=True)


def measure(part: Part, comparison: Comparison) -> list[Row] | None:
    """Prints each row as it arrives. Returns None if the part fails."""
    rows: list[Row] = []
    try:
        for row in part():
            if not rows:
                show(COLUMNS)
            show(row.cells(comparison.add(row), "missed"))
            rows.append(row)
    except Exception as error:
        if not isinstance(error, FAILURES):
            traceback.print_exc()
        print(f"  FAILED: {error}", flush=True)
        return None
    return rows


def ledger() -> Path | None:
    return Path(name) if (name := os.environ.get("RECORDED")) else None


def finished_parts() -> list[str]:
    return path.read_text().splitlines() if (path := ledger()) and path.exists() else []


def mark_finished(name: str) -> None:
    if path := ledger():
        with path.open("a") as stream:
            print(name, file=stream)


def record(name: str, result: figures.Record) -> None:
    """Also drops an earlier, refused result of the part."""
    figures.update(TOP, name, result)
    refused = figures.load(REFUSED)
    if refused.pop(name, None):
        figures.store(REFUSED, refused)
    print(f"  recorded in {figures.FILE}; `make format` updates the manual")


def record_or_refuse(name: str, result: figures.Record, comparison: Comparison) -> bool:
    """Returns whether the part has passed."""
    if comparison.objections() and os.environ.get("WORSE") != "1":
        figures.store(REFUSED, figures.load(REFUSED) | {name: result})
        print(f"  NOT RECORDED; `make bench-accept PARTS={name}` records these figures, which are kept in {REFUSED}")
        return False
    if result.rows or comparison.objections():
        record(name, result._replace(rows=comparison.rows))
    mark_finished(name)
    return not comparison.broken


def run(suite: str, parts: Mapping[str, Part], chosen: Collection[str] | None = None, *,
        may_record: bool = True, workload: str = "") -> int:
    """Runs the chosen parts, or all, in the order of `parts`. Returns the exit status."""
    assert set(chosen or ()) <= set(parts)
    recording = may_record and os.environ.get("RECORD") == "1"
    source, finished = (origin(), finished_parts()) if recording else ("", [])
    recorded, this_host = figures.read(TOP), host()
    measured: list[Row] = []
    failed, guarded = [], 0
    for name, part in ((f"{suite}/{name}", part) for name, part in parts.items() if not chosen or name in chosen):
        if name in finished:
            print(f"{name}: already recorded; AGAIN=1 starts over")
            continue
        print(f"{name}:", flush=True)
        load, comparison = os.getloadavg()[0], Comparison(recorded.get(name), this_host, workload)
        if (rows := measure(part, comparison)) is None:
            failed.append(name)
            continue
        measured += rows
        guarded += comparison.guarded
        for failure in comparison.failures():
            print(f"  WORSE: {failure}")
        for reason in comparison.incomparable:
            print(f"  not compared: {reason}")
        if recording:
            passed = record_or_refuse(name, figures.Record(source, rows, load, this_host, workload), comparison)
        else:
            passed = not comparison.failures()
        if not passed:
            failed.append(name)
    if not chosen or set(chosen) == set(parts):
        for name in recorded:
            if name.startswith(f"{suite}/") and name.removeprefix(f"{suite}/") not in parts:
                print(f"{name}: recorded, but no longer a part; if that is intended, delete it from {figures.FILE}")
                failed.append(name)
    goals = [row.missed() for row in measured if row.target is not None and row.bounded() is not None]
    print(f"{suite}: {guarded} of {len(measured)} figures compared with a guard; {sum(goals)} of {len(goals)} goals missed; "
          + (f"FAILED: {', '.join(failed)}" if failed else "passed"))
    return int(bool(failed))
