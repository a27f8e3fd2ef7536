"""Outside test suites as Linux programs, on Shoal and on Linux in the same QEMU.

Results are kept in build/conformance, so a run continues where the last one stopped:

    PYTHONPATH=tools:tests/system/support python3 tests/conformance/suites.py SUITE [UNIT...] [--again failed]
"""
import argparse
import contextlib
import json
import time
from pathlib import Path

import posix_suite
from images import SHELL, debian_image
from shoalbench import image_guest
from shoalcluster import paths

GUEST = Path(__file__).with_name("guest")
RESULTS = Path(paths.build_folder(), "conformance")
STRESSORS = """
    access chdir chmod chown copy-file dentry dir dirdeep dirmany dup fcntl fifo filename flock fstat full getdent hdd link lockf
    mknod null open pipe pipeherd readahead rename seek sendfile splice symlink sync-file touch urandom utime zero
    bigheap brk malloc madvise memfd mincore mlock mmap mmapfixed mmapmany mprotect mremap msync shm shm-sysv stack vm
    daemon env exit-group fork get getrandom kill nice resources rlimit session spawn vfork wait zombie
    affinity futex mq mutex pthread sem switch yield
    sigabrt sigchld sigfd sigfpe sigio signal signest sigpending sigpipe sigq sigrt sigsegv sigsuspend sigtrap
    alarm clock itimer nanosleep sleep timer timerfd vdso
    epoll eventfd poll pty netdev sock sockfd sockmany sockpair udp""".split()
CPYTHON_MODULES = [f"test_{name}" for name in """os posix subprocess signal threading socket selectors mmap fcntl time shutil
    asyncio multiprocessing_fork multiprocessing_forkserver multiprocessing_spawn""".split()]
WHOLE = (0, 1)
# Many cases compute for a fixed time, so a slow guest finishes sooner. An instruction takes 2 ** shift nanoseconds.
SHIFTS = {"posix": 5, "stress": 5, "cpython": 3}
SUITES = tuple(SHIFTS)
SILENCE_S = 40  # of the host's CPU time for one case, after which the machine is restarted


def image_of(suite):
    if suite == "posix":
        return debian_image((*SHELL, "python3"), posix_suite.build, posix_suite.PATCHES)
    return debian_image((*SHELL, "python3", "libpython3.11-testsuite", "stress-ng"))


def units_of(suite):
    return posix_suite.functions() if suite == "posix" else STRESSORS if suite == "stress" else CPYTHON_MODULES


def unit_of(case):
    return case.replace("/", ".").split(".")[0]


class Results:
    """Of one suite on one system: {case: [outcome, detail]}, and the units that are complete."""

    def __init__(self, suite, system, part=WHOLE):
        self.suite, self.system, self.part, self.image = suite, system, part, image_of(suite)
        self.file = RESULTS / f"{suite}-{part[0] + 1}of{part[1]}-{system}-{self.image.stem}.json"
        RESULTS.mkdir(exist_ok=True)
        self.cases, self.complete = json.loads(self.file.read_text()) if self.file.exists() else ({}, [])
        self.running = None

    def save(self):
        self.file.with_suffix(".new").write_text(json.dumps([self.cases, self.complete], indent=0))
        self.file.with_suffix(".new").replace(self.file)

    def of_units(self, units):
        return {case for case in self.cases if unit_of(case) in units}

    def passed(self, units):
        return {case for case in self.of_units(units) if self.cases[case][0] == "pass"}

    def crashed(self, units):
        """{module: detail} of CPython's modules that have failed outside their cases."""
        if self.suite != "cpython":
            return {}
        return {unit: self.cases[unit][1] for unit in units if unit in self.cases and self.cases[unit][0] == "fail"}

    def forget(self, cases):
        self.cases = {case: result for case, result in self.cases.items() if case not in cases}
        self.complete = sorted(set(self.complete) - set(map(unit_of, cases)))

    def boot(self, units, left_out):
        """Runs until the units are complete or the machine fails. Then the case that was running has failed."""
        plan = self.file.with_suffix(".plan")
        plan.write_text(json.dumps({"suite": self.suite, "units": units, "part": self.part, "done": [*self.cases, *left_out]}))
        command = f"python3 {image_guest.FILES}/run_cases.py {image_guest.FILES}/{plan.name}"
        lines = image_guest.console_lines(self.system, self.image, [plan, *GUEST.glob("*.py")], command, SHIFTS[self.suite],
                                          SILENCE_S)
        start = time.monotonic()
        with contextlib.closing(lines), self.file.with_suffix(".log").open("a", buffering=1) as log:
            for line in lines:
                print(f"{time.monotonic() - start:7.1f} {line}", file=log)
                with contextlib.suppress(json.JSONDecodeError):
                    self.note(*json.loads(line.partition("@")[2]))
        if self.running:
            self.note("end", self.running, "fail", f"the machine stopped, or took more than {SILENCE_S} s of the host's CPU time")

    def note(self, event, name, *result):
        self.running = name if event == "begin" else None
        if event == "end":
            self.cases[name] = list(result)
        elif event == "unit":
            self.complete.append(name)
            self.save()

    def run(self, units, left_out=()):
        while missing := [unit for unit in units if unit not in self.complete]:
            before = len(self.cases) + len(self.complete)
            try:
                self.boot(missing, left_out)
            finally:
                self.save()
            if len(self.cases) + len(self.complete) == before:
                raise RuntimeError(f"no test ran on {self.system}; see {self.file.with_suffix('.log')}")


class Comparison:
    """Of the cases that pass on Linux. Those that it has left out, because they pass on Shoal, count as passing there."""

    def __init__(self, shoal, linux, units):
        self.shoal, self.linux, self.units = shoal, linux, units
        on_linux = linux.passed(units) | (shoal.passed(units) - set(linux.cases))
        self.total = len(on_linux)
        self.crashed = shoal.crashed(units)
        self.failed, self.flaky = {}, {}  # {case: detail}
        for case in sorted(on_linux - shoal.passed(units)):
            outcome, detail = shoal.cases.get(case, ["fail", "not run"])
            (self.flaky if outcome == "flaky" else self.failed)[case] = detail
        self.passed = self.total - len(self.failed) - len(self.flaky)

    def retry(self, cases):
        """Runs failed cases once more on Shoal. One that passes now is flaky, and keeps the detail of its failure."""
        self.shoal.forget(cases)
        self.shoal.run(self.units)
        for case in self.shoal.passed(self.units) & set(cases):
            self.shoal.cases[case] = ["flaky", self.failed[case]]
        self.shoal.save()
        return Comparison(self.shoal, self.linux, self.units)

    def __str__(self):
        return (f"{self.passed} of {self.total} cases pass on Shoal, {len(self.flaky)} are flaky, "
                f"and {len(self.failed)} pass only on Linux")


def compare(suite, units=(), again=None, whole=False, part=WHOLE):
    """Linux goes through every unit, so it finds the cases that Shoal has never reached.

    It runs a case once for an image. Unless `whole`, it leaves out those that pass on Shoal.
    `again`: "all", or "failed" for the cases that pass only on Linux or are flaky.
    `part`: (index, count) selects a share of CPython's cases, by a hash of their names. Each part has its own results.
    """
    units = units or units_of(suite)
    shoal, linux = Results(suite, "Shoal", part), Results(suite, "Linux", part)
    if again == "all":
        shoal.forget({*shoal.of_units(units), *units})
    elif again == "failed":
        shoal.forget({*(linux.passed(units) - shoal.passed(units)), *shoal.crashed(units)})
    shoal.run(units)
    linux.forget(linux.crashed(units))
    linux.complete = []
    linux.run(units, left_out=() if whole else shoal.passed(units))
    if crashed := linux.crashed(units):
        raise RuntimeError(f"Linux has not listed all cases: {crashed}")
    return Comparison(shoal, linux, units)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suite", choices=SUITES)
    parser.add_argument("units", nargs="*", metavar="UNIT", help="a function, a stressor or a test module")
    parser.add_argument("--again", choices=("all", "failed"), help="forget these results of Shoal first")
    parser.add_argument("--whole", action="store_true", help="Linux also runs the cases that pass on Shoal")
    options = parser.parse_args()
    result = compare(options.suite, options.units, options.again, options.whole)
    for case, detail in (result.failed | result.crashed).items():
        print(f"{case}: {detail.strip()}")
    for case, detail in result.flaky.items():
        print(f"{case}: flaky: {detail.strip()}")
    print(result)


if __name__ == "__main__":
    main()
