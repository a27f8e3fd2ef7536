"""dnsmasq provides DHCP or proxy DHCP, TFTP, and a gateway's DNS. This module builds its command and reads its log."""
import dataclasses
import re
from ipaddress import IPv4Address, IPv4Interface
from pathlib import Path

from . import PxeError, network
from .files import BIOS_NOTICE, LOADER

# Client architectures of DHCP option 93.
BIOS, UEFI, UEFI_HTTP = 0, (7, 9), 16
# At this limit dnsmasq ignores further requests, and firmware soon gives up. A machine may leave a dead transfer behind.
TRANSFERS_MAX = 4000
DEFAULT_LEASES_MAX = 1000  # dnsmasq's own; kept as a margin, because leases from an earlier range count too
DNS_QUERIES_MAX = 1000  # in flight; dnsmasq's own 150 are too few for an array that starts on every node
DNS_CACHE_NAMES = 10000

EVENTS = [
    (r"(?:DHCPOFFER\(\S+\) \S+|PXE\(\S+\)) ((?:\w\w:){5}\w\w)", "{}: asks for an address"),
    (rf"sent \S*{BIOS_NOTICE} to (\S+)", "{}: booted in legacy BIOS mode; switch its firmware to UEFI"),
    (rf"sent \S*{LOADER} to (\S+)", "{}: fetched the loader"),
    (r"(\S+) no address available", "{}: no free address is left; remove old machines from `leases` in the state folder, "
                                    "or give a larger --lease-range"),
]
TRANSFER = re.compile(r"(?:sent|sending) .*/(\S+) to (\S+)")  # also one that failed, such as a query for the size


def _foreground_option() -> str:
    """dnsmasq fails if it cannot drop its privileges, as in an ordinary user's namespace. With --no-daemon it does not try."""
    setgroups = Path("/proc/self/setgroups")
    return "--no-daemon" if setgroups.exists() and setgroups.read_text() == "deny\n" else "--keep-in-foreground"


@dataclasses.dataclass(frozen=True)
class Service:
    interface: str
    own: IPv4Interface
    http_port: int
    proxy: bool
    lease_range: network.Range | None = None
    is_gateway: bool = False  # leases name this host for DNS and NTP
    serves_dns: bool = False
    search_domains: tuple[str, ...] = ()
    cluster_address: str = ""  # as configured at the start; it is never leased

    def command(self, served: Path, leases: Path) -> list[str]:
        return [network.program("dnsmasq", "dnsmasq-base"), _foreground_option(), "--log-facility=-", "--pid-file=",
                "--conf-file=/dev/null", *self._dns_options(), f"--interface={self.interface}", "--except-interface=lo",
                "--bind-interfaces", "--enable-tftp", f"--tftp-root={served}", f"--tftp-max={TRANSFERS_MAX}",
                f"--dhcp-leasefile={leases}", *(self._proxy_options() if self.proxy else self._server_options())]

    def describe(self) -> str:
        if self.proxy:
            return "proxy DHCP: the existing server assigns the addresses"
        spans = ", ".join(f"{low} to {high}" for low, high in self._pool())
        return f"DHCP server for {spans} ({self._pool_size()} addresses)"

    def address_doubt(self, address: str) -> str:
        """Why a machine's fixed address may not work, or an empty string."""
        ip = IPv4Interface(address).ip
        if ip == self.own.ip:
            return f"{ip} is the address of this server"
        if str(ip) == self.cluster_address:
            return f"{ip} is the cluster address"
        if ip not in self.own.network:
            return f"{ip} is outside this server's subnet {self.own.network}; nodes in other subnets need `peers`"
        return f"this server can lease {ip} to another machine; it is the {self.describe()}" if self._leases(ip) else ""

    def check_settings(self, settings: dict[str, str]) -> None:
        """Raises if the machines must not get these settings from this server."""
        if address := settings.get("cluster_address"):
            network.check_cluster_address(self.own, address, is_only_subnet=not self.proxy)
            if self._leases(IPv4Address(address)):
                raise PxeError(f"this server can lease the new cluster_address {address}; restart the server")

    def lease_warning(self, leases: Path) -> str:
        """A running machine keeps its address, because leases do not expire."""
        rows = [line.split() for line in leases.read_text(errors="replace").splitlines()] if leases.exists() else []
        return next((f"warning: the cluster address {self.cluster_address} was leased to {row[1]}; reboot that machine"
                     for row in rows if row[2:3] == [self.cluster_address]), "")

    def _leases(self, ip: IPv4Address) -> bool:
        return not self.proxy and any(low <= ip <= high for low, high in self._pool())

    def _pool(self) -> list[network.Range]:
        return network.pool(self.own, self.lease_range, self.cluster_address)

    def _pool_size(self) -> int:
        return sum(int(high) - int(low) + 1 for low, high in self._pool())

    def _dns_options(self) -> list[str]:
        """dnsmasq follows /etc/resolv.conf. /etc/hosts is left out, because it gives the host's name a loopback address."""
        if not self.serves_dns:
            return ["--port=0"]
        return ["--no-hosts", f"--dns-forward-max={DNS_QUERIES_MAX}", f"--cache-size={DNS_CACHE_NAMES}"]

    def _gateway_options(self) -> list[str]:
        if not self.is_gateway:
            return []
        values = {"dns-server": self.own.ip, "ntp-server": self.own.ip, "domain-search": ",".join(self.search_domains)}
        return [f"--dhcp-option=option:{name},{value}" for name, value in values.items() if value]

    def _proxy_options(self) -> list[str]:
        return [f"--dhcp-range={self.own.network.network_address},proxy,{self.own.netmask}",
                f"--pxe-service={BIOS},Shoal,{BIOS_NOTICE}", *(f"--pxe-service={arch},Shoal,{LOADER}" for arch in UEFI)]

    def _server_options(self) -> list[str]:
        """Leases do not expire, so a running cluster keeps its addresses when this server is off."""
        url = f"http://{self.own.ip}:{self.http_port}/{LOADER}"
        architectures = [("bios", BIOS), ("http", UEFI_HTTP), *(("uefi", arch) for arch in UEFI)]
        return [*(f"--dhcp-range={low},{high},{self.own.netmask},infinite" for low, high in self._pool()),
                f"--dhcp-lease-max={DEFAULT_LEASES_MAX + self._pool_size()}",
                *(f"--dhcp-match=set:{tag},option:client-arch,{arch}" for tag, arch in architectures),
                "--dhcp-ignore-clid",  # firmware and Shoal get the same lease
                "--dhcp-userclass=set:ipxe,iPXE", f"--dhcp-boot=tag:bios,{BIOS_NOTICE}",
                f"--dhcp-boot=tag:uefi,tag:!ipxe,{LOADER}", f"--dhcp-boot=tag:uefi,tag:ipxe,{url}",
                f"--dhcp-boot=tag:http,{url}", "--dhcp-option-force=tag:http,60,HTTPClient", *self._gateway_options()]


def event_of(line: str) -> str | None:
    """What the operator should see of a log line."""
    for pattern, text in EVENTS:
        if match := re.search(pattern, line):
            return text.format(match[1])
    return None
