#!/usr/bin/python3
"""make check: what can be said about the source without running it.

    check.py [--top FOLDER] [PART]...     parts: format includes static abi tidy conditionals idioms python
                                          types shell javascript docs subjects size (all)
    check.py changed                      the part `static` for changed C files only, in limited time
    check.py --write                      mends what can be mended: formats the source, renews the golden ABI file
"""
import argparse
import difflib
import os
import subprocess
import sys
from pathlib import Path

import changed
import kernel_size
import libraries
import lint
import reference
import subjects
from tidy import Tidy

TOOLS = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(TOOLS, "../build"))

import llvm_tools  # noqa: E402

GOLDEN = "tests/golden/abi.txt"
KEPT = "build/check"  # what was found good, so that only what changed is analysed again
ANALYSED = ("abi/", "boot/", "drivers/", "kernel/", "lib/", "net/", "user/")
# Why each is left out: constStatement misreads asm operands; the pointers that comparePointers means are the linker's
# section bounds; nullPointerRedundantCheck and uninitvar do not see noreturn functions of other files, nor that an address
# is only taken (clang's analyser does both better); va_end_missing does not see va_end behind a noreturn call; ctunullpointer
# does not see the caller's own check; ctuuninitvar does not see that a callee fills its argument in.
CPPCHECK_IGNORED = ("constStatement", "comparePointers", "subtractPointers", "va_end_missing", "missingInclude",
                    "nullPointerRedundantCheck", "uninitvar",
                    "missingIncludeSystem", "unknownMacro", "syntaxError", "preprocessorErrorDirective", "ctunullpointer",
                    "ctuuninitvar", "invalidPrintfArgType_uint:user/bin/hw/check_disks.c")
# Debian 13's cppcheck adds notes about its own limits, more checks that miss noreturn functions, and these false findings.
CPPCHECK_IGNORED_13 = ("normalCheckLevelMaxBranches", "internalAstError", "legacyUninitvar", "arrayIndexOutOfBoundsCond",
                       "nullPointerOutOfResources", "ctunullpointerOutOfResources", "varFuncNullUB",
                       "arrayIndexThenCheck:boot/network/http.c", "arrayIndexThenCheck:user/linux/trace.c",
                       "nullPointer:lib/sched/private.h", "nullPointer:net/port/checksum.c",
                       "nullPointer:user/servers/access/connections/admission.c", "identicalInnerCondition:lib/sched/jobs/retry.c",
                       "invalidPrintfArgType_s:user/bin/hw/disk.c", "memleak:user/libc/memory/malloc.c",
                       "uselessAssignmentPtrArg:user/servers/fs/store/format2/tails.c")
# False findings: a returned pointer taken for a condition, code after the mover's noreturn fail(), an offset within an IPv6
# address, and a designator taken for an assignment.
CPPCHECK_FALSE = ("identicalInnerCondition:lib/sched/plan/owners.c", "nullPointer:user/bin/mover/data/restore_files.c",
                  "nullPointerArithmetic:user/bin/mover/mover.h", "ctuArrayIndex:user/libc/net/inet.c",
                  "arithOperationsOnVoidPointer:drivers/linux/arch/*")  # Linux's dialect of C defines them
CPPCHECK = ["cppcheck", "-q", "--std=c11", "--enable=warning,performance,portability", "--inline-suppr", "--error-exitcode=1",
            "--template={file}:{line}: {message} [{id}]",
            *[f"--suppress={name}" for name in CPPCHECK_IGNORED + CPPCHECK_IGNORED_13 + CPPCHECK_FALSE]]
CHANGED_SECONDS = 120
CHANGELOG_WORDS = 6000
TIDY_FLAGS = ["-std=c23", "-ffreestanding"]
# The analyser does not know C23's va_start, and takes every va_list for uninitialised.
TIDY_CHECKS = ("-*,clang-analyzer-*,-clang-analyzer-security.insecureAPI.*,-clang-analyzer-core.FixedAddressDereference,"
               "-clang-analyzer-security.VAList")
TIDY_FOLDERS = ("boot/handover/kernel_file.c", "boot/handover/memory_map.c", "boot/machine/smbios.c", "lib/")


def sources(top, *endings):
    """Files that git knows, or all of a tree without git."""
    done = subprocess.run(["git", "-C", top, "ls-files", "-z"], capture_output=True, check=False)
    if done.returncode == 0 and done.stdout:
        names = done.stdout.decode().split("\0")
    else:
        names = [os.path.relpath(os.path.join(folder, file), top) for folder, _, files in os.walk(top) for file in files]
    return sorted(name for name in names if name.endswith(endings) and os.path.exists(os.path.join(top, name)))


def include_flags(top):
    folders = sorted({os.path.dirname(os.path.dirname(name)) for name in sources(top, ".h") if "/include/" in name})
    return [f"-I{folder}" for folder in folders if folder.endswith("/include") and "/linux/arch/" not in folder] + ["-Ibuild/gen"]


def check_format(top):
    done = subprocess.run(["clang-format", "--dry-run", "-Werror", "-ferror-limit=1", "--style=file",
                           *sources(top, ".c", ".h")], cwd=top, capture_output=True, text=True, check=False)
    lines = [line for line in done.stderr.splitlines() if "code should be clang-formatted" in line]
    return [f"{line.split(': ')[0]}: not formatted; tools/check/check.py --write formats it" for line in lines] or (
        [done.stderr] if done.returncode else [])


def check_includes(top):
    done = subprocess.run([sys.executable, os.path.join(TOOLS, "check_includes.py"), "."], cwd=top, capture_output=True,
                          text=True, check=False)
    return done.stdout.splitlines() or ([done.stderr] if done.returncode else [])


def run_cppcheck(top: str, arguments: list[str]) -> list[str]:
    done = subprocess.run([*CPPCHECK, *arguments], cwd=top, capture_output=True, text=True, check=False)
    faults = [line for line in done.stderr.splitlines() if line.endswith("]")]
    return faults if faults or done.returncode == 0 else [f"cppcheck ended with status {done.returncode}"]


def clang_analyser(top: str) -> Tidy:
    return Tidy(top, ["--warnings-as-errors=*", f"--checks={TIDY_CHECKS}"], dict.fromkeys(sources(top, ".h"), False))


def without_compile_errors(faults: list[str]) -> list[str]:
    return [line for line in faults if "clang-diagnostic-error" not in line]


def check_static(top):
    includes = include_flags(top)
    names = [name for name in sources(top, ".c") if name.startswith(TIDY_FOLDERS)]
    faults = without_compile_errors(clang_analyser(top).findings(dict.fromkeys(names, TIDY_FLAGS + includes)))
    folders = [folder for folder in ANALYSED if os.path.isdir(os.path.join(top, folder))]
    os.makedirs(os.path.join(top, KEPT, "cppcheck"), exist_ok=True)
    return run_cppcheck(top, [f"--cppcheck-build-dir={KEPT}/cppcheck", f"-j{os.cpu_count()}", *includes, *folders]) + faults


def check_changed(top: str) -> list[str]:
    includes, clang = include_flags(top), clang_analyser(top)

    def analyse(name: str) -> list[str]:
        faults = run_cppcheck(top, [*includes, name])
        if name.startswith(TIDY_FOLDERS):
            faults += without_compile_errors(clang.check(name, TIDY_FLAGS + includes))
        return faults

    versions = subprocess.check_output(["cppcheck", "--version"]), clang.version
    names = [name for name in sources(top, ".c") if name.startswith(ANALYSED)]
    return changed.findings(top, names, analyse, (versions, CPPCHECK, TIDY_CHECKS, TIDY_FLAGS, TIDY_FOLDERS), CHANGED_SECONDS)


def current_abi(top):
    return subprocess.run([sys.executable, os.path.join(TOOLS, "abi_golden.py"), "--abi", os.path.join(top, "abi")],
                          check=True, capture_output=True, text=True).stdout


def check_abi(top):
    path = os.path.join(top, GOLDEN)
    golden = ""
    if os.path.exists(path):
        with open(path) as stream:
            golden = stream.read()
    lines = list(difflib.unified_diff(golden.splitlines(), current_abi(top).splitlines(), GOLDEN, "abi/", lineterm="", n=0))
    return lines + [f"the contract changed: if that is meant, renew {GOLDEN} with tools/check/check.py --write"] if lines else []


def check_changelog(top: str) -> list[str]:
    """Counts words as `wc -w` does."""
    page = Path(top, "CHANGELOG.md")
    words = len(page.read_text().split()) if page.exists() else 0
    if words <= CHANGELOG_WORDS:
        return []
    return [f"{page.name}: {words} words, of at most {CHANGELOG_WORDS}; shorten older releases, and move steps to the manual"]


def check_docs(top: str) -> list[str]:
    stale = [f"{page}: out of date; `make format` generates it again" for page in reference.outdated(Path(top))]
    links = reference.broken_links(Path(top), sources(top, ".md"))
    return stale + links + libraries.unlisted(Path(top), sources(top, ".mk")) + check_changelog(top)


PARTS = {"format": check_format, "includes": check_includes, "static": check_static, "abi": check_abi,
         "tidy": lambda top: lint.lint_c(top, sources(top, ".c", ".h")),
         "conditionals": lambda top: lint.lint_conditionals(top, sources(top, ".c", ".h")),
         "idioms": lambda top: lint.lint_idioms(top, sources(top, ".c", ".h")),
         "python": lambda top: lint.lint_python(top, sources(top, "")),
         "types": lambda top: lint.check_types(top, sources(top, "")),
         "shell": lambda top: lint.lint_shell(top, sources(top, "")), "javascript": lint.lint_javascript,
         "docs": check_docs, "subjects": lambda top: subjects.check(top, sources(top, "")),
         "size": kernel_size.check, "changed": check_changed}


def write(top):
    subprocess.run(["clang-format", "-i", "--style=file", *sources(top, ".c", ".h")], cwd=top, check=True)
    os.makedirs(os.path.dirname(os.path.join(top, GOLDEN)), exist_ok=True)
    with open(os.path.join(top, GOLDEN), "w") as stream:
        stream.write(current_abi(top))
    for page, text in reference.outdated(Path(top)).items():
        page.write_text(text)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--top", default=os.path.dirname(os.path.dirname(TOOLS)))
    parser.add_argument("--write", action="store_true")
    parser.add_argument("parts", nargs="*", metavar="PART")
    options = parser.parse_args()
    llvm_tools.put_first_in_path()
    unknown = set(options.parts) - set(PARTS)
    if unknown:
        parser.error(f"no part {', '.join(sorted(unknown))}; there are {', '.join(PARTS)}")
    if options.write:
        write(options.top)
        return
    failed = 0
    for part in options.parts or [name for name in PARTS if name != "changed"]:
        faults = PARTS[part](options.top)
        print("\n".join(faults + [f"check {part}: {'failed' if faults else 'ok'}"]), flush=True)
        failed += bool(faults)
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
