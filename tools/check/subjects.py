"""Checks that the table in tests/subjects.mk and the map in tests/README.md agree with the tree."""
import os
import re
import subprocess
from pathlib import Path

TABLE = "tests/subjects.mk"
MAP = "tests/README.md"
TEST_FILE = re.compile(r"(tests/(?:host|system)/[^/]+)/(?:test|fuzz)_[^/]+\.(?:c|py)")
NAMED_PATH = re.compile(r"`((?:abi|boot|docs|drivers|kernel|lib|net|tests|tools|user)(?:/[a-z0-9_./-]+)?)`")


def table_faults(top: str, names: list[str]) -> list[str]:
    """make matches the files against the table, with the function that `make test-changed` uses."""
    done = subprocess.run(["make", "-s", "match-paths"], cwd=top, input=" ".join(names), env={"PATH": os.environ["PATH"]},
                          capture_output=True, text=True, check=False)
    if done.returncode:
        return done.stderr.splitlines() or [f"make ended with status {done.returncode}"]
    patterns, *matches = (line.split() for line in done.stdout.splitlines())
    used: set[str] = set()
    without_row: dict[str, str] = {}
    for name, *pattern in matches:
        used.update(pattern)
        if not pattern and not name.startswith("tests/"):
            without_row.setdefault(os.path.dirname(name) or ".", name)
    faults = [f"{folder}: no row of {TABLE} selects tests for {name}" for folder, name in without_row.items()]
    for path in patterns:
        if path in used:
            used.remove(path)  # If the table has the path twice, the second row never counts.
        else:
            faults.append(f"{TABLE}: {path} matches no file, or only files that an earlier row takes")
    return faults


def map_faults(text: str, names: list[str]) -> list[str]:
    named = set(NAMED_PATH.findall(text))
    folders = {match[1] for name in names if (match := TEST_FILE.fullmatch(name))}
    existing = {*names, *(str(parent) for name in names for parent in Path(name).parents)}
    return ([f"{MAP}: {folder} has tests, but no row" for folder in sorted(folders - named)] +
            [f"{MAP}: {path} does not exist" for path in sorted(named - existing)])


def check(top: str, names: list[str]) -> list[str]:
    return table_faults(top, names) + map_faults(Path(top, MAP).read_text(), names)
