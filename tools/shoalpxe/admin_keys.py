"""The first SSH keys of the admin role. The state folder keeps them, so a service needs no option for them."""
from pathlib import Path

from . import PxeError, config
from .state import write_atomically

NAME = "admin.pub"
OWN_KEYS = ("id_ed25519.pub", "id_ecdsa.pub", "id_rsa.pub")


def read(build: Path, path: Path) -> list[str]:
    """The keys without their comments, which may hold commas."""
    data = path.read_bytes()
    text = data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", errors="replace")
    if "PRIVATE KEY" in text:
        raise PxeError(f"{path} is a private key; give the .pub file")
    keys = [" ".join(line.split()[:2]) for line in text.splitlines() if line.strip() and not line.lstrip().startswith("#")]
    if not keys:
        raise PxeError(f"{path} holds no key")
    try:
        config.normalize(build, {"ssh_key": ", ".join(keys)})
    except PxeError as error:
        raise PxeError(f"{path}: {error}") from error
    return keys


def choose(build: Path, folder: Path, given: list[Path], configured: bool) -> tuple[list[str], str]:
    """The keys, and a line for the operator. Without any other, the operator's own public key is taken."""
    stored = folder / NAME
    if not given and not configured and not stored.exists():
        given = [path for name in OWN_KEYS if (path := Path.home() / ".ssh" / name).exists()][:1]
    if given:
        keys = [key for path in given for key in read(build, path)]
        write_atomically(stored, "".join(f"{key}\n" for key in keys).encode())
        return keys, f"admins log in with {', '.join(map(str, given))}; {stored} keeps that"
    if stored.exists():
        return read(build, stored), f"admins log in with the keys in {stored}"
    return [], "" if configured else "warning: nobody can log in over SSH; give --ssh-key FILE"
