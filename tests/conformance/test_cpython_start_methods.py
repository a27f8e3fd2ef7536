"""CPython's tests of multiprocessing with the start methods forkserver and spawn."""
import pytest
import suites
import verdict


@pytest.mark.long
def test_start_methods():
    verdict.check("cpython", suites.START_METHODS, "start-methods")
