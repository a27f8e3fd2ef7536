"""The gateway's process that runs as root.

- Its argument is a Plan in JSON. Without one, it only undoes what a killed helper has left.
- Each line of its input is the address that gets the forwarded ports. An empty line means none.
- Each line of its output is a message for the operator, except for READY, which says that the gateway works.
- It undoes its changes when its input ends, so also if the server is killed, and at each signal that asks it to end.
- A host has one helper at a time. The lock is an abstract socket, which belongs to the network namespace as the rules do."""
import contextlib
import json
import os
import select
import signal
import socket
import sys
import time

from .. import PxeError
from . import Plan, clock, firewall, routing

READY = "ready"
LOCK = "\0shoal-pxe-gateway"
LOCK_WAIT_S = 5  # the helper of a killed server may still be undoing its changes
REPAIR_S = 3


def tell(text: str) -> None:
    with contextlib.suppress(OSError):  # the server may be dead
        os.write(1, text.encode(errors="replace") + b"\n")


def take_lock(lock: socket.socket, wait_s: float) -> bool:
    deadline = time.monotonic() + wait_s
    while True:
        with contextlib.suppress(OSError):
            lock.bind(LOCK)
            return True
        if time.monotonic() >= deadline:
            return False
        time.sleep(0.1)


def reserve(port: int) -> socket.socket:
    """A forward would hide a server of the host. The socket never listens, so clients are refused while no node answers."""
    tcp = socket.socket()
    tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # closed connections do not count
    try:
        tcp.bind(("", port))
    except OSError as error:
        raise PxeError(f"cannot forward TCP port {port}: {error.strerror}; "
                       "choose another with --ssh-port or --https-port") from error
    tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
    return tcp


def serve_time(plan: Plan) -> bool:
    """Returns whether this process serves it."""
    if clock.is_served(plan.address):
        tell("this host's own NTP server gives the nodes the time")
        return False
    try:
        clock.serve(plan)
    except OSError as error:
        tell(f"warning: cannot serve the time on {plan.address}: {error.strerror}; "
             f"let this host's NTP server answer {plan.subnet}")
        return False
    return True


def maintain(plan: Plan, routes: routing.Routing, signals: int) -> None:
    """Returns when the helper should end. A lasting problem is reported once."""
    serves_time = serve_time(plan)
    routes.apply("")
    target, unread, is_ready = "", b"", False
    reported: list[str] = []
    while True:
        messages = []
        if serves_time and not clock.host_state()[0]:
            messages.append("warning: this host's clock is not synchronized, and the nodes ignore its time until it is; "
                            "run systemd-timesyncd or chrony")
        try:
            routes.apply(target)
            messages += firewall.allow(plan)
        except (PxeError, OSError) as error:
            messages.append(f"warning: cannot update the gateway's rules: {error}")
        for message in messages:
            if message not in reported:
                tell(message)
        reported = messages
        if not is_ready:
            tell(READY)
            is_ready = True
        if readable := select.select([0, signals], [], [], REPAIR_S)[0]:
            if signals in readable or not (data := os.read(0, 4096)):
                return
            *lines, unread = (unread + data).split(b"\n")
            target = lines[-1].decode() if lines else target


def catch_signals() -> int:
    """Returns a descriptor that becomes readable at a signal, which therefore interrupts no change."""
    reader, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(writer)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
        signal.signal(number, lambda *_: None)
    return reader


def work(plan: Plan | None) -> None:
    signals = catch_signals()
    with contextlib.ExitStack() as stack:
        if not take_lock(stack.enter_context(socket.socket(socket.AF_UNIX)), LOCK_WAIT_S):
            if plan:
                raise PxeError("another server is already the gateway on this host")
            return  # that server has cleaned up
        routing.undo()
        firewall.undo()
        if plan:
            for port in plan.forwards():
                stack.enter_context(reserve(port))
            routes = routing.Routing(plan)
            stack.callback(firewall.undo)
            stack.callback(routes.undo)
            maintain(plan, routes, signals)


def main() -> None:
    try:
        work(Plan(**json.loads(sys.argv[1])) if sys.argv[1:] else None)
    except (PxeError, OSError) as error:
        tell(str(error))
        sys.exit(1)
