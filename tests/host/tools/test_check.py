"""make check finds what it is there to find: a planted violation of each kind, in a small tree."""
import pathlib
import shutil
import subprocess
import sys

import pytest

import changed
import check
import branches
import conditionals
import idioms
import kernel_size
import tidy

TOP = pathlib.Path(check.TOOLS).parents[1]


@pytest.fixture(autouse=True)
def empty_cache(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))


@pytest.fixture(scope="module")
def contract():
    return check.current_abi(str(TOP))


@pytest.fixture
def tree(tmp_path, contract):
    """A tree in order, with one small file of lib."""
    shutil.copy(TOP / ".clang-format", tmp_path)
    shutil.copytree(TOP / "abi", tmp_path / "abi")
    (tmp_path / "lib/base").mkdir(parents=True)
    (tmp_path / "kernel/cluster").mkdir(parents=True)
    (tmp_path / "kernel/cluster/inner.h").write_text("#pragma once\n")
    (tmp_path / "lib/base/small.c").write_text("#include <stdint.h>\n\nuint32_t base_small(void);\n\n"
                                               "uint32_t base_small(void)\n{\n    return 1;\n}\n")
    (tmp_path / "tests/golden").mkdir(parents=True)
    (tmp_path / "tests/golden/abi.txt").write_text(contract)
    return tmp_path


def run(tree, part):
    done = subprocess.run([sys.executable, check.__file__, "--top", str(tree), part], capture_output=True, text=True,
                          check=False)
    return done.returncode, done.stdout


@pytest.mark.parametrize("part", ["includes", "static", "changed", "abi"])
@pytest.mark.gate
def test_tree_in_order_passes(tree, part):
    assert run(tree, part) == (0, f"check {part}: ok\n")


@pytest.mark.parametrize("size, lines, excess", [
    (kernel_size.BYTES_MAX, kernel_size.LINES_MAX, None), (kernel_size.BYTES_MAX + 1, 9, "bytes by 1;"),
    (9, kernel_size.LINES_MAX + 1, "code by 1;")])
def test_kernel_size(tmp_path, size, lines, excess):
    files = {"kernel/a.c": "a;\n\n" * (lines - 2), "lib/b.c": "b;\n", "lib/both.h": "c;\n", "lib/unused.c": "d;\n",
             "build/kernel/objects.list": "build/a.o\nbuild/b.o\n", "build/b.d": "build/b.o: lib/b.c lib/both.h\n",
             "build/a.d": "build/a.o: kernel/a.c \\\n  kernel/../lib/both.h\nkernel/../lib/both.h:\n"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    subprocess.run(["clang", "-c", "-x", "assembler", "-o", tmp_path / "build/kernel.elf", "-"], input=f".skip {size}\n", text=True, check=True)
    status, output = run(tmp_path, "size")
    assert status == bool(excess) and (excess or "check size: ok") in output


def test_the_manual_has_the_kernels_limits():
    page = (TOP / "docs/internals/kernel-size.md").read_text()
    assert f"| {kernel_size.BYTES_MAX:,} |" in page and f"| {kernel_size.LINES_MAX:,} |" in page


@pytest.mark.parametrize("source, lines", [
    ("/* one\n * two */\n\n// three\n", 0), ("a; /* one\n two */ b;\n", 2), ('a = "/*";\nb = "*/";\n', 2),
    ("ASSERT(f(a) &&\n       b == ')');\nc;\n", 1), ('_Static_assert(1, "(");\n', 0), ("if (a)\n    assert(b);\n", 1),
    ("assert(a); b;\n", 1), ("#include <base/assert.h>\nf(a);\n", 2), ("#define A \\\n    1\n", 2)])
def test_only_code_counts_for_the_kernel(source, lines):
    assert kernel_size.code_lines(source) == lines


def plant(tree, text):
    with open(tree / "lib/base/small.c", "a") as stream:
        stream.write(text)


def test_format(tree):
    shutil.rmtree(tree / "abi")
    assert run(tree, "format")[0] == 0
    plant(tree, "uint32_t  base_other( void )  {return 2 ;}\n")
    status, text = run(tree, "format")
    assert status == 1 and "lib/base/small.c" in text


@pytest.mark.parametrize("line", ["#include <kernel/arch.h>", "#include <os/syscall.h>", "#include <stdio.h>",
                                  '#include "../../kernel/cluster/inner.h"', "#include <raft/raft.h>"])
def test_include_upwards(tree, line):
    plant(tree, line + "\n")
    status, text = run(tree, "includes")
    assert status == 1 and "lib/base/small.c:9:" in text


@pytest.mark.parametrize("source, header, is_allowed", [
    ("files/file.c", "pipes/pipes.h", True), ("files/file.c", "pipes/part.h", True), ("pipes/rings.c", "private.h", True),
    ("files/file.c", "pipes/private.h", False), ("files/file.c", "../pipes/private.h", False), ("main.c", "pipes/private.h", False)])
def test_a_module_keeps_its_private_headers(tree: pathlib.Path, source: str, header: str, is_allowed: bool) -> None:
    files = {"pipes/pipes.h": '#include "part.h"\n', "pipes/part.h": "", "pipes/private.h": "", source: f'#include "{header}"\n'}
    for name, content in files.items():
        path = tree / "user/servers/names" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    status, text = run(tree, "includes")
    assert status == (0 if is_allowed else 1)
    assert is_allowed or f"{source}:1: user/servers/names/pipes/private.h is private" in text


@pytest.mark.parametrize("source, header, fault", [
    ("files/file.c", "store/store.h", None), ("files/names/paths.c", "files/file.h", None), ("store/store.c", "fs.h", None),
    ("store/store.c", "files/file.h", "higher layer"), ("store/format2/log.h", "../../files/file.h", "higher layer"),
    ("fs.c", "store/store.h", "higher layer"), ("extra/extra.c", "fs.h", "extra is no layer")])
def test_a_layer_includes_only_those_below_it(tree: pathlib.Path, source: str, header: str, fault: str | None) -> None:
    for name, content in {"fs.h": "", "store/store.h": "", "files/file.h": "", source: f'#include "{header}"\n'}.items():
        path = tree / "user/servers/fs" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    status, text = run(tree, "includes")
    assert status == (1 if fault else 0)
    assert not fault or (f"{source}:1:" in text and fault in text)


@pytest.mark.parametrize("source, header, is_allowed", [
    ("mail/queue.c", '"access.h"', True), ("node/main.c", '"access.h"', False), ("access/main.c", '"../mail/queue.h"', False),
    ("access/main.c", "<mail/sender.h>", True), ("node/main.c", "<mail/sender.h>", False)])
def test_only_mail_and_access_share_headers(tree: pathlib.Path, source: str, header: str, is_allowed: bool) -> None:
    for name, content in {"access/access.h": "", "mail/queue.h": "", source: f"#include {header}\n"}.items():
        path = tree / "user/servers" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
    status, text = run(tree, "includes")
    assert status == (0 if is_allowed else 1)
    assert is_allowed or f"{source}:1:" in text


def test_kernel_may_not_include_its_cluster(tree):
    (tree / "kernel/other.c").write_text('#include "cluster/inner.h"\n')
    status, text = run(tree, "includes")
    assert status == 1 and "kernel/other.c:1:" in text and "kernel/cluster" in text


@pytest.mark.parametrize("body", ["    int *p = 0;\n    *p = 1;\n", "    int a[2] = {0, 0};\n    a[2] = 1;\n"])
@pytest.mark.parametrize("part", ["static", "changed"])
def test_static_analysis(tree, body, part):
    plant(tree, "void base_bad(void);\nvoid base_bad(void)\n{\n" + body + "}\n")
    status, text = run(tree, part)
    assert status == 1 and "lib/base/small.c" in text


def test_a_file_is_analysed_until_it_passes_and_again_after_a_change(tmp_path, monkeypatch, capsys):
    def analysed(settings="first", seconds=600):
        seen = []

        def analyse(name):
            seen.append(name)
            return ["a finding"] if name == "bad.c" else []
        changed.findings(str(tmp_path), ["bad.c", "good.c"], analyse, settings, seconds)
        return sorted(seen)

    monkeypatch.setattr(tidy, "RECORDS", tmp_path / "records")
    (tmp_path / "bad.c").touch()
    (tmp_path / "good.c").touch()
    assert analysed(seconds=0) == []
    assert "2 of 2 files were not analysed" in capsys.readouterr().out
    assert analysed() == ["bad.c", "good.c"]
    assert analysed() == ["bad.c"]
    assert analysed(settings="second") == ["bad.c", "good.c"]
    (tmp_path / "good.c").write_text("int x;")
    assert analysed() == ["bad.c", "good.c"]


def test_the_latest_changes_are_analysed_first(tmp_path):
    git = ["git", "-C", tmp_path, "-c", "user.name=test", "-c", "user.email=test@example.org"]
    subprocess.run([*git, "init"], check=True)
    for name in "bac":
        (tmp_path / name).write_text(name)
        subprocess.run([*git, "add", name], check=True)
        subprocess.run([*git, "commit", "-m", name], check=True)
    (tmp_path / "b").write_text("not committed")
    assert changed.latest_first(str(tmp_path), list("abc")) == list("bca")


def test_javascript_type_errors_count(tmp_path):
    shutil.copytree(TOP / "tools/check/javascript", tmp_path / "tools/check/javascript")
    (tmp_path / "user").mkdir()
    (tmp_path / "user/page.js").write_text('import "os";\nimport {a} from "./absent.js";\ndocument.nothing(a);\nMath.abs("1");\n')
    status, text = run(tmp_path, "javascript")
    assert status == 1 and [line for line in range(1, 5) if f"page.js({line}," in text] == [2, 3, 4]


@pytest.mark.parametrize("part, new, exempt, text", [
    ("python", "tests/test_new.py", "tools/debug.py", "import os\n"),
    ("types", "tools/new.py", "tests/test_new.py", "def f(x):\n    return x\n"),
    ("tidy", "tests/new.c", "lib/base/ring.c", "int f(int x) { return x > 1 && x > 1; }\n"),
    ("conditionals", "tests/new.c", "lib/base/ring.c", "int x = a ? 1 : b ? 2 : 3;\n"),
    ("idioms", "lib/base/new.c", "lib/base/ring.c", "void f(int x) { OS_ASSERT(x); }\n"),
    ("idioms", "tests/new.c", "lib/base/ring.c", "void f(int x) { if ((x = g())) h(); }\n"),
    ("docs", "tools/page.md", "tools/page.txt", "[a link](nowhere.md)\n")], ids=lambda value: value.split()[0])
def test_only_new_files_are_linted(tree, part, new, exempt, text):
    shutil.copy(TOP / ".clang-tidy", tree)
    (tree / "tools").mkdir()
    for name in (new, exempt):
        (tree / name).write_text(text)
    status, output = run(tree, part)
    assert status == 1 and new in output and exempt not in output


def test_the_changelog_has_at_most_6000_words(tmp_path):
    (tmp_path / "CHANGELOG.md").write_text("two words\n" * 3000)
    assert run(tmp_path, "docs")[0] == 0
    (tmp_path / "CHANGELOG.md").write_text("two words\n" * 3000 + "more\n")
    status, output = run(tmp_path, "docs")
    assert status == 1 and "CHANGELOG.md: 6001 words, of at most 6000" in output


@pytest.mark.parametrize("source, lines", [
    ("x = a ? 1\n  : b == c ? 2 : 3;", [2]),
    ("x = a ? b ? 1 : 2 : 3;", [1]),
    ("x = a ? f(0, b ? 1 : 2) : 3;", [1]),
    ("x = f(a ? 1 : 2, 0) <= b ? 3 : 4;", [1]),
    ("#define X a ? 1 : \\\n b ? 2 : 3\n", [2]),
    ("#define X a ? 1 : 2\n#define Y b ? 1 : 2\n", []),
    ("f(a ? 1 : 2, b ? 1 : 2); x = (a ? 1 : 0) | (b ? 2 : 0);", []),
    ("if (a ? b : c) d ? f() : g();", []),
    ("x[a ? 0 : 1] = b ? 2 : 3;", []),
    ("x = a ? '?' : *\"\\\"?\" /* ? */ // ?\n;", [])])
def test_nested_conditionals(source, lines):
    assert conditionals.nested_lines(source) == lines


def edit(tree, path, old, new):
    text = (tree / path).read_text()
    assert old in text
    (tree / path).write_text(text.replace(old, new, 1))


@pytest.mark.parametrize("path,old,new,shown", [
    ("abi/errno.def", "E_UNKNOWN, 2", "E_UNKNOWN, 102", "+enum E_UNKNOWN 102"),
    ("abi/include/abi/bundle.h", "uint32_t kind;", "uint64_t kind;", "bundle_part"),
    ("abi/include/abi/peer.h", " 7447u", " 7448u", "+define PEER_PORT 7448"),
    ("abi/idl/block.msg", "op flush 4", "op flush 9", "+op block.flush 0x0709"),
])
def test_changed_contract(tree, path, old, new, shown):
    edit(tree, path, old, new)
    (tree / "abi/include/abi/bundle.h").write_text(
        (tree / "abi/include/abi/bundle.h").read_text().replace("_Static_assert(sizeof(struct bundle_part)", "//"))
    status, text = run(tree, "abi")
    assert status == 1 and shown in text and "contract changed" in text


def test_shell_scripts_are_linted_with_and_without_an_ending(tree):
    (tree / "good.sh").write_text('cd "$1" || exit\n')
    assert run(tree, "shell") == (0, "check shell: ok\n")
    (tree / "tool").write_text("#!/bin/sh\nrm $(cat list)\n")
    status, text = run(tree, "shell")
    assert status == 1 and "tool:2:" in text


@pytest.mark.parametrize("name, text, status", [
    ("unrelated.h", "", 0),
    ("new.c", "int f(int x) { return x > 1 && x > 1; }\n", 1),
    ("abi/include/new.h", "#error changed\n", 1),
    ("new.h", "#error hides the other\n", 1),
    (".clang-tidy", "Checks: readability-identifier-length\nWarningsAsErrors: '*'\n", 1),
    ("Makefile", "lint-commands: ; clang -c new.c\n", 1)], ids=["nothing", "source", "header", "hidden", "settings", "flags"])
def test_a_pass_counts_in_another_checkout_until_an_input_changes(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch,
                                                                  name: str, text: str, status: int) -> None:
    first, second, tool = tmp_path / "first", tmp_path / "second", tmp_path / "clang-tidy"
    tool.write_text(f'#!/bin/sh\n[ "$1" = --version ] || touch analysed\nexec {shutil.which("clang-tidy")} "$@"\n')
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    (first / "abi/include").mkdir(parents=True)
    (first / "abi/include/new.h").touch()
    (first / "new.c").write_text('#include "new.h"\nint f(int x) { return x; }\n')
    shutil.copy(TOP / ".clang-tidy", first)
    shutil.copytree(first, second)
    assert run(first, "tidy")[0] == 0
    (second / name).write_text(text)
    assert run(second, "tidy")[0] == status
    assert (second / "analysed").exists() == bool(status)


@pytest.mark.parametrize("source, lines", [
    ("ASSERT(a);\n_Static_assert(1, \"\");\nstatic_assert(1);\n", []),
    ("ASSERT(a);\nassert(a);\nOS_ASSERT(a);\n", [2, 3]),
    ("\nstatic int least(int x, int y)\n{\n    return x < y ? x : y;\n}\n", [2]),
    ("static int most(int x, int y)\n{\n    return (int)(x > y ? x : y);\n}\n", [1]),
    ("static int excess(int x, int y)\n{\n    return x > y ? x - y : 0;\n}\n", [])])
def test_second_implementations(source, lines):
    assert [line for line, _ in idioms.findings("user/new.c", source)] == lines


@pytest.mark.parametrize("body, advice", [
    ("if (a || (err = f())) return;", branches.IN_CONDITION),
    ("while (g(p = f())) {}", branches.IN_CONDITION),
    ("for (int n; (n = f()) > 0;) {}", branches.IN_CONDITION),
    ("do {} while ((n -= 2));", branches.IN_CONDITION),
    ("return p && !(q = f());", branches.IN_CONDITION),
    ("report(err ? err : f());", branches.ERROR_CHAIN),
    ("if (a) t->best = c ? t->best : t;", branches.KEEPS_VALUE),
    ("switch (a) { case 1: x = c ? y : x; }", branches.KEEPS_VALUE),
    ("return c ? f() : -EINVAL;", branches.CHOOSES_ACTION),
    ("const err_t err = c ? E_OK : f();", branches.CHOOSES_ACTION),
    ("if (c ? f() : g()) return;", branches.CHOOSES_ACTION),
    ("c ? f() : g();", branches.CHOOSES_ACTION),
    ("c && f();", branches.CHOOSES_ACTION),
    ("end += vacant == end;", branches.COUNTS_TRUTH),
    ("EACH (t, all) n -= !t->is_done;", branches.COUNTS_TRUTH),
    ("const bool exists = f(), stays = g(); n = n - exists;", branches.COUNTS_TRUTH),
    ("const bool exists = f(), stays = g(); move(at + !stays);", branches.COUNTS_TRUTH),
    ("bool creates = f(); g(creates * FLAG);", branches.COUNTS_TRUTH),
    ("for (; *at; at += *at == ',') {}", branches.COUNTS_TRUTH),
    ("return append(x) || refuse(x) ? 0 : -1;", branches.CHOOSES_ACTION),
    ("list_for_each(item, &due) if (f(item)) return item;", branches.LOOP_IN_LINE),
    ("bool seen[4], *to, on = f(); g(seen + 1, *to, to + 1, n + (on ? 1 : 0), n + s->on);", None),
    ("for (i = 0; i < n; i += 2) n += c ? 1 : 2;", None),
    ("if (f(&(struct s){.a = 1}) || CALL(g, .b = 2)) return;", None),
    ("return name ? name : f();", None),
    ("return f() ? E_OK : E_IO;", None),
    ("EACH_ITEM (a, b) { bool x = c && d; }", None),
    ('puts("if ((a = b))"); /* err ? err : 0 */', None)])
def test_hidden_branches(body, advice):
    found = branches.findings(f"#define X (a = \\\n  b) && c\nint f(void) {{\n{body}\n}}\n")
    assert found == ([(4, advice)] if advice else [])
