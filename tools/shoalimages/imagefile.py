"""Writes image files. docs/reference/formats.md has the format, and user/lib/images/file.c reads it."""
import concurrent.futures
import dataclasses
import hashlib
import os
import struct
import tempfile
import zlib
from pathlib import Path

from shoalcluster.paths import ClusterError

from . import programs, xattrs

MAGIC = b"SHOAL-IM"
VERSION = 1
MACHINE_X86_64 = 62  # as in ELF
BLOCK_BYTES = 64 << 10
BLOCKS_AT_ONCE = 256
ROOT_BYTES_MAX = 32 << 30
CONFIG_BYTES_MAX = 64 << 10
NAME_BYTES_MAX = 254
IDENTITY = struct.Struct("<8sII32s")  # magic, version, CRC-32 of the index, SHA-256 of all that follows
SIZES = struct.Struct("<QQII")  # bytes of the file, of the root file system and of the configuration; machine
# A fixed UUID and build time make equal folders give equal images. Files older than that time keep their own.
MKFS = ["mkfs.erofs", "-U", "00000000-0000-4000-8000-000000000000"]
NO_XATTRS, UNSHARED_XATTRS = "-x-1", f"-x{(1 << 31) - 1}"
MKFS_ENVIRONMENT = {"SOURCE_DATE_EPOCH": str((1 << 32) - 1)}


@dataclasses.dataclass
class HealthCheck:
    command: str
    interval_ms: int
    timeout_ms: int
    failures: int
    start_ms: int

    def items(self) -> list[str]:
        return [f"h{self.command}", f"i{self.interval_ms}", f"t{self.timeout_ms}", f"f{self.failures}", f"w{self.start_ms}"]


@dataclasses.dataclass
class Config:
    """How an image's programs start."""
    environment: list[str] = dataclasses.field(default_factory=list)
    entry_point: list[str] = dataclasses.field(default_factory=list)
    command: list[str] = dataclasses.field(default_factory=list)
    directory: str = ""
    user: str = ""
    volumes: list[str] = dataclasses.field(default_factory=list)
    stop_signal: str = ""
    health_check: HealthCheck | None = None

    def encode(self) -> bytes:
        items = [*(f"e{variable}" for variable in self.environment), *(f"p{word}" for word in self.entry_point),
                 *(f"c{word}" for word in self.command), *([f"d{self.directory}"] if self.directory else []),
                 *([f"u{self.user}"] if self.user else []), *(f"v{path}" for path in self.volumes),
                 *([f"s{self.stop_signal}"] if self.stop_signal else []),
                 *(self.health_check.items() if self.health_check else [])]
        if any("\0" in item for item in items):
            raise ClusterError("the image's configuration contains a null character")
        data = b"".join(os.fsencode(item) + b"\0" for item in items)
        if len(data) > CONFIG_BYTES_MAX:
            raise ClusterError(f"the image's environment and command have {len(data)} bytes; the limit is {CONFIG_BYTES_MAX}")
        return data + bytes(-len(data) % 8)


def is_image_file(path: Path) -> bool:
    with path.open("rb") as stream:
        return stream.read(len(MAGIC)) == MAGIC


def check_size(root_bytes: int) -> None:
    if root_bytes > ROOT_BYTES_MAX:
        raise ClusterError(f"the image is too large: {root_bytes / (1 << 30):.1f} GiB; the limit is {ROOT_BYTES_MAX >> 30} GiB")


def bytes_of_files(root: Path) -> int:
    statuses = (os.lstat(os.path.join(folder, name)) for folder, _, names in os.walk(root) for name in names)
    return sum({status.st_ino: status.st_size for status in statuses}.values())


def check_names(root: Path) -> None:
    """erofs-utils 1.5 fails on the longest names, and reports only a missing file."""
    for path in root.rglob("*"):
        if len(os.fsencode(path.name)) > NAME_BYTES_MAX:
            raise ClusterError(f"/{path.relative_to(root)}: mkfs.erofs takes file names of at most {NAME_BYTES_MAX} bytes")


def pack(file_system: Path, config: Config, target: Path, machine: int = MACHINE_X86_64) -> None:
    """Compresses an EROFS file block by block."""
    root_bytes, settings = file_system.stat().st_size, config.encode()
    check_size(root_bytes)
    progress = programs.Progress("compressing", root_bytes)
    ends: list[int] = []
    with file_system.open("rb") as source, target.open("w+b") as out, concurrent.futures.ThreadPoolExecutor() as pool:
        out.seek(IDENTITY.size + SIZES.size + len(settings) + 8 * -(-root_bytes // BLOCK_BYTES))
        while batch := source.read(BLOCKS_AT_ONCE * BLOCK_BYTES):
            for block in pool.map(zlib.compress, (batch[at:at + BLOCK_BYTES] for at in range(0, len(batch), BLOCK_BYTES))):
                out.write(block)
                ends.append(out.tell())
            progress.reached(source.tell())
        index = SIZES.pack(out.tell(), root_bytes, len(settings), machine) + settings + struct.pack(f"<{len(ends)}Q", *ends)
        out.seek(IDENTITY.size)
        out.write(index)
        out.seek(IDENTITY.size)
        digest = hashlib.file_digest(out, "sha256").digest()
        out.seek(0)
        out.write(IDENTITY.pack(MAGIC, VERSION, zlib.crc32(index), digest))


def write(root: Path, config: Config, target: Path, keep_owners: bool) -> None:
    """Makes an image of a folder. `target` appears only when it is complete."""
    check_size(bytes_of_files(root))
    options = [UNSHARED_XATTRS if xattrs.survey(root) else NO_XATTRS, *([] if keep_owners else ["--all-root"])]
    with tempfile.TemporaryDirectory(dir=target.parent, prefix=".image-") as work:
        file_system, draft = Path(work, "root.erofs"), Path(work, "draft")
        try:
            programs.output_of([*MKFS, *options, str(file_system), str(root.resolve())],
                               f"cannot make a file system of {root}", MKFS_ENVIRONMENT)
        except ClusterError:
            check_names(root)
            raise
        pack(file_system, config, draft)
        draft.replace(target)
