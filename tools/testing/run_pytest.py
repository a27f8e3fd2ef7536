"""run_pytest.py RESULTS LOG ARGUMENT...: pytest, which records each test in the file RESULTS as it goes.

Rules:
- A test is recorded as failed when it begins, and again when it ends. So a hang or a crash names its test.
- A test that RESULTS already lists as passed does not run, unless a later one that must run shares a fixture with it.
  That one may depend on what the earlier tests did to their cluster.
"""
import faulthandler
import os
import re
import signal
import sys
from pathlib import Path
from typing import Any

import outcomes
import process_tree
import pytest
from outcomes import Outcome

FIGURE_LINE = re.compile(r"^figure: (.+)$", re.M)


def shared_fixtures(item: Any) -> set[str]:
    return {name for name, definitions in item._fixtureinfo.name2fixturedefs.items() if definitions[-1].scope == "module"}


class Recorder:
    def __init__(self, results: Path, log: str) -> None:
        self.results, self.log = results, log
        self.reports: list[pytest.TestReport] = []
        self.consoles = ""
        self.cpu_at_start = 0.0

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        passed = {outcome.name: outcome for outcome in outcomes.load(self.results) if outcome.passed}
        self.results.write_text("")
        needed: set[str] = set()
        for item in items[::-1]:
            if item.nodeid in passed and not needed & shared_fixtures(item):
                items.remove(item)
                outcomes.append(self.results, passed[item.nodeid])
            else:
                needed |= shared_fixtures(item)

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self.reports, self.consoles, self.cpu_at_start = [], "", process_tree.usage().cpu_s
        outcomes.append(self.results, Outcome(nodeid, self.log, failed=1))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.reports.append(report)
        if report.failed and not self.consoles:
            self.consoles = outcomes.consoles(report.nodeid)

    def pytest_runtest_logfinish(self, nodeid: str) -> None:
        output = self.reports[-1].capstdout
        outcome = Outcome(nodeid, self.log, seconds=sum(report.duration for report in self.reports), consoles=self.consoles,
                          cpu_s=process_tree.usage().cpu_s - self.cpu_at_start, figures=FIGURE_LINE.findall(output))
        failures: list[Any] = [report.longrepr for report in self.reports if report.failed]
        skips: list[Any] = [report.longrepr for report in self.reports if report.skipped]
        if failures:
            crash = getattr(failures[0], "reprcrash", None)
            message = crash.message if crash else ""
            outcome.failed, outcome.why = 1, message.strip().split("\n")[0][:200] or "see the log"
            outcome.seed = outcomes.last_seed(f"{output}\n{failures[0]}")
        elif skips:
            outcome.skipped = 1
            outcome.why = skips[0][2].removeprefix("Skipped: ") if isinstance(skips[0], tuple) else "expected to fail"
        else:
            outcome.passed = 1
        outcomes.append(self.results, outcome)


def main() -> int:
    results, log, *arguments = sys.argv[1:]
    faulthandler.register(signal.SIGTERM, os.dup(sys.stderr.fileno()), chain=True)  # shows where a hung test waits
    return pytest.main(["-q", "-p", "no:cacheprovider", *arguments], [Recorder(Path(results).absolute(), log)])


if __name__ == "__main__":
    sys.exit(main())
