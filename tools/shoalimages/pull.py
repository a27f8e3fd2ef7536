"""Copies an image into a folder with skopeo, which checks the digest of each blob.

- A registry's tag is resolved once. Every later request names the digest, so a push during the pull changes nothing.
- The manifest is not converted, because an OCI configuration has no health check and no shell.
- A request is repeated after a transient error or a stall. Layers that are complete are not downloaded again.
"""
import contextlib
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from shoalcluster.paths import ClusterError

from . import documents, manifests, programs, settings

REGISTRY = "docker://"
PAUSES_S = (1.0, 2.0, 4.0, 8.0, 16.0)  # between attempts; they begin again when an attempt completes a blob
STALL_S = 300.0
TRANSIENT = re.compile(r"\bEOF\b|connection (reset|refused|timed out|broken|lost)|closed .*connection|broken pipe|stream error|"
                       r" timeout|GOAWAY|no route to host|network is unreachable|temporary failure|server misbehaving|"
                       r"too ?many ?requests|service unavailable|(status|HTTP)[a-z :]* (408|429|5\d\d)\b|digest did not match|"
                       r"no data arrived", re.IGNORECASE)


def skopeo(folder: Path) -> list[str]:
    return ["skopeo", "--override-os", "linux", "--override-arch", "amd64", "--tmpdir", str(folder)]


def cause_of(errors: str) -> str:
    """skopeo's last message, without the fields of its log format."""
    messages = re.findall(r'level=fatal msg="(.*)"|^panic: (.*)', errors, re.MULTILINE)
    return "".join(messages[-1]).replace('\\"', '"') if messages else errors.strip()


def split_reference(reference: str) -> tuple[str, str]:
    """The repository and the digest, if any, of docker://NAME[:TAG][@DIGEST]."""
    name, _, digest = reference.partition("@")
    return re.sub(r":[\w.-]+$", "", name), digest


class Pull:
    def __init__(self, reference: str, folder: Path, insecure: bool) -> None:
        self.reference, self.folder, self.insecure = reference, folder, insecure
        self.layout = folder / "layout"
        self.blobs = self.layout / "blobs/sha256"

    def received_bytes(self) -> int:
        total = 0
        for path in self.folder.rglob("*"):
            with contextlib.suppress(FileNotFoundError):  # skopeo renames a blob when it is complete
                total += path.stat().st_size
        return total

    def attempt(self, words: list[str]) -> bytes:
        with subprocess.Popen([*skopeo(self.folder), *words], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE,
                              stdout=sys.stderr if words[0] == "copy" else subprocess.PIPE) as process:
            try:
                before = None
                while (received := self.received_bytes()) != before:
                    before = received
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        output, errors = process.communicate(timeout=STALL_S)
                        if process.returncode:
                            raise ClusterError(cause_of(errors.decode(errors="replace")) or "skopeo was killed")
                        return output or b""
            finally:
                process.kill()
        raise ClusterError(f"no data arrived for {STALL_S:g} s")

    def run(self, *words: str) -> bytes:
        pauses = list(PAUSES_S)
        while True:
            complete = set(self.blobs.glob("*"))
            try:
                return self.attempt(list(words))
            except ClusterError as error:
                if set(self.blobs.glob("*")) - complete:
                    pauses = list(PAUSES_S)
                if not pauses or not TRANSIENT.search(str(error)):
                    raise ClusterError(f"cannot read {self.reference}: {error}") from error
                programs.say(f"{error}; trying again in {pauses[0]:g} s")
                time.sleep(pauses.pop(0))

    def inspect(self, *words: str) -> bytes:
        return self.run("inspect", "--raw", *["--tls-verify=false"] * self.insecure, *words)

    def copy(self, *words: str) -> None:
        self.run("copy", "--remove-signatures", *["--src-tls-verify=false"] * self.insecure, *words)

    def resolve(self) -> str:
        """The reference by digest. As in Docker, a tag beside a digest is ignored."""
        repository, digest = split_reference(self.reference)
        manifest = self.inspect(f"{repository}@{digest}" if digest else self.reference)
        manifests.check_kind(documents.parse(manifest, "manifest"))
        if not digest:  # that of a signed manifest of schema 1 is not the hash of its bytes
            (self.folder / "tagged").write_bytes(manifest)
            digest = self.run("manifest-digest", str(self.folder / "tagged")).decode().strip()
        return f"{repository}@{digest}"

    def image(self) -> manifests.Image:
        pinned = self.resolve()
        if configuration := self.inspect("--config", pinned):  # before the download, which can take minutes
            settings.check_platform(documents.parse(configuration, "configuration"))
        self.copy("--preserve-digests", pinned, f"oci:{self.layout}:image")
        index = documents.parse((self.layout / "index.json").read_bytes(), "index")
        image = manifests.read(manifests.blob_of(index["manifests"][0], self.blobs))
        if all(layer.blob.exists() for layer in image.layers):
            return image
        # A layout leaves out layers that have their own URLs. `dir:` takes them, but each attempt starts from nothing.
        shutil.rmtree(self.layout)
        self.copy(pinned, f"dir:{self.layout}")
        return manifests.read(self.layout / "manifest.json")


def fetch(reference: str, name: str, folder: Path, insecure: bool) -> manifests.Image:
    """Creates `folder`. Messages call the source `name`."""
    programs.require("skopeo")
    folder.mkdir()
    if reference.startswith(REGISTRY):
        return Pull(reference, folder, insecure).image()
    programs.say("copying")
    done = programs.run_quietly([*skopeo(folder), "copy", "--remove-signatures", reference, f"dir:{folder}/copy"])
    if done.returncode:
        raise ClusterError(f"cannot read {name}: {cause_of(done.stderr)}")
    return manifests.read(folder / "copy/manifest.json")
