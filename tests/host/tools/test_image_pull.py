"""Pulls from a mock registry on loopback, and the manifests, layers and settings that other tools write."""
import bz2
import gzip
import hashlib
import http.server
import json
import lzma
import os
import subprocess
import tarfile
import threading

import pytest
from archives import Layout, tar_of
from shoalcluster.paths import ClusterError
from shoalimages import pull, settings, sources

DOCKER = "application/vnd.docker."
APP = tar_of({"app": b"1"})


class Answer(http.server.BaseHTTPRequestHandler):
    def log_message(self, *words):
        pass

    def handle(self):
        if self.rfile.peek(1).startswith(b"G"):  # skopeo tries TLS first
            super().handle()

    def do_GET(self):
        registry, name = self.server, self.path.rpartition("/")[2]
        registry.requests.append(name)
        fault = registry.faults[name].pop(0) if registry.faults.get(name) else None
        if name in ("1", "latest"):
            name = (registry.tagged.pop(0) if registry.tagged[1:] else registry.tagged[0])["digest"]
        status, body = 200, registry.content(name) if name else b""
        if fault == "close":
            return
        if isinstance(fault, int):
            status, body = fault, b""
        self.send_response(status)
        self.send_header("Content-Type", registry.kinds.get(name, "application/vnd.oci.image.manifest.v1+json"))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write({"cut": body[:len(body) // 2], "stall": b"", "corrupt": body[:-1] + b"?"}.get(fault, body))
        if fault == "stall":
            self.rfile.read()


class Registry(http.server.ThreadingHTTPServer):
    """Each request for a tag takes the next of `tagged`, and the last one stays. `faults` has a list for a tag or digest."""

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Answer)
        self.layout, self.work = Layout(folder / "layout"), folder / "work"
        self.name = f"127.0.0.1:{self.server_port}/lab/app"
        self.tagged, self.requests, self.faults, self.kinds = [], [], {}, {}
        self.work.mkdir()

    def content(self, digest):
        return (self.layout.folder / "blobs" / digest.replace(":", "/")).read_bytes()

    def tag(self, kind, manifest):
        self.tagged = [{**self.layout.blob("", manifest), "mediaType": kind}]
        self.kinds[self.tagged[0]["digest"]] = kind

    def push(self, *layers, config=None, pack=gzip.compress, **descriptor):
        """Tags an image in Docker's format, and returns the digests of its layers."""
        ids = [f"sha256:{hashlib.sha256(layer).hexdigest()}" for layer in layers]
        described = self.layout.blob("", {"rootfs": {"type": "layers", "diff_ids": ids}, **(config or {})})
        blobs = [{**self.layout.blob("", pack(layer)), "mediaType": DOCKER + "image.rootfs.diff.tar.gzip", **descriptor}
                 for layer in layers]
        kind = DOCKER + "distribution.manifest.v2+json"
        self.tag(kind, {"schemaVersion": 2, "mediaType": kind, "layers": blobs,
                        "config": {**described, "mediaType": DOCKER + "container.image.v1+json"}})
        return [blob["digest"] for blob in blobs]

    def pull(self, reference="docker://{name}:1"):
        """Returns the files, and keeps the settings in `config`."""
        root, self.config = sources.unpack(reference.format(name=self.name, **self.tagged[0]), self.work, insecure=True)
        return {str(path.relative_to(root)): path.read_bytes() for path in root.rglob("*") if path.is_file()}


@pytest.fixture
def registry(tmp_path, monkeypatch):
    monkeypatch.setattr(pull, "PAUSES_S", (0, 0))
    with Registry(tmp_path) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


# ---- references and connections ----

def test_a_tag_that_moves_is_resolved_once(registry):
    registry.tagged = [registry.layout.image([tar_of({name: b""})], {"Cmd": [name]}) for name in ("old", "new")]
    registry.faults[json.loads(registry.content(registry.tagged[0]["digest"]))["layers"][0]["digest"]] = ["cut"]
    assert (registry.pull(), registry.config.command, registry.requests.count("1")) == ({"old": b""}, ["old"], 1)


@pytest.mark.parametrize("reference", ["docker://{name}", "docker://{name}@{digest}", "docker://{name}:2@{digest}", "{name}:1"])
def test_references(registry, reference):
    registry.push(APP)
    assert registry.pull(reference) == {"app": b"1"}


def test_a_file_name_is_no_reference():
    assert not any(map(sources.FULL_REFERENCE.fullmatch, ["app.tar", "app:1", "out/app:1", "./a/b:1", "../b:1", "v1.2/root.tar"]))


@pytest.mark.parametrize("fault", ["cut", "close", "corrupt", 503])
def test_a_download_is_repeated(registry, fault):
    layer, = registry.push(APP)
    registry.faults = {"1": [502, "cut"], layer: [fault]}
    assert registry.pull() == {"app": b"1"} and registry.requests.count(layer) in (2, 3)  # a newer skopeo first asks for a range


def test_a_stalled_download_is_repeated(registry, monkeypatch):
    monkeypatch.setattr(pull, "STALL_S", 0.5)
    monkeypatch.setattr(pull, "PAUSES_S", (0,) * 100)  # a busy host stalls too
    layer, = registry.push(APP)
    registry.faults[layer] = ["stall"]
    assert registry.pull() == {"app": b"1"} and not registry.faults[layer]


def test_complete_layers_are_kept_and_renew_the_attempts(registry):
    first, second = registry.push(APP, tar_of({"more": b""}))
    registry.faults = {first: [503] * 2, second: [503] * 4}
    assert registry.pull() == {"app": b"1", "more": b""} and registry.requests.count(first) == 3


@pytest.mark.parametrize(("status", "attempts"), [(503, 3), (404, 1)])
def test_a_lasting_error_ends_the_pull(registry, status, attempts):
    layer, = registry.push(APP)
    registry.faults[layer] = [status] * 9
    with pytest.raises(ClusterError, match=f"cannot read docker://.* {status}"):
        registry.pull()
    assert registry.requests.count(layer) == attempts


# ---- manifests ----

def test_a_list_of_platforms_and_a_health_check_with_its_shell(registry):
    listed = []
    for name in ("arm64", "amd64"):
        platform = {"os": "linux", "architecture": name}
        registry.push(tar_of({name: b""}), config={**platform, "config": {
            "Shell": ["bash", "-ec"], "Healthcheck": {"Test": ["CMD-SHELL", "[[ -e up ]]"]}}})
        listed.append({**registry.tagged[0], "platform": platform})
    kind = DOCKER + "distribution.manifest.list.v2+json"
    registry.tag(kind, {"schemaVersion": 2, "mediaType": kind, "manifests": listed})
    assert (registry.pull(), registry.config.health_check.command) == ({"amd64": b""}, "bash -ec '[[ -e up ]]'")


def test_schema_1(registry):
    layers = registry.push(tar_of({"app": b"2"}), APP)
    history = [{"id": "b" * 64, "parent": "a" * 64, "config": {"Cmd": ["app"]}}, {"id": "a" * 64}]
    registry.tag(DOCKER + "distribution.manifest.v1+json", {
        "schemaVersion": 1, "fsLayers": [{"blobSum": layer} for layer in layers],
        "history": [{"v1Compatibility": json.dumps(entry)} for entry in history]})
    assert (registry.pull(), registry.config.command) == ({"app": b"2"}, ["app"])


def test_a_layer_with_its_own_url(registry):
    layer, = registry.push(APP)
    registry.push(APP, pack=lambda _: registry.content(layer), urls=[f"http://{registry.name}/{layer}"],
                  mediaType=DOCKER + "image.rootfs.foreign.diff.tar.gzip")
    assert registry.pull() == {"app": b"1"}


@pytest.mark.parametrize(("manifest", "cause"), [
    ({"schemaVersion": 2, "config": {"mediaType": "application/vnd.cncf.helm.config.v1+json"}}, "not a container image.*helm"),
    ({"schemaVersion": 2, "layers": [{"mediaType": "tar+encrypted"}]}, "is encrypted"),
    (b"<html>Sign in</html>", "manifest is not JSON"), ([], "must be an object"), ({}, "cannot read|is invalid")])
def test_what_is_no_image_is_refused(registry, manifest, cause):
    registry.tag("application/vnd.oci.image.manifest.v1+json", manifest)
    with pytest.raises(ClusterError, match=cause):
        registry.pull()


def test_another_architecture_is_refused_before_the_download(registry):
    layer, = registry.push(APP, config={"architecture": "arm64"})
    with pytest.raises(ClusterError, match="is for linux/arm64"):
        registry.pull()
    assert layer not in registry.requests


# ---- layers ----

def test_the_content_gives_a_layers_compression(registry):
    def zstd(data):
        return subprocess.check_output(["zstd"], input=data)

    packers = [bytes, bz2.compress, lzma.compress, zstd, lambda data: b"\x50\x2a\x4d\x18" + bytes(4) + zstd(data),
               lambda data: gzip.compress(data[:9]) + gzip.compress(data[9:])]
    registry.push(*(tar_of({name: b"x"}) for name in "abcdef"), pack=lambda data: packers.pop()(data))
    assert registry.pull() == dict.fromkeys("abcdef", b"x")


def test_empty_repeated_and_unterminated_layers(registry):
    registry.push(APP, b"", bytes(1024), tar_of({"app": b"2", "last": b"x"})[:1537], APP)
    assert registry.pull() == {"app": b"1", "last": b"x"}


def test_global_headers(registry):
    header = tarfile.TarInfo.create_pax_global_header({"comment": "as from git archive"})
    registry.push(header + APP[:1024] + header + tar_of({"é" * 99: b"x"}), header + bytes(1024))
    assert registry.pull() == {"app": b"1", "é" * 99: b"x"}


@pytest.mark.parametrize("kind", ["gnu", "posix"])
def test_sparse_files(registry, tmp_path, kind):
    names = ["table" * 30, "after"]
    for name in names:
        with (tmp_path / name).open("wb") as out:
            for _ in range(6):  # more than a GNU header holds
                out.seek(1 << 16, os.SEEK_CUR)
                out.write(b"row")
    layer = subprocess.check_output(["tar", "-cS", f"--format={kind}", "-C", tmp_path, *names])
    assert len(layer) < 6 << 16
    registry.push(layer)
    assert registry.pull() == {name: (tmp_path / name).read_bytes() for name in names}


def test_whiteouts_do_not_follow_a_new_link(registry):
    lower = dict.fromkeys(["lib/a", "lib/sub/b", "usr/lib/a", "usr/lib/sub/b", "etc/gone", "opt/gone", "var/gone"], b"")
    registry.push(tar_of(lower), tar_of({"./lib": "usr/lib", **dict.fromkeys(
        ["lib/.wh.a", "lib/sub/.wh..wh..opq", "etc/.wh.gone", "opt/new", "opt/.wh..wh..opq", "var", "var/.wh.gone"], b"")}))
    assert sorted(registry.pull()) == ["opt/new", "usr/lib/a", "usr/lib/sub/b", "var"]


@pytest.mark.parametrize(("layer", "options", "cause"), [
    (APP[:1024] + b"?" * 512, {}, "invalid tar header"), (tar_of({"app": bytes(999)})[:1024], {}, "unexpected EOF"),
    (APP, {"pack": lambda data: gzip.compress(data)[:-9]}, "cannot unpack layer .* ended before"),
    (APP, {"pack": lambda data: data + bytes(512)}, "does not match"), (APP, {"config": {"rootfs": None}}, "lists 1 layers")],
    ids=["header", "content", "compression", "digest", "count"])
def test_a_damaged_layer_is_refused(registry, layer, options, cause):
    registry.push(layer, **options)
    with pytest.raises(ClusterError, match=cause):
        registry.pull()


# ---- settings ----

def test_settings_are_read_as_docker_reads_them(registry):
    registry.push(APP, config={"architecture": "x86_64", "Config": {
        "entrypoint": "/my app", "Cmd": None, "Env": ["A=\ud800"], "StopSignal": "SIGIOT"}})
    registry.pull()
    assert registry.config.encode().rstrip(b"\0").decode().split("\0") == ["eA=\ufffd", "p/my app", "sABRT"]


@pytest.mark.parametrize("given", [{"Env": "A=b"}, {"Cmd": [1]}, {"User": 5}, {"Volumes": ["/a"]}, {"WorkingDir": []}, [1],
                                   {"Healthcheck": {"Test": ["CMD", "x"], "Interval": "5s"}}])
def test_a_setting_of_the_wrong_type_is_refused(given):
    with pytest.raises(ClusterError, match=r"the image is invalid: .* must be"):
        settings.config_of({"config": given})
