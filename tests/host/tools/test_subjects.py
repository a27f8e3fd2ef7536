"""`make check CHECKS=subjects` finds each way in which the table of subjects or the map of the tests can be out of date."""
import pathlib
import subprocess
import sys

import pytest

import check
import subjects

TOP = pathlib.Path(check.TOOLS).parents[1]
UNUSED = "matches no file, or only files that an earlier row takes"


@pytest.fixture
def tree(tmp_path: pathlib.Path) -> pathlib.Path:
    """A small tree in order. Its Makefile reads the real tests/subjects.mk, but replaces the table."""
    for name in ("lib/log/src/log.c", "lib/log/disk/disk.c", "tests/system/logs/test_logs.py", "tests/guest/probe.c"):
        add(tmp_path, name)
    (tmp_path / subjects.MAP).write_text("| `tests/system/logs` | `lib/log` |\n")
    set_table(tmp_path, "lib/log/%=logs")
    return tmp_path


def add(tree: pathlib.Path, name: str) -> None:
    (tree / name).parent.mkdir(parents=True, exist_ok=True)
    (tree / name).touch()


def set_table(tree: pathlib.Path, rows: str) -> None:
    (tree / "Makefile").write_text(f"comma := ,\noverride TESTS_BY_PATH := Makefile= {rows}\ninclude {TOP / subjects.TABLE}\n")


def faults(tree: pathlib.Path) -> list[str]:
    done = subprocess.run([sys.executable, check.__file__, "--top", tree, "subjects"], capture_output=True, text=True,
                          check=False)
    *found, verdict = done.stdout.splitlines()
    assert (done.returncode, verdict) == ((1, "check subjects: failed") if found else (0, "check subjects: ok")), done.stderr
    return found


@pytest.mark.gate
def test_a_tree_in_order_passes(tree: pathlib.Path) -> None:
    assert faults(tree) == []


def test_a_folder_without_a_row_is_reported_once(tree: pathlib.Path) -> None:
    for name in ("lib/new/a.c", "lib/new/b.c", "lib/log/new/c.c"):
        add(tree, name)
    assert faults(tree) == ["lib/new: no row of tests/subjects.mk selects tests for lib/new/a.c"]


@pytest.mark.parametrize("rows, path", [("lib/log/%=logs lib/gone/%=logs", "lib/gone/%"),
                                        ("lib/log/%,lib/gone.c=logs", "lib/gone.c"),
                                        ("lib/log/%=logs lib/log/disk/%=logs", "lib/log/disk/%"),
                                        ("lib/log/%=logs lib/log/%=", "lib/log/%")])
def test_a_path_that_never_counts_is_reported(tree: pathlib.Path, rows: str, path: str) -> None:
    set_table(tree, rows)
    assert faults(tree) == [f"tests/subjects.mk: {path} {UNUSED}"]


def test_a_subfolder_may_precede_its_folder(tree: pathlib.Path) -> None:
    set_table(tree, "lib/log/disk/%=logs lib/log/%=logs")
    assert faults(tree) == []


@pytest.mark.parametrize("name", ["log", "host/logs"])
def test_a_row_with_unknown_tests_is_reported(tree: pathlib.Path, name: str) -> None:
    set_table(tree, f"lib/log/%=logs,{name}")
    assert f"names {name}, which has no tests" in "".join(faults(tree))


@pytest.mark.parametrize("name", ["tests/host/new/test_new.c", "tests/system/new/test_new.py"])
def test_a_folder_of_tests_needs_a_row_in_the_map(tree: pathlib.Path, name: str) -> None:
    add(tree, name)
    assert faults(tree) == [f"tests/README.md: {pathlib.Path(name).parent} has tests, but no row"]


def test_the_map_names_only_what_exists(tree: pathlib.Path) -> None:
    (tree / subjects.MAP).write_text("| `tests/system/logs` | `lib/log/src/log.c`, `lib/gone` |\n")
    assert faults(tree) == ["tests/README.md: lib/gone does not exist"]


def test_a_new_component_of_this_tree_needs_a_row() -> None:
    folders = ["lib/new", "tools/new", "user/bin/new", "user/lib/new", "user/new", "user/servers/new"]
    found = subjects.table_faults(str(TOP), check.sources(str(TOP), "") + [f"{folder}/main.c" for folder in folders])
    assert [fault.split(":")[0] for fault in found] == folders
