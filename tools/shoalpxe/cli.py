"""Boots real machines into a Shoal cluster over the network. Manual: docs/operations/pxe.md."""
import argparse
import dataclasses
import shlex
import signal
import sys
import tempfile
from pathlib import Path

from . import DEFAULT_BUILD, TOP, PxeError, admin_keys, config, console, dnsmasq, network, remote, server, state, unit
from .console import say
from .files import BootFiles
from .gateway import DEFAULT_HTTPS_PORT, DEFAULT_SSH_PORT, control
from .signing import Signer

DEFAULT_PORT = 7480
ENDING_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def boot_files(options: argparse.Namespace, folder: Path) -> BootFiles:
    if bool(options.sign_key) != bool(options.sign_cert):
        raise PxeError("signing needs both --sign-key and --sign-cert")
    signer = Signer(options.sign_key, options.sign_cert) if options.sign_key else None
    return BootFiles(folder, options.build, options.config, signer)


def wants_proxy(options: argparse.Namespace) -> bool:
    if options.dhcp != "auto" or options.print:
        return bool(options.dhcp == "proxy")
    say(f"looking for a DHCP server on {options.interface}")
    other = network.other_dhcp_server(options.interface)
    say(f"found the DHCP server {other}" if other else "found none")
    return bool(other)


def lease_range(options: argparse.Namespace, proxy: bool) -> network.Range | None:
    if not options.lease_range:
        return None
    if proxy:
        raise PxeError("--lease-range does not apply to proxy DHCP, where the other server assigns the addresses")
    return network.read_range(options.lease_range)


def forwarded_ports(options: argparse.Namespace) -> tuple[int, int]:
    """For SSH and HTTPS."""
    if options.uplink is None and (options.ssh_port, options.https_port) != (None, None):
        raise PxeError("--ssh-port and --https-port need --uplink")
    return (DEFAULT_SSH_PORT if options.ssh_port is None else options.ssh_port,
            DEFAULT_HTTPS_PORT if options.https_port is None else options.https_port)


def state_folder(options: argparse.Namespace, settings: config.Settings) -> Path:
    return Path(options.state or state.default_folder(settings.get("cluster", "shoal"))).resolve()


def keys_of_admins(options: argparse.Namespace, settings: config.Settings, folder: Path) -> tuple[list[str], str]:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    return admin_keys.choose(options.build, folder, options.ssh_key, "ssh_key" in settings)


def run_serve(options: argparse.Namespace) -> None:
    own = network.address_of(options.interface)
    settings = config.read_for_cluster(options.build, options.config)
    if not 1 <= options.port <= 65535:
        raise PxeError(f"--port {options.port}: expected 1 to 65535")
    ports = forwarded_ports(options)
    plan = None if options.uplink is None else control.make_plan(options.interface, own, options.uplink, *ports)
    folder = state_folder(options, settings)
    if settings.get("address", "dhcp") != "dhcp":
        say(f"warning: every machine will take the address {settings['address']}; use `address = dhcp`")
    proxy = wants_proxy(options)
    service = dnsmasq.Service(options.interface, own, options.port, proxy, lease_range(options, proxy),
                              cluster_address=settings.get("cluster_address", ""))
    service.check_settings(settings)
    if plan:
        service = dataclasses.replace(service, is_gateway=True, serves_dns=not control.host_serves_dns(plan),
                                      search_domains=control.search_domains())
    if options.print:
        files = boot_files(options, options.build.resolve() / "tftp")
        files.folder.mkdir(exist_ok=True)
        files.refresh()
        print("+", shlex.join(service.command(files.folder, options.build.resolve() / "dnsmasq.leases")))
        return
    with tempfile.TemporaryDirectory(prefix="shoal-pxe-", dir="/tmp") as served:
        Path(served).chmod(0o755)  # dnsmasq reads it without privileges
        files = boot_files(options, Path(served))
        files.admin_keys, note = keys_of_admins(options, settings, folder)
        if note:
            say(note)
        server.serve(service, files, folder, by_hand="voters" in settings, plan=plan)


def run_unit(options: argparse.Namespace) -> None:
    """Every path is absolute, since the service runs as root and in another directory."""
    settings = config.read_for_cluster(options.build, options.config)
    folder = state_folder(options, settings)
    print(keys_of_admins(options, settings, folder)[1], file=sys.stderr)
    paths = {"--state": folder, "--build": options.build, "--config": options.config, "--sign-key": options.sign_key,
             "--sign-cert": options.sign_cert}
    command = [str(TOP / "tools/pxe"), "serve", options.interface, "--dhcp", options.dhcp, "--port", str(options.port)]
    command += [word for option, path in paths.items() if path for word in (option, str(path.absolute()))]
    if chosen := lease_range(options, options.dhcp == "proxy"):
        command += ["--lease-range", f"{chosen[0]}-{chosen[1]}"]
    ssh_port, https_port = forwarded_ports(options)
    if options.uplink is not None:
        control.check_options(options.interface, options.uplink, ssh_port, https_port)
        command += ["--uplink", options.uplink, "--ssh-port", str(ssh_port), "--https-port", str(https_port)]
    print(unit.render(options.interface, command), end="")


def run_remote(options: argparse.Namespace) -> None:
    words = options.words
    if options.name == "list" and not words and not sys.stdout.isatty():
        words = ["all"]  # a script gets the same rows at every size
    succeeded, lines = remote.send(options.state or remote.running_folder(), shlex.join([options.name, *words]))
    if not succeeded:
        raise PxeError("\n".join(lines))
    print("\n".join(lines))


def run_sign(options: argparse.Namespace) -> None:
    if options.output.resolve() in (options.build.resolve(), options.config.resolve().parent):
        raise PxeError(f"{options.output} holds the input files; choose another folder")
    options.output.mkdir(parents=True, exist_ok=True)
    boot_files(options, options.output).refresh()
    print(f"{options.output} has the signed loader, and the only bundle and configuration that it accepts")


def parser() -> argparse.ArgumentParser:
    top = argparse.ArgumentParser(prog="shoal-pxe" if Path(sys.argv[0]).name == "shoal-pxe" else "tools/pxe",
                                  description=__doc__)
    commands = top.add_subparsers(required=True, metavar="COMMAND")
    serve = commands.add_parser("serve", help="serve the boot files and enrol machines")
    service = commands.add_parser("unit", help="print a systemd unit that serves")
    serve.add_argument("--dhcp", choices=("auto", "server", "proxy"), default="auto",
                       help="auto: proxy if another DHCP server answers, else server")
    service.add_argument("--dhcp", choices=("server", "proxy"), required=True,
                         help="after a power loss, another DHCP server may start too late to be found")
    for command in (serve, service):
        command.add_argument("interface")
        command.add_argument("--port", type=int, default=DEFAULT_PORT, help="TCP and UDP port for HTTP boot and enrolment")
        command.add_argument("--lease-range", metavar="FIRST-LAST",
                             help="addresses that the DHCP server leases (default: the upper half of the subnet)")
        command.add_argument("--uplink", metavar="INTERFACE",
                             help="be the nodes' gateway to this interface's network: NAT, DNS, time and forwarded ports")
        for option, name, port in (("--ssh-port", "SSH", DEFAULT_SSH_PORT), ("--https-port", "HTTPS", DEFAULT_HTTPS_PORT)):
            command.add_argument(option, type=int, metavar="PORT",
                                 help=f"port of the uplink that leads to the cluster's {name}, or 0 for none (default: {port})")
        command.add_argument("--state", type=Path, help="folder of the cluster key (default: ~/.local/state/shoal/pxe-CLUSTER)")
        command.add_argument("--ssh-key", type=Path, action="append", default=[], metavar="FILE",
                             help="public key of an admin (default: your own from ~/.ssh)")
    serve.add_argument("--print", action="store_true", help="print the dnsmasq command and exit")
    sign = commands.add_parser("sign", help="write boot files for Secure Boot to a folder")
    sign.add_argument("output", type=Path)
    commands.add_parser("check", help="check a configuration, or a machine by the output of `lspci -nn`")  # see check.py
    for command in (serve, service, sign):
        command.add_argument("--config", type=Path, help="default: shoal.conf in the build folder")
        command.add_argument("--sign-key", type=Path, required=command is sign, help="Secure Boot db key, PEM")
        command.add_argument("--sign-cert", type=Path, required=command is sign, help="its certificate, PEM")
    for command, run in ((serve, run_serve), (service, run_unit), (sign, run_sign)):
        command.add_argument("--build", type=Path, default=DEFAULT_BUILD, help="folder of the loader and the bundle")
        command.set_defaults(run=run)
    for name, (arguments, text) in console.COMMANDS.items():
        command = commands.add_parser(name, help=f"to a running server: {text}", usage=f"%(prog)s {arguments} [--state FOLDER]")
        command.add_argument("words", nargs="*", help=argparse.SUPPRESS)
        command.add_argument("--state", type=Path, help="the server's state folder")
        command.set_defaults(run=run_remote, name=name, config=None, build=DEFAULT_BUILD)
    return top


def interrupt_once(*_: object) -> None:
    """A second signal must not cut the clean-up short."""
    for number in ENDING_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    raise KeyboardInterrupt


def main() -> int:
    options = parser().parse_args()
    options.config = options.config or options.build / "shoal.conf"
    for number in ENDING_SIGNALS:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, interrupt_once)
    try:
        options.run(options)
    except (PxeError, OSError) as error:
        print(f"pxe: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print()
    return 0
