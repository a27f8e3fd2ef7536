"""What the server keeps between runs: its keys and the approved machines."""
import json
import os
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from . import PxeError, config

VERSION = 2  # 1 lacks the machines' own settings


def default_parent() -> Path:
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "shoal")


def default_folder(cluster: str) -> Path:
    return default_parent() / ("pxe-" + cluster.replace("/", "_"))


def write_atomically(path: Path, data: bytes, mode: int = 0o600) -> None:
    draft = path.with_name(path.name + ".new")
    with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as stream:
        os.fchmod(stream.fileno(), mode)
        stream.write(data)
        stream.flush()
        os.fsync(stream.fileno())
    draft.replace(path)
    folder = os.open(path.parent, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


class State:
    def __init__(self, folder: Path, build: Path) -> None:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.path = folder / "machines.json"
        self.build = build
        self.numbers: dict[str, int] = {}  # by machine id
        self.settings: dict[str, config.Settings] = {}  # likewise
        self.addresses: dict[str, str] = {}  # likewise; where each last reported that it had joined
        self.voters: list[str] = []
        self.formed = False
        if self.path.exists():
            self._load()
        if self.numbers and not (folder / "shoal.key").exists():
            raise PxeError(f"{folder}/shoal.key is missing; write the output of `key show` on a node to it")
        self.cluster_key = self._key(folder / "shoal.key", build)
        self.identity = X25519PrivateKey.from_private_bytes(self._key(folder / "server.key", build))

    @staticmethod
    def _key(path: Path, build: Path) -> bytes:
        if not path.exists():
            write_atomically(path, os.urandom(32).hex().encode() + b"\n")
        return config.read_key(build, path)

    def _load(self) -> None:
        try:
            stored = json.loads(self.path.read_bytes())
            if stored["version"] not in (1, VERSION):
                raise PxeError(f"{self.path} has format {stored['version']}; this release reads formats 1 to {VERSION}")
            self.numbers, self.voters, self.formed = dict(stored["numbers"]), list(stored["voters"]), stored["formed"]
            self.settings = {machine: dict(own) for machine, own in dict(stored.get("settings", {})).items()}
            self.addresses = dict(stored.get("addresses", {}))
        except (ValueError, KeyError, TypeError) as error:
            raise PxeError(f"{self.path} is damaged ({error}); restore it from a backup") from error

    def save(self) -> None:
        self.addresses = {machine: address for machine, address in self.addresses.items() if machine in self.numbers}
        stored = {"version": VERSION, "numbers": self.numbers, "voters": self.voters, "formed": self.formed,
                  "settings": self.settings, "addresses": self.addresses}
        write_atomically(self.path, json.dumps(stored, indent=1).encode())
