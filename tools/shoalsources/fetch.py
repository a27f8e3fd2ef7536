"""Unpacks a source package of Debian, with its patches applied, into build/third_party/NAME/src.

1. In a tree from a release's bundle, the bundle's revision is the only one. Otherwise tools/build/sources.toml names a series.
2. The newest revision of the series is wanted. A mirror can list a revision that it does not serve whole. An older one is then
   used, or at last an upstream archive alone.
3. After any other error, which may pass, only a source that an earlier build has unpacked is used.
4. Whenever the result may lack a fix, the terminal and the package's record say why.

Several builds may run this at once."""
import argparse
import dataclasses
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from . import THIRD_PARTY, FetchError, files, mirrors, record, table, unpack
from .record import Record

CACHE_SCRIPT = Path(__file__).resolve().parents[1] / "build/cache.sh"


def candidates_of(entry: table.Entry, series: table.Series, asked_since_s: float) -> Iterator[Record]:
    listed, doubts = mirrors.source_revisions(series.suite, entry.package, asked_since_s)
    revisions = [revision for revision in listed if series.has(revision.version)]
    if series.lacks:
        doubts.append(f"the series {entry.choices[0].upstream} is not available; {series.upstream} lacks {series.lacks}")
    for revision in revisions:
        newest = revisions[0].version
        older = [] if revision.version == newest else [f"{newest} is not available; {revision.version} may lack security fixes"]
        yield Record(entry.name, entry.package, revision.version, revision.files, doubts + older)
    for revision in revisions:
        for archive in (file for file in revision.files if re.search(r"\.orig\.tar\.(gz|xz|bz2)$", file.name)):
            lack = f"Debian's patches for {revision.version} are not available, and are left out"
            yield Record(entry.name, entry.package, revision.version, [archive], [*doubts, lack])


def candidates(entry: table.Entry, asked_since_s: float) -> Iterator[Record]:
    """In the order of rule 2."""
    if bundle := record.bundle():
        if bundled := [record.from_json(fields) for fields in bundle["sources"] if fields["name"] == entry.name]:
            yield from bundled
            return
    for series in entry.choices:
        yield from candidates_of(entry, series, asked_since_s)


def install(source: Record, may_unpack: bool) -> subprocess.CompletedProcess[str]:
    """Leaves the folder alone if it was made from the same files. A failure leaves it empty."""
    folder = THIRD_PARTY / source.name
    key = f"{source.identity()} {files.sha256_of(Path(unpack.__file__))}"
    command = [str(CACHE_SCRIPT), str(folder), key, "--", "/usr/bin/python3", "-m", unpack.__name__]
    plan = json.dumps(dataclasses.asdict(source)) if may_unpack else ""
    result = subprocess.run(command, env={**os.environ, "SHOAL_SOURCE": plan},
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    (THIRD_PARTY / f"{source.name}.log").write_text(result.stdout)
    return result


def why_absent(entry: table.Entry) -> str:
    series = entry.choices[0]
    listed, doubts = mirrors.source_revisions(series.suite, entry.package, 0)
    if doubts:
        return f"{doubts[0].partition(',')[0]}, and the cache does not have it; apt's output is in {mirrors.LISTS}"
    if not listed:
        return f"the suite {series.suite} has no source package {entry.package}"
    return (f"{table.PATH} asks for {entry.package} {series.upstream}, but the suite {series.suite} has only "
            f"{', '.join(dict.fromkeys(revision.version for revision in listed))}")


def fetch_source(entry: table.Entry, asked_since_s: float = 0) -> Record:
    failure, may_unpack = "", True
    for source in candidates(entry, asked_since_s):
        result = install(source, may_unpack)
        if result.returncode == 0:
            record.save(source)
            stamp = THIRD_PARTY / entry.name / "src.stamp"
            if not stamp.exists():
                stamp.touch()
            for lack in source.lacking:
                print(f"fetch: WARNING: {entry.name}: {lack}", file=sys.stderr)
            return source
        if may_unpack:
            failure = "\n".join(result.stdout.splitlines()[-20:])
        if result.returncode not in (unpack.STATUS_NOT_SERVED, unpack.STATUS_NOT_OBTAINED):
            break
        may_unpack = may_unpack and result.returncode == unpack.STATUS_NOT_SERVED
    raise FetchError(f"{entry.name} could not be fetched: {failure or why_absent(entry)}")


def fetch_for_release(with_linux: bool, accepts_lacks: bool) -> None:
    """Asks the mirrors now, however fresh their lists are."""
    entries, began_s = table.read(), time.time()
    if bundle := record.bundle():
        if absent := set(record.of_release(with_linux)) - {fields["name"] for fields in bundle["sources"]}:
            raise FetchError(f"this bundle has no source of {', '.join(sorted(absent))}. "
                             "If its release has no drivers of Linux, rebuild it with LINUX=0")
    lacking = [name for name in record.of_release(with_linux) if fetch_source(entries[name], began_s).lacking]
    if lacking and not accepts_lacks and not record.bundle():
        raise FetchError(f"a release would lack fixes, or might, in {', '.join(lacking)}. "
                         "Try again, or add UNFIXED=1 to accept that")


def fetch_binaries(name: str, suite: str, packages: list[str]) -> None:
    folder = THIRD_PARTY / name
    if (folder / "root").exists():
        return
    print(f"fetch: {name} ({' '.join(packages)} of {suite})", flush=True)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for package in packages:
        revisions = mirrors.binary_revisions(suite, package)
        if not revisions:
            raise FetchError(f"no mirror lists {package} in the suite {suite}; apt's output is in {mirrors.LISTS}")
        archive = files.obtain(revisions[0].files[0], folder)
        if subprocess.run(["dpkg-deb", "--extract", archive, folder / "partial"], check=False).returncode:
            raise FetchError(f"{archive.name} could not be unpacked")
        archive.unlink()
    (folder / "partial").rename(folder / "root")


def act(options: argparse.Namespace) -> None:
    if options.versions:
        print(*(source.title() for name in record.of_release(with_linux=False) if (source := record.fetched(name))), sep="\n")
    elif options.release:
        fetch_for_release(options.linux, options.unfixed)
    elif options.packages:
        fetch_binaries(options.name, options.suite, options.packages)
    elif entry := table.read().get(options.name):
        if not record.fetched(entry.name):
            print(f"fetch: {entry.name} (source package {entry.package})", flush=True)
        fetch_source(entry)
    elif not options.for_tests:
        raise FetchError(f"{table.PATH} has no entry for {options.name}")
    elif not record.fetched(options.name):
        fetch_source(table.Entry(options.name, options.name, [table.Series(table.host_suite())]))


def main() -> int:
    parser = argparse.ArgumentParser(prog="fetch.sh", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("name", nargs="?")
    parser.add_argument("suite", nargs="?")
    parser.add_argument("packages", nargs="*", help="binary packages of that suite, which go into build/third_party/NAME/root")
    parser.add_argument("--for-tests", action="store_true", help="take a package without an entry from the host's suite")
    parser.add_argument("--release", action="store_true", help="bring all packages of an image up to date")
    parser.add_argument("--versions", action="store_true", help="print the revisions of an image's packages that are here")
    parser.add_argument("--linux", action="store_true", help="that image has Linux's drivers")
    parser.add_argument("--unfixed", action="store_true", help="that image may lack fixes")
    options = parser.parse_args()
    if bool(options.name) + options.release + options.versions != 1 or bool(options.suite) != bool(options.packages):
        parser.error("expected NAME, NAME SUITE PACKAGE..., --release or --versions")
    THIRD_PARTY.mkdir(parents=True, exist_ok=True)
    with (THIRD_PARTY / "fetch.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            act(options)
        except (FetchError, OSError) as error:
            print(f"fetch: {error}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
