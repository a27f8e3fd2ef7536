"""Measures remote access: SSH against Linux with dropbear, connection counts and idle memory."""
import argparse
import contextlib
import http.client
import json
import os
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from shoalcluster import credentials, paths
from shoalcluster.client import Cluster

from . import dropbear, harness
from .kind import Kind
from .row import Row

SESSIONS, CONNECTIONS, IDLE_MIB = 50, 200, 4
IDLE_CONNECTIONS = 10
SETTLE_S = 5  # a connection is idle once the thread that limits its login has ended, up to 2 s after the login
IDLE_CONNECTION_KIB = 382  # 1.3 times that of release 0.6


def machine(stack: contextlib.ExitStack, folder: Path, mem: int = 256, **settings: Any) -> Cluster:
    cluster: Cluster = Cluster.up(folder=str(folder), attached=True, nodes=1, mem=mem, boot="pvh", accel="tcg", **settings)
    stack.callback(cluster.down)
    return cluster


def boot_linux(stack: contextlib.ExitStack, folder: Path, key_folder: str) -> Cluster:
    image = Path(paths.build_folder(), "dropbear-peer")
    dropbear.build(image, credentials.public_key(key_folder))
    linux = machine(stack, folder, build=str(image), node_settings={"1": {"extra": dropbear.KERNEL_ARGUMENTS}})
    credentials.ssh_key_path(linux.folder).symlink_to(credentials.ssh_key_path(key_folder))
    linux.expect(1, dropbear.READY)
    return linux


def compare(name: str, work: Callable[[Cluster], None], systems: list[Cluster], rounds: int) -> Row:
    """Alternates between Shoal and Linux. The first round warms up."""
    times: list[list[float]] = [[], []]
    for _ in range(rounds + 1):
        for system, seconds in zip(systems, times):
            began = time.monotonic()
            work(system)
            seconds.append(time.monotonic() - began)
    ours, theirs = (statistics.median(seconds[1:]) for seconds in times)
    return Row(f"{name}, s", ours, "ratio at most", 1, theirs, kind=Kind.TIME)


def open_session(stack: contextlib.ExitStack, shoal: Cluster) -> Callable[[], bool]:
    """Returns a function that checks whether the session still answers; so does open_connection."""
    client = stack.enter_context(subprocess.Popen([*shoal.openssh("ssh"), "node1", "cat"], bufsize=0,
                                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE))

    def answers() -> bool:
        assert client.stdin and client.stdout
        client.stdin.write(b"ping\n")
        return client.stdout.readline() == b"ping\n"
    return answers


def open_connection(stack: contextlib.ExitStack, shoal: Cluster, context: ssl.SSLContext) -> Callable[[], bool]:
    connection = http.client.HTTPSConnection("127.0.0.1", shoal.forward(1, 443), context=context, timeout=60)
    stack.callback(connection.close)

    def answers() -> bool:
        connection.request("GET", "/healthz")
        return connection.getresponse().read() == b"ok\n"
    return answers


def check_capacity(shoal: Cluster, context: ssl.SSLContext) -> Row:
    clients = []
    alive = 0
    with contextlib.ExitStack() as stack, contextlib.suppress(OSError):
        for count in range(1, SESSIONS + CONNECTIONS + 1):
            clients.append(open_session(stack, shoal) if count <= SESSIONS else open_connection(stack, shoal, context))
            clients[-1]()
            if count % 25 == 0:  # also keeps the earlier connections within the idle limit
                alive = sum(answers() for answers in clients)
    return Row(f"Clients served at once, of {SESSIONS} SSH and {CONNECTIONS} HTTPS", alive, "at least", SESSIONS + CONNECTIONS,
               kind=Kind.CHECK)


def check_memory(shoal: Cluster, name: str) -> Row:
    rows = json.loads(shoal.exec(1, "ps -a --json").text)
    mib = sum(row["memory_bytes"] for row in rows if row["command"].startswith("access")) / 2**20
    if not mib:
        raise RuntimeError("`ps` shows no access server")
    return Row(f"Memory of the SSH and HTTPS servers with {name}, MiB", mib, "less than", IDLE_MIB, kind=Kind.CLUSTER)


def log_in(stack: contextlib.ExitStack, shoal: Cluster) -> None:
    """Opens a connection without a session."""
    client = stack.enter_context(subprocess.Popen([*shoal.openssh("ssh"), "-v", "-N", "node1"], stdin=subprocess.DEVNULL,
                                                  stderr=subprocess.PIPE))
    stack.callback(client.terminate)
    assert client.stderr
    if not any(b"Entering interactive session" in line for line in client.stderr):
        raise RuntimeError("an SSH client could not log in")


def free_kib(shoal: Cluster) -> float:
    time.sleep(SETTLE_S)
    return float(json.loads(shoal.exec(1, "status --json").text)["free_bytes"]) / 1024


def idle_connections() -> Iterator[Row]:
    """Unlike `ps`, the node's free memory counts shared code once, and includes page tables and sockets."""
    with running(mem=128) as (shoal, _), contextlib.ExitStack() as stack:
        log_in(stack, shoal)  # the first one creates the host key
        before = free_kib(shoal)
        for _ in range(IDLE_CONNECTIONS):
            log_in(stack, shoal)
        yield Row("Free memory that an idle SSH connection takes, KiB", (before - free_kib(shoal)) / IDLE_CONNECTIONS, "at most",
                  IDLE_CONNECTION_KIB, kind=Kind.CLUSTER)


@contextlib.contextmanager
def running(mem: int = 256) -> Iterator[tuple[Cluster, Path]]:
    """One node, and a temporary folder."""
    with tempfile.TemporaryDirectory(prefix="shoal-b") as work, contextlib.ExitStack() as stack:
        shoal = machine(stack, Path(work, "shoal"), mem)
        shoal.wait_quorum([1])
        yield shoal, Path(work)


def resources() -> Iterator[Row]:
    with running() as (shoal, _):
        context = ssl.create_default_context(cadata=shoal.exec(1, "access certificate").text)
        yield check_memory(shoal, "no client")
        with contextlib.ExitStack() as stack:
            if not (open_session(stack, shoal)() and open_connection(stack, shoal, context)()):
                raise RuntimeError("the first SSH or HTTPS client got no answer")
            yield check_memory(shoal, "one client each")
        yield check_capacity(shoal, context)


def speed(megabytes: int, rounds: int) -> Iterator[Row]:
    with running() as (shoal, work), contextlib.ExitStack() as stack:
        data, copy = work / "data", f"`scp` of {megabytes} MB"
        data.write_bytes(os.urandom(megabytes * 1_000_000))
        systems = [shoal, boot_linux(stack, work / "linux", shoal.folder)]
        yield compare("`ssh true`", lambda system: system.ssh(1, "true").check_returncode(), systems, 3 * rounds)
        yield compare(f"{copy} to the node", lambda system: system.copy_in(1, data, "/tmp/data"), systems, rounds)
        yield compare(f"{copy} from the node", lambda system: system.copy_out(1, "/tmp/data", data), systems, rounds)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=50)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", choices=("speed", "resources", "idle"), action="append")
    options = parser.parse_args()
    return harness.run("access", {"resources": resources, "idle": idle_connections,
                                  "speed": lambda: speed(options.megabytes, options.rounds)},
                       options.only, workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
