"""Which tests `make test-long`, `make test-changed` and `make test-release` select."""
import os
import pathlib
import subprocess

import pytest

TOP = pathlib.Path(__file__).resolve().parents[3]


def make(*words):
    environment = {"PATH": os.environ["PATH"], "HOME": str(pathlib.Path.home())}
    return subprocess.run(["make", "-s", "LIST=1", *words], cwd=TOP, env=environment, capture_output=True, text=True, check=False)


def selected(*words):
    done = make(*words)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


def test_every_system_test_file_is_in_one_subject():
    files = [f"pytest:{path.relative_to(TOP)}" for path in TOP.glob("tests/system/**/test_*.py")]
    entries = [entry for entry in selected("test-long") if entry.startswith("pytest:tests/system")]
    repeats = [entry for entry in selected("test-long", "SUBJECT=many-nodes") if ",--numbers=" in entry]
    assert sorted(entries) == sorted(files + repeats)
    assert repeats and {entry.split(",")[0] for entry in repeats} <= set(files)


def test_each_file_of_the_tools_runs_whole_in_the_gate_or_in_their_subject():
    files = {f"pytest:{path.relative_to(TOP)}" for path in TOP.glob("tests/host/tools/test_*.py")}
    gate, subject = set(selected("--eval=names: ; @echo $(HOST_TESTS)", "names")), set(selected("test-long", "SUBJECT=tools"))
    assert subject == files - gate and {f"{entry},-m,gate" for entry in subject} <= gate
    assert set(selected("test-changed", "CHANGED=tests/host/tools/conftest.py")) == files
    assert selected("test-changed", "CHANGED=tests/host/tools/test_check.py") == ["pytest:tests/host/tools/test_check.py"]


def test_the_release_table_has_every_subject():
    subjects = selected("--eval=names: ; @echo $(SUBJECTS)", "names")
    rows = make("test-release").stdout.splitlines()
    mutants = ["mutants", *(f"mutants-{name}" for name in ("link", "fs", "undo", "jobs", "steps"))]
    assert sorted(row.split()[0] for row in rows if row) == sorted(
        ["subject", *subjects, "upgrade", "machines", *mutants, "ROTATION", "RELEASE"])


@pytest.mark.gate
def test_a_test_file_selects_itself_and_a_page_nothing():
    paths = "tests/system/checkpoints/test_undo.py docs/internals/log.md"
    assert selected("test-changed", f"CHANGED={paths}") == ["pytest:tests/system/checkpoints/test_undo.py"]


@pytest.mark.parametrize("path", ["./kernel/mm/cache.c", TOP / "kernel/mm/cache.c", "kernel/mm", "kernel/mm/"])
def test_each_spelling_of_a_path_selects_the_same(path):
    assert selected("test-changed", f"CHANGED={path}") == selected("test-changed", "CHANGED=kernel/mm/cache.c")


def test_a_path_selects_its_subject_and_an_unknown_one_all_of_make_test():
    jobs, ssh = "pytest:tests/system/jobs/test_jobs.py", "pytest:tests/system/access/test_ssh.py"
    entries = set(selected("test-changed", "CHANGED=lib/sched/plan/new.c new/file.c"))
    assert {jobs, f"{ssh},-m,gate", "run:test_libc"} <= entries and not {ssh, f"{jobs},-m,gate"} & entries


def whole(subject: str) -> set[str]:
    return {f"pytest:{path.relative_to(TOP)}" for path in TOP.glob(f"tests/system/{subject}/test_*.py")}


def test_a_subject_has_the_system_tests_of_its_folder() -> None:
    assert set(selected("test-long", "SUBJECT=slurm")) == whole("slurm")


@pytest.mark.parametrize("path, subject", [
    ("user/bin/shoal/slurm/submit/sbatch.c", "slurm"), ("kernel/mm/cache.c", "paging"), ("user/servers/names/main.c", "paging"),
    ("user/lib/vfs/rules.c", "storage"), ("user/lib/control/rules.mk", "access"), ("user/libos/ring_server.c", "programs"),
    ("tests/system/kernel/size.c", "kernel"), ("tests/system/storage/database.sh", "backup"),
    ("kernel/cluster/rings.c", "faults")])
def test_a_source_selects_its_whole_subject(path: str, subject: str) -> None:
    assert (TOP / path).exists() and whole(subject)
    assert whole(subject) <= set(selected("test-changed", f"CHANGED={path}"))


@pytest.mark.parametrize("path", ["lib/hashring/src/hashring.c", "tests/sim/rules.mk", "user/servers/fs/store/format2/blocks.c"])
def test_a_path_selects_the_long_runs_of_its_simulator(path: str) -> None:
    assert (TOP / path).exists()
    assert set(selected("test-long", "SUBJECT=simulators")) <= set(selected("test-changed", f"CHANGED={path}"))


def test_a_row_selects_one_area_of_the_host_tests() -> None:
    entries = selected("test-changed", "CHANGED=user/share/help/21-slurm.txt")
    assert {entry.split("/")[2] for entry in entries if "/host/" in entry} == {"cli"}


@pytest.mark.parametrize("goal", ["test-changed", "test-long", "test-release"])
def test_a_list_installs_no_packages(goal: str, tmp_path: pathlib.Path) -> None:
    assert selected(goal, f"BUILD={tmp_path}", "CHANGED=kernel/mm/cache.c")
    assert list(tmp_path.glob("setup-*")) == []


@pytest.mark.parametrize("flags, lists", [([], False), (["-k"], False), (["-n"], True), (["LIST=1"], True)])
def test_the_release_tier_sets_up_unless_it_only_lists(flags, lists):
    """The prerequisites are chosen while make reads its files, when MAKEFLAGS can begin with a long option."""
    done = subprocess.run(["make", "-f", "Makefile", "-f", "-", *flags, "nothing"], cwd=TOP, env={"PATH": os.environ["PATH"]},
                          input="$(info [$(ONLY_LISTS)])\nnothing: ; @:\n", capture_output=True, text=True, check=True)
    assert ("[]" not in done.stdout) == lists


def test_every_row_of_the_table_names_paths_and_tests_that_exist():
    patterns = selected("--eval=paths: ; @echo $(foreach row,$(TESTS_BY_PATH),$(call column,1,$(row)))", "paths")
    assert [pattern for pattern in patterns if not any(TOP.glob(pattern.replace("%", "*")))] == []
    assert selected("test-changed", "CHANGED=" + " ".join(patterns).replace("%", "x"))


@pytest.mark.parametrize("words, error", [("test-long SUBJECT=job", "no subject job; the subjects are: access"),
                                          ("test-release SUBJECT=job", "no subject job; the subjects are: access"),
                                          ("test-release COUNT=0", "COUNT=0: expected a number of subjects"),
                                          ("test-changed SINCE=nowhere", "SINCE=nowhere: expected a commit")])
def test_a_wrong_name_is_an_error(words, error):
    done = make(*words.split())
    assert done.returncode != 0 and error in done.stderr


@pytest.mark.parametrize("module, importer", [("probes", "programs/test_file_calls"),
                                              ("io_programs", "parallel-io/test_parallel_io")])
def test_a_shared_module_selects_the_files_that_import_it(module: str, importer: str) -> None:
    assert f"pytest:tests/system/{importer}.py" in selected("test-changed", f"CHANGED=tests/system/support/{module}.py")
