"""How the benchmarks judge and record their rows, and the tables that the manual gets."""
import math
import re
import subprocess
import sys
from pathlib import Path

import pytest

from shoalbench import figures, harness, manual, overview
from shoalbench.row import Row
from shoalcluster import paths

TOP = Path(paths.TOP)
MET, MISSED = Row("fast", 1, "at most", 2), Row("slow", 3000, "ratio at most", 1.5, 1000)
EARLIER = figures.Record("an earlier run", [MET])


@pytest.fixture
def top(tmp_path, monkeypatch):
    (tmp_path / figures.FILE).parent.mkdir(parents=True)
    (tmp_path / figures.FILE).touch()
    for part in ("suite/a", "suite/b"):
        figures.update(tmp_path, part, EARLIER)
    monkeypatch.setattr(harness, "TOP", tmp_path)
    monkeypatch.setattr(harness, "origin", lambda: "this run")
    monkeypatch.delenv("RECORDED", raising=False)
    monkeypatch.setenv("RECORD", "1")
    return tmp_path


def failing(error):
    yield MISSED
    raise error


@pytest.mark.parametrize("fields, verdict", [
    ((5,), ""), ((5, "at most", 5), "at most 5"), ((1, "at most", 0), "at most 0, MISSED"),
    ((63, "at least", 64), "at least 64, MISSED"), ((5, "less than", 5), "less than 5, MISSED"),
    ((30, "ratio at most", 1.5, 20), "ratio at most 1.5"), ((30, "ratio at least", 2, 20), "ratio at least 2, MISSED"),
    ((5, "ratio less than", 1), "ratio less than 1, not judged"), ((None, "at most", 1), "at most 1, not judged")])
def test_verdicts(fields, verdict):
    assert Row("row", *fields).verdict("MISSED") == verdict


def test_a_plain_run_fails_on_a_miss_and_records_nothing(top, monkeypatch):
    parts = {"a": lambda: [MET], "b": lambda: [MISSED]}
    assert harness.run("suite", parts, may_record=False, may_miss=True) == 0
    monkeypatch.delenv("RECORD")
    assert [harness.run("suite", parts, chosen) for chosen in (["a"], ["b"], None)] == [0, 1, 1]
    assert list(figures.read(top).values()) == [EARLIER, EARLIER]


@pytest.mark.parametrize("error", [RuntimeError("no guest"), KeyError("figure")])
def test_a_failed_part_keeps_its_figures_and_the_next_is_recorded(top, error):
    rows = [MISSED, Row('"µs" \\', math.inf), Row("absent", None, linux=0), Row("small", 1e-7 / 3, "at least", 0)]
    assert harness.run("suite", {"a": lambda: failing(error), "b": lambda: rows}) == 1
    first, second = figures.read(top).values()
    assert first == EARLIER and (second.origin, second.rows) == ("this run", rows)


def test_a_resumed_run_measures_only_the_unfinished_parts(top, monkeypatch):
    monkeypatch.setenv("RECORDED", str(top / "ledger"))
    with pytest.raises(KeyboardInterrupt):
        harness.run("suite", {"a": lambda: [MET], "b": lambda: failing(OSError()), "c": lambda: failing(KeyboardInterrupt())})
    assert harness.run("suite", dict.fromkeys("abc", lambda: [MISSED])) == 0
    assert [record.rows for record in figures.read(top).values()] == [[MET], [MISSED], [MISSED]]


def test_a_table_marks_misses_and_names_each_origin(top):
    figures.update(top, "suite/b", figures.Record("this run", [MISSED], 0.5))
    assert manual.table(top, "suite").splitlines()[2:] == [
        "| `a` | fast | 1 |  |  | at most 2 |", "| `b` | slow | 3,000 | 1,000 | 3 | ratio at most 1.5, **missed** |", "",
        "The figures of `a` are from an earlier run.",
        "The figures of `b` are from this run. The host's load was at most 0.5 when a part began."]


def test_the_check_finds_a_table_that_differs_from_the_figures(top):
    def check():
        return subprocess.run([sys.executable, TOP / "tools/check/check.py", "--top", top, "docs"], capture_output=True)

    (top / "README.md").write_text(f"<!-- generated: figures suite/a -->\n{manual.table(top, 'suite/a')}<!-- end -->\n")
    assert check().returncode == 0
    harness.run("suite", {"a": lambda: [MISSED]})
    assert b"README.md: out of date" in check().stdout


def test_the_manual_shows_each_recorded_part_once():
    records = figures.read(TOP)
    blocks = re.findall(r"generated: figures (.*) -->", (TOP / "docs/reference/performance.md").read_text())
    assert sorted(name for block in blocks for name in manual.select(records, block.split())) == sorted(records)


def test_the_overview_takes_the_put_of_one_client_on_the_leader():
    put = {"op": "put", "clients": 1, "on": "leader", "frames_each": 4, "writes_each": 3}
    details = [{"op": "icmp"}, put, put | {"clients": 8}, put | {"on": "follower"}]
    assert [row.value for row in overview.rows("tables", details)] == [4, 3]
