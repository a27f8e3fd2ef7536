"""The boot host as the nodes' gateway to another network. Manual: docs/operations/gateway.md.

The server runs `control` and `target` without privileges. `helper` runs as root, and makes every change to the host."""
import dataclasses
import subprocess

from .. import PxeError, network

SSH_PORT, HTTPS_PORT = 22, 443  # of a node
DEFAULT_SSH_PORT, DEFAULT_HTTPS_PORT = 2222, 8443  # on the uplink, where the host's own servers keep 22 and 443
DNS_PORT = 53


@dataclasses.dataclass(frozen=True)
class Plan:
    interface: str  # toward the nodes
    address: str    # this host's on `interface`
    subnet: str
    uplink: str
    ssh_port: int   # 0: not forwarded
    https_port: int

    def forwards(self) -> dict[int, int]:
        """The node's port for each port of the uplink."""
        return {outer: inner for outer, inner in ((self.ssh_port, SSH_PORT), (self.https_port, HTTPS_PORT)) if outer}


def run(name: str, *arguments: str, script: str = "") -> str:
    """Runs `nft` or `iptables`, and returns its output."""
    program = network.program(name, "nftables" if name == "nft" else name)
    done = subprocess.run([program, *arguments], input=script, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode:
        reason = done.stderr.strip().partition("\n")[0] or f"status {done.returncode}"
        raise PxeError(f"{name} failed: {reason}")
    return done.stdout
