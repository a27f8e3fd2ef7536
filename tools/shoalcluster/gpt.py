"""Shoal's partitions in a disk image, laid out as user/servers/disks/volume.c does it.

A node reads all of a blank disk before it uses it. The runner knows that its new images are empty, and partitions them itself.
"""
import errno
import os
import struct
import uuid
import zlib

LOG_TYPE = uuid.UUID("53484f41-4c4c-4f47-9c3e-6b1d5a7f2e01")
DATA_TYPE = uuid.UUID("53484f41-4c44-4154-9c3e-6b1d5a7f2e02")
ENCRYPTED_LOG_TYPE = uuid.UUID("53484f41-4c4c-4f47-9c3e-6b1d5a7f2e03")
ENCRYPTED_DATA_TYPE = uuid.UUID("53484f41-4c44-4154-9c3e-6b1d5a7f2e04")
MIB = 1 << 20
DISK_BYTES_MIN, LOG_BYTES_WANTED, LOG_BYTES_MAX = 6 * MIB, 162 * MIB, 2048 * MIB
SIGNATURE = b"EFI PART"
HEADER, ENTRY = struct.Struct("<8sIIIIQQQQ16sQIII"), struct.Struct("<16s16sQQQ72s")
ENTRY_COUNT = 128


def find(path: str, kind: uuid.UUID) -> tuple[int, int] | None:
    """(offset, bytes) of the first partition of that type."""
    with open(path, "rb") as image:
        start = image.read(2 * 4096 + ENTRY_COUNT * ENTRY.size)
    for sector in (512, 4096):
        if start.startswith(SIGNATURE, sector):
            for found, _, first, last, _, _ in ENTRY.iter_unpack(start[2 * sector:][:ENTRY_COUNT * ENTRY.size]):
                if found == kind.bytes_le:
                    return first * sector, (last + 1 - first) * sector
    return None


def log_extent(path: str) -> tuple[int, int]:
    """(offset, bytes) of the log, which may take the whole disk."""
    if encrypted := find(path, ENCRYPTED_LOG_TYPE):
        return encrypted[0] + MIB, encrypted[1] - MIB
    return find(path, LOG_TYPE) or (0, os.path.getsize(path))


def encode_entries(size: int, sector: int, encrypted: bool = False) -> bytes:
    end = size // MIB * MIB - MIB
    usable_mib = end // MIB - 1
    split = MIB + min(max(usable_mib // 4 * MIB, LOG_BYTES_WANTED), usable_mib * 3 // 4 * MIB, LOG_BYTES_MAX)
    log, data = (ENCRYPTED_LOG_TYPE, ENCRYPTED_DATA_TYPE) if encrypted else (LOG_TYPE, DATA_TYPE)
    entries = (ENTRY.pack(kind.bytes_le, uuid.uuid4().bytes_le, start // sector, stop // sector - 1, 0, name.encode("utf-16-le"))
               for kind, name, start, stop in ((log, "shoal-log", MIB, split), (data, "shoal-data", split, end)))
    return b"".join(entries).ljust(ENTRY_COUNT * ENTRY.size, b"\0")


def partition(path: str, sector: int = 512, encrypted: bool = False) -> None:
    """Writes a protective MBR and both tables. The node makes the keys of encrypted partitions."""
    size, guid = os.path.getsize(path), uuid.uuid4().bytes_le
    entries = encode_entries(size, sector, encrypted)
    last, span = size // sector - 1, len(entries) // sector
    with open(path, "r+b") as image:
        protective = b"\0\0\2\0\xee\xff\xff\xff" + struct.pack("<II", 1, min(last, 0xffffffff))
        os.pwrite(image.fileno(), protective.ljust(64, b"\0") + b"\x55\xaa", 446)
        for own, other, entries_lba in ((1, last, 2), (last, 1, last - span)):
            header = bytearray(HEADER.pack(SIGNATURE, 0x10000, HEADER.size, 0, 0, own, other, 2 + span, last - span - 1, guid,
                                           entries_lba, ENTRY_COUNT, ENTRY.size, zlib.crc32(entries)))
            struct.pack_into("<I", header, 16, zlib.crc32(header))
            os.pwrite(image.fileno(), entries, entries_lba * sector)
            os.pwrite(image.fileno(), header, own * sector)


def is_empty(path: str) -> bool:
    """True if every byte is zero. Holes are not read."""
    with open(path, "rb", buffering=0) as image:
        try:
            while True:
                os.lseek(image.fileno(), image.tell(), os.SEEK_DATA)
                if image.read(MIB).strip(b"\0"):
                    return False
        except OSError as error:
            return error.errno == errno.ENXIO


def prepare(path: str, sector: int, bundle: str, encrypted: bool = False) -> None:
    """Partitions an empty image, unless the bundle is of a release that keeps its log on the whole disk."""
    least = DISK_BYTES_MIN + 2 * MIB if encrypted else DISK_BYTES_MIN
    if os.path.getsize(path) < least or not is_empty(path) or not os.path.exists(bundle):
        return
    with open(bundle, "rb") as stream:
        if b"svc/disks\0" in stream.read(MIB):
            partition(path, sector, encrypted)
