"""How `make bench-size` finds the busiest lock, and what its wire sees."""
import struct

from shoalbench.size import counter, wire


def test_the_busiest_lock_limits_the_cores():
    cost = counter.cost_of({"all": 1000, "switches": 30, "shared": [[100, 90, 2], [250, 30, 10]], "profile": []}, 10)
    assert (cost.instructions, cost.cores(), cost.busiest()) == (100, 4, counter.SHARED[1])
    assert (cost.longest(), cost.longest_held()) == (90, counter.SHARED[0])
    assert cost.switches == 3


def test_ports_and_copies_have_their_price():
    lock, server = [330, 330, 2, 0, 3, 960], [600, 600, 1, 1, 0, 0]
    cost = counter.cost_of({"all": 1000, "switches": 0, "shared": [lock, server], "profile": []}, 1)
    assert cost.busiest() == counter.SHARED[1]
    assert (round(cost.serial_ns()), cost.exclusive_acquisitions()) == (100 + 3000 + 96, 2)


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
