"""make bench-bonds: how long a bond's connections stand still after a fault, and what a node without a bond pays."""
import argparse
import concurrent.futures
import functools
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from bond_rack import LACP, LINKS, VIRTIO, BondRack, Host, bond_rack, echo
from shoalcluster import paths

from . import harness
from .kind import Kind
from .row import Row
from .size.machines import Machines
from .size.parts import two_machines
from .size.wire import Wire

ROUNDS = 3
ROUND_TRIP_S = 0.004  # so that each answer finds the machine asleep
LOGS = Path(paths.build_folder(), "bench-bonds")
BEFORE_BONDS = 18_739  # the same measure, on the last image without bonds


def pause_s(flows: list[Any], fault: Callable[[], None]) -> float:
    """From before the fault, until each connection has echoed a line that was sent after it."""
    began = time.monotonic()
    fault()
    with concurrent.futures.ThreadPoolExecutor(len(flows)) as pool:
        list(pool.map(lambda flow: echo([flow], 1), flows))
    return time.monotonic() - began


def longest_pause_s(mode: str, fault: Callable[[Any, int, int], None], returned: str) -> float:
    LOGS.mkdir(exist_ok=True)
    pauses = []
    with bond_rack(LOGS) as rack:
        if mode == "lacp":
            rack.ports[1] = LACP
        rack.boot(1, (VIRTIO, VIRTIO), f"bond={mode}", "address=192.0.2.71/26")
        node = Host(rack, "192.0.2.71")
        node.await_link(1, 1, returned)
        flows = node.open_flows(len(LINKS) if mode == "lacp" else 1)
        for link in LINKS * ROUNDS:
            pauses.append(pause_s(flows, functools.partial(fault, rack, 1, link)))
            rack.plug(1, link)
            node.await_link(1, link, returned)
            if mode == "lacp":
                rack.await_members(1)
            echo(flows)
    return max(pauses)


def failover() -> Iterator[Row]:
    cases = (("a link of an LACP bond is pulled", "lacp", BondRack.pull, "active", 1.5),
             ("the active link of a backup bond is pulled", "backup", BondRack.pull, "standby", 1.5),
             ("an LACP partner falls silent", "lacp", BondRack.silence, "active", 4))
    for name, mode, fault, returned, goal in cases:
        yield Row(f"Longest pause of TCP when {name}, s", longest_pause_s(mode, fault, returned), "at most", goal,
                  kind=Kind.STEADY, slack=0.5)


def packet() -> Iterator[Row]:
    with Machines() as machines:
        batches = two_machines(machines, "Shoal", Wire(ROUND_TRIP_S), "batches", "batches")
    instructions = statistics.quantiles((cost.instructions for cost in batches.values()), n=10)[0]
    yield Row("Instructions to send a packet and to receive its answer, without a bond", instructions, "at most",
              1.01 * BEFORE_BONDS)


if __name__ == "__main__":
    PARTS = {"failover": failover, "packet": packet}
    sys.exit(harness.run("bonds", PARTS, harness.parse_with_parts(argparse.ArgumentParser(description=__doc__), PARTS).parts))
