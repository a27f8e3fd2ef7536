#!/usr/bin/python3
"""Runs one kind of tests, or sums up what the kinds left behind.

    testrun.py run [--limit SECONDS] [--deadline TIME] [--budget CPU_SECONDS] [--resume] KIND ENTRY...
    testrun.py time [--deadline TIME] [--budget CPU_SECONDS] KIND COMMAND...
    testrun.py summary KIND...

An entry is one of
    PROGRAM[,ARGUMENT]...   a host program; status 0 is success
    pytest:PATH[,ARGUMENT]...
    init:PATH[,KEY=VALUE]...   boots Shoal with that program of the bundle as its first process
    run:COMMAND[,KEY=VALUE]... boots Shoal and lets the shell run that command
A KEY=VALUE of a booted entry is a line of shoal.conf, or smp=N, or mem=M, or
threads=single (the emulator runs the CPUs by turns: much faster where they fight for locks), or clock=instructions (its
time is how many instructions it ran, so that a busy host changes nothing; one CPU only). A program tells how many checks it made by
a line "N passed, N failed" (cmocka's and test/check.h's own lines are understood too); without one it counts as one test. Output goes to
build/test/KIND/NAME.log; what a python test prints after "figure: " is shown also when it passed. Limits only detect hangs.

Entries begin in their order, as the host's budget allows (host_budget.py). --limit is for each of them, and --deadline, in
seconds since 1970, for all. --resume continues the last run of this KIND, if that failed or was interrupted. Tests that
passed with another $TEST_SOURCE run again last. `time` makes a command, such as the build, a line of the summary.
"""
import argparse
import concurrent.futures
import math
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import host_budget
import outcomes
import process_tree
import report
import supervise
from outcomes import RESULTS, SOURCE, Outcome
from supervise import Ending

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SUM_LINE = re.compile(r"\b(\d+) passed, (\d+) failed\b")
CMOCKA_LINE = re.compile(r"^\[  (PASSED|FAILED)  \] (\d+) test\(s\)", re.M)
RUN_LINE = re.compile(r"^run \w+$", re.M)
CLUSTER_CPUS = 3 * host_budget.GUEST_CPUS
ENTRY_MIB = 1024  # claimed until an entry uses more
# To find a use after return, ASan takes stack frames in turn from pools. Small pools are faster, but miss late uses.
ASAN_OPTIONS = "detect_leaks=1:abort_on_error=0:max_uar_stack_size_log=16"


def count_checks(text):
    """(passed, failed) as the test's own output tells it, or None."""
    sums = SUM_LINE.findall(text)
    if sums:
        return sum(int(p) for p, _ in sums), sum(int(f) for _, f in sums)
    groups = CMOCKA_LINE.findall(text)
    if groups:
        return (sum(int(n) for kind, n in groups if kind == "PASSED"),
                sum(int(n) for kind, n in groups if kind == "FAILED"))
    return None


def judge(name, log, status, why):
    """Turns exit status and output into an outcome: neither alone is believed when it tells of a failure."""
    with open(log, errors="replace") as stream:
        text = stream.read()
    if status == 0 and text.startswith("skipped: "):
        return Outcome(name, log, skipped=1, why=text.removeprefix("skipped: ").strip())
    passed, failed = count_checks(text) or (max(1, len(RUN_LINE.findall(text))) if status == 0 else 0, 0)
    if status != 0 and failed == 0:
        failed = 1
        why = why or f"exit status {status}"
    return Outcome(name, log, passed, failed, why, outcomes.last_seed(text))


def take_signals():
    """What was ignored when this program began still is, yet by a function: tests would inherit the other, and some send signals."""
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        ignored = signal.getsignal(number) == signal.SIG_IGN
        signal.signal(number, (lambda *_: None) if ignored else signal.SIG_DFL)


def run_logged(command: list[str], log: str, cpus: float, options: argparse.Namespace) -> Ending:
    Path(log).write_text("")
    environment = dict(os.environ, ASAN_OPTIONS=ASAN_OPTIONS, UBSAN_OPTIONS="print_stacktrace=1")
    ending = supervise.run(supervise.Request(command, log, cpus, ENTRY_MIB, options.limit, options.deadline), environment)
    return ending._replace(why=f"killed by signal {-ending.status}") if ending.status < 0 else ending


def run_pytest(words: list[str], name: str, log: str, options: argparse.Namespace) -> tuple[Ending, list[Outcome]]:
    results = Path(log).with_suffix(".results")
    command = [sys.executable, str(Path(__file__).with_name("run_pytest.py")), str(results), log, *words]
    ending = run_logged(command, log, CLUSTER_CPUS if words[0].startswith("tests/system/") else 1, options)
    why = ending.why or f"pytest ended with status {ending.status}"
    tests = outcomes.load(results)
    for test in tests:
        if test.failed and not test.why:
            test.why, test.consoles = f"{why}; later tests of its file did not run", outcomes.consoles(test.name)
    if not report.has_failed(tests) and (ending.status not in (0, 5) or not tests):
        tests.append(Outcome(name, log, failed=1, why=why))
    return ending, tests


def boot_command(kind, words):
    """The QEMU command of a booted entry, and the lines of its shoal.conf."""
    machine = {"smp": "1", "mem": "256", "cpu": "max", "threads": "multi", "clock": "host"}
    lines = [f"{'init' if kind == 'init' else 'run'} = {words[0]}", "panic = exit", "disk = none"]
    for word in words[1:]:
        key, _, value = word.partition("=")
        if key in machine:
            machine[key] = value
        else:
            lines.append(f"{key} = {value}")
    build = os.environ.get("BUILD", "build")
    command = ["qemu-system-x86_64", "-machine", "q35", "-cpu", machine["cpu"], "-accel",
               f"tcg,thread={machine['threads']}", "-m", machine["mem"],
               "-smp", machine["smp"], "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
               "-device", "isa-debug-exit,iobase=0xf4,iosize=4", "-kernel", f"{build}/kernel.elf",
               "-initrd", f"{build}/testing/shoal.img"]
    if machine["clock"] == "instructions":
        command[command.index("-accel") + 1] = "tcg"
        command[command.index("-cpu") + 1] += ",x2apic=off"  # under -icount, QEMU 10 aborts when the x2APIC's timer is read
        command += ["-icount", "shift=0,sleep=off"]
    return command, lines


def run_booted(kind, words, log, options):
    command, lines = boot_command(kind, words)
    config, seed = log + ".conf", log + ".seed"
    with open(config, "w") as stream:
        stream.write("\n".join(lines) + "\n")
    with open(seed, "wb") as stream:
        stream.write(os.urandom(64))
    command += ["-fw_cfg", f"name=opt/shoal/conf,file={config}", "-fw_cfg", f"name=opt/shoal/seed,file={seed}"]
    cpus = int(command[command.index("-smp") + 1]) if "tcg,thread=multi" in command else 1
    ending = run_logged(command, log, cpus, options)
    if ending.why:
        return ending
    with open(log, errors="replace") as stream:
        told = count_checks(stream.read())
    # A machine that resets or panics quietly must not pass: only a sum from inside counts.
    if told is None:
        return ending._replace(status=1, why=f"the guest ended (QEMU status {ending.status}) without telling a sum")
    return ending._replace(status=0) if ending.status == 1 else ending


def run_entry(entry, folder, options):
    kind, colon, rest = entry.partition(":")
    if not colon or kind not in ("pytest", "init", "run"):
        kind, rest = "program", entry
    words = rest.split(",")
    program = words[1] if words[0].endswith(".sh") and len(words) > 1 else words[0]  # a script is about what it runs
    name = re.sub(r"[^A-Za-z0-9_.-]+", "_", os.path.relpath(program, TOP) if kind == "program" else entry)
    if kind == "program" and program == words[0]:  # entries of one program may run at the same time
        name = "_".join([name, *(re.sub(r"[^A-Za-z0-9.]+", "_", os.path.basename(word)).strip("_") for word in words[1:])])[:200]
    log = os.path.join(folder, name + ".log")
    passed = Path(log).with_suffix(".passed")
    if tests := outcomes.load(passed):
        report.print_entry(name, tests, "earlier")
        return tests
    if kind == "pytest":
        ending, tests = run_pytest(words, name, log, options)
    else:
        ending = run_logged(words, log, 1, options) if kind == "program" else run_booted(kind, words, log, options)
        tests = [judge(name, log, ending.status, ending.why)]
        tests[0].seconds, tests[0].cpu_s = ending.seconds, ending.cpu_s
    if not any(test.failed or test.skipped for test in tests):
        outcomes.save(passed, tests)
    report.print_entry(name, tests, f"{ending.seconds:.1f} s, {ending.cpu_s:.1f} s CPU")
    return tests


def run_entries(folder: Path, options: argparse.Namespace) -> list[Outcome]:
    with concurrent.futures.ThreadPoolExecutor(math.ceil(host_budget.capacity().cpus / CLUSTER_CPUS)) as pool:
        entries = pool.map(lambda entry: run_entry(entry, folder, options), dict.fromkeys(options.entries))
        return [test for entry in entries for test in entry]


def forget_other_sources(folder: Path) -> None:
    for path in folder.glob("*.passed"):
        if not all(test.source == SOURCE for test in outcomes.load(path)):
            path.unlink()
    for path in folder.glob("*.results"):
        outcomes.save(path, [test for test in outcomes.load(path) if test.source == SOURCE])


def run_kind(options: argparse.Namespace) -> list[Outcome]:
    folder = RESULTS / options.kind
    folder.mkdir(exist_ok=True)
    unfinished = folder / "unfinished"
    if options.resume and unfinished.exists():
        print(f"{options.kind} tests, continued (AGAIN=1 starts over)", flush=True)
    else:
        print(f"{options.kind} tests", flush=True)
        for path in [*folder.glob("*.passed"), *folder.glob("*.results")]:
            path.unlink()
        unfinished.touch()
    tests = run_entries(folder, options)
    if not report.has_failed(tests) and any(test.source != SOURCE for test in tests):
        print("The remaining tests passed. Now running those that passed before the source changed.", flush=True)
        forget_other_sources(folder)
        tests = run_entries(folder, options)
    if not report.has_failed(tests):
        unfinished.unlink(missing_ok=True)
    return tests


def run_command(options: argparse.Namespace) -> list[Outcome]:
    """It keeps the terminal and make's job server."""
    process_tree.adopt_orphans()
    try:
        subprocess.run(options.words, close_fds=False, check=True, timeout=options.deadline - time.time())
    except subprocess.SubprocessError as error:
        process_tree.end_all()
        return [Outcome(options.kind, "the output above", failed=1, why=str(error))]
    return []


def run_part(options: argparse.Namespace) -> int:
    RESULTS.mkdir(parents=True, exist_ok=True)
    report.path_of(options.kind).unlink(missing_ok=True)
    started = time.monotonic()
    tests = run_kind(options) if options.command == "run" else run_command(options)
    part = report.Part(options.kind, time.monotonic() - started, process_tree.usage().cpu_s, options.budget, tests)
    report.save(part)
    if options.command == "run":
        report.print_part(part)
    return int(report.has_failed(tests) and not options.keep_going)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    run, timed = commands.add_parser("run"), commands.add_parser("time")
    for command in (run, timed):
        command.add_argument("kind")
        command.add_argument("--deadline", type=float, default=math.inf)
        command.add_argument("--budget", type=float, default=0)
        command.add_argument("--keep-going", action="store_true", help="status 0 after a failure: `summary` reports it")
    timed.add_argument("words", nargs=argparse.REMAINDER)
    run.add_argument("--resume", action="store_true")
    run.add_argument("--limit", type=float, default=900)
    run.add_argument("entries", nargs="*")
    total = commands.add_parser("summary")
    total.add_argument("kinds", nargs="+")
    options = parser.parse_args()
    os.chdir(TOP)
    take_signals()
    sys.exit(report.print_summary(options.kinds) if options.command == "summary" else run_part(options))


if __name__ == "__main__":
    main()
