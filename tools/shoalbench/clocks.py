"""Starts three nodes whose hardware clocks are years apart, and checks that they come to agree."""
import json
import sys
import tempfile
import time
from collections.abc import Iterator

from shoalcluster.client import Cluster

from . import harness
from .kind import Kind
from .row import Row

AGREEMENT_MS, WATCH_S = 10.0, 20.0
DATES = {"1": "2009-01-01", "3": "2040-01-01"}


def spread_ms(cluster: Cluster) -> float:
    """The widest difference between two nodes that node 1's readings allow."""
    rows = json.loads(cluster.exec(1, "clock --json").text)
    if len(rows) < 3:
        return float("inf")
    return float(max(a["ahead_ns"] + a["uncertainty_ns"] - b["ahead_ns"] + b["uncertainty_ns"]
                     for a in rows for b in rows if a is not b)) / 1e6


def agreement() -> Iterator[Row]:
    settings = {node: {"extra": ["-rtc", f"base={date}T00:00:00"]} for node, date in DATES.items()}
    with tempfile.TemporaryDirectory(prefix="shoal-b") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, nodes=3, accel="tcg", node_settings=settings)
        try:
            cluster.wait_quorum([1, 2, 3])
            began = time.monotonic()
            cluster.wait_until(lambda: spread_ms(cluster) < AGREEMENT_MS, "the clocks agree", 60, 0.1)
            agreed, spreads = time.monotonic(), []
            while time.monotonic() < agreed + WATCH_S:
                spreads.append(spread_ms(cluster))
                time.sleep(1)
        finally:
            cluster.down()
    yield Row("From the quorum until the clocks agree, s", agreed - began, kind=Kind.TIME, slack=1)
    yield Row(f"Their widest difference in the next {WATCH_S:.0f} s, with the measuring error, ms", max(spreads),
              "less than", AGREEMENT_MS, kind=Kind.CHECK)


if __name__ == "__main__":
    sys.exit(harness.run("clocks", {"agreement": agreement}))
