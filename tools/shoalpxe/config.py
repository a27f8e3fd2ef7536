"""Reads shoal.conf, shoal.key and shoal.img through check-config, the host build of the parser that machines use."""
import re
import subprocess
import sys
from pathlib import Path

from . import PxeError

Settings = dict[str, str]


def _run(build: Path, *arguments: str, data: bytes = b"") -> tuple[str, str]:
    """The output and the warnings."""
    checker = build.resolve() / "check-config"
    if not checker.exists():
        raise PxeError(f"{checker} is missing; unpack the release again, or in a clone run `make build`")
    done = subprocess.run([str(checker), *arguments], input=data, capture_output=True, check=False)
    if done.returncode:
        raise PxeError(done.stderr.decode(errors="replace").strip())
    return done.stdout.decode(errors="surrogateescape"), done.stderr.decode(errors="replace")


def _check(build: Path, *arguments: str, data: bytes = b"") -> str:
    output, warnings = _run(build, *arguments, data=data)
    sys.stderr.write(warnings)
    return output


def _settings(output: str) -> Settings:
    return {key: value for key, _, value in (line.partition(" = ") for line in output.split("\n") if line)}


def read(build: Path, path: Path, stdin: bytes = b"") -> Settings:
    return _settings(_check(build, str(path), data=stdin))


def read_for_cluster(build: Path, path: Path, stdin: bytes = b"") -> Settings:
    settings = read(build, path, stdin)
    if "cluster" not in settings:
        print(f"warning: {path} has no `cluster = NAME`, so each machine will run alone", file=sys.stderr)
    return settings


def normalize(build: Path, settings: Settings) -> tuple[Settings, list[str]]:
    """Checks settings that come from no file. Returns them in their normal spelling, and the warnings."""
    def without_place(text: str) -> str:
        return re.sub(r"^/dev/stdin(:\d+)?: ", "", text)
    try:
        output, warnings = _run(build, "/dev/stdin", data=render(settings).encode(errors="surrogateescape"))
    except PxeError as error:
        raise PxeError(without_place(str(error))) from error
    return _settings(output), [without_place(line) for line in warnings.splitlines()]


def read_key(build: Path, path: Path) -> bytes:
    return bytes.fromhex(_check(build, "--key", str(path)))


def read_image(build: Path, path: Path) -> bytes:
    """The bytes that were checked are returned, since the file may be changing."""
    image = path.read_bytes()
    _check(build, "--image", str(path), data=image)
    return image


def render(settings: Settings) -> str:
    return "".join(f"{key} = {value}\n" for key, value in settings.items())
