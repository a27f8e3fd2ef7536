"""The part of `make bench-fs` that measures `backup --all` and `restore` over SSH."""
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager

from shoalcluster.client import Cluster

from . import fleet
from .kind import Kind
from .row import Row

MIB = 1 << 20
RATIO, ALLOWANCE = 1.2, MIB  # an incremental backup's size, against what has changed
PAGE, STRIDE = 4096, 32768  # one page of the large file changes in each stride
HANG_S = 3600


def timed(cluster: Cluster, command: str, data: bytes = b"") -> tuple[bytes, float]:
    started = time.monotonic()
    done = cluster.ssh(1, command, data, HANG_S)
    if done.returncode:
        raise RuntimeError(f"{command}: {done.stderr.decode()}")
    seconds = time.monotonic() - started
    fleet.log(f"{command[:30]}: {seconds:.1f} s")
    return done.stdout, seconds


def change(cluster: Cluster, mebibytes: int, files: int) -> int:
    """Overwrites scattered pages, adds files, and renames the directory with all old ones. Returns the bytes written."""
    pages = mebibytes * MIB // STRIDE
    script = f"""local random, large = io.open("/dev/urandom"), io.open("/data/old/large", "r+")
        for i = 0, {pages - 1} do large:seek("set", i * {STRIDE}) large:write(random:read({PAGE})) end
        assert(large:close())
        for i = 1, {files} do assert(io.open("/data/old/new" .. i, "w"):write(random:read({PAGE})):close()) end"""
    timed(cluster, f"lua -e '{script}' && mv /data/old /data/renamed")
    return (pages + files) * PAGE


def measure(running: Callable[[], AbstractContextManager[Cluster]], mebibytes: int, files: int) -> Iterator[Row]:
    with running() as cluster:
        timed(cluster, f"mkdir /data/old && fs_load write /data/old/large {mebibytes} 1 && fs_load create /data/old {files} 1")
        full, full_s = timed(cluster, "backup --all --keep base")
        changed = change(cluster, mebibytes, files // 10)
        incremental, incremental_s = timed(cluster, "backup --all --since base")
    with running() as cluster:
        restore_s = timed(cluster, "restore -", full + incremental)[1]
    yield Row(f"Full backup of {mebibytes} MiB and {files:,} files, s", full_s, kind=Kind.TIME)
    yield Row("Incremental backup, s", incremental_s, kind=Kind.TIME)
    yield Row("Restore of both, s", restore_s, kind=Kind.TIME)
    yield Row(f"Incremental backup of {changed / MIB:.2f} MiB of changes, MiB", len(incremental) / MIB,
              "at most", (RATIO * changed + ALLOWANCE) / MIB, kind=Kind.CLUSTER)
