"""The extended attributes of a root folder. abi/include/abi/xattr.h has Shoal's limits."""
import errno
import fnmatch
import os
import stat
from collections.abc import Iterator
from pathlib import Path

from . import programs

PREFIX = "user."
SET_BYTES_MAX = 4000
BYTES_PER_ATTRIBUTE = 3
HOST_LABEL = "security.selinux"  # the building machine gives it to every file
UMOCI_OWNER = "user.rootlesscontainers"
UNPACKED = ("user.*", "security.capability")  # from a tarball


def files_with_attributes(root: Path) -> Iterator[tuple[Path, list[str]]]:
    for folder, _, files in os.walk(root.resolve()):
        for path in (Path(folder), *(Path(folder, name) for name in files)):
            try:
                names = [name for name in os.listxattr(path, follow_symlinks=False) if name != HOST_LABEL]
            except OSError as error:
                if error.errno != errno.ENOTSUP:
                    raise
                continue
            if names:
                yield path, names


def remove_umoci_owners(root: Path) -> None:
    """Without root's rights, umoci records each file's owner in an attribute that the image did not have."""
    for path, names in files_with_attributes(root):
        if UMOCI_OWNER in names:
            mode = path.stat().st_mode
            path.chmod(mode | stat.S_IWUSR)
            os.removexattr(path, UMOCI_OWNER)
            path.chmod(mode)


def warn(causes: list[str]) -> None:
    for cause in causes[:programs.ERROR_LINES]:
        programs.say(f"warning: an extended attribute is left out: {cause}")
    if len(causes) > programs.ERROR_LINES:
        programs.say(f"warning: {len(causes) - programs.ERROR_LINES} more extended attributes are left out")


def survey_tarball(archive: Path) -> None:
    """Warns of the attributes that are not unpacked. tar lists each on an indented line below its file."""
    listing = programs.run_quietly(["tar", "--list", "-vv", "--numeric-owner", "--acls", "--selinux", "--xattrs",
                                    "--xattrs-include=*", "--file", str(archive.resolve())], {"LC_ALL": "C.UTF-8"})
    causes, path = [], ""
    for line in listing.stdout.splitlines():
        if line.startswith("  a: "):
            causes.append(f"{path}: Shoal has no ACLs")
        elif line.startswith("  s: "):
            causes.append(f"{path}: Shoal has no security labels")
        elif line.startswith("  x: "):
            name = line.split(maxsplit=2)[-1]
            if not any(fnmatch.fnmatchcase(name, pattern) for pattern in UNPACKED):
                causes.append(f"{path}: {name} does not begin with '{PREFIX}'")
        elif line.strip():
            path = line.split(maxsplit=5)[-1]
    warn(causes)


def survey(root: Path) -> bool:
    """Warns of the attributes that Shoal cannot show. Returns whether there are others."""
    causes, has_any = [], False
    for path, names in files_with_attributes(root):
        shown = Path("/", path.relative_to(root.resolve()))
        kept = [name for name in names if name.startswith(PREFIX)]
        causes += [f"{shown}: {name} does not begin with '{PREFIX}'" for name in names if name not in kept]
        size = sum(len(os.fsencode(name)) + len(os.getxattr(path, name)) + BYTES_PER_ATTRIBUTE for name in kept)
        if size > SET_BYTES_MAX:
            causes.append(f"{shown}: its attributes have {size} bytes; the limit is {SET_BYTES_MAX}")
        has_any |= bool(kept)
    warn(causes)
    return has_any
