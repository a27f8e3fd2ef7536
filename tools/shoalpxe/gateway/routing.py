"""Forwarding and NAT: the nftables table `shoal_pxe`, and the `forwarding` settings of the two interfaces.

- The global `ip_forward` is never written, because that resets the setting of every interface.
- The table records which settings were off. It is written before they are turned on, and deleted after they are turned
  off again. The record thus outlives a killed process, and ends with the settings when the host restarts.
- An interface that did not forward before forwards only the gateway's traffic.
- If another program turns `ip_forward` on, as Docker does when it starts, forwarding is that program's from then on."""
import contextlib
import json
from pathlib import Path

from . import Plan, run

TABLE = "shoal_pxe"
GLOBAL = "all"  # the name of `ip_forward` among the interfaces' settings
DELETE_TABLE = f"table ip {TABLE}\ndelete table ip {TABLE}\n"  # works whether or not it exists


def _setting(name: str) -> Path:
    return Path("/proc/sys/net/ipv4/conf", name, "forwarding")


def _is_off(name: str) -> bool:
    try:
        return _setting(name).read_text().strip() == "0"
    except FileNotFoundError:
        return False


def _write(name: str, value: int) -> None:
    with contextlib.suppress(FileNotFoundError):  # a USB NIC or a tunnel can vanish
        _setting(name).write_text(f"{value}\n")


def _still_ours(were_off: set[str]) -> set[str]:
    return set() if GLOBAL in were_off and not _is_off(GLOBAL) else were_off


def _has_rules() -> bool:
    """`nft flush table` leaves the chains, and `nft flush ruleset` leaves nothing."""
    return _has_table() and "masquerade" in run("nft", "list", "table", "ip", TABLE)


def _has_table() -> bool:
    return f"table ip {TABLE}" in run("nft", "list", "tables", "ip").splitlines()


def _recorded() -> set[str]:
    if not _has_table():
        return set()
    listing = json.loads(run("nft", "--json", "list", "table", "ip", TABLE))["nftables"]
    return {name for entry in listing for name in entry.get("set", {}).get("elem", [])}


def _table(plan: Plan, target: str, were_off: set[str]) -> str:
    """An NFS server believes the user id in a request from a port below 1024, which only a node's admin role can send.
    Linux's NAT maps such a port to another below 1024, and any other port to one above."""
    outward = f'iifname "{plan.interface}" oifname "{plan.uplink}"'
    leaving = f'ip saddr {plan.subnet} oifname "{plan.uplink}"'
    names = ", ".join(f'"{name}"' for name in sorted(were_off))
    forwards = [f'iifname "{plan.uplink}" fib daddr type local tcp dport {outer} dnat to {target}:{inner}'
                for outer, inner in plan.forwards().items() if target]
    # With br_netfilter, frames within one bridge pass the forward hook too.
    guards = [f'iifname "{name}" oifname != "{name}" drop' for name in sorted(were_off - {GLOBAL})]
    return "\n".join([
        f"table ip {TABLE} {{",
        f"set forwarding_was_off {{ type ifname; {f'elements = {{ {names} }};' if names else ''} }}",
        "chain prerouting { type nat hook prerouting priority dstnat - 1;", *forwards, "}",
        "chain postrouting { type nat hook postrouting priority srcnat - 1;",
        f"{leaving} fib saddr type local return",
        f"{leaving} masquerade",
        "}",
        "chain forward { type filter hook forward priority filter;",
        f"{outward} ct state invalid drop",  # NAT skips these packets
        f"{outward} tcp flags syn / syn,rst tcp option maxseg size set rt mtu",
        f"{outward} ip saddr {plan.subnet} accept",
        f'iifname "{plan.uplink}" oifname "{plan.interface}" ct state established,related accept',
        f'iifname "{plan.uplink}" oifname "{plan.interface}" ct status dnat accept',
        *guards, "}", "}", ""])


class Routing:
    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        self.were_off: set[str] = set()
        self.loaded = ""

    def apply(self, target: str) -> None:
        """Also repairs what others have undone. `target` gets the forwarded ports, unless it is empty."""
        off = {name for name in (GLOBAL, self.plan.interface, self.plan.uplink) if _is_off(name)}
        self.were_off = _still_ours(self.were_off) | off
        table = _table(self.plan, target, self.were_off)
        if table != self.loaded or not _has_rules():
            run("nft", "--file", "-", script=DELETE_TABLE + table)  # one transaction; open connections continue
            self.loaded = table
        for name in off - {GLOBAL}:
            _write(name, 1)

    def undo(self) -> None:
        undo(self.were_off)


def undo(were_off: set[str] | None = None) -> None:
    """Without an argument, it undoes what a killed run has recorded."""
    for name in _still_ours(_recorded() if were_off is None else were_off) - {GLOBAL}:
        _write(name, 0)
    run("nft", "--file", "-", script=DELETE_TABLE)
