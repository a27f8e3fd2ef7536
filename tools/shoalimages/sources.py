"""Turns each kind of source into a root folder and its configuration."""
import io
import json
import os
import platform
import re
import shutil
import stat
import tarfile
from pathlib import Path

from shoalcluster.paths import ClusterError

from . import programs
from .imagefile import MACHINE_X86_64, Config

TRANSPORTS = ("docker://", "oci:", "oci-archive:", "docker-archive:")  # as skopeo names them
PROGRAM_FOLDERS = ("bin", "usr/bin", "sbin", "usr/sbin", "usr/local/bin", ".")
MACHINES = {3: "i386", 8: "mips", 21: "ppc64", 22: "s390x", 40: "arm", 183: "arm64", 243: "riscv", 258: "loong64"}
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
    root.chmod(root.stat().st_mode | stat.S_IRWXU)
    for folder, folders, files in os.walk(root):
        for names, needed in ((folders, stat.S_IRUSR | stat.S_IXUSR), (files, stat.S_IRUSR)):
            for path in (Path(folder, name) for name in names):
                mode = path.lstat().st_mode
                if mode & needed != needed:
                    path.chmod(mode | needed)


def unpack_tarball(archive: Path, root: Path) -> None:
    programs.say("unpacking")
    root.mkdir(mode=0o755)
    programs.output_of(["tar", "--extract", "--preserve-permissions", "--numeric-owner", "--anchored", "--exclude=./dev/*",
                        "--exclude=dev/*", "--file", str(archive.resolve()), "--directory", str(root)],
                       f"{archive} is damaged, or is neither a tarball nor an image")


def config_of(description: str) -> Config:
    """Reads an OCI image configuration."""
    image = json.loads(description)
    found = f"{image.get('os') or 'linux'}/{image.get('architecture') or 'amd64'}"
    if found != "linux/amd64":
        raise refuse_architecture(found)
    settings = image.get("config") or {}
    return Config(settings.get("Env") or [], settings.get("Entrypoint") or [], settings.get("Cmd") or [],
                  settings.get("WorkingDir") or "", settings.get("User") or "")


def unpack_reference(reference: str, root: Path, insecure: bool) -> Config:
    """Fetches an image that skopeo can read, and applies its layers."""
    layout = root.with_name("layout")
    programs.require("umoci")
    programs.run_visibly(["skopeo", "--override-os", "linux", "--override-arch", "amd64", "--tmpdir", str(root.parent), "copy",
                          "--remove-signatures", "--dest-compress-format=gzip", "--dest-compress-level=1",
                          *(["--src-tls-verify=false"] if insecure else []), reference, f"oci:{layout}:image"],
                         f"cannot read {reference}")
    config = config_of(programs.output_of(["skopeo", "inspect", "--config", f"oci:{layout}:image"], f"{reference} is damaged"))
    programs.say("unpacking")
    programs.output_of(["umoci", "raw", "unpack", *([] if is_root() else ["--rootless"]), "--image", f"{layout}:image",
                        str(root)], f"cannot unpack {reference}")
    shutil.rmtree(layout)
    return config


def transport_of_archive(archive: Path) -> str | None:
    """The transport of an archive that holds layers; None for the tarball of a root."""
    names = set()
    try:
        with tarfile.open(archive) as members:
            for member in members:
                name = os.path.normpath(member.name)
                if name.split("/")[0] in ("bin", "etc", "lib", "usr"):
                    return None
                names.add(name)
    except (tarfile.TarError, EOFError, OSError):
        return None  # tar knows more compressors, and reports damage
    if "manifest.json" in names and any(re.search(r"\.tar$|^blobs/", name) for name in names):
        return "docker-archive"
    return "oci-archive" if "oci-layout" in names else None


def plain_copy(source: Path, copy: Path) -> Path:
    """skopeo splits names at a colon, and its older versions fail on compressed archives."""
    if source.is_file():
        with tarfile.open(source) as archive:
            if archive.fileobj and not isinstance(archive.fileobj, io.BufferedReader):
                archive.fileobj.seek(0)
                with copy.open("wb") as out:
                    while part := archive.fileobj.read(1 << 20):
                        out.write(part)
                return copy
    copy.symlink_to(source.resolve())
    return copy


def unpack(source: str, work: Path, insecure: bool) -> tuple[Path, Config]:
    """A root folder is used where it is; anything else is unpacked below `work`."""
    path, root, config = Path(source), work / "root", Config()
    if source.startswith(TRANSPORTS):
        config = unpack_reference(source, root, insecure)
    elif not path.exists():
        raise ClusterError(f"{source}: no such file or directory; an image in a registry is written docker://HOST/NAME:TAG")
    elif path.is_dir() and not (path / "oci-layout").is_file():
        return path, config
    elif transport := "oci" if path.is_dir() else transport_of_archive(path):
        config = unpack_reference(f"{transport}:{plain_copy(path, work / 'source')}", root, insecure)
    else:
        unpack_tarball(path, root)
    if not is_root():
        make_readable(root)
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
