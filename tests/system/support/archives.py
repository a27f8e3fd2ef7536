"""Archives that tests make."""
import gzip
import hashlib
import io
import json
import tarfile


def tar_of(files, xattrs=None):
    """Each file gets all of `xattrs`."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, data in files.items():
            member = tarfile.TarInfo(name)
            if isinstance(data, str):
                member.type, member.linkname, data = tarfile.SYMTYPE, data, b""
            member.pax_headers = {f"SCHILY.xattr.{key}": value for key, value in (xattrs or {}).items()}
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return stream.getvalue()


class Layout:
    """Writes a small OCI layout."""

    def __init__(self, folder):
        self.folder = folder
        (folder / "blobs/sha256").mkdir(parents=True)
        (folder / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')

    def blob(self, kind, content):
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        digest = hashlib.sha256(data).hexdigest()
        (self.folder / "blobs/sha256" / digest).write_bytes(data)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}

    def image(self, layers, settings, architecture="amd64"):
        platform = {"os": "linux", "architecture": architecture}
        ids = [f"sha256:{hashlib.sha256(layer).hexdigest()}" for layer in layers]
        config = self.blob("config.v1+json", {**platform, "config": settings, "rootfs": {"type": "layers", "diff_ids": ids}})
        packed = [self.blob("layer.v1.tar+gzip", gzip.compress(layer)) for layer in layers]
        return {**self.blob("manifest.v1+json", {"schemaVersion": 2, "config": config, "layers": packed}), "platform": platform}

    def index(self, *manifests):
        return self.blob("index.v1+json", {"schemaVersion": 2, "manifests": manifests})

    def finish(self, *manifests, saved=()):
        """With `saved`, it is also a `docker save` archive whose manifest.json names those images."""
        def path(blob):
            return "blobs/" + blob["digest"].replace(":", "/")

        (self.folder / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": manifests}))
        if saved:
            contents = [json.loads((self.folder / path(image)).read_bytes()) for image in saved]
            (self.folder / "manifest.json").write_text(json.dumps(
                [{"Config": path(image["config"]), "RepoTags": ["app:1"], "Layers": [*map(path, image["layers"])]}
                 for image in contents]))
        return self.folder
