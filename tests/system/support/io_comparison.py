"""Runs a case of the I/O tests on the Linux host, and on /data with ranks on two nodes, and compares the results."""
import contextlib
import functools
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import io_programs
from access_clients import Visitor, ok, run
from clusters import booted
from images import SHELL, add_image, debian_image
from io_cases import CASES, Case
from limits import HANG_S
from mpi_images import link_alternatives

MPICH = "mpiexec.mpich"
OPEN_MPI = "mpiexec.openmpi --allow-run-as-root --oversubscribe"
SRUN = "srun --overcommit --nodes=2"
TRANSPORTS = "OMPI_MCA_pml=ob1 OMPI_MCA_btl=self,vader,tcp"  # Open MPI starts sooner if it tries no others
FILES = "find . -type f -printf '%p %s\\n' -size -32M -exec sha256sum {} \\;"
VERDICTS = r"status \d+|(?i:passed|fail|error|successful)"


class Suite(NamedTuple):
    package: str
    launcher: str  # on Linux
    is_exact: bool  # HDF5 has times in its files, and its ranks mix their lines


SUITES = {"romio": Suite("mpich", MPICH, True), "hdf5": Suite("hdf5", MPICH, False), "swmr": Suite("hdf5", MPICH, False),
          "pnetcdf": Suite("pnetcdf", OPEN_MPI, True)}


@functools.cache
def programs_of(subject: str, package: str) -> Path:
    cases = [case for case in CASES[subject] if SUITES[case.suite].package == package]
    return io_programs.compiled(subject, package, (name for case in cases for name in case.programs))


@contextlib.contextmanager
def account_on_two_nodes(name: str, folder: Path) -> Iterator[Visitor]:
    """`name` is the test file's stem. `folder` takes the account's key."""
    image = debian_image((*SHELL, "libhdf5-mpich-103-1", "mpich", "openmpi-bin", "libpnetcdf0d"), link_alternatives)
    with booted(name, 2, mem=1024, direct=True, disk_size=4 << 30) as cluster:
        add_image(cluster, "io", image)
        ok(cluster.ssh(1, "image default --all io"))
        visitor = Visitor(cluster, folder)
        ok(cluster.ssh(1, "access add-key alice --role account", visitor.public))
        ok(visitor("mkdir bin"))
        ok(visitor.copy(Path(__file__).with_name("swmr.sh"), "bin/"))
        yield visitor


def script_of(case: Case, launcher: str) -> str:
    files = FILES if SUITES[case.suite].is_exact else ""
    preload = f'LD_PRELOAD="$LD_PRELOAD $(type -P {io_programs.SLEEP_LIBRARY})"'
    limit_s = 0.8 * case.slowness * HANG_S
    return (f'become_ranks() {{ {preload} {TRANSPORTS} exec timeout -k 5 {limit_s} {launcher} -n "$@"; }}; '
            'ranks() (become_ranks "$@"); '
            f'(set -e; {case.script}) 2>&1 </dev/null; echo "status $?"; {files}')


def on_linux(case: Case, programs: Path, folder: Path) -> str:
    environment = {"PATH": f"{programs}:{Path(__file__).parent}:{os.defpath}", "HOME": str(folder),
                   "LD_LIBRARY_PATH": str(io_programs.LIBRARIES), "UCX_TLS": "self,posix"}
    return ok(run("bash", "-c", script_of(case, SUITES[case.suite].launcher), cwd=folder, env=environment))


def on_shoal(case: Case, programs: Path, alice: Visitor) -> str:
    archive = subprocess.check_output(["tar", "-c", "-C", programs, *io_programs.PRELOADS, *set(case.programs)])
    command = f"set -e; tar -x -C bin; PATH=~/bin:$PATH; cd $(mktemp -d -p .); set +e; {script_of(case, SRUN)}"
    return ok(run(*alice.ssh, command, stdin=archive, timeout=case.slowness * HANG_S))


def results(case: Case, output: str) -> list[str]:
    return sorted(output.splitlines() if SUITES[case.suite].is_exact else re.findall(VERDICTS, output))


def assert_same_as_on_linux(alice: Visitor, subject: str, case: Case, folder: Path, logs: Path) -> None:
    programs = programs_of(subject, SUITES[case.suite].package)
    linux = on_linux(case, programs, folder)
    (logs / "linux.txt").write_text(linux)
    assert "status 0" in linux.splitlines(), linux
    shoal = on_shoal(case, programs, alice)
    (logs / "shoal.txt").write_text(shoal)
    assert results(case, shoal) == results(case, linux), shoal
