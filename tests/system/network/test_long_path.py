"""TCP between two machines whose cable has a long round trip."""
from shoalbench.size.machines import Machines
from shoalbench.size.parts import LONG_PATH_S, stream
from shoalbench.size.wire import Wire


def test_tcp_window_grows():
    with Machines() as machines:
        stream(machines, "Shoal", wire := Wire(LONG_PATH_S), 4)
    assert wire.stream.most_in_flight >= 512 << 10
