"""The server's side of the gateway: it checks the options, runs the helper, and tells it where to forward."""
import contextlib
import dataclasses
import json
import re
import socket
import subprocess
import sys
import threading
from ipaddress import IPv4Interface
from pathlib import Path
from typing import IO, Callable, Iterator

from .. import TOP, PxeError, network
from ..console import say
from . import DNS_PORT, Plan, helper, target

MARKER = "gateway"  # exists in the state folder while the host may have changes to undo
RESOLVER = Path("/etc/resolv.conf")
CHECK_S = 1
DHCP_OPTION_BYTES = 255
START_HELPER = "import sys; sys.path.insert(0, sys.argv.pop(1)); from shoalpxe.gateway.helper import main; main()"


def check_options(interface: str, uplink: str, ssh_port: int, https_port: int) -> None:
    if uplink == interface:
        raise PxeError(f"--uplink {uplink} is the nodes' interface; name the one that leads to the other network")
    for name in (interface, uplink):
        if not re.fullmatch(r"\w[\w.-]*", name, re.ASCII):
            raise PxeError(f"the gateway cannot use the interface '{name}': expected letters, digits, '.', '-' and '_'")
    for option, port in (("--ssh-port", ssh_port), ("--https-port", https_port)):
        if not 0 <= port <= 65535:
            raise PxeError(f"{option} {port}: expected 1 to 65535, or 0 for no forward")
    if ssh_port and ssh_port == https_port:
        raise PxeError(f"--ssh-port and --https-port are both {ssh_port}")


def make_plan(interface: str, own: IPv4Interface, uplink: str, ssh_port: int, https_port: int) -> Plan:
    """The uplink needs no address yet, since no rule names it."""
    check_options(interface, uplink, ssh_port, https_port)
    network.addresses_of(uplink)
    network.program("nft", "nftables")
    return Plan(interface, str(own.ip), str(own.network), uplink, ssh_port, https_port)


def host_serves_dns(plan: Plan) -> bool:
    """Whether a DNS server of the host has the nodes' address. The stub of systemd-resolved has only loopback."""
    with socket.socket() as tcp:
        tcp.settimeout(1)
        return tcp.connect_ex((plan.address, DNS_PORT)) == 0


def search_domains() -> tuple[str, ...]:
    """Those of the host's that fit into a lease. As in its resolver, the last line counts."""
    text = RESOLVER.read_text(errors="replace") if RESOLVER.exists() else ""
    lines = re.findall(r"^(?:search|domain)[ \t]+([^#;\n]*)", text, re.M)
    words = [word.rstrip(".") for word in lines[-1].split()] if lines else []
    domains = [word for word in words if re.fullmatch(r"[\w-]{1,63}(\.[\w-]{1,63})*", word, re.ASCII)]
    while sum(len(domain) + 2 for domain in domains) > DHCP_OPTION_BYTES:
        domains.pop()
    return tuple(domains)


def _helper_command(*arguments: str) -> list[str]:
    return network.as_root([sys.executable, "-I", "-B", "-c", START_HELPER, str(TOP / "tools"), *arguments])


def clean_up(folder: Path) -> None:
    """Undoes what a killed helper has left."""
    if (folder / MARKER).exists():
        done = subprocess.run(_helper_command(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode:
            say(f"warning: cannot undo the gateway's changes to this host: {done.stdout.strip()}")
        else:
            (folder / MARKER).unlink()


def _follow_target(plan: Plan, targets: Callable[[], target.Targets], orders: IO[str], ended: threading.Event) -> None:
    ports = " and ".join(map(str, plan.forwards()))
    current = ""
    while not ended.wait(CHECK_S):
        try:
            chosen = target.choose(current, targets())
            if chosen != current:
                print(chosen, file=orders, flush=True)
                say(f"gateway: forwarding {ports} to {chosen}" if chosen else f"gateway: no node answers; refusing {ports}")
                current = chosen
        except OSError:
            continue  # out of descriptors, or the helper has ended
        except (ValueError, RuntimeError):
            assert ended.is_set()  # `orders` is closed, or the interpreter is ending


def _show(lines: IO[str]) -> None:
    for line in lines:
        say(f"gateway: {line.rstrip()}")


@contextlib.contextmanager
def running(plan: Plan, folder: Path, targets: Callable[[], target.Targets]) -> Iterator[subprocess.Popen[str]]:
    """Yields the helper once the gateway works."""
    (folder / MARKER).touch()
    ended = threading.Event()
    process = subprocess.Popen(_helper_command(json.dumps(dataclasses.asdict(plan))), stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, text=True, errors="replace", process_group=0)
    assert process.stdin and process.stdout
    reader = threading.Thread(target=_show, args=(process.stdout,), daemon=True)
    try:
        messages: list[str] = []
        while (line := process.stdout.readline()) != helper.READY + "\n":
            if not line:
                raise PxeError("cannot be the gateway: " + (messages[-1] if messages else "its helper did not start"))
            messages.append(line.rstrip())
        ports = [f"{name} on port {port}" for name, port in (("SSH", plan.ssh_port), ("HTTPS", plan.https_port)) if port]
        say(f"gateway: the nodes get NAT through {plan.uplink}, and DNS and time from {plan.address}"
            + (f"; {plan.uplink} forwards {' and '.join(ports)} once a node answers" if ports else ""))
        for message in messages:
            say(f"gateway: {message}")
        reader.start()
        if ports:
            threading.Thread(target=_follow_target, args=(plan, targets, process.stdin, ended), daemon=True).start()
        yield process
    finally:
        ended.set()
        with contextlib.suppress(BrokenPipeError):
            process.stdin.close()
        if process.wait() == 0:
            (folder / MARKER).unlink(missing_ok=True)
        if reader.is_alive():
            reader.join()
        clean_up(folder)
