"""What `make bench` counts as a fail-over, and how the manual shows a figure."""
import pytest

from shoalbench import failover, manual
from shoalbench.row import Row

TIMERS = failover.Timers("20/200")


def test_only_a_lost_leader_counts():
    assert failover.counts(TIMERS, 180, 170, 3, 4)
    assert not failover.counts(TIMERS, 179, 170, 3, 4)  # a hiccup
    assert not failover.counts(TIMERS, 500, 2, 3, 4)  # one that was over when the power was cut
    assert not failover.counts(TIMERS, 500, 490, 3, 3)  # a slow disk: nobody was elected
    assert not failover.counts(TIMERS, None, 500, 3, 4)


def test_cuts_that_missed_are_made_again_and_not_for_ever():
    gaps = iter([None, 200, None, 300])
    assert failover.collect(2, lambda _: next(gaps), "test", TIMERS) == [200, 300]
    with pytest.raises(RuntimeError, match="0 of 6"):
        failover.collect(2, lambda _: None, "test", TIMERS)


@pytest.mark.parametrize("row, cells", [
    (Row("Put, µs", 965_983, "ratio at most", 1, 3_959_908), ["Put, ms", "966", "3,960", "0.244", "", "ratio at most 1"]),
    (Row("Pause, µs", 2_000_400, target=2e6), ["Pause, s", "2", "", "", "", "at most 2, **missed**"]),
    (Row("Start, instructions", 32_252_001), ["Start, instructions", "32.3 million", "", "", "", ""]),
    (Row("Put, µs", None), ["Put, µs", "–", "", "", "", ""])])
def test_a_summary_has_three_digits_and_a_fitting_unit(row: Row, cells: list[str]) -> None:
    assert manual.summary_cells(row) == cells
