"""The test runner itself: a planted failure of each kind is counted, named and makes the run fail."""
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import host_budget
import pytest
import testrun
from host_budget import Claim, Share


@pytest.fixture(autouse=True)
def own_budget(tmp_path, monkeypatch):
    """The run that these tests belong to holds a part of the host's."""
    monkeypatch.setenv("TEST_CLAIMS", str(tmp_path / "claims"))
    monkeypatch.setenv("TEST_CPUS", "2")
    monkeypatch.setenv("TEST_MIB", "4096")


def script(tmp_path, name, text):
    path = tmp_path / name
    path.write_text("#!/bin/sh\n" + text)
    path.chmod(0o755)
    return str(path)


def call(tmp_path, *words):
    return subprocess.run([sys.executable, testrun.__file__, *words], env=dict(os.environ, BUILD=str(tmp_path / "build")),
                          capture_output=True, text=True)


def run(tmp_path, kind, *entries):
    done, summary = call(tmp_path, "run", kind, *entries), call(tmp_path, "summary", kind)
    assert summary.returncode == done.returncode
    return done.returncode, summary.stdout


@pytest.mark.gate
def test_sums_are_added(tmp_path):
    status, text = run(tmp_path, "host", script(tmp_path, "a", "echo '3 passed, 0 failed'"),
                       script(tmp_path, "b", "echo '[  PASSED  ] 4 test(s).' >&2"), script(tmp_path, "c", "echo run a; echo run b"))
    assert status == 0 and text.startswith("most expensive tests\n") and text.endswith("\n9 passed, 0 failed\n")


def test_planted_failure_names_log_and_seed(tmp_path):
    status, text = run(tmp_path, "sim", script(tmp_path, "bad", "echo 'seed 0x1f2e'; echo '2 passed, 1 failed'; exit 1"))
    assert status == 1
    assert "FAILED" in text and "bad.log" in text and "seed 0x1f2e" in text
    assert "    2 passed, 1 failed\n" in text   # the log's end: who reads only the last lines sees why
    assert text.endswith("2 passed, 1 failed\n")


@pytest.mark.gate
def test_failing_status_counts_without_a_sum(tmp_path):
    status, text = run(tmp_path, "host", script(tmp_path, "bad", "echo '2 passed, 0 failed'; exit 3"))
    assert status == 1 and "exit status 3" in text and text.endswith("2 passed, 1 failed\n")


@pytest.mark.gate
def test_failure_in_the_sum_counts_without_a_status(tmp_path):
    status, text = run(tmp_path, "host", script(tmp_path, "bad", "echo '2 passed, 1 failed'"))
    assert status == 1 and text.endswith("2 passed, 1 failed\n")


def test_crash_is_named(tmp_path):
    status, text = run(tmp_path, "host", script(tmp_path, "bad", "kill -SEGV $$"))
    assert status == 1 and "killed by signal 11" in text


def test_a_sanitizer_report_is_shown_from_its_start(tmp_path):
    text = "echo '==12==ERROR: AddressSanitizer: heap-use-after-free'; printf '%09999d\\n' 0; seq 100; exit 1"
    status, text = run(tmp_path, "host", script(tmp_path, "bad", text))
    assert status == 1 and "heap-use-after-free" in text and max(map(len, text.splitlines())) < 1000


def wait_for(condition):
    end = time.monotonic() + 60  # only detects hangs
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


def begin(tmp_path, *words):
    return subprocess.Popen([sys.executable, testrun.__file__, "run", *words], stdout=subprocess.DEVNULL,
                            env=dict(os.environ, BUILD=str(tmp_path / "build")))


def test_every_cpu_is_used(tmp_path, monkeypatch):
    monkeypatch.setenv("TEST_CPUS", "4")
    meet = f"touch $0.here; until [ $(ls {tmp_path}/*.here | wc -l) = 4 ]; do sleep 0.05; done"
    done = call(tmp_path, "run", "--limit=100", "host", *(script(tmp_path, name, meet) for name in "abcd"))
    assert done.stdout.endswith("host: 4 passed, 0 failed\n"), done.stdout


def test_runs_share_one_budget_that_counts_guests(tmp_path):
    """Six guests fill two CPUs, so the second run begins nothing until the first is gone."""
    (tmp_path / "qemu-system-x86_64").symlink_to("/bin/sleep")
    first = begin(tmp_path, "first", script(tmp_path, "six", f"{tmp_path}/qemu-system-x86_64 1000 &\n" * 6 + "wait"))
    entry = script(tmp_path, "next", "true")
    try:
        wait_for(lambda: [host_budget.share_of(path).cpus > 1 for path in tmp_path.glob("claims/*.claim")] == [True])
        done = call(tmp_path, "run", f"--deadline={time.time() + 1}", "second", entry)
        assert done.returncode == 1 and "1 entries: not run: the whole run reached its time limit" in done.stdout
    finally:
        first.kill()
        first.wait()
    assert run(tmp_path, "second", entry)[0] == 0


def test_claims_are_granted_in_order_and_end_with_their_owner():
    total = Share(2, 1000)
    first, large, small = Claim(Share(1, 100)), Claim(Share(1, 5000)), Claim(Share(1, 100))
    assert [claim.is_granted(total) for claim in (first, large, small)] == [True, False, False]
    os.close(first.descriptor)
    assert large.is_granted(total) and not small.is_granted(total) and not first.path.exists()
    large.release()
    assert small.is_granted(total)


def test_a_test_cannot_exhaust_the_hosts_memory(tmp_path, monkeypatch):
    monkeypatch.setenv("TEST_MIB", "50")
    status, text = run(tmp_path, "host", script(tmp_path, "large", "head -c 100M /dev/zero | tail | sleep 100"))
    assert status == 1 and "all tests together may use 50" in text


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_who_ends_it_ends_its_tests(tmp_path, number):
    """Also a stopped process in a session of its own, whose parent is gone."""
    began = tmp_path / "began"
    daemon = script(tmp_path, "daemon", f"echo $$ >{began}.new; mv {began}.new {began}; kill -STOP $$; sleep 1000")
    runner = begin(tmp_path, "host", script(tmp_path, "long", f"setsid --fork {daemon}; sleep 1000"))
    wait_for(began.exists)
    runner.send_signal(number)
    assert runner.wait(60) == -number
    wait_for(lambda: not os.path.exists(f"/proc/{began.read_text().strip()}"))


def test_a_hung_entry_is_killed(tmp_path):
    done = call(tmp_path, "run", "--limit=0.1", "host", script(tmp_path, "hangs", "sleep 1000"))
    assert done.returncode == 1 and "hangs: still running after" in done.stdout


@pytest.mark.parametrize("body, shown", [("os.kill(os.getpid(), 15)", "line 5 in test_stuck"), ("assert 1 == 2", "1 == 2")])
def test_a_killed_or_failed_test_is_named_with_its_consoles(tmp_path, body, shown):
    console = tmp_path / "build/test/system/test_x/test_stuck/node2.log"
    console.parent.mkdir(parents=True)
    console.write_text("\x1b[2Jwaiting for a quorum\n")
    (tmp_path / "test_x.py").write_text(f"import os\ndef test_good():\n    pass\ndef test_stuck():\n    {body}\n")
    status, text = run(tmp_path, "system", f"pytest:{tmp_path}/test_x.py,--rootdir={tmp_path}")
    assert status == 1 and "FAILED test_x.py::test_stuck: " in text and shown in text
    assert text.endswith("node2.log\n    waiting for a quorum\n1 passed, 1 failed\n")


RESUMED = """
import os, pytest
def note(name):
    with open(__file__ + ".ran", "a") as stream:
        print(name, file=stream)
@pytest.fixture(scope="module")
def cluster():
    pass
def test_alone():
    note("alone")
def test_prepares(cluster):
    note("prepares")
def test_crashes(cluster):
    note("crashes")
    os.path.exists(__file__ + ".fixed") or os._exit(3)
def test_last():
    note("last")
"""


def test_a_run_continues_until_it_has_passed(tmp_path):
    (tmp_path / "test_x.py").write_text(RESUMED)
    ran = tmp_path / "test_x.py.ran"
    entries = [script(tmp_path, "good", f"echo program >>{ran}"), f"pytest:{tmp_path}/test_x.py"]

    def once(*options):
        ran.write_text("")
        done = call(tmp_path, "run", *options, "long", *entries)
        return done.stdout.splitlines()[-1], " ".join(sorted(ran.read_text().split()))

    assert once("--resume") == once() == ("long: 3 passed, 1 failed", "alone crashes prepares program")
    (tmp_path / "test_x.py.fixed").touch()
    assert once("--resume") == ("long: 5 passed, 0 failed", "crashes last prepares")
    assert once("--resume") == ("long: 5 passed, 0 failed", "alone crashes last prepares program")


@pytest.mark.parametrize("one_file", [False, True])
def test_a_pass_of_another_source_does_not_count(tmp_path, monkeypatch, one_file):
    """The edit that fixes one test breaks the other."""
    entries = [script(tmp_path, name, f"[ $TEST_SOURCE = {name} ]") for name in "ab"]
    if one_file:
        (tmp_path / "test_x.py").write_text("import os, pytest\n@pytest.mark.parametrize('name', 'ab')\n"
                                            "def test_source(name):\n    assert os.environ['TEST_SOURCE'] == name\n")
        entries = [f"pytest:{tmp_path}/test_x.py"]
    for source in "ab":
        monkeypatch.setenv("TEST_SOURCE", source)
        done = call(tmp_path, "run", "--resume", "long", *entries)
        assert done.returncode == 1 and done.stdout.endswith("1 passed, 1 failed\n"), done.stdout


def test_a_file_that_passed_in_part_runs_again_in_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "test_x.py").write_text("def test_good(): pass\ndef test_bad(): assert False\n")
    (tmp_path / "test_y.py").write_text("def test_other(): pass\n")
    for options, counts in ("-k test_good", "1 passed, 1 failed"), ("", "2 passed, 1 failed"):
        monkeypatch.setenv("PYTEST_ADDOPTS", options)
        done = call(tmp_path, "run", "--resume", "long", *(f"pytest:{tmp_path}/test_{name}.py" for name in "xy"))
        assert done.returncode == 1 and done.stdout.endswith(f"{counts}\n"), done.stdout


def test_going_over_the_budget_is_reported_and_fails_nothing(tmp_path):
    busy = script(tmp_path, "busy", "(ulimit -t 1; yes >/dev/null); true")
    call(tmp_path, "run", "--budget=0.5", "sim", script(tmp_path, "idle", "true"), busy)
    call(tmp_path, "time", "--budget=9000", "build", "true")
    done = call(tmp_path, "summary", "build", "sim")
    lines = done.stdout.splitlines()
    assert done.returncode == 0 and lines[1].endswith("busy") and float(lines[1].split()[0]) > 0.5
    assert [line.split()[0] for line in lines if line.endswith("over budget")] == ["sim"]


@pytest.mark.gate
def test_a_failed_build_fails_the_run(tmp_path):
    assert call(tmp_path, "time", "build", "false").returncode == 1
    assert call(tmp_path, "summary", "build").stdout.endswith("0 passed, 1 failed\n")


def test_in_the_background_tests_have_their_signals(tmp_path):
    """There a shell has what it starts ignore ^C: the runner goes on doing so."""
    entry = script(tmp_path, "hit", "kill -INT $(ps -o ppid= $PPID); kill -INT $$")
    done = subprocess.run([sys.executable, testrun.__file__, "run", "host", entry], capture_output=True, text=True,
                          env=dict(os.environ, BUILD=str(tmp_path / "build")),
                          preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_IGN))
    assert done.returncode == 1 and "killed by signal 2" in done.stdout, done


@pytest.mark.gate
def test_planted_pytest_failure(tmp_path):
    folder = tmp_path / "tests"
    folder.mkdir()
    (folder / "test_x.py").write_text("def test_good():\n    pass\n\ndef test_bad():\n    assert 1 == 2, 'planted'\n")
    status, text = run(tmp_path, "system", f"pytest:{folder}")
    assert status == 1 and "test_bad" in text and "planted" in text and text.endswith("1 passed, 1 failed\n")


def test_an_earlier_report_does_not_count(tmp_path):
    file = tmp_path / "test_x.py"
    file.write_text("def test_good():\n    pass\n")
    assert run(tmp_path, "system", f"pytest:{file}")[0] == 0
    file.write_text("import os\ndef test_leaves():\n    os._exit(0)\n")
    status, text = run(tmp_path, "system", f"pytest:{file}")
    assert status == 1 and "test_leaves: pytest ended with status 0" in text and text.endswith("0 passed, 1 failed\n")


def test_finding_no_test_fails(tmp_path):
    file = tmp_path / "test_x.py"
    file.write_text("")
    assert run(tmp_path, "system", f"pytest:{file}")[0] == 1
    file.write_text("def test_good():\n    pass\n")
    assert run(tmp_path, "system", f"pytest:{file}")[0] == 0
    assert run(tmp_path, "system", f"pytest:{file},-k,misspelled")[0] == 1


def test_entries_of_one_program_keep_their_own_logs(tmp_path):
    program = script(tmp_path, "sim", 'echo "seed $2"; [ $2 != 7 ]')
    status, text = run(tmp_path, "sim", f"{program},--seed,7", f"{program},--seed,8")
    assert status == 1 and "sim_seed_7.log  seed 7\n    seed 7\n" in text


def test_skips_are_counted_and_named_with_their_reason(tmp_path):
    (tmp_path / "test_x.py").write_text("import pytest\ndef test_good():\n    pass\n\n"
                                        "@pytest.mark.skipif(True, reason='needs root')\ndef test_rack():\n    pass\n")
    status, text = run(tmp_path, "system", f"pytest:{tmp_path}/test_x.py")
    assert status == 0 and "1 SKIPPED: needs root\n" in text and text.endswith("test_rack\n1 passed, 0 failed\n")


def test_figures_of_what_passed_are_shown(tmp_path):
    folder = tmp_path / "figures"
    folder.mkdir()
    (folder / "test_x.py").write_text("def test_good():\n    print('figure: 42 s')\n    print('no such thing')\n")
    done = call(tmp_path, "run", "system", f"pytest:{folder}")
    assert done.returncode == 0 and "42 s\n" in done.stdout and "no such thing" not in done.stdout, done.stdout


def test_kind_that_never_ran_is_a_failure(tmp_path):
    environment = dict(os.environ, BUILD=str(tmp_path / "build"))
    done = subprocess.run([sys.executable, testrun.__file__, "summary", "guest"], env=environment, capture_output=True,
                          text=True)
    assert done.returncode == 1 and "FAILED test-guest" in done.stdout and done.stdout.endswith("0 passed, 1 failed\n")


@pytest.mark.gate
def test_guest_that_tells_no_sum_fails(tmp_path):
    log = tmp_path / "guest.log"
    log.write_text("booting\n")
    assert testrun.count_checks(log.read_text()) is None
    command, lines = testrun.boot_command("init", ["bin/test_ipc", "smp=4", "restrict=nopit"])
    assert "4" == command[command.index("-smp") + 1]
    assert "init = bin/test_ipc" in lines and "restrict = nopit" in lines
