"""A few rows of the hardware matrix. `make test-machines` runs all."""
import pytest
from shoalmachines import matrix


@pytest.mark.parametrize("machine", matrix.QUICK, ids=str)
def test_drivers_survive_kills_and_a_power_cut(start, machine):
    matrix.check(start(**machine.settings()), machine)
