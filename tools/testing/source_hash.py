#!/usr/bin/python3
"""Prints a hash of what a pass depends on. Run it from the top of the tree.

    source_hash.py              for every file
    source_hash.py SUBJECT...   for these subjects together
    source_hash.py --each       for each subject, after its name

A subject depends on all that the image is built from: its files, its libraries' revisions and the compiler. It also depends on
its own tests, which are these files:
1. Its entries, the conftest.py and rules.mk above them, and the files beside them that are not in Python.
2. Those for which the table in tests/subjects.mk selects the subject.
3. The sources that the simulators and the host tests share, if it runs such a program.
4. What any of its Python files imports or names.
"""
import ast
import dataclasses
import functools
import hashlib
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

# Runs of tests write these.
RESULTS = {"docs/reference/hardware-tests.md", "tests/last_passes.jsonl"}
OUTSIDE_THE_IMAGE = re.compile(r"""tests/(?!guest/) | docs/ | [^/]*\.md$ | \.[a-z] | tools/testing/(release_run|source_hash)\.py$
    | tools/(check|linear|raft|shoalbench|shoalmachines|shoalnemesis)/ | tools/(bench\.py|history\.py|nemesis)$""", re.X)
TEST = re.compile(r"(test|fuzz)_\w+\.(c|py)$")
COMPILED_FOR_THE_HOST = re.compile(r"(tests/host|tests/sim|tools/linear)/.*\.(c|h|def|mk)$")
SET_UP = "conftest.py", "rules.mk"
FILE_NAME = re.compile(r"[\w-]+(?:\.\w+)+")


@dataclasses.dataclass
class Subject:
    name: str
    entries: list[str]  # as testrun.py takes them


class Tree:
    def __init__(self, files: list[str], rows: list[tuple[str, list[str]]]) -> None:
        """`rows` has each pattern of the table, with the tests that it selects."""
        self.files = sorted(set(files) - RESULTS)
        self.outside = [file for file in self.files if OUTSIDE_THE_IMAGE.match(file)]
        patterns = [(re.compile(re.escape(pattern).replace("%", ".*", 1)), names) for pattern, names in rows]
        self.selected: dict[str, list[str]] = {
            file: next((names for pattern, names in patterns if pattern.fullmatch(file)), []) for file in self.outside}
        self.used_by = functools.cache(self.find_used)
        self.by_name: dict[str, list[str]] = {}
        self.by_module: dict[str, list[str]] = {}
        for file in self.outside:
            name = Path(file).name
            if file.endswith(".py"):
                self.by_module.setdefault(module_of(file), []).append(file)
            if not file.startswith(("tests/host/", "tests/sim/")) and not TEST.match(name) and name not in SET_UP:
                self.by_name.setdefault(name, []).append(file)

    def of_image(self) -> set[str]:
        return set(self.files) - set(self.outside)

    def of_entry(self, entry: str) -> set[str]:
        path = Path(entry.removeprefix("pytest:").partition(",")[0])
        if path.parts[0] == "build":
            own = f"tests/{path.relative_to('build')}.c"
            return {file for file in self.outside
                    if COMPILED_FOR_THE_HOST.match(file) and (file == own or not TEST.match(Path(file).name))}
        whole = {file for file in self.outside if f"{file}/".startswith(f"{path}/")}
        beside = {file for file in self.outside
                  if path.suffix and file.startswith(f"{path.parent}/") and not file.endswith(".py")}
        above = {str(folder / name) for folder in path.parents for name in SET_UP}
        return whole | beside | above.intersection(self.outside)

    def find_used(self, file: str) -> set[str]:
        """Only tests read pages. A tool names them in its comments, or writes them."""
        names = [name for name in FILE_NAME.findall(contents(file).decode(errors="replace"))
                 if file.startswith("tests/") or not name.endswith(".md")]
        return ({used for name in names for used in self.by_name.get(name, [])} |
                {used for module in imports(file) for used in self.by_module.get(module, [])})

    def of_tests(self, subject: Subject) -> set[str]:
        due = {file for file, names in self.selected.items() if subject.name in names}.union(*map(self.of_entry, subject.entries))
        found: set[str] = set()
        while due:
            found |= due
            due = {used for file in due if file.endswith(".py") for used in self.used_by(file)} - found
        return found


def contents(file: str) -> bytes:
    """Git also lists a file that has been removed."""
    return Path(file).read_bytes() if os.path.isfile(file) else b""


def module_of(file: str) -> str:
    """The folders tools/shoalNAME are packages. Any other module is imported by its name alone."""
    if file.startswith("tools/shoal"):
        return ".".join(Path(file).with_suffix("").parts[1:])
    return Path(file).stem


def imports(file: str) -> Iterator[str]:
    """Yields each name that may be a module that the file imports."""
    for node in ast.walk(ast.parse(contents(file), file)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            parts = module_of(file).split(".")[:-node.level] if node.level else []
            module = ".".join(filter(None, [*parts, node.module]))
            yield module
            yield from (f"{module}.{name}" for name in ["__init__", *(alias.name for alias in node.names)])


@functools.cache
def file_hash(file: str) -> str:
    return hashlib.sha256(contents(file)).hexdigest()


def hash_of(words: Iterable[str], files: Iterable[str]) -> str:
    lines = [*words, *(f"{file_hash(file)} {file}" for file in sorted(files))]
    return hashlib.sha256("\n".join(lines).encode(errors="surrogateescape")).hexdigest()[:20]


def output_of(*command: str) -> str:
    """A make that has called this program must not pass its options on."""
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MFLAGS")}
    return os.fsdecode(subprocess.check_output(command, env=environment))


def read_tree() -> tuple[Tree, dict[str, Subject], str]:
    """Returns the files, the subjects, and the compiler's command."""
    compiler, table, *lines = output_of("make", "-s", "--no-print-directory", "describe-subjects").splitlines()
    rows = [(pattern, names.split(",")) for pattern, names in (row.split("=") for row in table.split())]
    files = output_of("git", "ls-files", "-coz", "--exclude-standard").rstrip("\0").split("\0")
    return Tree(files, rows), {name: Subject(name, entries) for name, *entries in map(str.split, lines)}, compiler


def main() -> None:
    tree, subjects, compiler = read_tree()
    version = output_of(compiler, "-dumpversion")
    image = hash_of([output_of("tools/build/fetch.sh", "--versions"), version], tree.of_image())

    def hash_for(chosen: list[Subject]) -> str:
        return hash_of([image, *(entry for subject in chosen for entry in subject.entries)],
                       set().union(*map(tree.of_tests, chosen)))

    if sys.argv[1:] == ["--each"]:
        for name, subject in subjects.items():
            print(name, hash_for([subject]))
    elif sys.argv[1:]:
        print(hash_for([subjects[name] for name in sorted(sys.argv[1:])]))
    else:
        print(hash_of([image], tree.outside))


if __name__ == "__main__":
    main()
