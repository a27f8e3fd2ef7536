"""The committed figures, from which the manual's tables are generated and the guards follow."""
import json
import tomllib
from pathlib import Path
from typing import Any, NamedTuple

from .kind import Kind
from .row import Row

FILE = "tools/shoalbench/figures.toml"
HEADER = """# A run with RECORD=1 replaces its parts here, and `make format` generates the manual's tables from them.
# Only the parts named `by-hand` are edited, and parts that no longer exist are deleted.
# To change a goal, edit the part's code and record it again.
"""


class Record(NamedTuple):
    """The result of one part."""
    origin: str
    rows: list[Row]
    load: float | None = None  # of the host when the part began
    host: str = ""  # the emulator and the processor
    workload: str = ""  # the options that differed from their defaults and change the work


def parse_row(fields: dict[str, Any]) -> Row:
    row = Row(value=fields.pop("value", None), **fields)
    return row._replace(kind=Kind(row.kind))


def load(path: Path) -> dict[str, Record]:
    """By SUITE/PART. A file that does not exist has no parts."""
    parts = tomllib.loads(path.read_text()) if path.exists() else {}
    return {name: Record(**part | {"rows": list(map(parse_row, part["rows"]))}) for name, part in parts.items()}


def read(top: Path) -> dict[str, Record]:
    """Fails without the committed file, since every run would then pass."""
    return load((top / FILE).resolve(strict=True))


def literal(value: str | float) -> str:
    return json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value)


def section(name: str, record: Record) -> str:
    lines = ["", f"[{literal(name)}]", f"origin = {literal(record.origin)}"]
    if record.load is not None:
        lines.append(f"load = {record.load:.1f}")
    lines += [f"{key} = {literal(text)}" for key, text in (("host", record.host), ("workload", record.workload)) if text]
    lines.append("rows = [")
    for row in record.rows:
        fields = [f"{key} = {literal(value)}" for key, value in row._asdict().items() if value != Row._field_defaults.get(key)]
        lines.append(f"  {{{', '.join(fields)}}},")
    return "\n".join([*lines, "]\n"])


def store(path: Path, records: dict[str, Record], header: str = "") -> None:
    """An interruption leaves the file whole."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f"{path.name}.new")
    draft.write_text(header + "".join(section(*item) for item in records.items()))
    draft.replace(path)


def update(top: Path, name: str, record: Record) -> None:
    """Replaces or adds one part."""
    store(top / FILE, read(top) | {name: record}, HEADER)
