"""The parts of `make bench-fs` in which one node writes many files at once."""
import statistics
import time
from collections.abc import Iterator

from shoalcluster.client import Cluster

from . import fleet
from .kind import Kind
from .row import Row
from .small_files import await_health, disk_counter

KIB, RANKS, ROUNDS = 32 << 10, 128, 3
FILES, DISK_MS, DURABLE_AFTER_S = 200, 20, 5
UNSYNCED = (f"""lua -e 'local files = {{}} for i = 1, {FILES} do files[i] = assert(io.open("/data/many/" .. i, "w")) end """
            """for _, f in ipairs(files) do assert(f:write("x")) assert(f:flush()) end """
            """print("written") io.stdout:flush() os.execute("sleep 600")'""")


def flushes_for(cluster: Cluster, ranks: int, folder: str) -> float:
    """Without those that create the files."""
    fleet.run(cluster, 1, f"mkdir {folder} && fs_load ranks {folder} 0 {ranks}")
    before = disk_counter(cluster, "flush_operations")
    took = int(fleet.run(cluster, 1, f"fs_load ranks {folder} {KIB // ranks} {ranks}").split()[-1])
    flushes = disk_counter(cluster, "flush_operations") - before
    fleet.log(f"{ranks} writers: {flushes:.0f} flushes in {took / 1e6:.1f} s")
    assert int(fleet.run(cluster, 2, f"cat {folder}/* | wc -c")) == KIB << 10
    return flushes


def count_flushes(cluster: Cluster) -> Iterator[Row]:
    """Medians, because a count depends on how the ranks happen to take turns."""
    fleet.run(cluster, 1, "touch /data/first")
    await_health(cluster)
    rounds = [[flushes_for(cluster, ranks, f"/data/{ranks}-{number}") for ranks in (1, RANKS)] for number in range(ROUNDS)]
    one, many = (statistics.median(counts[column] for counts in rounds) for column in range(2))
    yield Row("Flushes on each replica for 32 MiB from one writer", one, "at most", 64, kind=Kind.TRAFFIC)
    yield Row(f"Flushes on each replica for 32 MiB from {RANKS} writers", many, "at most", kind=Kind.TRAFFIC)
    yield Row(f"The same from {RANKS} writers, against one", many / one, "at most", 3, kind=Kind.TRAFFIC)


def count_lost_files(cluster: Cluster) -> Iterator[Row]:
    fleet.run(cluster, 1, "mkdir /data/many")
    await_health(cluster)
    for node in fleet.NODES:
        cluster.disk("slow", node, ms=DISK_MS)
    fleet.Background(cluster, 2, UNSYNCED).until("^written")
    time.sleep(DURABLE_AFTER_S)
    cluster.kill(2)
    lost = FILES - int(fleet.run(cluster, 1, "cat /data/many/* | wc -c"))
    yield Row(f"Of {FILES} unsynced files, those not durable after {DURABLE_AFTER_S} s on disks of {DISK_MS} ms", lost,
              "at most", 0, kind=Kind.CHECK)
