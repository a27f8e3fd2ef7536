"""The compiler cache notices a header that hides another, and a header elsewhere costs it nothing (tools/mk/compile.mk)."""
import os
import pathlib
import shutil
import subprocess

import pytest

TOP = pathlib.Path(__file__).resolve().parents[3]
MAKEFILE = """SHELL := /bin/bash
BUILD := build
CLANG := ./compiler
include tools/mk/compile.mk
program: $(FLAGS)
\t@$(COMPILE) -iquote user/a/first -Iuser/a/second -Ilib/first/include -Ilib/second/include -c user/a/source/main.c -o main.o
\t@clang main.o -o $@
"""


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    os.utime(path, (1e9, 1e9))  # ccache stores nothing that depends on a file of this second


@pytest.fixture
def tree(tmp_path):
    for folder in "abi boot drivers kernel net tests tools/mk tools/build user/libc/include user/libc/newlib".split():
        (tmp_path / folder).mkdir(parents=True)
    for name in "tools/mk/compile.mk", "tools/build/ccache.sh":
        shutil.copy(TOP / name, tmp_path / name)
    write(tmp_path / "Makefile", MAKEFILE)
    write(tmp_path / "compiler", '#!/bin/sh\ntouch compiled\nexec clang "$@"\n')
    (tmp_path / "compiler").chmod(0o755)
    write(tmp_path / "user/a/source/main.c",
          '#include "own.h"\n#include <lib/public.h>\nint main(void) { return OWN + PUBLIC; }\n')
    write(tmp_path / "user/a/second/own.h", "#define OWN 1\n")
    write(tmp_path / "lib/second/include/lib/public.h", "#define PUBLIC 10\n")
    assert build(tmp_path) == (11, True)
    return tmp_path


def build(tree, forced=True):
    """Returns the program's status, and whether the compiler ran."""
    (tree / "compiled").unlink(missing_ok=True)
    subprocess.run(["make", *(["-B"] if forced else []), "program"], cwd=tree, check=True,
                   env={"PATH": os.environ["PATH"], "XDG_CACHE_HOME": str(tree / "cache")})
    return subprocess.run([tree / "program"], check=False).returncode, (tree / "compiled").exists()


@pytest.mark.parametrize(("header", "text", "status"), [("user/a/source/own.h", "#define OWN 2\n", 12),
                                                        ("user/a/first/own.h", "#define OWN 3\n", 13),
                                                        ("lib/first/include/lib/public.h", "#define PUBLIC 20\n", 21)])
def test_a_header_that_hides_another_is_used(tree, header, text, status):
    write(tree / header, text)
    assert build(tree, forced=False) == (status, True)


def test_an_entry_without_dependencies_is_replaced(tree):
    write(tree / "compiler", '#!/bin/sh\nclang "$@"\n[ ! -e cut ] || : >main.d\n')
    (tree / "cut").touch()
    assert build(tree)[0] == 11
    (tree / "cut").unlink()
    write(tree / "user/a/second/own.h", "#define OWN 2\n")
    assert build(tree)[0] == 12


def test_namesakes_in_other_components_keep_the_cache(tree):
    for header in "user/b/tree.h", "user/c/tree.h", "user/b/public.h", "lib/second/include/lib/tree.h":
        write(tree / header, "")
    assert build(tree) == (11, False)
    (tree / "user/b/tree.h").rename(tree / "kernel/tree.h")
    assert build(tree) == (11, False)


def test_a_component_with_many_namesakes_is_cached(tree):
    for number in range(20):
        write(tree / f"user/a/second/part{number}/private.h", "")
    assert [build(tree), build(tree)] == [(11, True), (11, False)]
    write(tree / "user/a/first/own.h", "#define OWN 3\n")
    assert build(tree) == (13, True)


def test_a_flag_in_the_rules_of_a_component_is_used(tree):
    write(tree / "Makefile", MAKEFILE + "include user/a/rules.mk\n")
    write(tree / "user/a/rules.mk", "")
    assert build(tree, forced=False) == (11, False)
    write(tree / "user/a/rules.mk", "COMPILE += -DMORE\n")
    assert build(tree, forced=False) == (11, True)


def test_a_removed_source_leaves_its_program(tree):
    write(tree / "Makefile", MAKEFILE.replace("clang main.o", "clang main.o $(wildcard user/a/*.c)"))
    write(tree / "user/a/early.c", "#include <unistd.h>\n__attribute__((constructor)) void early(void) { _exit(7); }\n")
    assert build(tree) == (7, False)
    (tree / "user/a/early.c").unlink()
    assert build(tree, forced=False) == (11, False)


def test_a_new_source_remakes_nothing_else(tree):
    write(tree / "user/b/new.c", "")
    assert subprocess.run(["make", "-q", "program"], cwd=tree, env={"PATH": os.environ["PATH"]}, check=False).returncode == 0
