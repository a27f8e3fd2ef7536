"""Debian's iperf3 between a guest and a Linux guest, on a path with delay and loss."""
import re
from pathlib import Path

from .. import linux_image
from .machines import Machines
from .wire import RECEIVER, SENDER, Wire

ROUND_TRIP_S, LOSS = 0.02, 0.001
IPERF = "/bin/ld-linux-x86-64.so.2 --library-path /bin /bin/iperf3"
MEASURE = f"sleep 3&&{IPERF} -c10.0.0.2 -fm -i0 -O3 -t20"
# size-tcp waits until the other machine has booted.
SERVER = f"size-tcp serve 1 0 && {IPERF} -s -i 0"
CLIENT = f"size-tcp send 1 0 10.0.0.2&&{MEASURE}&&{MEASURE} -R"  # Linux passes at most 32 words to init


def files() -> list[Path]:
    tree = linux_image.unpack("iperf3", ["iperf3", "libiperf0", "libsctp1"])
    program = linux_image.program(tree, "iperf3")
    return [program, *map(Path, linux_image.libraries_of(tree, program))]


def mbit_s(machines: Machines, system: str) -> list[float]:
    """The rates at which the system sends and receives."""
    with (Wire(ROUND_TRIP_S, loss=LOSS) as wire,
          machines.guest("Linux", SERVER, node=2, cable=wire.plugs[RECEIVER], counted=False),
          machines.guest(system, CLIENT, cable=wire.plugs[SENDER], counted=False) as client):
        output = client.output()
    if len(rates := re.findall(r"([\d.]+) Mbits/sec +receiver", output)) != 2:
        raise RuntimeError(f"iperf3 gave no rates:\n{output[-1500:]}")
    return [float(rate) for rate in rates]
