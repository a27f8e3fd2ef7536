"""The tables of docs/reference/performance.md and the README. tools/check/reference.py puts them in place."""
from pathlib import Path

from . import figures
from .figures import Record
from .row import COLUMNS

MISSED = "**missed**"
ALIGNMENTS = ("---", "---", "--:", "--:", "--:", "---", "---")
HIGHLIGHTS = {
    "peers/all": ["put, 1 client, µs", "put, 32 clients, per s", "get, 32 clients, per s",
                  "etcd on Shoal: put, 32 clients, per s", "etcd on Shoal: get, 32 clients, per s",
                  "Leader power cut to next put, µs", "TCP bulk, Mbit/s", "Pipe to another node, MB/s", "UDP round trip, µs"],
    "linux/mpi": ["MPI ping-pong between two nodes, one way, ms"],
    "linux/call": ["`getpid` in a Linux program, instructions"],
}


def markdown(rows: list[list[str]]) -> str:
    """Each row has its part and then COLUMNS. Empty columns are left out."""
    used = [any(column) for column in zip(*rows)]
    return "".join("| " + " | ".join(cell.replace("|", "\\|") for cell, is_used in zip(line, used) if is_used) + " |\n"
                   for line in [["Part", *COLUMNS], list(ALIGNMENTS), *rows])


def label(name: str) -> str:
    return f"`{name.partition('/')[2]}`"


def origins(records: dict[str, Record]) -> str:
    """One sentence for each origin."""
    text = ""
    for origin in dict.fromkeys(record.origin for record in records.values()):
        parts = {name: record for name, record in records.items() if record.origin == origin}
        subject = "These figures" if parts == records else f"The figures of {', '.join(map(label, parts))}"
        loads = [record.load for record in parts.values() if record.load is not None]
        text += f"{subject} are from {origin}."
        text += f" The host's load was at most {max(loads)} when a part began.\n" if loads else "\n"
    return text


def select(records: dict[str, Record], wanted: tuple[str, ...]) -> dict[str, Record]:
    """Each wanted name is SUITE or SUITE/PART."""
    return {name: record for prefix in wanted for name, record in records.items() if prefix in (name, name.partition("/")[0])}


def table(top: Path, *wanted: str) -> str:
    records = select(figures.read(top), wanted)
    if not records:
        return "No figures have been recorded.\n"
    rows = [[label(name) if index == 0 and len(records) > 1 else "", *row.cells(row.recorded_guard(), MISSED)]
            for name, record in records.items() for index, row in enumerate(record.rows)]
    return f"{markdown(rows)}\n{origins(records)}"


def highlights(top: Path) -> str:
    recorded = {(part, row.name): row for part, record in figures.read(top).items() for row in record.rows}
    wanted = [(part, name) for part, names in HIGHLIGHTS.items() for name in names]
    if absent := [key for key in wanted if key not in recorded]:
        raise LookupError(f"{figures.FILE} lacks {absent}; update HIGHLIGHTS in {__file__}")
    return markdown([["", *recorded[key].cells("", MISSED)] for key in wanted])
