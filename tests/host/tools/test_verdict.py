"""The conformance verdict, with the suite's own runner and a worker that stands for CPython's. No machine boots.

Each test takes the printed figures, or the test runner would show them as measurements.
"""
import json
import pathlib
import sys

import pytest

CONFORMANCE = pathlib.Path(__file__).parents[2] / "conformance"
sys.path += [str(CONFORMANCE), str(CONFORMANCE / "guest")]

import run_cases  # noqa: E402
import suites  # noqa: E402
import verdict  # noqa: E402

MODULES = ["test_os", "test_time"]
# A module has 200 cases. A fault is [what happens, at which case]; at case 200 it happens after the last one.
WORKER = """
import json, os, sys
module, done, log = sys.argv[1:4]
done = set(json.load(open(done)))
fault, at = json.loads(os.environ["FAULT"]) if module == "test_time" else (None, None)
with open(log, "a", buffering=1) as out:
    for number in range(201):
        case = f"{module}.T.t{number}"
        if number == at and fault in ("crash", "quit"):
            os._exit(139 if fault == "crash" else 0)
        if number < 200 and case not in done:
            print(json.dumps(["begin", case]), file=out)
            if number == at and fault == "crash in case":
                os._exit(139)
            print(json.dumps(["end", case, "fail" if number == at else "pass", ""]), file=out)
"""


@pytest.fixture
def faults(tmp_path, monkeypatch):
    """{system: the fault of test_time in each of its next boots}"""
    planned = {"Shoal": [], "Linux": []}

    def boot(results, units, left_out):
        waiting = planned[results.system]
        monkeypatch.setenv("FAULT", json.dumps(waiting.pop(0) if waiting else (None, None)))
        monkeypatch.setattr(run_cases, "say", results.note)
        for unit in units:
            run_cases.cpython(unit, {*results.cases, *left_out}, tmp_path, results.part)
            results.note("unit", unit)

    (tmp_path / "worker.py").write_text(WORKER)
    monkeypatch.setattr(run_cases, "WORKER", tmp_path / "worker.py")
    monkeypatch.setattr(suites, "RESULTS", tmp_path)
    monkeypatch.setattr(suites, "image_of", lambda suite: pathlib.Path("image"))
    monkeypatch.setattr(suites.Results, "boot", boot)
    return planned


def check():
    verdict.check("cpython", MODULES)


def test_without_a_fault_all_cases_pass(faults, capsys):
    check()
    assert capsys.readouterr().out == "figure: cpython: 400 of 400 cases pass on Shoal, 0 are flaky, and 0 pass only on Linux\n"


@pytest.mark.parametrize("at", [0, 199, 200])
def test_a_crash_outside_the_cases_fails(faults, capsys, at):
    faults["Shoal"] = [("crash", at)]
    with pytest.raises(AssertionError, match="test_time.*status 139"):
        check()
    assert f"{200 + at} of 400 cases pass" in capsys.readouterr().out


def test_linux_finds_the_cases_that_an_earlier_run_left_out(faults, capsys):
    check()
    faults["Shoal"] = [("quit", 0)] * 2
    with pytest.raises(AssertionError, match="not run"):
        check()
    assert "200 of 400 cases pass" in capsys.readouterr().out


def test_a_crash_on_linux_gives_no_verdict_and_is_not_kept(faults, capsys):
    faults["Linux"] = [("crash", 0)]
    with pytest.raises(RuntimeError, match="Linux has not listed all cases"):
        check()
    check()
    assert "400 of 400 cases pass" in capsys.readouterr().out


@pytest.mark.parametrize("fault", ["fail", "crash in case"])
def test_a_case_that_passes_at_the_second_try_is_flaky(faults, capsys, fault):
    faults["Shoal"] = [(fault, 7)]
    check()
    summary = "399 of 400 cases pass on Shoal, 1 are flaky, and 0 pass only on Linux"
    assert capsys.readouterr().out == f"figure: cpython: {summary}\nfigure: flaky: test_time.T.t7\n"
    assert str(suites.compare("cpython", MODULES)) == summary


@pytest.mark.gate
def test_a_case_that_fails_twice_fails(faults, capsys):
    faults["Shoal"] = [("fail", 7)] * 2
    with pytest.raises(AssertionError, match="test_time.T.t7"):
        check()
    assert "1 pass only on Linux" in capsys.readouterr().out


def test_flaky_cases_do_not_count_as_passed(faults, capsys):
    faults["Shoal"] = [("quit", 100)]
    with pytest.raises(AssertionError, match="300 of 400 cases pass on Shoal, 100 are flaky"):
        check()
    assert capsys.readouterr().out.count("figure: flaky: ") == 100
