"""Reads tools/build/sources.toml, and tells which of Debian's versions belong to a series."""
import platform
import re
import subprocess
import tomllib
from dataclasses import dataclass
from pathlib import Path

from . import FetchError

PATH = Path("tools/build/sources.toml")


@dataclass(frozen=True)
class Series:
    suite: str
    upstream: str = ""  # empty: any version of the suite
    least: str = "0"
    lacks: str = ""  # compared with the first choice

    def has(self, version: str) -> bool:
        version = without_epoch(version)
        is_in_series = not self.upstream or re.match(re.escape(self.upstream) + r"($|\D)", version)
        return bool(is_in_series) and "~bpo" not in version and compare_versions(version, self.least) >= 0


@dataclass(frozen=True)
class Entry:
    name: str
    package: str
    choices: list[Series]
    licence: str = "NOASSERTION"
    purpose: str = "image"


def without_epoch(version: str) -> str:
    return version.split(":", 1)[-1]


def compare_versions(first: str, second: str) -> int:
    if first == second:
        return 0
    return 1 if subprocess.run(["dpkg", "--compare-versions", first, "gt", second], check=False).returncode == 0 else -1


def host_suite() -> str:
    return platform.freedesktop_os_release().get("VERSION_CODENAME", "")


def entry_of(name: str, row: dict[str, str]) -> Entry:
    suite, upstream = row["series"].split()
    choices = [Series(suite, upstream, row.get("least", "0"))]
    if "otherwise" in row:
        suite, upstream = row["otherwise"].split()
        choices.append(Series(suite, upstream, lacks=row["it_lacks"]))
    return Entry(name, row.get("package", name), choices, row["licence"], row.get("for", "image"))


def read() -> dict[str, Entry]:
    try:
        return {name: entry_of(name, row) for name, row in sorted(tomllib.loads(PATH.read_text()).items())}
    except KeyError as error:
        raise FetchError(f"{PATH}: an entry lacks {error}") from error
    except ValueError as error:
        raise FetchError(f"{PATH}: {error}") from error
