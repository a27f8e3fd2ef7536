"""The NFS client beside Linux's. Both guests are on one switch with one server, and take turns."""
import functools
import io
import random
import statistics
import sys
import tarfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from linux_nfs_client import TOP, linux_client
from nfs_server import NfsServer
from nfs_site import HOST, cluster_with_server

from . import fleet, harness
from .kind import Kind
from .row import Row

RATIO, ROUNDS, MEMORY_MIB = 1.5, 3, 512
LARGE_MIB, FILES, UPDATES = 48, 400, 4
COMMANDS = {f"Writing {LARGE_MIB} MiB": f"dd if=/dev/zero of={TOP}/work/large bs=1M count={LARGE_MIB} conv=fsync",
            f"Reading {LARGE_MIB} MiB": f"dd if={TOP}/work/uncached of=/dev/null bs=1M",
            f"Updating {LARGE_MIB} MiB in place and reading it, {UPDATES} times":
                f"cd {TOP}/work && for i in $(seq {UPDATES}); do dd if=/dev/zero of=uncached bs=1M seek=${{i}}0 count=1 "
                "conv=notrunc,fsync && dd if=uncached of=/dev/null bs=1M || exit; done; cd /",
            f"Unpacking {FILES} small files": f"tar -C {TOP}/work -xf /tmp/tree.tar"}


def write_tree(path: Path) -> None:
    draw = random.Random(1)
    with tarfile.open(path, "w") as archive:
        for number in range(FILES):
            if number % 20 == 0:
                folder = tarfile.TarInfo(f"tree{number // 20}")
                folder.type, folder.mode = tarfile.DIRTYPE, 0o755
                archive.addfile(folder)
            member = tarfile.TarInfo(f"tree{number // 20}/{number}.c")
            member.size = draw.randrange(16000)
            archive.addfile(member, io.BytesIO(draw.randbytes(member.size)))


def seconds_of_round(run: Callable[[str], str], server: NfsServer, number: int) -> dict[str, float]:
    work = server.folder / "open" / f"work{number}"
    work.mkdir()
    (work / "block").write_bytes(random.Random(number).randbytes(1 << 20))
    server.shell(f"cd {work}; for i in $(seq {LARGE_MIB}); do cat block; done >uncached; sync uncached")
    seconds = {}
    for name, command in COMMANDS.items():
        start = time.monotonic()
        run(command.replace("/work", f"/{work.name}"))
        seconds[name] = time.monotonic() - start
    assert (work / "large").stat().st_size == LARGE_MIB << 20 and len(list(work.glob("*/*.c"))) == FILES
    assert server.shell(f"dd if={work}/uncached bs=1M skip=10 count=1 2>/dev/null | tr -d '\\0' | wc -c").strip() == "0"
    server.shell(f"rm -r {work}")
    return seconds


def compare(kind: str, where: str) -> Iterator[Row]:
    with cluster_with_server("bench_nfs", 1, kind, mem=MEMORY_MIB) as (shoal, server):
        export = server.folder / "open"
        write_tree(export / "tree.tar")
        shoal(f"access site set root 0 0 --allow-root && mount add open {HOST}:/open")
        with linux_client(shoal.cluster, MEMORY_MIB) as linux:
            clients = [shoal, linux]
            for run in clients:
                run(f"cp {TOP}/tree.tar /tmp")
            rounds = [seconds_of_round(clients[number % 2], server, number) for number in range(2 * ROUNDS)]
    fleet.log(f"seconds, Shoal and Linux alternately: {rounds}")
    for name in COMMANDS:
        ours, theirs = (statistics.median(seconds[name] for seconds in rounds[first::2]) for first in (0, 1))
        yield Row(f"{name} {where}, s", ours, "ratio at most", RATIO, theirs, Kind.TIME)


if __name__ == "__main__":
    sys.exit(harness.run("nfs", {"all": functools.partial(compare, "ganesha", "over NFS"),
                                 "linux": functools.partial(compare, "linux", "on Linux's server")}))
