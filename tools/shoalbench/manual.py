"""The tables of RESULTS.md, docs/reference/performance.md and the README. tools/check/reference.py puts them in place."""
import math
from pathlib import Path

from . import figures, highlights
from .figures import Record
from .row import COLUMNS, Row, number

MISSED = "**missed**"
ALIGNMENTS = ("---", "---", "--:", "--:", "--:", "---", "---")
LARGER_UNITS = {"µs": "ms", "ms": "s"}  # each is a thousand times the other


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
        text += f"{subject} are from {origin}.\n"
    return text


def select(records: dict[str, Record], wanted: tuple[str, ...]) -> dict[str, Record]:
    """Each wanted name is SUITE or SUITE/PART."""
    return {name: record for prefix in wanted for name, record in records.items() if prefix in (name, name.partition("/")[0])}


def other_hosts(top: Path) -> str:
    return "\n".join(f"`{name.partition(figures.ON)[0]}`, from {record.origin}:\n\n" +
                     markdown([["", *row.cells("", MISSED)] for row in record.rows])
                     for name, record in figures.read_other_hosts(top).items())


def table(top: Path, *wanted: str) -> str:
    records = select(figures.read(top), wanted)
    if not records:
        return "No figures have been recorded.\n"
    rows = [[label(name) if index == 0 and len(records) > 1 else "", *row.cells(row.recorded_guard(), MISSED)]
            for name, record in records.items() for index, row in enumerate(record.rows)]
    return f"{markdown(rows)}\n{origins(records)}"


def in_fitting_unit(row: Row) -> Row:
    """Gives a time in the largest unit in which Shoal's result is at least 1."""
    measure, _, unit = row.name.rpartition(", ")
    if unit not in LARGER_UNITS or row.value is None or row.value < 1000:
        return row
    target = row.target if row.target is None or row.relation.startswith("ratio ") else row.target / 1000
    return in_fitting_unit(row._replace(name=f"{measure}, {LARGER_UNITS[unit]}", value=row.value / 1000, target=target,
                                        linux=None if row.linux is None else row.linux / 1000))


def three_digits(value: float | None) -> str:
    if value is None:
        return ""
    rounded = float(f"{value:.3g}")
    return f"{number(rounded / 1e6)} million" if 1e6 <= rounded < math.inf else number(rounded)


def summary_cells(row: Row) -> list[str]:
    """One for each of COLUMNS. The goal is judged by the exact figure."""
    shown = in_fitting_unit(row)
    return [shown.name, three_digits(shown.value) or "–", three_digits(shown.linux), three_digits(shown.ratio()), "",
            shown.verdict(MISSED)]


def selection(top: Path, name: str) -> str:
    return markdown([["", *summary_cells(row)] for row in highlights.rows(figures.read_worst(top), name)])


def goals(top: Path) -> str:
    judged = [row for record in figures.read_worst(top).values() for row in record.rows
              if row.target is not None and row.bounded() is not None]
    return f"The recorded figures have {len(judged)} goals, and miss {sum(row.missed() for row in judged)} of them.\n"
