"""The manual's rows among the details that tools/bench.py keeps in build/bench.json. Other suites cover its remaining parts."""
from collections.abc import Iterator
from typing import Any

from .kind import Kind
from .row import Row


def rows(part: str, details: list[dict[str, Any]]) -> Iterator[Row]:
    for line in details:
        match part, line:
            case "tables", {"op": "put", "clients": 1, "on": "leader"}:
                yield Row("Frames for a put by one client", line["frames_each"], kind=Kind.TRAFFIC)
                yield Row("Log writes for that put", line["writes_each"], kind=Kind.TRAFFIC)
            case "remote", {"op": "remote-null", "where": "on another node"}:
                yield Row("Smallest remote call, ms", line["p50_us"] / 1000, kind=Kind.TIME)
                yield Row("Frames for that call", line["frames_each"], kind=Kind.TRAFFIC)
            case "boot", {"to": "quorum"}:
                yield Row(f"Power-on to quorum with {line['door'].upper()}, s", line["median_s"], kind=Kind.TIME)
            case "failover", {"timers": timers}:
                yield Row(f"Leader power cut to the next put with timers of {timers} ms, median ms", line["median_ms"],
                          kind=Kind.STEADY)
                yield Row("The longest of those, ms", line["max_ms"], kind=Kind.TIME)
            case "steady", {"timers": timers}:
                yield Row(f"Elections in {line['minutes']:g} min on a busy host with timers of {timers} ms", line["elections"],
                          kind=Kind.TRAFFIC, slack=2)
            case "idle", {"node": "all"}:
                yield Row("Host CPU time of three idle nodes, % of a core", line["percent_of_one_core"], kind=Kind.TIME)
            case "core", {"instructions_each": instructions} if line["batch"] >= 16:
                yield Row("Raft's instructions per entry and node: {nodes} nodes, {batch} entries of {bytes} bytes in a batch"
                          .format(**line), instructions)
