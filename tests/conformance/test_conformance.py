"""Of the cases of each suite that pass on Linux, enough pass on Shoal, and the others are the known ones."""
import fnmatch
import pathlib
import re
import sys

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / folder) for folder in ("tools", "tests/system/support", "tests/conformance")]

import suites  # noqa: E402

SHARE = 0.95


def known_failures():
    """The patterns in the last column of the manual's list."""
    rows = (TOP / "docs/reference/conformance.md").read_text().partition("## What passes only on Linux")[2].splitlines()
    return [pattern for row in rows if row.startswith("|") for pattern in re.findall(r"`([^`]+)`", row.split("|")[-2])]


def unknown(failed):
    patterns = known_failures()
    return {case: detail for case, detail in failed.items() if not any(fnmatch.fnmatchcase(case, known) for known in patterns)}


@pytest.mark.long
@pytest.mark.parametrize("suite", suites.SUITES)
def test_suite(suite):
    on_linux, failed = suites.compare(suite, again="all")
    if unknown(failed):  # some cases of these suites depend on the order in which processes run
        on_linux, failed = suites.compare(suite, again="failed")
    print(f"{suite}: {suites.summary(on_linux, failed)}")
    assert unknown(failed) == {}
    assert on_linux > 100 and len(failed) <= (1 - SHARE) * on_linux
