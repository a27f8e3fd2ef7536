"""What exactly a folder in build/third_party was made from. A release's bundle has the same records."""
import dataclasses
import json
from dataclasses import dataclass, field
from typing import Any

from . import THIRD_PARTY, FetchError, files, table

BUNDLED = files.BUNDLED / "sources.json"


@dataclass
class Record:
    name: str
    package: str
    version: str  # Debian's, with its epoch
    files: list[files.File]
    lacking: list[str] = field(default_factory=list)  # the fixes that it lacks or may lack, as sentences

    def is_patched(self) -> bool:
        """Otherwise it is only the upstream archive, without Debian's patches."""
        return any(file.name.endswith(".dsc") for file in self.files)

    def title(self) -> str:
        """The content of the file `version`."""
        version = table.without_epoch(self.version)
        return f"{self.package}_{version if self.is_patched() else version.rsplit('-', 1)[0]}"

    def identity(self) -> str:
        return " ".join(sorted(file.sha256 for file in self.files))

    def without_mirror(self) -> "Record":
        return dataclasses.replace(self, files=[files.File(file.name, file.sha256) for file in self.files])


def from_json(fields: dict[str, Any]) -> Record:
    return dataclasses.replace(Record(**fields), files=[files.File(**file) for file in fields["files"]])


def save(record: Record) -> None:
    """Libraries are built again when `version` changes, so an equal one is left alone."""
    folder = THIRD_PARTY / record.name
    if not (folder / "version").exists():
        (folder / "version").write_text(record.title() + "\n")
    (folder / "source.new").write_text(json.dumps(dataclasses.asdict(record)))
    (folder / "source.new").replace(folder / "source.json")


def fetched(name: str) -> Record | None:
    path = THIRD_PARTY / name / "source.json"
    return from_json(json.loads(path.read_text())) if path.exists() else None


def of_release(with_linux: bool) -> list[str]:
    """The names of the packages that an image contains."""
    purposes = ("image", "linux") if with_linux else ("image",)
    return [entry.name for entry in table.read().values() if entry.purpose in purposes]


def all_of_release(with_linux: bool) -> list[Record]:
    records = {name: fetched(name) for name in of_release(with_linux)}
    if absent := [name for name, record in records.items() if not record]:
        raise FetchError(f"{', '.join(absent)}: not fetched yet; run `make build`")
    return [record for record in records.values() if record]


def bundle() -> dict[str, Any] | None:
    """The index of the release from whose bundle this tree was unpacked."""
    return dict(json.loads(BUNDLED.read_text())) if BUNDLED.exists() else None
