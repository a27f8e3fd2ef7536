"""The calls on processes, ids, signals, memory, time and IPC return what they return on the host's Linux."""
import pytest

from probes import probed


@pytest.fixture(scope="module")
def probes():
    with probed("test_process_calls", "processes", mem=256, smp="2") as running:
        yield running


@pytest.mark.parametrize("kind", ["linux", "sdk"])
def test_calls_do_as_on_linux(probes, kind):
    probes.compare(kind)
