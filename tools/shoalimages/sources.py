"""Turns each kind of source into a root folder and its configuration."""
import json
import os
import platform
import re
import shutil
import stat
from pathlib import Path
from typing import Any

from shoalcluster.paths import ClusterError

from . import programs
from .imagefile import MACHINE_X86_64, Config
from .settings import PLATFORM, config_of, platform_of, refuse_architecture

TRANSPORTS = ("docker://", "oci:", "oci-archive:", "docker-archive:")  # as skopeo names them
PROGRAM_FOLDERS = ("bin", "usr/bin", "sbin", "usr/sbin", "usr/local/bin", ".")
MACHINES = {3: "i386", 8: "mips", 21: "ppc64", 22: "s390x", 40: "arm", 183: "arm64", 243: "riscv", 258: "loong64"}
TAR_BLOCK_BYTES = 512
INDEX_DEPTH_MAX = 4
UNREADABLE = (OSError, ValueError, TypeError, AttributeError, KeyError)  # of a JSON file that is missing or has another shape
UNWANTED_PATHS = ["/usr/share/man/*", "/usr/share/info/*", "/usr/share/locale/*", "/usr/share/doc/*"]


def is_root() -> bool:
    return os.geteuid() == 0


def machine_of(path: Path) -> int | None:
    if path.is_symlink() or not path.is_file():
        return None
    with path.open("rb") as stream:
        head = stream.read(20)
    return int.from_bytes(head[18:], "big" if head[5:6] == b"\x02" else "little") if head[:4] == b"\x7fELF" else None


def check_architecture(root: Path) -> None:
    """Refuses a root that has programs, but none for x86-64."""
    folders = [root / name for name in PROGRAM_FOLDERS if (root / name).is_dir() and not (root / name).is_symlink()]
    other = None
    for machine in (machine_of(path) for folder in folders for path in folder.iterdir()):
        if machine == MACHINE_X86_64:
            return
        other = other or machine
    if other:
        raise refuse_architecture(MACHINES.get(other, f"ELF machine {other}"))


def make_readable(root: Path) -> None:
    """Without root's rights, an unpacked file of mode 000 could not be packed again."""
    if is_root():
        return
    root.chmod(root.stat().st_mode | stat.S_IRWXU)
    for folder, folders, files in os.walk(root):
        for names, needed in ((folders, stat.S_IRUSR | stat.S_IXUSR), (files, stat.S_IRUSR)):
            for path in (Path(folder, name) for name in names):
                mode = path.lstat().st_mode
                if mode & needed != needed:
                    path.chmod(mode | needed)


def is_cut_short(archive: Path) -> bool:
    """tar accepts an uncompressed tarball that stops between two files. A whole one ends with a block of zeros."""
    with archive.open("rb") as stream:
        if stream.read(TAR_BLOCK_BYTES)[257:262] != b"ustar":
            return False
        stream.seek(max(archive.stat().st_size - TAR_BLOCK_BYTES, 0))
        return any(stream.read())


def unpack_tarball(archive: Path, name: str, root: Path) -> None:
    if is_cut_short(archive):
        raise ClusterError(f"{name} is damaged: it ends too early")
    programs.say("unpacking")
    root.mkdir(mode=0o755)
    programs.output_of(["tar", "--extract", "--preserve-permissions", "--numeric-owner", "--anchored", "--exclude=./dev/*",
                        "--exclude=dev/*", "--file", str(archive.resolve()), "--directory", str(root)],
                       f"{name} is damaged, or is neither a tarball nor an image")
    make_readable(root)


def unpack_reference(reference: str, name: str, root: Path, insecure: bool) -> Config:
    """Fetches an image that skopeo can read, and applies its layers."""
    layout = root.with_name("layout")
    programs.require("umoci")
    skopeo = ["skopeo", "--override-os", "linux", "--override-arch", "amd64", "--tmpdir", str(root.parent)]
    # The copy has an OCI configuration, which has no health check.
    config = config_of(programs.output_of([*skopeo, "inspect", "--config", "--raw", *(["--tls-verify=false"] if insecure else []),
                                           reference], f"cannot read {name}"))
    programs.run_visibly([*skopeo, "copy", "--remove-signatures", "--dest-compress-format=gzip", "--dest-compress-level=1",
                          *(["--src-tls-verify=false"] if insecure else []), reference, f"oci:{layout}:image"],
                         f"cannot read {name}")
    programs.say("unpacking")
    programs.output_of(["umoci", "raw", "unpack", *([] if is_root() else ["--rootless"]), "--image", f"{layout}:image",
                        str(root)], f"cannot unpack {name}")
    shutil.rmtree(layout)
    make_readable(root)
    return config


def read_json(path: Path) -> Any:
    return json.loads(path.read_bytes())


def saved_platform(folder: Path, image: dict[str, Any]) -> str:
    try:
        return platform_of(read_json(folder / image["Config"]))
    except UNREADABLE:
        return PLATFORM  # skopeo names the damage


def saved_images(folder: Path) -> list[dict[str, Any]]:
    """The images of an unpacked `docker save` archive. Any other folder has none."""
    try:
        return [{"tags": image.get("RepoTags") or [], "number": number, "platform": saved_platform(folder, image)}
                for number, image in enumerate(read_json(folder / "manifest.json")) if "Layers" in image]
    except UNREADABLE:
        return []


def amd64_manifests(folder: Path, index: dict[str, Any], depth: int = 0) -> list[dict[str, Any]]:
    """The descriptors in an index of an OCI layout, and in the indexes below it, of images that it holds for this platform."""
    found = []
    for entry in index["manifests"]:
        blob = folder / "blobs" / entry["digest"].replace(":", "/")
        content = read_json(blob) if blob.is_file() and depth < INDEX_DEPTH_MAX else {}
        if "manifests" in content:
            found += amd64_manifests(folder, content, depth + 1)
        elif content and platform_of(read_json(folder / "blobs" / content["config"]["digest"].replace(":", "/"))) == PLATFORM:
            found.append(entry)
    return found


def only_amd64_manifest(folder: Path) -> dict[str, Any] | None:
    """None also for a damaged layout, about which skopeo says more."""
    try:
        found = {entry["digest"]: entry for entry in amd64_manifests(folder, read_json(folder / "index.json"))}
    except UNREADABLE:
        return None
    return next(iter(found.values())) if len(found) == 1 else None


def layout_reference(folder: Path, copy: Path, chosen: dict[str, Any] | None) -> str:
    copy.mkdir()
    for name in ("blobs", "oci-layout", *([] if chosen else ["index.json"])):
        (copy / name).symlink_to((folder / name).resolve())
    if chosen:
        (copy / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [chosen]}))
    return f"oci:{copy}"


def reference_of(folder: Path, source: str, work: Path) -> str | None:
    """skopeo's name for a folder that holds layers; None for a root. skopeo splits names at a colon, so it gets one in `work`."""
    saved, copy = saved_images(folder), work / "layers"
    images = [image for image in saved if image["platform"] == PLATFORM]
    if len(images) > 1:
        tags = ", ".join(tag for image in images for tag in image["tags"])
        raise ClusterError(f"{source} holds {len(images)} images ({tags}); choose one with docker-archive:FILE:TAG")
    if images:
        programs.output_of(["tar", "--create", "--hard-dereference", "--file", str(copy.resolve()), "--directory", str(folder),
                            "."], f"cannot read {source}")
        return f"docker-archive:{copy}:@{images[0]['number']}"
    is_layout = (folder / "oci-layout").is_file()
    chosen = only_amd64_manifest(folder) if is_layout else None
    if saved and not chosen:
        raise refuse_architecture(", ".join(sorted({image["platform"] for image in saved})))
    return layout_reference(folder, copy, chosen) if is_layout else None


def without_wrapper(root: Path) -> Path:
    """`tar -cf root.tar root` puts the whole system into one folder."""
    only, *others = [*root.iterdir()] or [root]
    if others or only.is_symlink() or only.name == "usr" or not ((only / "usr").is_dir() or os.path.lexists(only / "bin/sh")):
        return root
    programs.say(f"the tarball's folder {only.name} is the root")
    return only


def unpack_file(source: str, folder: Path) -> None:
    """A pipe is stored first, because tar recognises compression only in a file."""
    if source != "-" and os.path.isfile(source):
        unpack_tarball(Path(source), source, folder)
        return
    copy = folder.with_name("piped")
    with open(0 if source == "-" else source, "rb", closefd=source != "-") as pipe, copy.open("wb") as out:
        shutil.copyfileobj(pipe, out)
    unpack_tarball(copy, "the input", folder)
    copy.unlink()


def unpack(source: str, work: Path, insecure: bool) -> tuple[Path, Config]:
    """A root folder is used where it is; anything else is unpacked below `work`."""
    folder, root = Path(source), work / "root"
    if source.startswith(TRANSPORTS):
        return root, unpack_reference(source, source, root, insecure)
    if source != "-" and not folder.exists():
        raise ClusterError(f"{source}: no such file or directory; an image in a registry is written docker://HOST/NAME:TAG")
    is_archive = source == "-" or not folder.is_dir()
    if is_archive:
        folder = work / "archive"
        unpack_file(source, folder)
    reference = reference_of(folder, source, work)
    if not reference:
        return without_wrapper(folder) if is_archive else folder, Config()
    if is_archive and not reference.startswith("oci:"):
        shutil.rmtree(folder)
    config = unpack_reference(reference, source, root, insecure)
    if not reference.startswith("oci:"):
        (work / "layers").unlink()
    shutil.rmtree(work / "archive", ignore_errors=True)
    return root, config


def debian_mirrors() -> list[str]:
    """The release of this machine and its Debian package sources. Elsewhere: stable, from mmdebstrap's own choice."""
    release = platform.freedesktop_os_release()
    if release["ID"] != "debian" or "VERSION_CODENAME" not in release:
        return ["stable"]
    codename = release["VERSION_CODENAME"]
    entries = programs.output_of(["apt-get", "indextargets", "--format", "deb $(REPO_URI) $(RELEASE) $(COMPONENT)",
                                  "Origin: Debian", "Created-By: Packages"], "cannot list the package sources")
    return [codename, *sorted({line for line in entries.splitlines() if line.split()[2].split("-")[0] == codename})]


def bootstrap_debian(packages: list[str], archive: Path, variant: str = "essential") -> None:
    """Writes the tarball of a Debian system with these packages. The variant `extract` runs none of their scripts."""
    for package in packages:
        if not re.fullmatch(r"[a-z0-9][a-z0-9+.:=~-]+", package):
            raise ClusterError(f"'{package}' is not the name of a Debian package")
    suite, *mirrors = debian_mirrors()
    programs.run_visibly(["mmdebstrap", f"--variant={variant}", "--architectures=amd64", f"--include={','.join(packages)}",
                          *(f"--dpkgopt=path-exclude={path}" for path in UNWANTED_PATHS),
                          "--dpkgopt=path-include=/usr/share/man/man[0-9]", "--dpkgopt=path-include=/usr/share/doc/*/copyright",
                          suite, str(archive), *mirrors], "cannot install the packages")
