"""Runs dnsmasq, the endpoints and the console together until the operator ends them."""
import contextlib
import os
import subprocess
import threading
import time
from ipaddress import IPv4Address
from pathlib import Path
from typing import IO

from . import PxeError, console, dnsmasq, network, protocol, remote
from .console import say
from .endpoints import Endpoints
from .files import BootFiles
from .gateway import Plan, control
from .gateway.target import Targets
from .loader_watch import LoaderWatch
from .registry import Registry
from .state import State

REFRESH_S = 0.5
# Runs a command until standard input closes. This process may not signal one that runs as root, and may itself be killed.
UNTIL_INPUT_ENDS = ["sh", "-c", 'exec 3<&0; (read -r _ <&3; kill $$) >/dev/null 2>&1 & exec "$@" </dev/null 3<&-', "sh"]
# dnsmasq needs a descriptor for each transfer, and sudo may reset this process's limit.
WITH_ALL_DESCRIPTORS = ["sh", "-c", 'ulimit -Sn "$(ulimit -Hn)"; exec "$@"', "sh"]


def open_registry(service: dnsmasq.Service, files: BootFiles, folder: Path, by_hand: bool) -> Registry | None:
    if by_hand and not (folder / "shoal.key").exists():
        say(f"enrolment is off, because {files.config_path} names the voters of a cluster whose key is not here; "
            f"to enrol more machines, copy the key to {folder}/shoal.key")
        return None
    state = State(folder, files.build)
    files.added = {"enrol": f"{service.own.ip}:{service.http_port}", "enrol_key": protocol.public_bytes(state.identity).hex()}
    say(f"the cluster key and the list of machines are in {folder}; back it up and keep it private")
    registry = Registry(state, lambda: files.settings, say)
    registry.address_doubt = service.address_doubt
    registry.drivers = lambda: files.drivers
    return registry


def read_commands(endpoints: Endpoints, registry: Registry) -> None:
    """Unbuffered: a thread that blocks in a buffered stream would hold its lock at exit."""
    with contextlib.suppress(OSError), os.fdopen(0, "rb", buffering=0, closefd=False) as keyboard:
        for line in keyboard:
            with endpoints.lock:
                console.run_command(registry, line.decode(errors="replace"))


def follow_log(lines: IO[str], path: Path, ready: str, loaders: LoaderWatch) -> None:
    previous = None
    with open(path, "w", buffering=1) as log:
        for line in lines:
            log.write(line)
            if transfer := dnsmasq.TRANSFER.search(line):
                loaders.note_request(transfer[1], transfer[2])
            event = ready if "TFTP root is" in line else dnsmasq.event_of(line)
            if event and event != previous:
                say(event)
                previous = event


def open_gateway(plan: Plan | None, service: dnsmasq.Service, endpoints: Endpoints, files: BootFiles,
                 folder: Path) -> contextlib.AbstractContextManager[subprocess.Popen[str] | None]:
    def targets() -> Targets:
        with endpoints.lock:
            addresses = endpoints.registry.addresses() if endpoints.registry else []
        shared = files.settings.get("cluster_address", "")
        return Targets(shared if shared and IPv4Address(shared) in service.own.network else "",
                       [address for address in addresses if IPv4Address(address) in service.own.network])

    if not plan:
        control.clean_up(folder)
        if not service.proxy:
            say("the nodes will reach nothing outside their subnet, and get no DNS or time from this host; "
                "--uplink INTERFACE makes it their gateway")
        return contextlib.nullcontext()
    if service.proxy:
        say(f"warning: the nodes use this gateway only if the other DHCP server names {plan.address} "
            "as router, DNS and NTP server")
    if not service.serves_dns:
        say(f"gateway: this host's own DNS server has {plan.address}; it must answer {plan.subnet}")
    if plan.forwards() and not endpoints.registry and not service.cluster_address:
        say("warning: without enrolment or cluster_address the server knows no node, so it forwards neither SSH nor HTTPS")
    return control.running(plan, folder, targets)


def run_periodic_work(files: BootFiles, endpoints: Endpoints, process: subprocess.Popen[str],
                      gateway: subprocess.Popen[str] | None) -> None:
    """Does not wait in Thread.join: once a signal has interrupted that, later calls return at once."""
    arp_warning = ""
    while process.poll() is None:
        if gateway and gateway.poll() is not None:
            raise PxeError(f"the gateway's helper ended with status {gateway.returncode}")
        time.sleep(REFRESH_S)
        if endpoints.registry and not arp_warning:
            with endpoints.lock:
                machines = endpoints.registry.count()
            if arp_warning := network.arp_warning(machines):
                say(arp_warning)
        for hint in endpoints.loaders.take_hints(is_signed=bool(files.signer)):
            say(hint)
        try:
            if files.refresh():
                say("now serving the changed files")
        except (PxeError, OSError) as error:
            say(f"{error}; still serving the previous files")


def serve(service: dnsmasq.Service, files: BootFiles, folder: Path, by_hand: bool, plan: Plan | None) -> None:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    registry = open_registry(service, files, folder, by_hand)
    files.check = service.check_settings
    files.refresh()
    if warning := service.lease_warning(folder / "leases"):
        say(warning)
    endpoints = Endpoints(files.folder, registry, say)
    say(f"serving {files.config_path} on {service.interface} ({service.own}); {service.describe()}")
    ready = "ready: power the machines on" + (", then type `approve all`" if registry else "") + ". Ctrl-C ends the server."
    command = network.as_root(UNTIL_INPUT_ENDS + WITH_ALL_DESCRIPTORS + service.command(files.folder, folder / "leases"))
    log = folder / "dnsmasq.log"
    if os.geteuid() != 0:  # the password prompt comes before the console reads the terminal
        subprocess.run(network.as_root(["true"]), check=False)
    commands = remote.listening(folder, registry, endpoints.lock) if registry else contextlib.nullcontext()
    with (endpoints.listening(str(service.own.ip), service.http_port), commands,
          open_gateway(plan, service, endpoints, files, folder) as gateway,
          subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                           errors="replace", process_group=0) as process):
        log_reader = threading.Thread(target=follow_log, args=(process.stdout, log, ready, endpoints.loaders), daemon=True)
        try:
            log_reader.start()
            if registry:
                threading.Thread(target=read_commands, args=(endpoints, registry), daemon=True).start()
            run_periodic_work(files, endpoints, process, gateway)
        finally:
            assert process.stdin
            process.stdin.close()
            log_reader.join()
    raise PxeError("dnsmasq ended: " + " ".join(log.read_text().splitlines()[-3:]))
