"""The runner's own SSH key and API token. They are kept in the cluster's folder and give the admin role."""
import hashlib
import mmap
import os
import secrets
import shutil
import subprocess
from pathlib import Path

ACCESS_SERVER = b"svc/access".ljust(64, b"\0")  # as the table of an image names it


def ssh_key_path(folder: str) -> Path:
    return Path(folder, "id_ed25519")


def public_key(folder: str) -> str:
    """The public key, created on first use. Empty if OpenSSH is not installed."""
    private = ssh_key_path(folder)
    if not private.exists():
        if not shutil.which("ssh-keygen"):
            return ""
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "runner", "-f", private], check=True)
    return private.with_suffix(".pub").read_text().strip()


def token(folder: str) -> str:
    path = Path(folder, "token")
    if not path.exists():
        path.touch(mode=0o600)
        path.write_text(secrets.token_hex(16))
    return path.read_text()


def supports_access(build: str) -> bool:
    """Releases without remote access reject its configuration keys."""
    path = os.path.join(build, "shoal.img")
    if not os.path.exists(path) or not os.path.getsize(path):
        return False
    with open(path, "rb") as stream, mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ) as image:
        return image.find(ACCESS_SERVER) >= 0


def written_value(lines: list[str], key: str) -> str:
    """The last value of the key, with its quotes and its comment. Empty if it has nothing else."""
    values = {name.strip().lower(): value.strip() for name, _, value in (line.partition("=") for line in lines)}
    value = values.get(key, "")
    return "" if value.startswith(("#", '""', "''")) else value


def config_lines(folder: str, build: str, earlier: list[str]) -> list[str]:
    """Lines for the end of a node's configuration. The last line of a key wins, so they repeat the user's own SSH keys."""
    if not supports_access(build):
        return []
    lines = []
    if own := public_key(folder):
        given = written_value(earlier, "ssh_key")
        quote = given[0] if given.startswith(('"', "'")) else ""
        lines.append(f"ssh_key = {quote}{own}, {given.removeprefix(quote)}" if given else f"ssh_key = {own}")
    if not written_value(earlier, "api_token_sha256"):
        lines.append(f"api_token_sha256 = {hashlib.sha256(token(folder).encode()).hexdigest()}")
    return lines
