"""What `make bench` counts as a fail-over."""
import pytest

from shoalbench import failover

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
