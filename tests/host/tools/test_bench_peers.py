"""`make bench-peers` gives no figure for a run that measured nothing."""
import json
from types import SimpleNamespace

import pytest

from shoalbench import peers


def side_printing(**row):
    def run(*_):
        return json.dumps(row)
    return SimpleNamespace(leader=lambda: 1, pids=list, run=run, run_across_power_cut=run)


@pytest.mark.parametrize("longest_us, figure", [(0, None), (40_000, None), (900_000, 900_000)])
def test_a_gap_before_the_power_cut_is_no_failover(longest_us, figure):
    assert peers.measure_failover(side_printing(longest_us=longest_us)) == figure


@pytest.mark.parametrize("row", [{"count": 0, "p50_us": 7}, {"count": 7, "p50_us": 0}])
def test_a_load_that_measured_nothing_is_an_error(row):
    with pytest.raises(RuntimeError, match="nothing was measured"):
        peers.measure_once(side_printing(**row), peers.KEY_MEASURES[0], 1, 1)


@pytest.mark.parametrize("sides, cells", [
    (([1000], [3000], [5000]), "| 1,000 | 3,000 | 3.0 | 5,000 |"),
    (([1000], [3000], [None]), "| 1,000 | 3,000 | 3.0 | not measured |"),
    (([1000, None, 1000], [3000], [5000]), "| not measured | 3,000 | – | 5,000 |")])
def test_a_median_needs_every_round(sides, cells):
    assert peers.table(*({peers.FAILOVER: rounds} for rounds in sides)).endswith(cells + "\n")
