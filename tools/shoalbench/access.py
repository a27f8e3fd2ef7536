"""Checks the targets of remote access: SSH against Linux with dropbear, connection counts and idle memory."""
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
from collections.abc import Callable
from pathlib import Path
from typing import Any

from shoalcluster import credentials, paths
from shoalcluster.client import Cluster

from . import dropbear

SESSIONS, CONNECTIONS, IDLE_KIB = 50, 200, 4096


def machine(stack: contextlib.ExitStack, folder: Path, **settings: Any) -> Cluster:
    cluster: Cluster = Cluster.up(folder=str(folder), attached=True, nodes=1, mem=256, boot="pvh", accel="tcg", **settings)
    stack.callback(cluster.down)
    return cluster


def boot_linux(stack: contextlib.ExitStack, folder: Path, key_folder: str) -> Cluster:
    image = Path(paths.build_folder(), "dropbear-peer")
    dropbear.build(image, credentials.public_key(key_folder))
    linux = machine(stack, folder, build=str(image), node_settings={"1": {"extra": dropbear.KERNEL_ARGUMENTS}})
    credentials.ssh_key_path(linux.folder).symlink_to(credentials.ssh_key_path(key_folder))
    linux.expect(1, dropbear.READY)
    return linux


def report(name: str, figures: str, met: bool) -> bool:
    print(f"{name:20} {figures:50} {'ok' if met else 'MISSED'}", flush=True)
    return met


def compare(name: str, work: Callable[[Cluster], None], systems: list[Cluster], rounds: int) -> bool:
    """Alternates between Shoal and Linux. The first round warms up."""
    times: list[list[float]] = [[], []]
    for _ in range(rounds + 1):
        for system, seconds in zip(systems, times):
            began = time.monotonic()
            work(system)
            seconds.append(time.monotonic() - began)
    ours, theirs = (statistics.median(seconds[1:]) for seconds in times)
    return report(name, f"Shoal {ours:.3f} s, Linux {theirs:.3f} s", ours <= theirs)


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


def check_capacity(shoal: Cluster, context: ssl.SSLContext) -> bool:
    clients = []
    alive = 0
    with contextlib.ExitStack() as stack, contextlib.suppress(OSError):
        for count in range(1, SESSIONS + CONNECTIONS + 1):
            clients.append(open_session(stack, shoal) if count <= SESSIONS else open_connection(stack, shoal, context))
            clients[-1]()
            if count % 25 == 0:  # also keeps the earlier connections within the idle limit
                alive = sum(answers() for answers in clients)
    return report("clients at once", f"{alive} of {SESSIONS} SSH + {CONNECTIONS} HTTPS", alive == SESSIONS + CONNECTIONS)


def check_memory(shoal: Cluster, name: str) -> bool:
    rows = json.loads(shoal.exec(1, "ps -a --json").text)
    kib = sum(row["memory_bytes"] for row in rows if row["command"].startswith("access")) // 1024
    return report(name, f"{kib} KiB, limit {IDLE_KIB} KiB", 0 < kib < IDLE_KIB)


def check_resources(shoal: Cluster) -> list[bool]:
    context = ssl.create_default_context(cadata=shoal.exec(1, "access certificate").text)
    unused = check_memory(shoal, "memory, no client")
    with contextlib.ExitStack() as stack:
        connected = open_session(stack, shoal)() and open_connection(stack, shoal, context)()
        idle = check_memory(shoal, "memory, 2 clients")
    return [unused, connected, idle, check_capacity(shoal, context)]


def check_speed(systems: list[Cluster], data: Path, rounds: int) -> list[bool]:
    return [compare("ssh true", lambda system: system.ssh(1, "true").check_returncode(), systems, 3 * rounds),
            compare("scp to the node", lambda system: system.copy_in(1, data, "/tmp/data"), systems, rounds),
            compare("scp from the node", lambda system: system.copy_out(1, "/tmp/data", data), systems, rounds)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=50)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", choices=("speed", "resources"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="shoal-b") as work, contextlib.ExitStack() as stack:
        shoal = machine(stack, Path(work, "shoal"))
        shoal.wait_quorum([1])
        results = check_resources(shoal) if options.only != "speed" else []
        if options.only != "resources":
            data = Path(work, "data")
            data.write_bytes(os.urandom(options.megabytes * 1_000_000))
            results += check_speed([shoal, boot_linux(stack, Path(work, "linux"), shoal.folder)], data, options.rounds)
    sys.exit(not all(results))


if __name__ == "__main__":
    main()
