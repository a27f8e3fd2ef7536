"""tools/build/times.py and compile_many.py, on projects of a few files."""
import subprocess
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[3] / "tools/build"
MAKEFILE = """SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
NAME := $(shell echo spun)
SPIN = /usr/bin/python3 -c $$'import time\\nwhile time.process_time() < $(1): pass'
all: build/user/programs/bin/$(NAME) build/archives/zip.stamp
\t@test ! -e "$$XDG_CACHE_HOME/shoal" && test -e untracked
build/user/programs/bin/spun: build/user/programs/bin/spun.dir/main.o
\t@$(call SPIN,0.2)
build/user/programs/bin/spun.dir/main.o build/archives/zip.stamp:
\t@mkdir -p $(@D) && touch $@ && $(call SPIN,0.2)
broken:
\t@echo 'the cause' >&2; false
"""


def times(tree, *arguments):
    (tree / "Makefile").write_text(MAKEFILE)
    (tree / "untracked").touch()
    subprocess.run(["git", "init", "-q", tree], check=True)
    return subprocess.run([TOOLS / "times.py", *arguments], cwd=tree, capture_output=True, text=True, check=False)


def test_a_programs_objects_and_link_are_one_component(tmp_path):
    result = times(tmp_path, "all")
    assert result.returncode == 0, result.stderr
    seconds = {line.split(None, 2)[2]: float(line.split()[0]) for line in result.stdout.splitlines()[1:]}
    assert seconds["bin/spun"] >= 0.4 and seconds["zip"] >= 0.2
    assert abs(2 * seconds["total"] - sum(seconds.values())) < 0.3
    assert not (tmp_path / "build").exists()


def test_a_failed_build_shows_its_cause_and_no_times(tmp_path):
    result = times(tmp_path, "--in-place", "broken")
    assert result.returncode == 1 and "the cause" in result.stderr and result.stdout == ""


def test_a_file_that_configures_a_header_is_compiled_without_the_common_one(tmp_path):
    (tmp_path / "name.h").write_text("#pragma once\n#ifndef NAME\n#define NAME usual\n#endif\nint NAME;\n")
    (tmp_path / "common.h").write_text('#include "name.h"\nint common;\n')
    (tmp_path / "plain.c").write_text('#include "name.h"\n#define LATE 1\n')
    (tmp_path / "special.c").write_text('#define NAME special\n#include "name.h"\n')
    subprocess.run([TOOLS / "compile_many.py", "clang", "--", "common.h", "plain.c", "special.c"], cwd=tmp_path, check=True)
    names = {name: subprocess.check_output(["llvm-nm", "-j", tmp_path / f"{name}.o"], text=True).split()
             for name in ("plain", "special")}
    assert names == {"plain": ["common", "usual"], "special": ["special"]}
