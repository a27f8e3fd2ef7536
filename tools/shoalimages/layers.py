"""Applies an image's layers with umoci, which keeps every path inside the root.

umoci reads fewer formats than Docker, so it gets each layer uncompressed and with three changes:
- A pax global header is removed.
- A GNU sparse file becomes a regular file.
- A whiteout below a file or symbolic link of the same layer is removed. That entry has already replaced the directory.
All other bytes stay, so umoci reports a damaged archive.
"""
import bz2
import dataclasses
import gzip
import hashlib
import json
import lzma
import os
import re
import shutil
import tarfile
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path, PurePosixPath
from typing import Any, BinaryIO

from shoalcluster.paths import ClusterError

from . import imagefile, programs, xattrs
from .documents import Document
from .manifests import Layer

OPENERS: dict[bytes, Callable[[Path], Any]] = {rb"\x1f\x8b\x08": gzip.open, rb"BZh\d": bz2.open, rb"\xfd7zXZ\0": lzma.open}
ZSTD = rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18"  # a frame, or a skippable frame
COPY_BYTES = 1 << 20


@dataclasses.dataclass
class Edit:
    """Replaces a range of an archive with the expanded sparse file that it holds, or with nothing."""
    start: int
    end: int
    is_sparse_file: bool = False


def digest_of(path: Path) -> str:
    with path.open("rb") as stream:
        return "sha256:" + hashlib.file_digest(stream, "sha256").hexdigest()


def decompress(blob: Path, archive: Path) -> None:
    """As in Docker, the first bytes give the compression. Media types are often wrong."""
    with blob.open("rb") as stream:
        head = stream.read(8)
    opener = next((opener for magic, opener in OPENERS.items() if re.match(magic, head)), None)
    if opener:
        with opener(blob) as source, archive.open("wb") as out:
            shutil.copyfileobj(source, out, COPY_BYTES)
    elif re.match(ZSTD, head):
        programs.output_of(["zstd", "-qd", "--long=31", str(blob), "-o", str(archive)], "zstd failed")
    else:
        shutil.copyfile(blob, archive)


def entry_at(stream: BinaryIO, start: int) -> tuple[tarfile.TarInfo, int] | None:
    """An entry and the offset of the next. None: the archive ends, or is damaged."""
    try:
        stream.seek(start)
        header = tarfile.TarInfo.frombuf(stream.read(tarfile.BLOCKSIZE), "utf-8", "surrogateescape")
        if header.type == tarfile.XGLTYPE:
            return header, stream.tell() + header.size + -header.size % tarfile.BLOCKSIZE
        stream.seek(start)
        reader = tarfile.TarFile(fileobj=stream)
        return next(iter(reader)), reader.offset
    except (tarfile.TarError, ValueError, IndexError, OverflowError, MemoryError):
        return None


def edits_of(stream: BinaryIO) -> Iterator[Edit]:
    is_file: dict[str, bool] = {}
    start = 0
    while (entry := entry_at(stream, start)) and entry[1] > start:
        member, end = entry
        path = PurePosixPath(os.path.normpath("/" + member.name.lstrip("/")))
        is_moot = path.name.startswith(".wh.") and any(is_file.get(str(parent)) for parent in path.parents)
        if is_moot or member.type == tarfile.XGLTYPE:
            yield Edit(start, end)
        else:
            imagefile.check_size(member.size)
            is_file[str(path)] = not member.isdir()
            if member.type == tarfile.GNUTYPE_SPARSE:
                yield Edit(start, end, is_sparse_file=True)
        start = end


def expand_sparse_file(stream: BinaryIO, out: BinaryIO) -> None:
    reader = tarfile.TarFile(fileobj=stream)
    member = next(iter(reader))
    content = reader.extractfile(member)
    assert content
    member.type = tarfile.REGTYPE
    out.write(member.tobuf(tarfile.GNU_FORMAT))
    shutil.copyfileobj(content, out, COPY_BYTES)
    out.write(bytes(-member.size % tarfile.BLOCKSIZE))


def rewrite(archive: Path) -> bool:
    """False: the archive needs no change."""
    with archive.open("rb") as stream:
        if not (edits := list(edits_of(stream))):
            return False
        stream.seek(0)
        archive.unlink()
        with archive.open("wb") as out:
            for edit in edits:
                while part := stream.read(min(COPY_BYTES, edit.start - stream.tell())):
                    out.write(part)
                if edit.is_sparse_file:
                    expand_sparse_file(stream, out)
                stream.seek(edit.end)
            shutil.copyfileobj(stream, out, COPY_BYTES)
    return True


def store(draft: Path, kind: str, digest: str) -> Document:
    """Moves a file into the blobs beside it, and returns its descriptor."""
    blob = draft.replace(draft.with_name("blobs") / digest.replace(":", "/"))
    return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest, "size": blob.stat().st_size}


def store_document(draft: Path, kind: str, content: Document) -> Document:
    draft.write_text(json.dumps(content))
    return store(draft, kind, digest_of(draft))


def store_layer(draft: Path, layer: Layer) -> Document:
    try:
        decompress(layer.blob, draft)
        digest = digest_of(draft)
        if layer.diff_id not in (None, digest):
            raise ClusterError("its content does not match the digest in the image's configuration")
        return store(draft, "layer.v1.tar", digest_of(draft) if rewrite(draft) else digest)
    except (ClusterError, OSError, EOFError, ValueError, zlib.error, lzma.LZMAError, tarfile.TarError) as error:
        raise ClusterError(f"cannot unpack layer {layer.blob.name:.12}: {error}") from error


def apply(layers: list[Layer], name: str, root: Path, rootless: bool) -> None:
    """Creates `root`. Each blob is deleted after its last use, to save space."""
    layout = root.with_name("uncompressed")
    (layout / "blobs/sha256").mkdir(parents=True)
    draft, stored = layout / "draft", []
    for number, layer in enumerate(layers, 1):
        stored.append(store_layer(draft, layer))
        if all(later.blob != layer.blob for later in layers[number:]):
            layer.blob.unlink()
    config = store_document(draft, "config.v1+json", {"os": "linux", "architecture": "amd64", "rootfs": {
        "type": "layers", "diff_ids": [blob["digest"] for blob in stored]}})
    manifest = store_document(draft, "manifest.v1+json", {"schemaVersion": 2, "config": config, "layers": stored})
    manifest["annotations"] = {"org.opencontainers.image.ref.name": "image"}
    (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [manifest]}))
    (layout / "oci-layout").write_text(json.dumps({"imageLayoutVersion": "1.0.0"}))
    done = programs.run_checked(["umoci", "raw", "unpack", *["--rootless"] * rootless, "--image", f"{layout}:image", str(root)],
                                f"cannot unpack {name}")
    xattrs.warn([line.strip(" •") for line in done.stderr.splitlines() if "xattr" in line])
    shutil.rmtree(layout)
