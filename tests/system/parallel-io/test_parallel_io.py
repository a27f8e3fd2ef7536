"""The I/O tests of ROMIO, HDF5 and PnetCDF give the same results on /data, with ranks on two nodes, as on the Linux host."""
import subprocess
from pathlib import Path

import pytest

from access_clients import Visitor, ok
from io_cases import CASES
from io_comparison import SRUN, account_on_two_nodes, assert_same_as_on_linux

SUBJECT = Path(__file__).parent.name


@pytest.fixture(scope="module")
def alice(tmp_path_factory):
    with account_on_two_nodes("test_parallel_io", tmp_path_factory.mktemp("alice")) as visitor:
        yield visitor


@pytest.mark.parametrize("case", CASES[SUBJECT], ids=lambda case: f"{case.suite}-{case.name}")
def test_same_as_on_linux(alice, case, tmp_path, logs):
    assert_same_as_on_linux(alice, SUBJECT, case, tmp_path, logs)


@pytest.mark.parametrize("order", ["synced", "unsynced"])
def test_a_rank_reads_what_another_node_has_written(alice: Visitor, order: str, tmp_path: Path) -> None:
    """After MPI's sync, barrier, sync, and after the barrier alone."""
    subprocess.run(["gcc", "-O2", Path(__file__).parents[1] / "mpi/mpi_world.c", "-o", tmp_path / "world"], check=True)
    ok(alice.copy(tmp_path / "world", "world"))
    assert ok(alice(f"{SRUN} -n2 ./world {order}")) == "2 ranks, 1 here, sum 1\n"
