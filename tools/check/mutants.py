#!/usr/bin/python3
"""Plant each bug of a folder of patches into a copy of the sources, and see whether the simulator finds it.

A mutant is a patch; its first line says what is wrong with it. It is found when the simulator says of some seed among the first
SEEDS what was violated: an invariant, a history, or that the cluster must go on. A patch that does not fit or build, a
simulator that crashes or is ended, and weather that was too quiet find nothing. Prints a table (which seed, what was said) and
ends in `N passed, N failed`: passed are the ones found.
"""
import argparse
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

NOT_LIVE, NOT_CORRECT, BROKEN = 128, 129, 127  # exit statuses, docs/internals/simulator.md
CPU_LIMIT = ["prlimit", "--cpu=600"]  # seconds for each process, so that a mutant that spins does not stop the whole run
COPIED = ["abi", "lib", "tests/sim", "tests/host/include", "tests/host/link", "tools/linear", "user/servers/logstore",
          "user/servers/fs"]


def prepare(top, place, patch):
    """A copy of what the simulator is built from, with the patch in it. False: the patch does not fit any more. What fits only
    roughly may land in another place and be another bug."""
    shutil.rmtree(place, ignore_errors=True)
    for name in COPIED:
        source, target = top / name, place / name
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.is_dir():
            shutil.copytree(source, target, dirs_exist_ok=True)
        else:
            shutil.copy(source, target)
    (place / "build").mkdir(exist_ok=True)
    (place / "build/third_party").symlink_to(top / "build/third_party")
    return subprocess.run(["patch", "-s", "-p1", "--fuzz=0", "-i", str(patch)], cwd=place,
                          capture_output=True, check=False).returncode == 0


def build(top, place, patch, flags, sources, objects, compiler, libraries=()):
    """Compiles what the patch changes, and takes the rest as the simulator has it (all anew where a header changes). False: the
    compiler refuses it."""
    changed = set(re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M))
    if not all(name.endswith(".c") for name in changed):
        changed = set(sources)
    parts = [name if name in changed else str(top / objects / name[:-2]) + ".o" for name in sources]
    return subprocess.run([compiler, *flags, "-w", *parts, *libraries, "-o", "simulate"], cwd=place, check=False).returncode == 0


def is_violation(status, said):
    """Of 127 only the assertions of what is simulated: those of the simulator's own sources, and signals, are its crashes."""
    if status == BROKEN:
        return ": invariant broken: " in said and not said.startswith("tests/")
    return status in (NOT_LIVE, NOT_CORRECT)


def own_arguments(patch: pathlib.Path) -> list[str]:
    """A line `Arguments: ...` in a patch tells the simulator where to search for that mutant."""
    line = re.search(r"^Arguments: (.*)$", patch.read_text(), re.M)
    return shlex.split(line[1]) if line else []


def hunt(place, seeds, jobs=None, more=()):
    """-> (first seed that violates something or None, what was said)"""
    side_by_side = ["--jobs", jobs] if jobs else []
    result = subprocess.run([*CPU_LIMIT, "./simulate", "--seeds", str(seeds), "--stop", "--no-minimum", *side_by_side, *more],
                            cwd=place, capture_output=True, text=True, errors="replace", check=False)
    said = dict(re.findall(r"^seed (\d+) at [\d.]+ s: (.*)$", result.stderr, re.M))
    failed = re.findall(r"^FAILED seed (\d+): .*?\(status (\d+)\)(.*?);", result.stdout, re.M)
    for seed, status, signal in sorted(failed, key=lambda row: int(row[0])):
        if not signal and seed in said and is_violation(int(status), said[seed]):
            return int(seed), said[seed]
    if failed:
        seed, status, signal = failed[0]
        return None, f"seed {seed} crashes (status {status}){signal}: {said.get(seed, 'nothing is said')}"
    if result.returncode:
        return None, f"the simulator fails with status {result.returncode}: {(result.stdout + result.stderr)[-200:]}"
    return None, "no seed fails"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", type=pathlib.Path, required=True)
    parser.add_argument("--seeds", type=int, default=1000)
    parser.add_argument("--jobs", help="seeds that run side by side; one per core by default")
    parser.add_argument("--compiler", default="clang")
    parser.add_argument("--flags", default="", help="of the compiler, in one string")
    parser.add_argument("--sources", required=True, help="files of the simulator, in one string")
    parser.add_argument("--objects", type=pathlib.Path, required=True, help="folder of their object files")
    parser.add_argument("--library", action="append", default=[], help="an archive that it is linked with")
    parser.add_argument("--patches", default="tests/sim/mutants", help="folder of the mutants")
    parser.add_argument("--only", default="", help="parts of mutants' names, separated by spaces")
    parser.add_argument("--keep", type=pathlib.Path, help="folder in which the mutants' simulators are kept")
    parser.add_argument("--copy", action="append", default=[], help="another folder that it is built from")
    parser.add_argument("--arguments", default="", help="of the simulator, in one string; those of a patch follow them")
    arguments = parser.parse_args()
    COPIED.extend(arguments.copy)
    top = pathlib.Path.cwd()
    passed = failed = 0
    for patch in sorted((top / arguments.patches).glob("*.patch")):
        if not any(part in patch.stem for part in arguments.only.split() or [""]):
            continue
        place = top / arguments.out / patch.stem
        seed, said = None, "the patch does not fit the sources"
        if prepare(top, place, patch):
            built = build(top, place, patch, arguments.flags.split(), arguments.sources.split(), arguments.objects,
                          arguments.compiler, [top / name for name in arguments.library])
            more = arguments.arguments.split() + own_arguments(patch)
            seed, said = hunt(place, arguments.seeds, arguments.jobs, more) if built else (None, "it does not build")
            if arguments.keep and built:
                arguments.keep.mkdir(parents=True, exist_ok=True)
                shutil.copy(place / "simulate", arguments.keep / patch.stem)
        found = seed is not None
        passed, failed = passed + found, failed + (not found)
        print(f"{patch.stem:28} {'seed ' + str(seed) if found else 'NOT FOUND':>12}  {said}", flush=True)
        shutil.rmtree(place)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
