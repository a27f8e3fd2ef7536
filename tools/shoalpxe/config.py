"""Reads shoal.conf, shoal.key and shoal.img through check-config, the host build of the parser that machines use."""
import subprocess
import sys
from pathlib import Path

from . import PxeError

Settings = dict[str, str]


def _check(build: Path, *arguments: str, data: bytes = b"") -> str:
    checker = build.resolve() / "check-config"
    if not checker.exists():
        raise PxeError(f"{checker} is missing; run `make build` first")
    done = subprocess.run([str(checker), *arguments], input=data, capture_output=True, check=False)
    if done.returncode:
        raise PxeError(done.stderr.decode(errors="replace").strip())
    sys.stderr.write(done.stderr.decode(errors="replace"))  # warnings
    return done.stdout.decode(errors="surrogateescape")


def read(build: Path, path: Path) -> Settings:
    lines = (line.partition(" = ") for line in _check(build, str(path)).split("\n") if line)
    return {key: value for key, _, value in lines}


def read_key(build: Path, path: Path) -> bytes:
    return bytes.fromhex(_check(build, "--key", str(path)))


def read_image(build: Path, path: Path) -> bytes:
    """The bytes that were checked are returned, since the file may be changing."""
    image = path.read_bytes()
    _check(build, "--image", str(path), data=image)
    return image


def render(settings: Settings) -> str:
    return "".join(f"{key} = {value}\n" for key, value in settings.items())
