"""How the benchmarks judge and record their rows, and the tables that the manual gets."""
import argparse
import math
import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from shoalbench import accept, figures, harness, highlights, manual, overview, plots
from shoalbench.kind import Kind
from shoalbench.row import Row
from shoalcluster import paths

TOP = Path(paths.TOP)
MET, MISSED = Row("fast", 1, "at most", 2), Row("slow", 3000, "ratio at most", 1.5, 1000)
EARLIER = figures.Record("an earlier run", [], host="this host")


@pytest.fixture
def top(tmp_path, monkeypatch):
    (tmp_path / figures.FILE).parent.mkdir(parents=True)
    (tmp_path / figures.FILE).touch()
    for part in ("suite/a", "suite/b"):
        figures.update(tmp_path, part, EARLIER)
    monkeypatch.setattr(harness, "TOP", tmp_path)
    monkeypatch.setattr(harness, "origin", lambda: "this run")
    monkeypatch.setattr(harness, "host", lambda: "this host")
    monkeypatch.setattr(harness, "REFUSED", tmp_path / "build/refused.toml")
    monkeypatch.delenv("RECORDED", raising=False)
    monkeypatch.delenv("WORSE", raising=False)
    monkeypatch.setenv("RECORD", "1")
    return tmp_path


def given(top, *rows, **fields):
    """The recorded figures of the part `a`."""
    figures.update(top, "suite/a", EARLIER._replace(rows=list(rows), **fields))


def run(*rows, **options):
    """The exit status of a run in which the part `a` gives these rows."""
    return harness.run("suite", {"a": lambda: rows, "b": list}, **options)


def recorded(top):
    return figures.read(top)["suite/a"].rows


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


def test_a_plain_run_marks_a_missed_goal_passes_and_records_nothing(top, monkeypatch, capsys):
    given(top, MISSED)
    before = figures.read(top)
    assert run(MISSED, may_record=False) == 0
    monkeypatch.delenv("RECORD")
    assert run(MISSED) == 0
    text = capsys.readouterr().out
    assert "ratio at most 1.5, missed" in text and "1 of 1 figures compared with a guard; 1 of 1 goals missed; passed" in text
    assert figures.read(top) == before


@pytest.mark.parametrize("row, within, beyond", [
    (Row("x", 446, kind=Kind.EXACT), 446, 447), (Row("x", 1000), 1029, 1031), (Row("x", 1000, "less than", 5000), 1, 1031),
    (Row("x", 1030, "at least"), 1001, 999), (Row("x", 100, kind=Kind.CLUSTER), 109, 111),
    (Row("x", 2, kind=Kind.TRAFFIC), 3, 3.1), (Row("x", 3, "at least", 4, kind=Kind.RATIO), 2, 1.9),
    (Row("x", 2, kind=Kind.STEADY), 3, 3.1), (Row("x", 1, kind=Kind.TIME), 3, 3.1),
    (Row("x", 8, "at least", kind=Kind.ERRATIC), 2, 1.9), (Row("x", 0), 0, 0.01), (Row("x", 0, slack=2), 2, 3),
    (Row("x", 5, "at least", slack=2), 3, 2), (Row("x", -100), -98, -96), (Row("x", -100, "at least"), -102, -104),
    (Row("x", math.inf, "at least"), math.inf, 1e9), (Row("x", 1), 1, None), (Row("x", 1), 1, math.nan)])
def test_a_run_fails_only_beyond_the_guard(top, capsys, row, within, beyond):
    given(top, row)
    assert run(row._replace(value=within), may_record=False) == 0
    assert "REGRESSED" not in capsys.readouterr().out
    assert run(row._replace(value=beyond), may_record=False) == 1
    assert "REGRESSED" in capsys.readouterr().out


def test_a_time_is_guarded_by_its_ratio_to_linux_and_a_count_by_itself(top):
    time, count = (Row(kind, 10, "ratio at most", 1, 10, kind) for kind in (Kind.TIME, Kind.COUNT))
    given(top, time, count, host="another host")
    assert run(time._replace(value=100, linux=100), count._replace(linux=None), may_record=False) == 0
    assert run(time._replace(linux=3), count, may_record=False) == 1
    assert run(time, count._replace(value=20, linux=20), may_record=False) == 1


@pytest.mark.parametrize("kind", [Kind.STEADY, Kind.TIME, Kind.ERRATIC])
def test_a_time_of_another_host_fails_no_run_but_is_not_replaced_by_a_worse_one(top, capsys, kind):
    row = Row("x", 1, kind=kind)
    given(top, row, host="another host")
    assert run(row._replace(value=9), may_record=False) == 0
    assert "0 of 1 figures compared" in capsys.readouterr().out
    assert run(row._replace(value=None), may_record=False) == 1
    assert run(row._replace(value=9)) == 1 and recorded(top) == [row]
    assert run(row._replace(value=1.25)) == 0 and recorded(top) == [row._replace(value=1.25, best=1)]


def test_figures_of_other_options_are_neither_compared_nor_replaced(top, capsys):
    given(top, Row("x", 1), Row("of 10 files", 1), workload="files=10")
    before = recorded(top)
    assert run(Row("x", 9), may_record=False) == 0
    assert "other options" in capsys.readouterr().out
    assert run(Row("x", 9), may_record=False, workload="files=10") == 1
    assert run(Row("x", 0.5)) == 1 and recorded(top) == before


def test_the_workload_has_only_the_options_that_change_the_work():
    parser = argparse.ArgumentParser()
    for name in ("--only", "--out", "--rounds", "--files"):
        parser.add_argument(name, default="3")
    options = parser.parse_args("--only a --out x --rounds 3 --files 10".split())
    assert harness.workload_of(parser, options, "out") == "files=10"


def test_a_new_figure_passes_and_a_lost_one_fails(top, capsys):
    given(top, MET, Row("the host", 1, kind=Kind.CONTEXT), Row("never measured", None))
    assert run(MET, MISSED, may_record=False) == 0
    assert "no record" in capsys.readouterr().out
    assert [run(MISSED, may_record=False), run(may_record=False), run(MISSED), run()] == [1, 1, 1, 1]
    assert "fast: recorded, but no longer measured" in capsys.readouterr().out and recorded(top)[0] == MET


def test_a_lost_part_fails_a_run_of_the_whole_suite(top):
    parts = {"a": list, "c": list}
    assert [harness.run("suite", parts, chosen) for chosen in (["a"], ["a", "c"], None)] == [0, 1, 1]


def test_a_run_needs_the_committed_figures(top):
    (top / figures.FILE).unlink()
    with pytest.raises(FileNotFoundError):
        run(MET, may_record=False)


def test_rows_of_one_name_are_matched_in_order(top):
    given(top, Row("x", 1), Row("x", 100))
    assert [run(*(Row("x", value) for value in values), may_record=False) for values in ((1, 100), (100, 1), (1,))] == [0, 1, 1]


@pytest.mark.parametrize("value", [1, None])
def test_a_missed_check_fails_whatever_is_recorded(top, monkeypatch, value):
    missed = Row("Elections", value, "at most", 0, kind=Kind.CHECK)
    assert run(missed._replace(value=0), may_record=False) == 0
    assert [run(missed, may_record=False), run(missed, may_record=False, workload="files=10"), run(missed)] == [1, 1, 1]
    assert recorded(top) == []
    monkeypatch.setenv("WORSE", "1")
    assert run(missed) == 1 and recorded(top) == [missed]
    assert run(missed, may_record=False) == 1


@pytest.mark.parametrize("relation, steps, better", [("at most", (102, 102.9, 104), 90), ("at least", (98, 97.1, 96), 110)])
def test_small_losses_do_not_add_up_and_a_gain_tightens_the_guard(top, relation, steps, better):
    given(top, Row("x", 100, relation))
    assert [run(Row("x", value, relation)) for value in steps] == [0, 0, 1]
    assert recorded(top) == [Row("x", steps[1], relation, best=100)]
    assert run(Row("x", better, relation)) == 0 and recorded(top) == [Row("x", better, relation)]
    assert run(Row("x", 100, relation), may_record=False) == 1


def test_losses_do_not_add_up_across_hosts(top, monkeypatch):
    given(top, Row("time", 100, kind=Kind.TIME), host="another host")
    assert run(Row("time", 290, kind=Kind.TIME)) == 0
    monkeypatch.setattr(harness, "host", lambda: "another host")
    assert run(Row("time", 800, kind=Kind.TIME)) == 1


@pytest.mark.parametrize("kind, status", [(Kind.TIME, 1), (Kind.COUNT, 1), (Kind.TRAFFIC, 0)])
def test_only_a_count_of_events_can_fall_to_zero(top, kind, status):
    given(top, Row("cost", 100, kind=kind))
    assert run(Row("cost", 0, kind=kind)) == status


def test_a_best_count_does_not_become_the_guard_of_a_ratio(top):
    given(top, Row("x", 102, "ratio at most", 1, 102, best=100))
    assert [run(Row("x", value, "ratio at most", 1, 100, Kind.TIME), may_record=False) for value in (290, 310)] == [0, 1]


def test_the_flag_loosens_only_the_guards_that_are_exceeded(top, monkeypatch):
    given(top, Row("x", 100), Row("y", 100), Row("z", 100))
    monkeypatch.setenv("WORSE", "1")
    assert run(Row("x", 200), Row("y", 102), may_record=False) == 1
    assert run(Row("x", 200), Row("y", 102)) == 0
    assert recorded(top) == [Row("x", 200), Row("y", 102, best=100)]


def test_a_refused_part_is_kept_and_can_be_accepted_without_a_run(top, monkeypatch, capsys):
    monkeypatch.setenv("RECORDED", str(top / "ledger"))
    given(top, Row("x", 100), Row("y", 100))
    assert harness.run("suite", {"a": lambda: [Row("x", 200), Row("y", 102)], "b": lambda: [MET]}) == 1
    assert "make bench-accept PARTS=suite/a" in capsys.readouterr().out
    assert [record.rows for record in figures.read(top).values()] == [[Row("x", 100), Row("y", 100)], [MET]]
    assert harness.finished_parts() == ["suite/b"]
    assert [accept.accept(names) for names in ([], ["suite/a", "suite/b"], ["suite/a"], ["suite/a"])] == [1, 1, 0, 1]
    assert recorded(top) == [Row("x", 200), Row("y", 102, best=100)] and figures.read(top)["suite/a"].origin == "this run"
    assert harness.finished_parts() == ["suite/b", "suite/a"]


def test_a_later_recording_drops_the_refused_one(top):
    given(top, Row("x", 100))
    assert [run(Row("x", 200)), run(Row("x", 99)), accept.accept(["suite/a"])] == [1, 0, 1]
    assert recorded(top) == [Row("x", 99)]


def test_each_recorded_figure_has_a_fitting_direction_and_kind():
    rows = [row for record in figures.read(TOP).values() for row in record.rows if row.has_guard()]
    rates = [row for row in rows if re.search(r"\w/s$|per s$|(?<!and) per second", row.name)]
    times = [row for row in rows if re.search(r", (median )?(s|ms|µs)$|^Seconds", row.name) and row not in rates]
    assert rates and times
    assert [row.name for row in rates if not row.more_is_better()] == []
    assert [row.name for row in times if row.more_is_better()] == []
    assert [row.name for row in rates + times if row.kind not in (Kind.STEADY, Kind.TIME, Kind.ERRATIC)] == []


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
    given(top, MET, Row("lost", 0, "at most", 0, kind=Kind.CHECK))
    figures.update(top, "suite/b", figures.Record("this run", [MISSED._replace(best=2900, kind=Kind.CLUSTER)], 0.5))
    assert manual.table(top, "suite").splitlines()[2:] == [
        "| `a` | fast | 1 |  |  | at most 1.03 | at most 2 |", "|  | lost | 0 |  |  | the goal | at most 0 |",
        "| `b` | slow | 3,000 | 1,000 | 3 | at most 3,190 | ratio at most 1.5, **missed** |", "",
        "The figures of `a` are from an earlier run.",
        "The figures of `b` are from this run."]


def test_the_check_finds_a_table_that_differs_from_the_figures(top):
    def check():
        return subprocess.run([sys.executable, TOP / "tools/check/check.py", "--top", top, "docs"], capture_output=True)

    given(top, MET)
    (top / "README.md").write_text(f"<!-- generated: figures suite/a -->\n{manual.table(top, 'suite/a')}<!-- end -->\n")
    assert check().returncode == 0
    assert run(MET, MISSED) == 0
    assert b"README.md: out of date" in check().stdout


def test_the_results_show_each_recorded_part_once():
    records = figures.read(TOP)
    blocks = re.findall(r"generated: figures (.*) -->", (TOP / "tools/shoalbench/RESULTS.md").read_text())
    assert sorted(name for block in blocks for name in manual.select(records, block.split())) == sorted(records)


def test_each_row_of_the_readme_has_a_comparison():
    assert all(row.ratio() for row in highlights.rows(figures.read(TOP), "readme"))


def test_a_highlight_that_is_no_longer_recorded_is_named():
    with pytest.raises(LookupError, match="'slow' in suite/a"):
        highlights.find({"suite/a": EARLIER._replace(rows=[MET])}, "suite/a", "slow")


def test_a_shorter_time_and_a_higher_rate_both_count_as_faster():
    assert [plots.speedup(row) for row in (Row("time", 1, linux=4), Row("rate", 8, "at least", linux=2))] == [4, 4]


def test_bars_lie_on_a_logarithmic_axis_from_one():
    drawn = ElementTree.fromstring(plots.bar_plot("A & B", "", [plots.Bar("<a>", 4, True), plots.Bar("b", 0.5, False)]))
    _, *bars = drawn.findall("{*}rect")
    third = (plots.RIGHT - plots.LEFT) // 3
    assert [(int(bar.get("x")) - plots.LEFT, int(bar.get("width")), bar.get("class")) for bar in bars] == [
        (third, 2 * third, "first"), (0, third, "second")]


def test_the_check_finds_a_plot_that_is_missing_or_differs_from_the_figures(top):
    def check():
        return subprocess.run([sys.executable, TOP / "tools/check/check.py", "--top", top, "docs"], capture_output=True).stdout

    records = figures.read(TOP)
    figures.store(top / figures.FILE, records)
    (top / "README.md").write_text("![Cores](plot-cores.svg)\n")
    assert b"plot-cores.svg: out of date" in check()
    (top / "plot-cores.svg").write_text(plots.draw(top, "cores"))
    assert b"check docs: ok" in check()
    calls = records["size/calls"]
    figures.update(top, "size/calls", calls._replace(rows=[row._replace(value=3) for row in calls.rows]))
    assert b"plot-cores.svg: out of date" in check()


def test_the_overview_takes_the_put_of_one_client_on_the_leader():
    put = {"op": "put", "clients": 1, "on": "leader", "frames_each": 4, "writes_each": 3}
    details = [{"op": "icmp"}, put, put | {"clients": 8}, put | {"on": "follower"}]
    assert [row.value for row in overview.rows("tables", details)] == [4, 3]


@pytest.mark.parametrize("suites, succeeds", [("true", True), ("false", False)])
def test_only_an_unfinished_recording_is_resumed(tmp_path, suites, succeeds):
    ledger = tmp_path / "bench-recorded.txt"
    ledger.write_text("suite/a\n")
    done = subprocess.run(["make", "-s", "bench-record", f"BUILD={tmp_path}", f"MAKE={suites}"], cwd=TOP,
                          env={"PATH": os.environ["PATH"]}, check=False)
    assert (done.returncode == 0, ledger.exists()) == (succeeds, not succeeds)


def test_the_manual_shows_the_worse_of_two_hosts(top):
    def record(host, time, rate):
        given(top, Row("time", time, "ratio at most", 1, 10, Kind.TIME), Row("rate", rate, "ratio at least", 1, 10, Kind.TIME),
              Row("count", time, linux=10), host=host)
        return [row.value for row in figures.read_worst(top)["suite/a"].rows]

    assert record("slow", 20, 30) == [20, 30, 20]
    assert record("fast", 5, 15) == [20, 15, 5]
    assert record("fast", 4, 40) == [20, 30, 4]
    assert [row.value for row in recorded(top)] == [4, 40, 4]
    assert "miss 1 of" in manual.goals(top) and "| time | 20 | 10 | 2 |" in manual.other_hosts(top)
    assert record("slow", 3, 50) == [4, 40, 3]
    assert list(figures.read_other_hosts(top)) == ["suite/a on fast"]
