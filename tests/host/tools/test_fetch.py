"""tools/build/fetch.sh against a Debian mirror on loopback."""
import dataclasses
import functools
import hashlib
import http.server
import io
import json
import os
import pathlib
import shutil
import subprocess
import tarfile
import threading
import time

import pytest
from shoalsources import record, spdx, table

TOP = pathlib.Path(__file__).resolve().parents[3]
SUITE = table.host_suite()
SECURITY, BACKPORTS = f"{SUITE}-security", f"{SUITE}-backports"


def tar_of(files):
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w:xz") as archive:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text.encode()))
    return stream.getvalue()


def sums(files, algorithm="sha256"):
    return "".join(f" {hashlib.new(algorithm, data).hexdigest()} {len(data)} {name}\n" for name, data in files.items())


class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        if any(part in self.path for part in self.server.broken):
            self.send_error(503)
        else:
            super().do_GET()

    def log_message(self, *arguments):
        pass


class World:
    """A mirror, a host that knows only that mirror, and checkouts that share one cache."""

    def __init__(self, folder):
        self.folder, self.root, self.stanzas = folder, folder / "mirror", {}
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=self.root))
        self.server.requests, self.server.broken = [], []
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()
        (folder / "etc/apt.conf.d").mkdir(parents=True)
        (folder / "apt.conf").write_text(f'Dir::Etc "{folder}/etc"; Acquire::Retries "0"; Acquire::http::Proxy "DIRECT";\n')
        self.name_suites(SUITE, SECURITY, BACKPORTS)
        for suite in SUITE, SECURITY, BACKPORTS, "next", "next-security":
            self.stanzas[suite] = ""
            self.publish(suite)
        self.row = f'series = "{SUITE} 1.2"\n'

    def name_suites(self, *suites):
        url = f"http://127.0.0.1:{self.server.server_port}"
        (self.folder / "etc/sources.list").write_text("".join(f"deb [trusted=yes] {url} {suite} main\n" for suite in suites))

    def publish(self, suite):
        index = {"main/source/Sources": self.stanzas[suite].encode()}
        folder = self.root / "dists" / suite
        (folder / "main/source").mkdir(parents=True, exist_ok=True)
        (folder / "main/source/Sources").write_bytes(index["main/source/Sources"])
        (folder / "Release").write_text(f"Origin: Debian\nCodename: {suite}\nDate: Thu, 01 Jan 2026 00:00:00 UTC\n"
                                        f"Components: main\nSHA256:\n{sums(index)}")

    def upload(self, suite, version):
        upstream = version.rsplit("-", 1)[0]
        files = {f"demo_{upstream}.orig.tar.xz": tar_of({"demo/upstream": upstream}),
                 f"demo_{version}.debian.tar.xz": tar_of({"debian/revision": version})}
        files[f"demo_{version}.dsc"] = (f"Format: 3.0 (quilt)\nSource: demo\nVersion: {version}\n"
                                        f"Checksums-Sha256:\n{sums(files)}Files:\n{sums(files, 'md5')}").encode()
        (self.root / "pool").mkdir(exist_ok=True)
        for name, data in files.items():
            (self.root / "pool" / name).write_bytes(data)
        self.stanzas[suite] += f"Package: demo\nVersion: {version}\nDirectory: pool\nChecksums-Sha256:\n{sums(files)}\n"
        self.publish(suite)

    def let_a_day_pass(self):
        for path in self.folder.rglob("list-deb-src-*"):
            if path.suffix == ".failed":
                path.unlink()
            else:
                path.write_bytes(f"{time.time() - 90000} ".encode() + path.read_bytes().split(b" ", 1)[1])

    def fetch(self, *arguments, checkout="first", status=0, cache="cache"):
        top = self.folder / checkout
        (top / table.PATH).parent.mkdir(parents=True, exist_ok=True)
        (top / table.PATH).write_text(f'[demo]\n{self.row}licence = "MIT"\n')
        environment = {"PATH": os.environ["PATH"], "APT_CONFIG": str(self.folder / "apt.conf"),
                       "XDG_CACHE_HOME": str(self.folder / cache)}
        result = subprocess.run([TOP / "tools/build/fetch.sh", *(arguments or ["demo"])], cwd=top, env=environment, text=True,
                                capture_output=True, check=False)
        assert result.returncode == status and "Traceback" not in result.stderr, result.stderr
        return result.stderr

    def revision(self, checkout="first"):
        return (self.folder / checkout / "build/third_party/demo/src/debian/revision").read_text()

    def record(self, checkout="first"):
        return record.from_json(json.loads((self.folder / checkout / "build/third_party/demo/source.json").read_text()))


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path)
    world.upload(SUITE, "1.2.3-1")
    yield world
    world.server.shutdown()
    world.server.server_close()


@pytest.mark.gate
def test_the_newest_revision_of_the_series_is_taken(world):
    for suite, version in [(SECURITY, "1.2.3-1+deb1"), (SUITE, "1.2.3-1~rc"), (SUITE, "1.20-1"), (SECURITY, "1.3-1"),
                           (BACKPORTS, "1.2.9-1")]:
        world.upload(suite, version)
    assert world.fetch() == ""
    assert world.revision() == "1.2.3-1+deb1" and world.record().lacking == []
    assert (world.folder / "first/build/third_party/demo/version").read_text() == "demo_1.2.3-1+deb1\n"
    assert not any("backports" in path for path in world.server.requests)


def test_another_series_is_refused_unless_it_is_listed(world):
    world.upload("next", "1.4-1")
    world.row = 'series = "next 1.3"\n'
    assert "asks for demo 1.3, but the suite next has only 1.4-1" in world.fetch(status=1)
    world.row += f'otherwise = "{SUITE} 1.2"\nit_lacks = "speed"\n'
    assert "the series 1.3 is not available; 1.2 lacks speed" in world.fetch()
    assert world.revision() == "1.2.3-1"
    assert "has no entry for other" in world.fetch("other", status=1)


@pytest.mark.parametrize("is_named", [True, False])
def test_unknown_security_fixes_are_told_and_stop_a_release(world, is_named):
    world.upload(SECURITY, "1.2.3-2")
    world.server.broken = ["security"]
    if not is_named:
        world.name_suites(SUITE)
    assert "security fixes are unknown" in world.fetch()
    assert world.revision() == "1.2.3-1" and SECURITY in world.record().lacking[0]
    assert "UNFIXED=1" in world.fetch("--release", status=1)
    assert "WARNING" in world.fetch("--release", "--unfixed")
    world.server.broken = []
    world.name_suites(SUITE, SECURITY)
    assert world.fetch("--release") == ""
    assert world.revision() == "1.2.3-2" and world.record().lacking == []


def test_a_release_asks_again_and_keeps_an_unchanged_source(world):
    world.fetch()
    stamp = world.folder / "first/build/third_party/demo/src.stamp"
    before = stamp.stat().st_mtime_ns
    world.fetch("--release")
    assert stamp.stat().st_mtime_ns == before
    world.upload(SECURITY, "1.2.3-2")
    world.fetch("--release")
    assert world.revision() == "1.2.3-2" and stamp.stat().st_mtime_ns > before


def test_a_full_cache_suffices_without_a_network(world):
    world.fetch()
    world.server.requests.clear()
    assert world.fetch(checkout="second") == "" and world.server.requests == []
    world.let_a_day_pass()
    world.server.broken = ["/"]
    assert "security fixes since" in world.fetch(checkout="third")
    assert world.revision("third") == "1.2.3-1"
    assert f"no mirror answers for {SUITE}" in world.fetch(checkout="fourth", cache="empty", status=1)


def test_a_dead_mirror_is_not_asked_again_during_a_long_build(world):
    world.fetch()
    world.let_a_day_pass()
    world.server.broken = ["/"]
    world.fetch()
    for path in world.folder.rglob("*.failed"):
        os.utime(path, (time.time() - 1200,) * 2)
    world.server.requests.clear()
    assert "security fixes since" in world.fetch() and world.server.requests == []


def test_a_mirror_that_goes_back_takes_no_fix_away(world):
    earlier = world.stanzas[SECURITY]
    world.upload(SECURITY, "1.2.3-2")
    world.fetch()
    world.stanzas[SECURITY] = earlier
    world.publish(SECURITY)
    release = world.root / "dists" / SECURITY / "Release"
    release.write_text(release.read_text().replace("Thu, 01 Jan 2026", "Wed, 31 Dec 2025"))
    assert "UNFIXED=1" in world.fetch("--release", status=1)
    assert world.revision() == "1.2.3-2"


def test_a_revision_that_is_not_served_gives_way_but_a_passing_error_does_not(world):
    world.upload(SECURITY, "1.2.3-2")
    world.server.broken = ["1.2.3-2.debian"]
    assert "503" in world.fetch(status=1)
    world.server.broken = []
    (world.root / "pool/demo_1.2.3-2.debian.tar.xz").unlink()
    assert "1.2.3-2 is not available; 1.2.3-1 may lack security fixes" in world.fetch()
    assert world.revision() == "1.2.3-1"
    (world.root / "pool/demo_1.2.3-1.debian.tar.xz").unlink()
    assert "Debian's patches for 1.2.3-2 are not available" in world.fetch(checkout="second", cache="empty")
    assert world.record("second").title() == "demo_1.2.3"


def test_damage_at_the_mirror_is_refused_and_damage_in_the_cache_is_repaired(world):
    archive = world.root / "pool/demo_1.2.3.orig.tar.xz"
    intact = archive.read_bytes()
    archive.write_bytes(tar_of({"demo/upstream": "altered"}))
    assert "Hash Sum mismatch" in world.fetch(status=1)
    archive.write_bytes(intact)
    world.fetch()
    for path in (world.folder / "cache/shoal/third-party").iterdir():
        path.write_bytes(path.read_bytes()[:-20])
    assert world.fetch(checkout="second") == "" and world.revision("second") == "1.2.3-1"


def test_a_cloud_image_names_its_mirrors_in_a_file(world):
    world.upload(SECURITY, "1.2.3-1+deb1")
    (world.folder / "etc/sources.list").unlink()
    (world.folder / "etc/sources.list.d").mkdir()
    (world.folder / "mirrors").write_text(f"http://127.0.0.1:{world.server.server_port}\n")
    (world.folder / "etc/sources.list.d/debian.sources").write_text(
        f"Types: deb\n# a comment\nURIs: mirror+file://{world.folder}/mirrors\nSuites: {SUITE} {BACKPORTS} {SECURITY}\n"
        "Components: main contrib\nTrusted: yes\n")
    assert world.fetch() == "" and world.revision() == "1.2.3-1+deb1"


def test_a_bundle_needs_neither_mirror_nor_cache(world):
    world.fetch()
    source, bundle = world.record(), world.folder / "bundle" / record.BUNDLED
    bundle.parent.mkdir(parents=True)
    bundle.write_text(json.dumps({"sources": [dataclasses.asdict(source.without_mirror())]}))
    for file in source.files:
        shutil.copy(world.root / "pool" / file.name, bundle.parent)
    world.upload(SECURITY, "1.2.3-2")
    world.server.requests.clear()
    assert world.fetch("--release", checkout="bundle", cache="empty") == ""
    assert world.revision("bundle") == "1.2.3-1" and world.server.requests == []
    index = bundle.read_text()
    bundle.write_text(json.dumps({"sources": []}))
    assert "no source of demo" in world.fetch("--release", checkout="bundle", status=1) and world.server.requests == []
    bundle.write_text(index)
    shutil.rmtree(world.folder / "bundle/build")
    (bundle.parent / source.files[0].name).write_text("altered")
    assert f"intact copy of {source.files[0].name}" in world.fetch(checkout="bundle", cache="another", status=1)


def test_the_spdx_list_has_versions_hashes_and_licences(world, monkeypatch):
    world.fetch()
    monkeypatch.chdir(world.folder / "first")
    document = json.loads(spdx.document("9.9", 0, [world.record()], {"tzdata": ("2026a-1", "NOASSERTION")}, "16.2.0"))
    packages = {row["name"]: row for row in document["packages"]}
    assert (packages["demo"]["versionInfo"], packages["demo"]["licenseConcluded"]) == ("1.2.3-1", "MIT")
    for path in (world.root / "pool").iterdir():
        assert packages[path.name]["checksums"][0]["checksumValue"] == hashlib.sha256(path.read_bytes()).hexdigest()
    known = {row["SPDXID"] for row in [document, *packages.values()]}
    assert len(known) == 8 and packages["libgcc"]["versionInfo"] == "16.2.0"
    assert all({row["spdxElementId"], row["relatedSpdxElement"]} <= known for row in document["relationships"])


@pytest.mark.gate
def test_every_host_builds_the_same_series(monkeypatch):
    monkeypatch.chdir(TOP)
    tables = []
    for host in "bookworm", "trixie":
        monkeypatch.setattr(table, "host_suite", lambda host=host: host)
        tables.append(table.read())
    assert tables[0] == tables[1]
    assert {series.suite for entry in tables[0].values() for series in entry.choices} <= {"trixie", "forky"}
