"""`make bench-peers` gives no figure for a run that measured nothing."""
import json
from types import SimpleNamespace

import pytest

from shoalbench import highlights, peers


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
        peers.measure_once(side_printing(**row), peers.KEY_LOADS[0], 1, 1)


@pytest.mark.parametrize("sides, figures", [
    (([1000], [4000], [5000]), (1000, 4000, 0.25, 5000)),
    (([1000], [4000], [None]), (1000, 4000, 0.25, None)),
    (([1000, None, 1000], [4000], [5000]), (None, 4000, None, 5000))])
def test_a_median_needs_every_round(sides, figures):
    own, hosted = peers.rows(*({peers.FAILOVER: rounds} for rounds in sides))
    assert (own.value, own.linux, own.ratio(), hosted.value) == figures


def test_a_run_has_the_rows_that_the_readme_shows():
    results = {load: [1] for load in (*peers.LOADS, peers.FAILOVER)}
    shown = {name for rows in highlights.SELECTIONS.values() for part, name, _ in rows if part == "peers/all"}
    assert shown and {row.name for row in peers.rows(results, results, results)} >= shown
