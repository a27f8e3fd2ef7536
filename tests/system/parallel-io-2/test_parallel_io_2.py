"""HDF5's larger programs and more of PnetCDF's give the same results on /data as on the Linux host."""
from pathlib import Path

import pytest

from io_cases import CASES
from io_comparison import account_on_two_nodes, assert_same_as_on_linux

SUBJECT = Path(__file__).parent.name


@pytest.fixture(scope="module")
def alice(tmp_path_factory):
    with account_on_two_nodes("test_parallel_io_2", tmp_path_factory.mktemp("alice")) as visitor:
        yield visitor


@pytest.mark.parametrize("case", CASES[SUBJECT], ids=lambda case: f"{case.suite}-{case.name}")
def test_same_as_on_linux(alice, case, tmp_path, logs):
    assert_same_as_on_linux(alice, SUBJECT, case, tmp_path, logs)
