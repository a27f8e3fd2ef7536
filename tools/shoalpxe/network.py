"""The interface that is served: its address, its address pool, and any DHCP server already on it."""
import json
import os
import shutil
import subprocess
import sys
from ipaddress import IPv4Address, IPv4Interface
from pathlib import Path

from . import PxeError

Range = tuple[IPv4Address, IPv4Address]
ARP_LIMIT = Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3")


def program(name: str, package: str) -> str:
    path = shutil.which(name, path=os.environ.get("PATH", "") + ":/usr/sbin:/sbin")
    if not path:
        raise PxeError(f"{name} is missing; install the package {package}")
    return path


def as_root(command: list[str]) -> list[str]:
    return command if os.geteuid() == 0 else [program("sudo", "sudo"), *command]


def addresses_of(name: str) -> list[IPv4Interface]:
    listing = subprocess.run([program("ip", "iproute2"), "-json", "address"], capture_output=True, check=True).stdout
    interfaces = {entry["ifname"]: entry for entry in json.loads(listing)}
    if name not in interfaces:
        problem = f"there is no interface {name}" if name else "name an interface"
        raise PxeError(f"{problem}; this host has: {', '.join(interfaces)}")
    return [IPv4Interface((address["local"], address["prefixlen"])) for address in interfaces[name].get("addr_info", [])
            if address["family"] == "inet"]


def address_of(name: str) -> IPv4Interface:
    if addresses := addresses_of(name):
        return addresses[0]
    raise PxeError(f"{name} has no IPv4 address; add one, for example: ip addr add 10.0.0.254/24 dev {name}")


def read_range(text: str) -> Range:
    try:
        first, last = map(IPv4Address, text.split("-"))
    except ValueError as error:
        raise PxeError(f"--lease-range {text}: expected two addresses, as in 10.0.0.10-10.0.3.250") from error
    if first > last:
        raise PxeError(f"--lease-range {text} ends before it begins")
    return first, last


def _without(parts: list[tuple[int, int]], address: int) -> list[tuple[int, int]]:
    return [part for low, high in parts for part in ((low, min(high, address - 1)), (max(low, address + 1), high))]


def pool(own: IPv4Interface, chosen: Range | None = None, reserved: str = "") -> list[Range]:
    """The chosen range, or else the upper half of the subnet or all of a small one.

    The server's address and the reserved one are left out."""
    network = own.network
    skipped = network.num_addresses // 2 if network.num_addresses > 128 else 1
    first, last, server = int(network.network_address) + skipped, int(network.broadcast_address) - 1, int(own.ip)
    if chosen:
        if not all(network.network_address < end < network.broadcast_address for end in chosen) or set(chosen) == {own.ip}:
            raise PxeError(f"--lease-range {chosen[0]}-{chosen[1]}: expected addresses for other hosts of {network}")
        first, last = map(int, chosen)
    parts = _without([(first, last)], server)
    if reserved:
        parts = _without(parts, int(IPv4Address(reserved)))
    ranges = [(IPv4Address(low), IPv4Address(high)) for low, high in parts if low <= high]
    if not ranges:
        raise PxeError(f"{own} leaves no address for a machine; use a shorter prefix")
    return ranges


def check_cluster_address(own: IPv4Interface, text: str, is_only_subnet: bool) -> None:
    """Another DHCP server may put the nodes into another subnet than this host's."""
    address, network = IPv4Address(text), own.network
    if address == own.ip:
        raise PxeError(f"cluster_address {address} is the address of this server")
    if is_only_subnet and not network.network_address < address < network.broadcast_address:
        raise PxeError(f"cluster_address {address} is not the address of a host in the nodes' subnet {network}")


def arp_warning(machines: int, setting: Path = ARP_LIMIT) -> str:
    """Linux drops packets to new neighbours while its ARP table is full. A network namespace does not show the limit."""
    if not setting.exists() or machines <= (limit := int(setting.read_text())) * 3 // 4:
        return ""
    return (f"warning: this host's ARP table holds {limit} entries, and {machines} machines use the server; "
            f"run `sysctl net.ipv4.neigh.default.gc_thresh3={max(8192, 4 * limit)}`, and keep that in /etc/sysctl.d")


def other_dhcp_server(interface: str) -> str:
    """Its address, or an empty string."""
    probe = str(Path(__file__).with_name("dhcp_probe.py"))
    done = subprocess.run(as_root([sys.executable, "-I", probe, interface]), stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        raise PxeError(f"cannot look for a DHCP server on {interface}; choose with --dhcp proxy or --dhcp server")
    return done.stdout.strip()
