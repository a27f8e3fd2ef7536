"""Programs that gcc and clang have built with a sanitizer run, and report their bugs."""
import itertools
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from clusters import booted
from images import add_image
from job_cluster import Shell
from movable import await_checkpoints, start
from shoalbench import linux_image

SOURCE = Path(__file__).with_name("sanitized.c")
BUGS = {"address": {"heap": "heap-buffer-overflow", "stack": "stack-buffer-overflow", "fault": "SEGV on unknown address"},
        "undefined": {"sum": "signed integer overflow"},
        "thread": {"race": "data race"}}
BUILDS = list(itertools.product(["gcc", "clang"], BUGS, ["pie", "no-pie"]))
LARGEST = [("gcc-address-pie", "heap"), ("gcc-thread-pie", "race")]  # they reserve 20 TiB and over 120 TiB
# addr2line replaces clang's llvm-symbolizer, whose libraries take over 100 MiB.
SYMBOLIZER = "external_symbolizer_path=/bin/addr2line"
OPTIONS = f"env ASAN_OPTIONS={SYMBOLIZER} TSAN_OPTIONS={SYMBOLIZER}"


@pytest.fixture(scope="module")
def root():
    folder = linux_image.new_root("sanitizers", "", [])
    programs = [folder / "bin" / "-".join(build) for build in BUILDS]
    for program, (compiler, sanitizer, position) in zip(programs, BUILDS):
        subprocess.run([compiler, "-gdwarf-4", f"-fsanitize={sanitizer}", f"-f{position}", f"-{position}", SOURCE, "-o", program],
                       check=True)
    linux_image.add_libraries(folder, folder, *programs, shutil.copy("/usr/bin/addr2line", folder / "bin"))
    for name in "sh", "env":
        (folder / "bin" / name).symlink_to("busybox")
    return folder


@pytest.fixture(scope="module")
def sh(root):
    with booted("test_sanitizers", 2, smp="2", mem=512, direct=True) as cluster:
        add_image(cluster, "checked", root)
        yield Shell(cluster)


def run(sh, script):
    return sh(f"run --mem 128M image run checked {OPTIONS} sh -c '{script}; echo status $?' 2>&1")


def names_line(report, bug):
    line = next(n for n, text in enumerate(SOURCE.read_text().splitlines(), 1) if f"/* {bug} */" in text)
    return re.search(rf"sanitized\.c:{line}\b", report)


@pytest.mark.parametrize("program", map("-".join, BUILDS))
def test_a_correct_program_runs(sh, program):
    assert run(sh, f"{program} exec") == "correct\nstatus 0\n"


@pytest.mark.parametrize("program, bug, message", [("-".join(build), *bug) for build in BUILDS for bug in BUGS[build[1]].items()])
def test_a_bug_is_reported_with_its_line(sh, program, bug, message):
    report = run(sh, f"{program} {bug}")
    assert message in report and names_line(report, bug), report


@pytest.mark.parametrize("program", dict(LARGEST))
def test_the_stack_may_be_unlimited(sh, program):
    assert run(sh, f"ulimit -s unlimited; {program} correct").endswith("correct\nstatus 0\n")


@pytest.mark.parametrize("program, bug", LARGEST)
def test_a_core_file_has_no_reserved_pages(sh, program, bug):
    options = "abort_on_error=1:halt_on_error=1:disable_coredump=0:use_madv_dontdump=0:symbolize=0"
    said = run(sh, f"cd /tmp; ulimit -c unlimited; ASAN_OPTIONS={options} TSAN_OPTIONS={options} {program} {bug}; "
                   "stat -c %s core.*; rm core.*")
    assert 0 < int(said.splitlines()[-2]) < 32 << 20, said


@pytest.mark.parametrize("program, bug", LARGEST)
def test_a_bug_is_found_after_a_checkpoint_and_a_move(sh, program, bug):
    node = start(sh, bug, f"{OPTIONS} {program} {bug} /data/{bug}.stop", "--checkpoint 10s --mem 128M --image checked")
    await_checkpoints(sh, bug, 1)
    assert int(sh("du -sk /data/.jobs/checkpoints").split()[0]) < 64 << 10
    sh(f"job move {bug} {3 - node}")
    report = sh(f"touch /data/{bug}.stop; job wait {bug}; job logs {bug} 2>&1")
    assert "correct\n" in report and names_line(report, bug), report
