"""Finds the configuration and the layers that an image's manifest names."""
import dataclasses
import re
from pathlib import Path

from shoalcluster.paths import ClusterError

from .documents import Document, field, items, parse

CONFIG_TYPES = ("application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json",
                "application/octet-stream", "")


@dataclasses.dataclass
class Layer:
    blob: Path
    diff_id: str | None  # the digest of the uncompressed archive; Docker's schema 1 has none


@dataclasses.dataclass
class Image:
    configuration: Document
    layers: list[Layer]  # the lowest comes first


def blob_of(descriptor: Document, blobs: Path, key: str = "digest") -> Path:
    digest = field(descriptor, key, str)
    if not re.fullmatch("sha256:[0-9a-f]{64}", digest):
        raise ClusterError(f"the image is invalid: '{digest}' is not a SHA-256 digest")
    return blobs / digest.removeprefix("sha256:")


def check_kind(manifest: Document) -> None:
    """Registries also hold charts, signatures and other artifacts."""
    kind = field(field(manifest, "config", dict), "mediaType", str)
    if kind not in CONFIG_TYPES:
        raise ClusterError(f"the source is not a container image: its type is {field(manifest, 'artifactType', str) or kind}")
    if any(field(layer, "mediaType", str).endswith("+encrypted") for layer in items(manifest, "layers", dict)):
        raise ClusterError("the image is encrypted; decrypt it with `skopeo copy --decryption-key`")


def read_schema_1(manifest: Document, blobs: Path) -> Image:
    newest, *_ = items(manifest, "history", dict) or [{}]
    return Image(parse(field(newest, "v1Compatibility", str).encode(), "configuration"),
                 [Layer(blob_of(layer, blobs, "blobSum"), None) for layer in reversed(items(manifest, "fsLayers", dict))])


def read(path: Path) -> Image:
    """The blobs are in the manifest's folder."""
    manifest, blobs = parse(path.read_bytes(), "manifest"), path.parent
    if field(manifest, "schemaVersion", int) == 1:
        return read_schema_1(manifest, blobs)
    check_kind(manifest)
    configuration = parse(blob_of(field(manifest, "config", dict), blobs).read_bytes(), "configuration")
    layers, ids = items(manifest, "layers", dict), items(field(configuration, "rootfs", dict), "diff_ids", str)
    if len(layers) != len(ids):
        raise ClusterError(f"the image is invalid: its manifest lists {len(layers)} layers, and its configuration {len(ids)}")
    return Image(configuration, [Layer(blob_of(layer, blobs), diff_id) for layer, diff_id in zip(layers, ids, strict=True)])
