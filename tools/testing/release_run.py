#!/usr/bin/python3
"""Runs the subjects of `make test-release` one after another, and prints a table of all of them.

Each subject has a record in build/test/release, so that a later run continues this one.
1. An interrupted subject runs first, then those that have not run, then those that did not pass. A failure therefore does
   not keep a series of short runs from reaching the other subjects.
2. A pass counts for one $TEST_SOURCE. Older passes are repeated last, and only when the other chosen subjects have passed.
3. A subject continues its own tests, so its time is the sum of its attempts since it last passed.
4. A subject has not passed if it has skipped a test for a reason that tests/allowed_skips.txt lacks.
5. It has not passed either if the source has changed since the run began. The run then ends.
"""
import argparse
import dataclasses
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import report
from outcomes import REDUCTIONS, RESULTS, SOURCE

RECORDS = RESULTS / "release"
ALLOWED_SKIPS = Path(__file__).resolve().parents[2] / "tests/allowed_skips.txt"
OWN_TARGETS = ["upgrade", "machines"]  # `make test-NAME` runs these, and `make test-long` the others
ORDER = INTERRUPTED, CHANGED, NOT_RUN, FAILED, SKIPPED, OUTDATED, PASSED = (
    "interrupted", "source changed", "not run", "FAILED", "skipped", "passed earlier", "passed")


@dataclasses.dataclass
class Record:
    result: str = NOT_RUN
    seconds: float = 0.0
    source: str = SOURCE
    commit: str = ""
    tests: str = ""


def load(subject: str) -> Record:
    try:
        record = Record(**json.loads((RECORDS / f"{subject}.json").read_text()))
    except (FileNotFoundError, ValueError, TypeError):
        return Record()
    if record.result == PASSED and record.source != SOURCE:
        record.result = OUTDATED
    return record


def save(subject: str, record: Record) -> None:
    RECORDS.mkdir(parents=True, exist_ok=True)
    (RECORDS / f"{subject}.json").write_text(json.dumps(vars(record)))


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


def has_source_changed(options: argparse.Namespace) -> bool:
    return bool(options.hash_command) and subprocess.check_output([options.hash_command], text=True).strip() != SOURCE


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


def run_subject(subject: str, options: argparse.Namespace) -> None:
    part = part_of(subject)
    goal = goal_of(subject, options)
    before = load(subject)
    record = Record(INTERRUPTED, before.seconds if before.result in (INTERRUPTED, FAILED) else 0, commit=options.commit)
    save(subject, record)
    report.path_of(part).unlink(missing_ok=True)
    print("== make", *goal, flush=True)
    started = time.monotonic()
    try:
        ended = dataclasses.replace(record, result=PASSED if succeeds([options.make, "--no-print-directory", *goal]) else FAILED)
        add_counts(ended, part)
        if has_source_changed(options):
            ended.result = CHANGED
        record = ended  # an interruption of these checks must not leave a pass
    finally:
        record.seconds += time.monotonic() - started
        save(subject, record)


def run_subjects(chosen: list[str], options: argparse.Namespace) -> bool:
    """Returns whether each subject that it ran has passed."""
    refuse_false_passes()
    if options.again:
        for subject in chosen:
            save(subject, Record())
            (RESULTS / part_of(subject) / "unfinished").unlink(missing_ok=True)
    due = sorted((subject for subject in chosen if load(subject).result != PASSED),
                 key=lambda subject: ORDER.index(load(subject).result))
    all_passed = True
    for subject in due[:options.count]:
        if all_passed or load(subject).result != OUTDATED:
            run_subject(subject, options)
            all_passed &= load(subject).result == PASSED
            if load(subject).result == CHANGED:
                break
    return all_passed


def print_table(subjects: list[str]) -> None:
    records = {subject: load(subject) for subject in subjects}
    rows = [("subject", "result", "minutes", "commit", "tests")]
    for subject, record in records.items():
        minutes = "" if record.result == NOT_RUN else f"{record.seconds / 60:.1f}"
        rows.append((subject, record.result, minutes, record.commit, record.tests))
    passed = sum(record.result == PASSED for record in records.values())
    seconds = sum(record.seconds for record in records.values())
    rows.append(("total", f"{passed} of {len(records)} passed", f"{seconds / 60:.1f}", "", ""))
    widths = [max(map(len, column)) for column in zip(*rows)]
    for subject, result, minutes, commit, tests in rows:
        print(f"{subject:{widths[0]}}  {result:{widths[1]}}  {minutes:>{widths[2]}}  {commit:{widths[3]}}  {tests}".rstrip())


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
    parser.add_argument("subjects", nargs="+", help="all subjects of `make test-long`")
    parser.add_argument("--make", default="make")
    parser.add_argument("--goals", type=str.split, default=[], help="further subjects, which are goals of make")
    parser.add_argument("--hash-command", help="prints what $TEST_SOURCE would be now")
    parser.add_argument("--commit", default="", help="how the table names the source")
    parser.add_argument("--only", default="", help="the subjects to run, separated by spaces")
    parser.add_argument("--count", type=count_of, help="run at most this many subjects")
    parser.add_argument("--again", action="store_true", help="forget the results of the chosen subjects")
    parser.add_argument("--list", action="store_true", help="only print the table")
    options = parser.parse_args()
    subjects = options.subjects + OWN_TARGETS + options.goals
    assert len(set(subjects)) == len(subjects)
    chosen = list(dict.fromkeys(options.only.split())) or subjects
    if unknown := [subject for subject in chosen if subject not in subjects]:
        sys.exit(f"no subject {' '.join(unknown)}; the subjects are: {' '.join(subjects)}")
    signal.signal(signal.SIGTERM, interrupt)
    try:
        return 0 if options.list or run_subjects(chosen, options) else 1
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    finally:
        print_table(subjects)


if __name__ == "__main__":
    sys.exit(main())
