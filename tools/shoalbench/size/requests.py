"""The instructions of a server's machine for one small request from another machine, which runs the same system."""
from pathlib import Path
from typing import TYPE_CHECKING

from shoalcluster import paths

from .. import linux_image
from ..kind import Kind
from .counter import Cost
from .machines import Machines
from .report import Row
from .wire import RECEIVER, SENDER, Wire

if TYPE_CHECKING:
    from .parts import Bench

PACKAGES = ["redis-server", "redis-tools", "libatomic1", "libjemalloc2", "liblzf1", "nginx"]
PROTOCOLS = {"Redis": "redis", "nginx": "http", "etcd": "etcd"}
TIMES_LINUX = 1.1


def stock_files() -> list[Path]:
    tree = linux_image.unpack("servers", PACKAGES)
    programs = [linux_image.program(tree, "redis-server"), linux_image.program(tree, "nginx"),
                linux_image.program(linux_image.base(), "etcd")]
    return [Path(paths.TOP, "tests/bench/size/stock-server.sh"), *programs, *map(Path, linux_image.libraries_of(tree, *programs))]


def row(bench: "Bench", machines: Machines, name: str, command: str, protocol: str, times_linux: float) -> Row:
    def measure(system: str) -> dict[str, Cost]:
        with (Wire() as wire,
              machines.guest(system, command, 1024, node=2, cable=wire.plugs[RECEIVER]) as server,
              bench.machines.guest(system, f"size-request ask {protocol} 10.0.0.2", 512, cable=wire.plugs[SENDER],
                                   counted=False)):
            return {name: server.costs()["request"]}

    shoal, linux = bench.compare(measure)
    return Row(f"A {name}", shoal[name].instructions, "ratio at most", times_linux, linux.get(name), kind=Kind.CLUSTER)


def requests(bench: "Bench") -> list[Row]:
    """a small message from another machine and its answer, with epoll and with the calls of MPI"""
    return [row(bench, bench.machines, name, f"size-request count /bin/size-request {call}", "echo", times_linux)
            for name, call, times_linux in (("request to an epoll server", "epoll", TIMES_LINUX),
                                            ("message and its answer, as in MPI", "poll", 1))]


def servers(bench: "Bench") -> list[Row]:
    """a get from Debian's Redis, nginx and etcd"""
    with Machines(bench.machines.profile, files=stock_files()) as machines:
        rows = [row(bench, machines, f"request to {name}", f"sh /bin/stock-server.sh {protocol}", protocol, TIMES_LINUX)
                for name, protocol in PROTOCOLS.items()]
    return rows
