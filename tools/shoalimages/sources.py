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

from . import layers, programs, pull, xattrs
from .imagefile import MACHINE_X86_64, Config
from .settings import PLATFORM, config_of, platform_of, refuse_architecture

# As skopeo names them.
TRANSPORTS = (pull.REGISTRY, "oci:", "oci-archive:", "docker-archive:", "dir:", "docker-daemon:", "containers-storage:", "sif:")
# HOST/NAME with a tag or a digest. A shorter reference could be a mistyped file name, which must not reach a registry.
FULL_REFERENCE = re.compile(r"(localhost|\w[\w-]*[.:][\w.:-]+)/[a-z0-9._/-]+[:@][\w.:@-]+")
SKIPPED_DEVICE = ": Cannot mknod: Operation not permitted"
SKIPPED_XATTR = "extended attribute for file"
TAR_XATTRS = ["--xattrs", *(f"--xattrs-include={pattern}" for pattern in xattrs.UNPACKED), "--warning=xattr-write"]
PROGRAM_FOLDERS = ("bin", "usr/bin", "sbin", "usr/sbin", "usr/local/bin", ".")
RECIPE = re.compile(r"(.+\.)?(Docker|Container)file(\..+)?", re.IGNORECASE)
MACHINES = {3: "i386", 8: "mips", 21: "ppc64", 22: "s390x", 40: "arm", 183: "arm64", 243: "riscv", 258: "loong64"}
TAR_BLOCK_BYTES = 512
INDEX_DEPTH_MAX = 4
# Of a JSON file that is missing or has another shape.
UNREADABLE = (OSError, ValueError, TypeError, AttributeError, KeyError, RecursionError)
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


def check_not_recipe(root: Path, source: str) -> None:
    """Refuses the folder that `docker build` takes. Some real roots also contain their Dockerfile."""
    recipe = next((path.name for path in sorted(root.iterdir()) if RECIPE.fullmatch(path.name)), None)
    if recipe and not (root / "usr/bin").is_dir() and not any(
            machine_of(path) for name in PROGRAM_FOLDERS for path in (root / name).glob("*")):
        raise ClusterError(f"{source} has a {recipe}, and is not a root file system. Build it with Docker or Podman and add the "
                           "result, or run its commands on the cluster with `image build`")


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
    done = programs.run_quietly(["tar", "--extract", "--preserve-permissions", "--numeric-owner", "--warning=none", "--anchored",
                                 "--exclude=./dev/*", "--exclude=dev/*", "--file", str(archive.resolve()),
                                 "--directory", str(root), *TAR_XATTRS], {"LC_ALL": "C"})
    xattrs.warn([line for line in done.stderr.splitlines() if SKIPPED_XATTR in line])
    # Only root can create devices, and an image needs none.
    errors = [line for line in done.stderr.splitlines() if not line.endswith((SKIPPED_DEVICE, "due to previous errors"))
              and not line.startswith("tar: Removing leading") and SKIPPED_XATTR not in line]
    if done.returncode and (errors or done.returncode < 0 or SKIPPED_DEVICE not in done.stderr):
        is_full = re.search("No space left|quota exceeded|Wrote only", done.stderr)
        cause = f"does not fit in {programs.SCRATCH}" if is_full else "is damaged, or is neither a tarball nor an image"
        raise ClusterError(f"{name} {cause}: " + "\n".join(errors[-programs.ERROR_LINES:]))
    xattrs.survey_tarball(archive)
    make_readable(root)


def unpack_reference(reference: str, name: str, root: Path, insecure: bool) -> Config:
    """Fetches an image that skopeo can read, and applies its layers."""
    fetched = root.with_name("fetched")
    programs.require("umoci")
    image = pull.fetch(reference, name, fetched, insecure)
    config = config_of(image.configuration)
    programs.say("unpacking")
    layers.apply(image.layers, name, root, rootless=not is_root())
    shutil.rmtree(fetched)
    make_readable(root)
    xattrs.remove_umoci_owners(root)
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
        return [{"tags": [*map(str, image.get("RepoTags") or [])], "number": number, "platform": saved_platform(folder, image)}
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


def is_skopeo_folder(folder: Path) -> bool:
    """Whether `skopeo copy` wrote it for a `dir:` destination."""
    if not (folder / "version").is_file():
        return False
    with (folder / "version").open("rb") as version:
        return version.readline(80).startswith(b"Directory Transport Version")


def holds_layers(folder: Path) -> bool:
    """Whether a folder is a stored image, even an incomplete one, and so no root."""
    digest = "[0-9a-f]" * 64
    patterns = ("oci-layout", f"{digest}/layer.tar", f"{digest}.tar", f"blobs/sha256/{digest}", digest)
    has_blobs = any(any(folder.glob(pattern)) for pattern in patterns)
    has_index = any((folder / name).is_file() for name in ("oci-layout", "index.json", "manifest.json", "repositories"))
    return (has_blobs and has_index) or is_skopeo_folder(folder) or bool(saved_images(folder))


def folder_of_layers(folder: Path) -> Path | None:
    """None for a root. `tar -cf app.tar app` puts a stored image into one folder."""
    entries = list(folder.iterdir())
    wrapped = entries if len(entries) == 1 and entries[0].is_dir() and not entries[0].is_symlink() else []
    return next((path for path in (folder, *wrapped) if holds_layers(path)), None)


def reference_of(folder: Path, source: str, work: Path) -> str:
    """skopeo's name for a folder that holds layers. skopeo splits names at a colon, so it gets one in `work`."""
    if is_skopeo_folder(folder):
        return f"dir:{folder}"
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
    if not is_layout:
        raise ClusterError(f"{source} holds an image's layers, but it is incomplete: `docker save` writes a valid manifest.json, "
                           "an OCI layout has the file oci-layout, and skopeo's dir: has the file version")
    return layout_reference(folder, copy, chosen)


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
    if source != "-" and not os.path.exists(source):
        if source.startswith(TRANSPORTS):
            return root, unpack_reference(source, source, root, insecure)
        if FULL_REFERENCE.fullmatch(source) and not os.path.exists(folder.parts[0]):
            return root, unpack_reference(pull.REGISTRY + source, source, root, insecure)
        raise ClusterError(f"{source}: no such file or directory; an image in a registry is written docker://HOST/NAME:TAG")
    is_archive = source == "-" or not folder.is_dir()
    if is_archive:
        folder = work / "archive"
        unpack_file(source, folder)
    stored = folder_of_layers(folder)
    if not stored:
        check_not_recipe(folder, source)
        return without_wrapper(folder) if is_archive else folder, Config()
    reference = reference_of(stored, source, work)
    is_repacked = reference.startswith("docker-archive:")
    if is_archive and is_repacked:
        shutil.rmtree(folder)
    config = unpack_reference(reference, source, root, insecure)
    if is_repacked:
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
