"""Turns each kind of source into a root folder and its configuration."""
import json
import os
import platform
import re
import shutil
import stat
from pathlib import Path

from shoalcluster.paths import ClusterError

from . import programs
from .imagefile import MACHINE_X86_64, Config

TRANSPORTS = ("docker://", "oci:", "oci-archive:", "docker-archive:")  # as skopeo names them
PROGRAM_FOLDERS = ("bin", "usr/bin", "sbin", "usr/sbin", "usr/local/bin", ".")
MACHINES = {3: "i386", 8: "mips", 21: "ppc64", 22: "s390x", 40: "arm", 183: "arm64", 243: "riscv", 258: "loong64"}
TAR_BLOCK_BYTES = 512
UNWANTED_PATHS = ["/usr/share/man/*", "/usr/share/info/*", "/usr/share/locale/*", "/usr/share/doc/*"]


def is_root() -> bool:
    return os.geteuid() == 0


def refuse_architecture(found: str) -> ClusterError:
    return ClusterError(f"the image is for {found}; Shoal runs linux/amd64")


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


def config_of(description: str) -> Config:
    """Reads an OCI image configuration."""
    image = json.loads(description)
    found = f"{image.get('os') or 'linux'}/{image.get('architecture') or 'amd64'}"
    if found != "linux/amd64":
        raise refuse_architecture(found)
    settings = image.get("config") or {}
    return Config(settings.get("Env") or [], settings.get("Entrypoint") or [], settings.get("Cmd") or [],
                  settings.get("WorkingDir") or "", settings.get("User") or "",
                  sorted({os.path.normpath("/" + path.lstrip("/")) for path in settings.get("Volumes") or {}}))


def unpack_reference(reference: str, name: str, root: Path, insecure: bool) -> Config:
    """Fetches an image that skopeo can read, and applies its layers."""
    layout = root.with_name("layout")
    programs.require("umoci")
    programs.run_visibly(["skopeo", "--override-os", "linux", "--override-arch", "amd64", "--tmpdir", str(root.parent), "copy",
                          "--remove-signatures", "--dest-compress-format=gzip", "--dest-compress-level=1",
                          *(["--src-tls-verify=false"] if insecure else []), reference, f"oci:{layout}:image"],
                         f"cannot read {name}")
    config = config_of(programs.output_of(["skopeo", "inspect", "--config", f"oci:{layout}:image"], f"{name} is damaged"))
    programs.say("unpacking")
    programs.output_of(["umoci", "raw", "unpack", *([] if is_root() else ["--rootless"]), "--image", f"{layout}:image",
                        str(root)], f"cannot unpack {name}")
    shutil.rmtree(layout)
    make_readable(root)
    return config


def saved_images(folder: Path) -> list[list[str]]:
    """The tags of each image in an unpacked `docker save` archive. Any other folder has no images."""
    manifest = folder / "manifest.json"
    try:
        return [image.get("RepoTags") or [] for image in json.loads(manifest.read_bytes() if manifest.is_file() else "[]")
                if "Layers" in image]
    except (ValueError, TypeError, AttributeError):
        return []


def reference_of(folder: Path, source: str, work: Path) -> str | None:
    """skopeo's name for a folder that holds layers; None for a root. skopeo splits names at a colon, so it gets one in `work`."""
    images, copy = saved_images(folder), work / "layers"
    if len(images) > 1:
        raise ClusterError(f"{source} holds {len(images)} images ({', '.join(tag for tags in images for tag in tags)}); "
                           "choose one with docker-archive:FILE:TAG")
    if images:
        programs.output_of(["tar", "--create", "--hard-dereference", "--file", str(copy.resolve()), "--directory", str(folder),
                            "."], f"cannot read {source}")
        return f"docker-archive:{copy}"
    if (folder / "oci-layout").is_file():
        copy.symlink_to(folder.resolve())
        return f"oci:{copy}"
    return None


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
