"""Debian's files, known by their hashes: in a release's bundle, in the cache that all checkouts share, or at a mirror."""
import contextlib
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from . import FetchError

BUNDLED = Path("sources")
APT_HELPER = "/usr/lib/apt/apt-helper"


class NotServedError(FetchError):
    """The mirror has answered that it lacks the file."""


@dataclass(frozen=True)
class File:
    name: str
    sha256: str
    url: str = ""  # empty: it may not be downloaded


def cache_folder() -> Path:
    """The folder of tools/build/cache.sh, which also limits its size."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "shoal/third-party")


def sha256_of(path: Path) -> str:
    with path.open("rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def keep_in_cache(path: Path, name: str) -> None:
    """A cache that is full or read-only only costs time."""
    with contextlib.suppress(OSError):
        cache_folder().mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache_folder()) as work:
            shutil.copyfile(path, Path(work, name)).replace(cache_folder() / name)


def note_use(path: Path) -> None:
    with contextlib.suppress(OSError):
        os.utime(path)


def download(file: File, to: Path) -> None:
    """apt's helper follows the host's settings for proxies and passwords, and checks the hash."""
    command = [APT_HELPER, "-o", "APT::Sandbox::User=", "download-file", file.url, str(to.resolve()), f"SHA256:{file.sha256}"]
    result = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "LC_ALL": "C"}, check=False)
    if result.returncode == 0:
        return
    to.unlink(missing_ok=True)
    cause = " ".join(result.stderr.partition("\n")[0].removeprefix("E: ").split())
    if re.search(r" (404|410) |File not found", cause):
        raise NotServedError(cause)
    raise FetchError(cause)


def obtain(file: File, folder: Path) -> Path:
    """Puts a checked copy into the folder."""
    to, cached = folder / file.name, cache_folder() / f"file-{file.sha256}"
    for source in BUNDLED / file.name, cached:
        with contextlib.suppress(OSError):
            if sha256_of(shutil.copyfile(source, to)) == file.sha256:
                note_use(cached)
                return to
    to.unlink(missing_ok=True)
    if not file.url:
        raise FetchError(f"neither {BUNDLED}/ nor the cache has an intact copy of {file.name}")
    download(file, to)
    keep_in_cache(to, cached.name)
    return to
