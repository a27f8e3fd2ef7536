"""An account runs Debian's valgrind. The expected reports are those of Linux."""
import re
import subprocess
from pathlib import Path

import pytest

from access_clients import Visitor, ok
from clusters import booted
from images import SHELL, add_image, debian_image

SOURCE = Path(__file__).with_name("examined.c")
PACKAGES = (*SHELL, "strace", "libasan8", "valgrind", "gdb")  # the debugging guide's image
CORRECT = "depth 500\ncounted 1\nrecovered\ninterrupted by 14\nmapped 48\nfrom a child\nstatus 0\n"
ERRORS = {"overflow": "Invalid write of size 4", "undefined": "depends on uninitialised value",
          "freed": "inside a block of size 16 free'd", "leak": "24 bytes in 1 blocks are definitely lost",
          "crash": "Access not within mapped region at address 0x8"}


@pytest.fixture(scope="module")
def alice(tmp_path_factory):
    folder = tmp_path_factory.mktemp("alice")
    subprocess.run(["gcc", "-g", "-pthread", SOURCE, "-o", folder / "examined"], check=True)
    with booted("test_valgrind", 1, smp="2", mem=768, direct=True) as cluster:
        add_image(cluster, "debug", debian_image(PACKAGES))
        person = Visitor(cluster, folder)
        ok(cluster.ssh(1, "access add-key alice --role account", person.public))
        ok(person.copy(folder / "examined", "examined"))
        yield person


def valgrind(person, options, case):
    return ok(person(f"image run debug valgrind -q --read-inline-info=no --error-exitcode=9 {options} ./examined {case} 2>&1; "
                     "echo status $?"))


def reports(text, message, error):
    """The message is followed by the line of the error, in the same report."""
    line = next(n for n, source in enumerate(SOURCE.read_text().splitlines(), 1) if f"/* {error} */" in source)
    return any(message in report and f"(examined.c:{line})" in report for report in re.split(r"(?m)^==\d+== $", text))


def test_memcheck_reports_nothing_for_a_correct_program(alice):
    assert valgrind(alice, "--leak-check=full", "correct") == CORRECT


def test_memcheck_reports_each_error_with_its_line(alice):
    text = valgrind(alice, "--leak-check=full", "errors")
    assert all(reports(text, message, error) for error, message in ERRORS.items()) and text.endswith("status 139\n"), text


def test_helgrind_reports_a_race(alice):
    text = valgrind(alice, "--tool=helgrind", "race")
    assert reports(text, "Possible data race", "race") and text.endswith("status 9\n"), text


def test_callgrind_counts_calls_in_each_rank_of_a_job(alice):
    tool = "valgrind -q --tool=callgrind --compress-strings=no --callgrind-out-file=counts.%q{SLURM_PROCID}"
    ok(alice(f"image run debug /shoal/bin/sbatch -W -n2 --mem 256M --wrap 'srun {tool} ./examined correct'"))
    for rank in 0, 1:
        calls = re.findall(r"^cfn=descend.*\ncalls=(\d+)", ok(alice(f"cat counts.{rank}")), re.M)
        assert sum(map(int, calls)) == 501
