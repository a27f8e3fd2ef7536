"""How `make bench-size` judges its figures, and what its wire sees."""
import struct

import pytest

from shoalbench.size import counter, report, wire


@pytest.mark.parametrize("value, relation, target, verdict", [
    (5, "at most", 5, "ok"), (1, "at most", 0, "MISSED"), (63, "at least", 64, "MISSED"), (5, "less than", 5, "MISSED"),
    (5, "less than", None, "not judged without Linux")])
def test_verdicts(value, relation, target, verdict, capsys):
    report.show_rows([report.Row("row", value, relation, target)])
    assert capsys.readouterr().out.endswith(verdict + "\n")


def test_the_busiest_lock_limits_the_cores():
    cost = counter.cost_of({"all": 1000, "shared": [[100, 90, 2], [250, 30, 10]], "profile": []}, 10)
    assert (cost.instructions, cost.cores(), cost.busiest()) == (100, 4, counter.SHARED[1])
    assert (cost.longest(), cost.longest_held()) == (90, counter.SHARED[0])


def segment(sequence=0, acknowledged=0, payload=0, flags=0):
    ip = struct.pack(">BxH5xB10x", 0x45, 40 + payload, wire.TCP)
    return bytes(12) + wire.IPV4 + ip + struct.pack(">4xIIBB6x", sequence % 2 ** 32, acknowledged % 2 ** 32, 5 << 4, flags)


def test_recovery_lasts_until_the_last_hole_is_acknowledged():
    first = 2 ** 32 - 150  # the sequence numbers wrap
    stream = wire.Stream(lost={2, 4})
    assert stream.passes(segment(first - 1, flags=wire.SYN), 0)
    assert [stream.passes(segment(first + 100 * i, payload=100), 1 + i) for i in range(5)] == [True, False, True, False, True]
    assert stream.passes(segment(first + 100, payload=100), 6)
    for now_s, position in ((7, 100), (8, 300), (9, 500), (10, 500)):
        stream.answered(segment(acknowledged=first + position), now_s)
    assert (stream.recovery_s, stream.most_in_flight) == (7, 500)
