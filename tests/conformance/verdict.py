"""Of the cases that pass on Linux, enough pass on Shoal, and the others are the known ones."""
import fnmatch
import re
from collections.abc import Sequence
from pathlib import Path

import suites
from shoalcluster.paths import TOP

SHARE = 0.95


def known_failures() -> list[str]:
    """The patterns in the last column of the manual's list."""
    rows = Path(TOP, "docs/reference/conformance.md").read_text().partition("## What passes only on Linux")[2].splitlines()
    return [pattern for row in rows if row.startswith("|") for pattern in re.findall(r"`([^`]+)`", row.split("|")[-2])]


def unknown(failed: dict[str, str]) -> dict[str, str]:
    patterns = known_failures()
    return {case: detail for case, detail in failed.items() if not any(fnmatch.fnmatchcase(case, known) for known in patterns)}


def check(suite: str, units: Sequence[str] = (), part: str = "") -> None:
    on_linux, failed = suites.compare(suite, units, again="all", part=part)
    if unknown(failed):  # some cases of these suites depend on the order in which processes run
        on_linux, failed = suites.compare(suite, units, again="failed", part=part)
    print(f"{suite}: {suites.summary(on_linux, failed)}")
    assert not unknown(failed), unknown(failed)
    assert on_linux > 100 and len(failed) <= (1 - SHARE) * on_linux, suites.summary(on_linux, failed)
