"""Lints and type-checks every source file that is not in lint_exempt.txt."""
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import branches
import conditionals
import idioms
from tidy import Tidy

EXEMPT = frozenset(Path(__file__).with_name("lint_exempt.txt").read_text().splitlines())
LINE_LENGTH = 130
MODULE_FOLDERS = "tools:tools/build:tools/check"
PARSING_FLAG = re.compile(r"-(I|D|U|std=|-target=|nostd(lib)?inc|ffreestanding|fshort-wchar|m(sse|ssse|aes|pclmul|avx))")
HOST_FLAGS = ["-std=gnu23", "-D_GNU_SOURCE=", "-Iabi/include", "-idirafter", "user/sdk/include", "-Iuser/libos/include",
              "-Ilib/base/include", "-Iuser/bin/bench", "-Ibuild/gen", "-Itests/system/programs/probes"]
BUILT_FOR_LINUX = ("tests/", "user/bin/mpi/server/")  # programs here may have only Linux's C library
MEASURED = ("tests/bench/", "user/bin/bench/")  # recorded figures hold only while these programs stay as they are
SHELL_SCRIPT = re.compile(rb"#!.*\b(ba)?sh$")
FLAGS_WITH_PATH = ("-isystem", "-include", "-iquote", "-idirafter")


def run(top: str, command: list[str]) -> subprocess.CompletedProcess[str]:
    environment = {key: value for key, value in os.environ.items() if key not in ("MAKEFLAGS", "MAKELEVEL")}
    return subprocess.run(command, cwd=top, env=environment | {"MYPYPATH": MODULE_FOLDERS}, capture_output=True, text=True,
                          errors="replace", check=False)


def findings(top: str, command: list[str]) -> list[str]:
    done = run(top, command)
    return ((done.stdout + done.stderr).splitlines() or [f"{command[0]} failed"]) if done.returncode else []


def new_python(top: str, names: list[str]) -> list[str]:
    def is_python(name: str) -> bool:
        script = os.path.dirname(name) == "tools" and Path(top, name).read_bytes().startswith(b"#!/usr/bin/python3")
        return script or name.endswith(".py")
    return [name for name in names if name not in EXEMPT and is_python(name)]


def lint_python(top: str, names: list[str]) -> list[str]:
    if shutil.which("ruff"):
        linter = ["ruff", "check", "--quiet", "--no-cache", "--select=E,F,W", f"--line-length={LINE_LENGTH}"]
    else:
        linter = [sys.executable, "-m", "flake8", f"--max-line-length={LINE_LENGTH}"]
    files = new_python(top, names)
    return findings(top, linter + files) if files else []


def check_types(top: str, names: list[str]) -> list[str]:
    files = [name for name in new_python(top, names) if not name.startswith("tests/")]
    mypy = [sys.executable, "-m", "mypy", "--cache-dir=build/check/mypy", "--disallow-untyped-defs", "--follow-imports=silent",
            "--ignore-missing-imports", "--scripts-are-modules", "--no-error-summary"]
    return findings(top, mypy + files) if files else []


def lint_shell(top: str, names: list[str]) -> list[str]:
    def is_shell(name: str) -> bool:
        if not Path(top, name).is_file():
            return False
        with Path(top, name).open("rb") as stream:
            return name.endswith(".sh") or bool(SHELL_SCRIPT.match(stream.readline(80)))
    files = [name for name in names if name not in EXEMPT and "/corpus/" not in name and is_shell(name)]
    return findings(top, ["shellcheck", "--shell=bash", "--severity=warning", "--format=gcc", *files]) if files else []


def lint_javascript(top: str) -> list[str]:
    """TypeScript's compiler serves as the linter, since Debian 12's ESLint cannot parse current JavaScript."""
    return findings(top, ["tsc", "--pretty", "false", "--project", "tools/check/javascript"])


def lint_conditionals(top: str, names: list[str]) -> list[str]:
    return [f"{name}:{line}: nested conditional expression; use `if` statements or name the inner value"
            for name in names if name not in EXEMPT for line in conditionals.nested_lines(Path(top, name).read_text())]


def lint_idioms(top: str, names: list[str]) -> list[str]:
    faults = []
    for name in names:
        if name in EXEMPT:
            continue
        source = Path(top, name).read_text()
        found = []
        if not name.startswith(BUILT_FOR_LINUX):
            found += idioms.findings(name, source)
        if not name.startswith(MEASURED):
            found += branches.findings(source)
        faults += [f"{name}:{line}: {advice}" for line, advice in found]
    return faults


def compile_flags(top: str, files: list[str]) -> dict[str, list[str]]:
    """Asks make how it would compile each file."""
    plan = run(top, ["make", "-n", "-k", *(f"--what-if={name}" for name in files), "CCACHE=", "lint-commands"]).stdout
    flags: dict[str, list[str]] = {}
    for line in plan.replace("\\\n", " ").splitlines():
        words = shlex.split(line) if line.lstrip().startswith(("clang ", "gcc ")) else []
        kept = [word for before, word in zip(words, words[1:])
                if PARSING_FLAG.match(word) or word in FLAGS_WITH_PATH or before in FLAGS_WITH_PATH]
        for name in set(words).intersection(files):
            flags.setdefault(name, kept)
    return flags


def lint_c(top: str, names: list[str]) -> list[str]:
    """A header is checked with the files that include it. A file that make does not build is read as a host program."""
    files = [name for name in names if name.endswith(".c") and name not in EXEMPT]
    headers = {name: name not in EXEMPT for name in names if name.endswith(".h")}
    flags = compile_flags(top, files)
    return Tidy(top, [], headers).findings({name: ["-w", *flags.get(name, HOST_FLAGS)] for name in files})
