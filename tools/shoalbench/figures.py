"""The committed figures, from which the manual's tables are generated."""
import json
import tomllib
from pathlib import Path
from typing import NamedTuple

from .row import Row

FILE = "tools/shoalbench/figures.toml"
HEADER = """# A run with RECORD=1 replaces its parts here, and `make format` generates the manual's tables from them.
# Only the parts named `by-hand` are edited. To change a target, edit the part's code and record it again.
"""


class Record(NamedTuple):
    """The result of one part."""
    origin: str
    rows: list[Row]
    load: float | None = None  # of the host when the part began


def read(top: Path) -> dict[str, Record]:
    """By SUITE/PART."""
    return {name: Record(part["origin"], [Row(value=row.pop("value", None), **row) for row in part["rows"]], part.get("load"))
            for name, part in tomllib.loads((top / FILE).read_text()).items()}


def literal(value: str | float) -> str:
    return json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value)


def section(name: str, record: Record) -> str:
    lines = ["", f"[{literal(name)}]", f"origin = {literal(record.origin)}"]
    if record.load is not None:
        lines.append(f"load = {record.load:.1f}")
    lines.append("rows = [")
    for row in record.rows:
        fields = [f"{key} = {literal(value)}" for key, value in row._asdict().items() if value != Row._field_defaults.get(key)]
        lines.append(f"  {{{', '.join(fields)}}},")
    return "\n".join([*lines, "]\n"])


def update(top: Path, name: str, record: Record) -> None:
    """Replaces or adds one part. An interruption leaves the file whole."""
    records = read(top) | {name: record}
    draft = top / f"{FILE}.new"
    draft.write_text(HEADER + "".join(section(*item) for item in records.items()))
    draft.replace(top / FILE)
