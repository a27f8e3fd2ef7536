#!/usr/bin/python3
"""Runs the subjects of `make test-release` or `make test-rotation` one after another, and prints a table of all subjects.

The last pass of each subject is in a file that is committed. A later attempt has a record in build/test/release.
1. An interrupted subject runs first, then those that have not run, then those that did not pass. A failure therefore does
   not keep a series of short runs from reaching the other subjects.
2. A pass counts for one hash of the subject's source (source_hash.py). Other passes are repeated last, the oldest first.
   A release repeats them only when its other subjects have passed.
3. A subject continues its own tests, so its time is the sum of its attempts since it last passed.
4. A subject has not passed if it has skipped a test for a reason that tests/allowed_skips.txt lacks.
5. It has not passed either if its source has changed while it ran. The run then ends.
"""
import argparse
import dataclasses
import datetime
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import report
from outcomes import REDUCTIONS, RESULTS

RECORDS = RESULTS / "release"
ALLOWED_SKIPS = Path(__file__).resolve().parents[2] / "tests/allowed_skips.txt"
OWN_TARGETS = ["upgrade", "machines"]  # `make test-NAME` runs these, and `make test-long` the others
ORDER = INTERRUPTED, CHANGED, NOT_RUN, FAILED, SKIPPED, OUTDATED, PASSED = (
    "interrupted", "source changed", "not run", "FAILED", "skipped", "passed earlier", "passed")


@dataclasses.dataclass
class Record:
    result: str = NOT_RUN
    seconds: float = 0.0
    source: str = ""
    commit: str = ""
    date: str = ""
    tests: str = ""


class Records:
    def __init__(self, passes: Path, hash_command: str) -> None:
        self.passes, self.hash_command = passes, hash_command
        self.sources: dict[str, str] = {}
        self.hash_sources()

    def hash_sources(self) -> None:
        lines = subprocess.check_output([self.hash_command, "--each"], text=True).splitlines()
        self.sources = {subject: source for subject, source in map(str.split, lines)}

    def last_passes(self) -> dict[str, Record]:
        rows = map(json.loads, self.passes.read_text().splitlines())
        return {row.pop("subject"): Record(**row) for row in rows}

    def last_pass(self, subject: str) -> Record:
        return self.last_passes().get(subject, Record())

    def load(self, subject: str) -> Record:
        try:
            return Record(**json.loads((RECORDS / f"{subject}.json").read_text()))
        except FileNotFoundError:
            record = self.last_pass(subject)
        except (ValueError, TypeError):
            return Record()
        if record.result == PASSED and record.source != self.sources[subject]:
            record.result = OUTDATED
        return record

    def save(self, subject: str, record: Record) -> None:
        RECORDS.mkdir(parents=True, exist_ok=True)
        attempt = RECORDS / f"{subject}.json"
        if record.result != PASSED:
            attempt.write_text(json.dumps(vars(record)))
            return
        passes = self.last_passes() | {subject: record}
        partial = RECORDS / "passes"
        partial.write_text("".join(json.dumps({"subject": name, **vars(passes[name])}) + "\n" for name in sorted(passes)))
        shutil.move(partial, self.passes)
        attempt.unlink()


def succeeds(command: list[str]) -> bool:
    """The command keeps the terminal and make's job server."""
    process = subprocess.Popen(command, close_fds=False)
    try:
        return process.wait() == 0
    finally:
        process.terminate()
        process.wait()


def add_counts(record: Record, part: str) -> None:
    """A failed build and the hardware matrix leave no counts."""
    if not report.path_of(part).exists():
        return
    tests = report.load(part).tests
    record.tests = report.counts(tests)
    if skipped := sum(test.skipped for test in tests):
        record.tests += f", {skipped} skipped"
    unlisted = {test.why for test in tests if test.skipped} - set(ALLOWED_SKIPS.read_text().splitlines())
    for reason in sorted(unlisted):
        print(f"{ALLOWED_SKIPS.name} does not allow this reason for a skip: {reason}", flush=True)
    if record.result == PASSED and (unlisted or not any(test.passed for test in tests)):
        record.result = SKIPPED


def goal_of(subject: str, options: argparse.Namespace) -> list[str]:
    if subject in options.goals:
        return [subject]
    return [f"test-{subject}"] if subject in OWN_TARGETS else ["test-long", f"SUBJECT={subject}"]


def part_of(subject: str) -> str:
    return subject if subject in OWN_TARGETS else f"long-{subject}"


def refuse_false_passes() -> None:
    """Ends the program if the environment would let a subject succeed without passing all its tests."""
    for letter in os.environ.get("MAKEFLAGS", "").partition(" ")[0].partition("-")[0]:
        if letter in "iqt":
            sys.exit(f"make -{letter} hides the results of tests; run test-release without it")
    if os.environ.get("ONLY"):
        sys.exit("ONLY leaves mutants out; run test-release without it")
    if REDUCTIONS:
        sys.exit(f"{REDUCTIONS[0]} can leave tests out or make them smaller; unset it, or use make test-long")


def run_subject(subject: str, records: Records, options: argparse.Namespace) -> None:
    part = part_of(subject)
    goal = goal_of(subject, options)
    before = records.load(subject)
    record = Record(INTERRUPTED, before.seconds if before.result in (INTERRUPTED, FAILED) else 0, records.sources[subject],
                    options.commit, datetime.date.today().isoformat())
    records.save(subject, record)
    report.path_of(part).unlink(missing_ok=True)
    print("== make", *goal, flush=True)
    started = time.monotonic()
    try:
        ended = dataclasses.replace(record, result=PASSED if succeeds([options.make, "--no-print-directory", *goal]) else FAILED)
        add_counts(ended, part)
        records.hash_sources()
        if records.sources[subject] != record.source:
            ended.result = CHANGED
        record = ended  # an interruption of these checks must not leave a pass
    finally:
        record.seconds = round(record.seconds + time.monotonic() - started)
        records.save(subject, record)


def run_subjects(chosen: list[str], records: Records, options: argparse.Namespace) -> bool:
    """Returns whether each subject that it ran has passed."""
    refuse_false_passes()
    if options.again:
        for subject in chosen:
            records.save(subject, Record())
            (RESULTS / part_of(subject) / "unfinished").unlink(missing_ok=True)
    due = sorted((subject for subject in chosen if records.load(subject).result != PASSED),
                 key=lambda subject: (ORDER.index(records.load(subject).result), records.load(subject).date))
    all_passed = True
    for subject in due[:options.count]:
        if all_passed or options.rotate or records.load(subject).result != OUTDATED:
            run_subject(subject, records, options)
            all_passed &= records.load(subject).result == PASSED
            if records.load(subject).result == CHANGED:
                break
    return all_passed


def rows_of(subjects: list[str], title: str, records: Records) -> list[tuple[str, ...]]:
    rows: list[tuple[str, ...]] = []
    latest = [records.load(subject) for subject in subjects]
    for subject, record in zip(subjects, latest):
        minutes = "" if record.result == NOT_RUN else f"{record.seconds / 60:.1f}"
        passed = records.last_pass(subject)
        rows.append((subject, record.result, minutes, f"{passed.commit} {passed.date}".strip() or "-", record.tests))
    passes = sum(record.result == PASSED for record in latest)
    seconds = sum(record.seconds for record in latest)
    return [*rows, (title, f"{passes} of {len(latest)} passed", f"{seconds / 60:.1f}", "", "")]


def print_table(needed: list[str], rotating: list[str], records: Records) -> None:
    rows = [("subject", "result", "minutes", "last pass", "tests"), *rows_of(rotating, "ROTATION", records), ("",) * 5,
            *rows_of(needed, "RELEASE", records)]
    widths = [max(map(len, column)) for column in zip(*rows)]
    for subject, result, minutes, passed, tests in rows:
        print(f"{subject:{widths[0]}}  {result:{widths[1]}}  {minutes:>{widths[2]}}  {passed:{widths[3]}}  {tests}".rstrip())


def interrupt(*_: object) -> None:
    """A signal to the process group arrives twice, because make passes it on."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    raise KeyboardInterrupt


def count_of(text: str) -> int:
    if not text.isdecimal() or not int(text):
        sys.exit(f"COUNT={text}: expected a number of subjects, at least 1")
    return int(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--make", default="make")
    parser.add_argument("--goals", type=str.split, default=[], help="the subjects that are goals of make")
    parser.add_argument("--needed", type=str.split, required=True, help="the subjects that a release needs")
    parser.add_argument("--rotate", action="store_true", help="run the other subjects")
    parser.add_argument("--passes", type=Path, required=True, help="the file of the last passes")
    parser.add_argument("--hash-command", required=True, help="with --each, it prints every subject and its hash")
    parser.add_argument("--commit", default="", help="how the table names the source")
    parser.add_argument("--only", default="", help="the subjects to run, separated by spaces")
    parser.add_argument("--count", type=count_of, help="run at most this many subjects")
    parser.add_argument("--again", action="store_true", help="also repeat the chosen subjects that have passed")
    parser.add_argument("--list", action="store_true", help="only print the table")
    options = parser.parse_args()
    records = Records(options.passes, options.hash_command)
    subjects = list(records.sources)
    assert set(options.needed) <= set(subjects)
    rotating = [subject for subject in subjects if subject not in options.needed]
    chosen = list(dict.fromkeys(options.only.split())) or (rotating if options.rotate else options.needed)
    if unknown := [subject for subject in chosen if subject not in subjects]:
        sys.exit(f"no subject {' '.join(unknown)}; the subjects are: {' '.join(subjects)}")
    signal.signal(signal.SIGTERM, interrupt)
    try:
        return 0 if options.list or run_subjects(chosen, records, options) else 1
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    finally:
        print_table(options.needed, rotating, records)


if __name__ == "__main__":
    sys.exit(main())
