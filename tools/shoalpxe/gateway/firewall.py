"""Lets the gateway's traffic through the host's own firewall, such as Docker's or ufw's.

A packet must pass the chains of all tables, so a rule in the gateway's table cannot overrule another's policy. Each input or
forward chain whose policy is `drop` therefore gets rules at its end, where the administrator's own rules still come first.
A comment marks them. A chain of iptables is changed only with iptables, which cannot read every rule that nft writes."""
import dataclasses
import json
import re
import shlex

from shoalcluster import ntp

from .. import PxeError
from . import DNS_PORT, Plan, run

MARK = "shoal-pxe"
HOOKS = ("input", "forward")


def _rules(plan: Plan, hook: str) -> list[tuple[str, str]]:
    """Each match in the syntax of nft and of iptables."""
    inner, outer = plan.interface, plan.uplink
    if hook == "input":
        return [(f'iifname "{inner}" ip daddr {plan.address} {protocol} dport {port}',
                 f"-i {inner} -d {plan.address} -p {protocol} --dport {port}")
                for protocol, port in (("udp", DNS_PORT), ("tcp", DNS_PORT), ("udp", ntp.PORT))]
    inward = f'iifname "{outer}" oifname "{inner}" ip daddr {plan.subnet}', f"-i {outer} -o {inner} -d {plan.subnet}"
    return [(f'iifname "{inner}" oifname "{outer}" ip saddr {plan.subnet}', f"-i {inner} -o {outer} -s {plan.subnet}"),
            (f"{inward[0]} ct state established,related", f"{inward[1]} -m conntrack --ctstate ESTABLISHED,RELATED"),
            (f"{inward[0]} ct status dnat", f"{inward[1]} -m conntrack --ctstate DNAT")]


@dataclasses.dataclass
class Chain:
    name: str
    hook: str
    drops: bool
    marked: list[list[str]]  # for each of the gateway's rules, the command that deletes it
    place: list[str] | None = None  # the family, table and chain for nft; None for iptables

    def add(self, plan: Plan) -> None:
        for for_nft, for_iptables in _rules(plan, self.hook):
            if self.place:
                run("nft", "add", "rule", *self.place, f'{for_nft} accept comment "{MARK}"')
            else:
                run("iptables", "--wait", "5", "-A", self.hook.upper(), *for_iptables.split(), "-m", "comment", "--comment", MARK,
                    "-j", "ACCEPT")

    def clear(self) -> None:
        for command in self.marked:
            run(*command)


def _iptables_chain(hook: str) -> Chain | None:
    """None if iptables is not installed, or if the table `filter` was written with nft."""
    try:
        lines = run("iptables", "--wait", "5", "-S", hook.upper()).splitlines()
    except PxeError:
        return None
    if not any(line.startswith("-P ") for line in lines):
        return None
    marked = [["iptables", "--wait", "5", "-D", *shlex.split(line)[1:]] for line in lines
              if re.search(f'--comment "?{MARK}"? ', line)]
    return Chain(f"{hook.upper()} of iptables", hook, f"-P {hook.upper()} DROP" in lines, marked)


def _chains() -> list[Chain]:
    chains = [chain for hook in HOOKS if (chain := _iptables_chain(hook))]
    shared = chains and "nf_tables" in run("iptables", "--version")
    known = [["ip", "filter", chain.hook.upper()] for chain in chains if shared]
    for entry in json.loads(run("nft", "--json", "list", "chains"))["nftables"]:
        listed = entry.get("chain", {})
        if listed.get("hook") not in HOOKS or listed["family"] not in ("ip", "inet") or listed["type"] != "filter":
            continue
        if (place := [listed["family"], listed["table"], listed["name"]]) not in known:
            handles = re.findall(rf'comment "{MARK}" # handle (\d+)', run("nft", "--handle", "list", "chain", *place))
            chains.append(Chain(f"{' '.join(place)} of nftables", listed["hook"], listed["policy"] == "drop",
                                [["nft", "delete", "rule", *place, "handle", handle] for handle in handles], place))
    return chains


def allow(plan: Plan) -> list[str]:
    """Also repairs a firewall that was reloaded. Returns a message for each chain that lacked the rules."""
    messages = []
    for chain in _chains():
        if chain.drops and len(chain.marked) != len(_rules(plan, chain.hook)):
            try:
                chain.clear()
                chain.add(plan)
                messages.append(f"the chain {chain.name} drops by default; added rules for the gateway")
            except PxeError as error:
                messages.append(f"warning: the chain {chain.name} drops by default, and takes no rules for the gateway: {error}")
    return messages


def undo() -> None:
    for chain in _chains():
        chain.clear()
