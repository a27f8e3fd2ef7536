"""Learns which revisions Debian has, from the mirrors in the host's package sources.

1. A suite has three *pockets*: itself, its updates and its security fixes. No other counts, so a backport is never taken.
2. apt fetches a pocket's list and checks its signature, in a folder of its own and without root.
3. A list serves for a day. After that it serves only while no mirror answers, and it is then *stale*.
   A mirror whose list is older than the known one counts as not answering.
4. Without a fresh list of both the suite and its security fixes, a newer revision may exist. The caller gets that as a doubt."""
import contextlib
import datetime
import email.utils
import functools
import hashlib
import json
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from . import THIRD_PARTY, files, table

LISTS = THIRD_PARTY / "lists"
FRESH_S = 86400
RETRY_S = 300  # a build fetches many packages, and would wait for a dead mirror for each
STALE_RETRY_S = 3600  # the same if a stale list can serve
IMPATIENT = {"Acquire::Retries": "0", "Acquire::http::Timeout": "15", "Acquire::https::Timeout": "15"}  # also for that case
SECURITY, UPDATES = "-security", "-updates"


@dataclass(frozen=True)
class Mirror:
    url: str
    options: str  # as between the brackets of a line in sources.list


@dataclass(frozen=True)
class Revision:
    package: str
    version: str
    files: list[files.File]


@dataclass
class Listing:
    checked_s: float
    rows: bytes  # each line after the first has a package, a tab, and the version and files as JSON


def origin_of(rows: bytes) -> tuple[str, int]:
    """The mirror, and the time at which Debian published the list."""
    url, _, published_s = rows[:rows.index(b"\n")].decode().partition("\t")
    return url, int(published_s or 0)


def configured_entries() -> Iterator[tuple[Mirror, list[str], list[str]]]:
    """Each mirror of the host with its suites and components, from both formats of apt."""
    folder = Path(subprocess.check_output(["apt-config", "shell", "X", "Dir::Etc/d"], text=True).split("'")[1])
    for path in [*folder.glob("sources.list"), *sorted(folder.glob("sources.list.d/*.list"))]:
        for options, url, suite, rest in re.findall(r"^\s*deb\s+(?:\[(.*?)\]\s+)?(\S+)\s+(\S+)([^#\n]*)", path.read_text(), re.M):
            yield Mirror(url, options), [suite], rest.split()
    for path in sorted(folder.glob("sources.list.d/*.sources")):
        for stanza in re.split(r"\n\s*\n", path.read_text()):
            fields = {key.lower(): value.split() for key, value in re.findall(r"^([\w-]+):(.*)", stanza, re.M)}
            options = [f"{key}={fields[key][0]}" for key in ("signed-by", "trusted") if len(fields.get(key, [])) == 1]
            for url in fields.get("uris", []) if fields.get("enabled") != ["no"] else []:
                yield Mirror(url, " ".join(options)), fields.get("suites", []), fields.get("components", [])


def mirrors_of(pocket: str) -> list[Mirror]:
    """A mirror that has this pocket of the host's suite also has that of every other suite."""
    names = {suite + pocket for suite in (table.host_suite(), "oldstable", "stable", "testing")}
    return list(dict.fromkeys(mirror for mirror, suites, components in configured_entries()
                              if names & set(suites) and "main" in components))


def row_of(stanza: str) -> str:
    fields = dict(re.findall(r"^(Package|Version|Directory|Filename|SHA256): (.*)", stanza, re.M))
    if "Filename" in fields:
        listed = [(fields["Filename"], fields["SHA256"])]
    else:
        sums = re.search(r"^Checksums-Sha256: *\n((?: .*\n?)*)", stanza, re.M)
        lines = [line.split() for line in sums[1].splitlines()] if sums else []
        listed = [(f"{fields['Directory']}/{name}", sha256) for sha256, _, name in lines]
    return f"{fields['Package']}\t{json.dumps([fields['Version'], listed])}\n"


def ask(mirror: Mirror, kind: str, suite: str, is_impatient: bool) -> bytes | None:
    """The first line has the origin. None: the mirror does not answer, or it is somebody's archive that uses Debian's names."""
    with tempfile.TemporaryDirectory(dir=LISTS) as name:
        work = Path(name).resolve()
        (work / "lists/partial").mkdir(parents=True)
        options = f"[{mirror.options}] " if mirror.options else ""
        (work / "sources.list").write_text(f"{kind} {options}{mirror.url} {suite} main\n")
        settings = {"Dir::Etc::sourcelist": work / "sources.list", "Dir::Etc::sourceparts": "-",
                    "Dir::State::Lists": work / "lists", "Dir::State::status": "/dev/null",
                    "Dir::Cache::pkgcache": "", "Dir::Cache::srcpkgcache": "",
                    "APT::Sandbox::User": "", "Acquire::Languages": "none", "APT::Architectures": "amd64"}
        if is_impatient:
            settings.update(IMPATIENT)
        command = ["apt-get", "-q", *(f"-o{key}={value}" for key, value in settings.items()), "update", "--error-on=any"]
        result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        (LISTS / f"{kind}-{suite}.log").write_text(result.stdout)
        lists = [*work.glob("lists/*_Sources*"), *work.glob("lists/*-amd64_Packages*")]
        release = "".join(path.read_text() for path in work.glob("lists/*Release"))
        if result.returncode or not re.search(r"^Origin: Debian$", release, re.M):
            return None
        text = subprocess.check_output([files.APT_HELPER, "cat-file", *lists]).decode(errors="replace") if lists else ""
    date = re.search(r"^Date: (.*)", release, re.M)
    published_s = int(email.utils.parsedate_to_datetime(date[1]).timestamp()) if date else 0
    origin = f"{mirror.url.rstrip('/')}\t{published_s}\n"
    return (origin + "".join(row_of(stanza) for stanza in text.split("\n\n") if stanza.strip())).encode()


def load(path: Path) -> Listing | None:
    with contextlib.suppress(OSError, ValueError):
        head, rows = path.read_bytes().split(b"\n", 1)
        checked_s, sha256 = head.decode().split()
        if hashlib.sha256(rows).hexdigest() == sha256:
            files.note_use(path)
            return Listing(float(checked_s), rows)
    return None


def is_fresh(listing: Listing | None) -> bool:
    return listing is not None and 0 <= time.time() - listing.checked_s < FRESH_S


def listing_of(kind: str, suite: str, pocket: str, asked_since_s: float) -> tuple[Listing | None, bool]:
    """The newest list that can be had, and whether it is fresh. A list or a failure from before `asked_since_s` is not enough."""
    mirrors = mirrors_of(pocket)
    name = f"list-{kind}-{suite}{pocket}-{hashlib.sha256(repr(mirrors).encode()).hexdigest()[:16]}"
    own, failure = LISTS / name, LISTS / f"{name}.failed"
    known = max(filter(None, map(load, (own, files.cache_folder() / name))), key=lambda listing: listing.checked_s, default=None)
    if known and is_fresh(known) and known.checked_s >= asked_since_s:
        return known, True
    can_do_without = known is not None and not asked_since_s
    retry_s = STALE_RETRY_S if can_do_without else RETRY_S
    if failure.exists() and failure.stat().st_mtime >= max(asked_since_s, time.time() - retry_s):
        return known, False
    LISTS.mkdir(parents=True, exist_ok=True)
    least_s = origin_of(known.rows)[1] if known else 0
    answers = (ask(mirror, kind, suite + pocket, can_do_without) for mirror in mirrors)
    rows = next((answer for answer in answers if answer and origin_of(answer)[1] >= least_s), None)
    if rows is None:
        failure.touch()
        os.utime(failure, (time.time(),) * 2)  # the file system's clock can lag behind this one
        return known, False
    listing = Listing(time.time(), rows)
    own.write_bytes(f"{listing.checked_s} {hashlib.sha256(rows).hexdigest()}\n".encode() + rows)
    files.keep_in_cache(own, name)
    return listing, True


def revisions_in(listing: Listing, package: str) -> Iterator[Revision]:
    url, _ = origin_of(listing.rows)
    for row in re.findall(b"\n" + re.escape(package.encode()) + b"\t(.*)", listing.rows):
        version, listed = json.loads(row)
        yield Revision(package, version, [files.File(Path(path).name, sha256, f"{url}/{path}") for path, sha256 in listed])


def doubt_about(suite: str, pocket: str, listing: Listing | None) -> str:
    if not mirrors_of(pocket):
        return f"the host's package sources name no mirror for {suite}{pocket}, so security fixes are unknown"
    if listing is None:
        return f"no mirror answers for {suite}{pocket}, so security fixes are unknown"
    day = datetime.datetime.fromtimestamp(listing.checked_s, datetime.UTC).date()
    return f"no mirror answers for {suite}{pocket}, so security fixes since {day} are unknown"


def newest_first(revisions: list[Revision]) -> list[Revision]:
    rank = functools.cmp_to_key(table.compare_versions)
    return sorted(revisions, key=lambda revision: rank(revision.version), reverse=True)


def source_revisions(suite: str, package: str, asked_since_s: float) -> tuple[list[Revision], list[str]]:
    """The revisions, newest first, and the doubts of rule 4. Two pockets can list one revision, and only one may serve it."""
    revisions: list[Revision] = []
    doubts = []
    for pocket in "", UPDATES, SECURITY:
        listing, is_current = listing_of("deb-src", suite, pocket, asked_since_s)
        if listing:
            revisions += revisions_in(listing, package)
        if not is_current and pocket != UPDATES:
            doubts.append(doubt_about(suite, pocket, listing))
    return newest_first(revisions), doubts


def binary_revisions(suite: str, package: str) -> list[Revision]:
    """Only tests and checks run such programs. The suite's own versions fit each other."""
    listing, _ = listing_of("deb", suite, "", 0)
    return newest_first(list(revisions_in(listing, package))) if listing else []
