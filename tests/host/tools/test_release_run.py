"""`make test-release`, with a make that runs one script for each subject through the real test runner."""
import datetime
import json
import os
import re
import shutil
import subprocess
import sys

import pytest
import release_run
import testrun

MAKE = f"""
part=${{2#test-}}${{3:+-${{3#SUBJECT=}}}}
script=$BUILD/${{part#long-}}
[ -e $script ] || exit 0
exec {sys.executable} {testrun.__file__} run --resume $part $script
"""


class Tier:
    def __init__(self, folder):
        self.folder, self.source = folder, "one"
        self.script("make", MAKE)
        self.script("hash",
                    'for name in a b upgrade machines mutants; do echo $name $SOURCE$(cat $BUILD/$name.edit 2>/dev/null); done')
        self.passes = folder / "passes.jsonl"
        self.passes.touch()

    def script(self, name, text):
        (self.folder / name).write_text("#!/bin/sh\n" + text)
        (self.folder / name).chmod(0o755)

    def start(self, *words):
        environment = dict(os.environ, BUILD=str(self.folder), SOURCE=self.source, TEST_CLAIMS=str(self.folder / "claims"))
        command = [sys.executable, release_run.__file__, "--make", self.folder / "make", "--commit", self.source,
                   "--hash-command", self.folder / "hash", "--passes", self.passes, "--needed", "a b upgrade machines",
                   "--goals", "mutants", *words]
        return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def finish(self, process):
        """Returns the status and the subjects that ran."""
        self.text = process.communicate()[0]
        self.table = {row[0]: row[1:] for row in (re.split(" {2,}", line) for line in self.text.splitlines()[-8:])}
        return process.returncode, " ".join(re.findall(r"^== make test-(?:long SUBJECT=)?(\w+)$", self.text, re.M))

    def run(self, *words):
        return self.finish(self.start(*words))


@pytest.fixture
def tier(tmp_path, monkeypatch):
    monkeypatch.setenv("MAKEFLAGS", "s -j2 --no-print-directory -- SUBJECT=linux")
    for name in release_run.REDUCTIONS:
        monkeypatch.delenv(name)
    return Tier(tmp_path)


@pytest.mark.gate
def test_every_subject_runs_once(tier):
    tier.script("upgrade", "echo '3 passed, 0 failed'")
    assert tier.run("--list") == (0, "") and tier.table["a"] == ["not run", "-"]
    assert tier.run() == (0, "a b upgrade machines")
    assert tier.run() == (0, "")
    assert tier.table["upgrade"][2:] == [f"one {datetime.date.today()}", "3 passed, 0 failed"]
    assert tier.table["RELEASE"][0] == "4 of 4 passed"
    assert tier.run("--again", "--only", "machines b b") == (0, "machines b")


def test_short_runs_reach_the_subjects_after_a_failure(tier):
    tier.script("a", "exit 1")
    assert tier.run("--count", "2") == (1, "a b")
    assert tier.run("--count", "2") == (0, "upgrade machines")
    assert tier.table["a"][0] == "FAILED" and tier.table["RELEASE"][0] == "3 of 4 passed"
    assert tier.run("--count", "2") == (1, "a")


def test_passes_of_another_source_are_repeated_after_the_fix(tier):
    tier.script("b", "exit 1")
    tier.run()
    tier.source = "two"
    assert tier.run() == (1, "b") and tier.table["a"][0] == "passed earlier" and tier.table["a"][2].startswith("one ")
    tier.script("b", "true")
    assert tier.run() == (0, "b a upgrade machines")


def test_a_subject_that_only_skips_has_not_passed(tier):
    tier.script("a", "echo 'skipped: needs root'")
    assert tier.run("--only", "a") == (1, "a") and tier.table["a"][::3] == ["skipped", "0 passed, 0 failed, 1 skipped"]


@pytest.mark.parametrize("reason, status, result", [("needs root", 1, "skipped"),
                                                    ("only Linux's server can be made to do this", 0, "passed")])
def test_a_skip_beside_passes_needs_a_listed_reason(tier, reason, status, result):
    (tier.folder / "test_some.py").write_text(f"import pytest\ndef test_a(): pass\ndef test_b(): pytest.skip({reason!r})\n")
    tier.script("make", f"exec {sys.executable} {testrun.__file__} run long-a pytest:$BUILD/test_some.py")
    assert tier.run("--only", "a") == (status, "a") and tier.table["a"][::3] == [result, "1 passed, 0 failed, 1 skipped"]


def test_an_edit_during_a_subject_voids_it_and_ends_the_run(tier):
    tier.script("a", "echo 1 > $BUILD/upgrade.edit")
    tier.script("b", "echo 1 > $BUILD/b.edit")
    assert tier.run() == (1, "a b")
    assert [tier.table[subject][0] for subject in ("a", "b", "upgrade")] == ["passed", "source changed", "not run"]


def test_a_pass_counts_in_another_checkout_until_its_own_source_changes(tier):
    tier.run()
    shutil.rmtree(tier.folder / "test")
    (tier.folder / "b.edit").write_text("1")
    assert tier.run() == (0, "b")


def test_a_failure_leaves_the_last_pass_in_the_table(tier):
    tier.run()
    tier.source = "two"
    tier.script("a", "exit 1")
    assert tier.run() == (1, "a") and tier.table["a"][0] == "FAILED" and tier.table["a"][2].startswith("one ")


def test_a_release_does_not_need_the_subjects_that_rotate(tier):
    tier.script("mutants", "exit 1")
    assert tier.run("--rotate")[0] == 1 and "== make mutants\n" in tier.text
    assert tier.run() == (0, "a b upgrade machines") and tier.table["mutants"][0] == "FAILED"


def test_the_rotation_takes_the_oldest_pass_first(tier):
    dates = {"a": "2026-03-01", "b": "2026-01-01", "upgrade": "2026-02-01"}
    tier.passes.write_text("".join(json.dumps({"subject": name, "result": "passed", "date": date}) + "\n"
                                   for name, date in dates.items()))
    rotate = "--needed", "mutants", "--rotate", "--count", "2"
    assert tier.run(*rotate) == (0, "machines b")
    assert tier.run(*rotate) == (0, "upgrade a")


def test_an_interrupted_subject_continues_first(tier):
    os.mkfifo(tier.folder / "began")
    tier.script("b", "echo > $BUILD/began; exec sleep 600")
    process = tier.start("--only", "b upgrade")
    (tier.folder / "began").read_text()
    process.terminate()
    assert tier.finish(process) == (130, "b") and tier.table["b"][0] == "interrupted"
    tier.script("b", "true")
    assert tier.run() == (0, "b a upgrade machines")


def test_attempts_add_up_and_a_cut_record_is_repeated(tier):
    tier.run()
    (tier.folder / "test/release/a.json").write_text('{"result": "FAILED", "seconds": 6000}')
    (tier.folder / "test/release/b.json").write_text('{"result": "pass')
    assert tier.run() == (0, "b a") and float(tier.table["a"][1]) >= 100


@pytest.mark.parametrize(("name", "value", "cause"), [
    ("MAKEFLAGS", "is -j2", "make -i"), ("MAKEFLAGS", "t", "make -t"), ("PYTEST_ADDOPTS", "-k good", "PYTEST_ADDOPTS"),
    ("AGE_JOBS", "30000", "AGE_JOBS"), ("ONLY", "node-", "leaves mutants out")])
def test_options_that_hide_failures_are_refused(tier, monkeypatch, name, value, cause):
    monkeypatch.setenv(name, value)
    assert tier.run() == (1, "") and cause in tier.text
    assert tier.run("--list") == (0, "") and tier.table["a"] == ["not run", "-"]


def test_starting_again_forgets_the_attempt_of_a_subject_that_has_to_wait(tier):
    tier.script("b", "exit 1")
    tier.run()
    assert tier.run("--only", "b") == (1, "b") and "continued" in tier.text
    assert tier.run("--again", "--count", "1") == (0, "a")
    assert tier.run("--only", "b") == (1, "b") and "continued" not in tier.text
