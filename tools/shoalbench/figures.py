"""The committed figures, from which the manual's tables are generated and the guards follow."""
import functools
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
OTHER_HOSTS = "tools/shoalbench/other_hosts.toml"
OTHER_HEADER = """# When a part is recorded on another kind of host, its earlier times against Linux move here.
# The manual shows the worse ratio. Delete a section that the code has outdated, if that host is no longer available.
"""
ON = " on "  # between a part and its host, in the names of that file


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


def read_other_hosts(top: Path) -> dict[str, Record]:
    """By `SUITE/PART on HOST`."""
    return load(top / OTHER_HOSTS)


def keep_other_host(top: Path, name: str, earlier: Record, host: str) -> None:
    """Each host has only its latest record of a part, in one of the two files."""
    others = read_other_hosts(top)
    others.pop(name + ON + host, None)
    if timed := [row for row in earlier.rows if row.is_timed() and row.ratio()]:
        others[name + ON + earlier.host] = earlier._replace(rows=timed)
    store(top / OTHER_HOSTS, others, OTHER_HEADER)


def update(top: Path, name: str, record: Record) -> None:
    """Replaces or adds one part."""
    records = read(top)
    if name in records and records[name].host != record.host:
        keep_other_host(top, name, records[name], record.host)
    store(top / FILE, records | {name: record}, HEADER)


def worse_of(row: Row, other: Row) -> Row:
    """The goal stays that of `row`."""
    ratio, other_ratio = row.ratio(), other.ratio()
    if other.name == row.name and ratio and other_ratio and row.is_better(ratio, other_ratio):
        return row._replace(value=other.value, linux=other.linux)
    return row


def read_worst(top: Path) -> dict[str, Record]:
    """As `read`, but each time comes from the host on which it compares worst with Linux's."""
    records = read(top)
    for key, other in read_other_hosts(top).items():
        name = key.partition(ON)[0]
        if name in records and records[name].workload == other.workload:
            rows = [functools.reduce(worse_of, other.rows, row) for row in records[name].rows]
            records[name] = records[name]._replace(rows=rows)
    return records
