"""What small files cost on /data, beside release 0.2. The commands are those that both images have."""
import json
import time
from collections.abc import Callable, Iterator

from shoalcluster.client import Cluster

from . import fleet
from .kind import Kind
from .row import Row

Figures = dict[str, float]
Run = Callable[[int, str], str]

PARTS = ("times", "costs", "repair")
HANG_S = 6 * 3600
IDLE_S = 4  # for which the Raft log's own disk traffic is counted
CLEAN_UP_S = 2  # what a server deletes in the background belongs to the operation
STORED_FILES, MISSED_FILES = 20000, 10  # when a node catches up
WRITERS = 8

# Each has its title, and the most that it may be.
COSTS = {"create_1k": ("Flushes on each replica to create a 1 KB file", 1.2),
         "create_8k": ("The same for an 8 KB file", 2),
         "rename": ("The same for a rename", 3),
         "small_write": ("KiB on each replica for a 100-byte write and fsync", 16),
         "catch_up": (f"Seconds until healthy after missing {MISSED_FILES} files", 15)}
# Each has its title, and how many times faster than in release 0.2 it must be.
TIMES = {"tar": ("`tar -x`", 4), "rm": ("`rm -r`", 4), "write": ("A sequential write", 1.5)}


def seconds_for(run: Run, command: str) -> float:
    started = time.monotonic()
    run(2, command)
    return time.monotonic() - started


def measure_times(run: Run, divide: int) -> Figures:
    """Also for the Linux peer. The archive has the sizes and the depth of a source tree: up to 9 KB, 20 files in a folder."""
    run(2, f"for i in $(seq {max(600 // divide, 1)}); do d=/tmp/src/$((i / 100))/$((i / 20)); mkdir -p $d; "
           "seq $((i * i % 997 * 2 + 50)) > $d/file$i.c; done; tar -C /tmp -cf /tmp/src.tar src")
    return {"tar": seconds_for(run, "tar -C /data -xf /tmp/src.tar"), "rm": seconds_for(run, "rm -r /data/src"),
            "write": seconds_for(run, f"dd if=/dev/zero of=/data/zeros bs=64k count={max(512 // divide, 32)} conv=fsync")}


def disk_counter(cluster: Cluster, name: str) -> float:
    """Its mean over the nodes."""
    return float(sum(disk["stats"][name] for node in fleet.NODES
                     for disk in cluster.qmp(node, "query-blockstats"))) / len(fleet.NODES)


def cost_of(cluster: Cluster, counter: str, command: str) -> float:
    """By how much the command raises the counter, without what an idle cluster adds in that time."""
    time.sleep(CLEAN_UP_S)
    before_idle = disk_counter(cluster, counter)
    time.sleep(IDLE_S)
    before, started = disk_counter(cluster, counter), time.monotonic()
    fleet.run(cluster, 2, f"{command}; sleep {CLEAN_UP_S}", HANG_S)
    return disk_counter(cluster, counter) - before - (before - before_idle) / IDLE_S * (time.monotonic() - started)


def creating(prefix: str, count: int, size: int) -> str:
    return (f"""lua -e 'for i = 1, {count} do local f = assert(io.open("{prefix}" .. i, "w")) """
            f"""assert(f:write(("x"):rep({size}))) assert(f:close()) end'""")


def measure_costs(cluster: Cluster, count: int) -> Figures:
    fleet.run(cluster, 2, "mkdir /data/small /data/larger /data/moved && dd if=/dev/zero of=/data/large bs=64k count=32")
    renames = f"""lua -e 'for i = 1, {count} do assert(os.rename("/data/small/" .. i, "/data/moved/" .. i)) end'"""
    writes = (f"for i in $(seq {count}); do dd if=/dev/zero of=/data/large bs=100 count=1 seek=$((i * 7919 % 20000)) "
              "conv=notrunc,fsync 2> /dev/null || exit; done")
    return {"create_1k": cost_of(cluster, "flush_operations", creating("/data/small/", count, 1000)) / count,
            "create_8k": cost_of(cluster, "flush_operations", creating("/data/larger/", count, 8000)) / count,
            "rename": cost_of(cluster, "flush_operations", renames) / count,
            "small_write": cost_of(cluster, "wr_bytes", f"({writes})") / count / 1024}


def await_health(cluster: Cluster) -> None:
    def healthy() -> bool:
        status = json.loads(fleet.run(cluster, 1, "fs status --json"))
        return bool(status["health"] == "healthy" and status["replicas"] == len(fleet.NODES))
    cluster.wait_until(healthy, "/data is healthy", HANG_S)


def measure_catch_up(cluster: Cluster, stored: int) -> float:
    """From the moment at which the returning node has a shell."""
    fleet.run(cluster, 2, "".join(f"mkdir /data/stored{n}; {creating(f'/data/stored{n}/', stored // WRITERS, 1000)} & "
                                  for n in range(WRITERS)) + "wait", HANG_S)
    await_health(cluster)
    cluster.kill(3)
    fleet.run(cluster, 2, creating("/data/missed", MISSED_FILES, 8000), HANG_S)
    cluster.restart(3)
    cluster.wait_shell(3)
    started = time.monotonic()
    await_health(cluster)
    return time.monotonic() - started


def summary(figures: Figures) -> str:
    return ", ".join(f"{name} {figure:.2f}" for name, figure in figures.items())


def measure(cluster: Cluster, divide: int, part: str) -> Figures:
    figures: Figures = {}
    fleet.run(cluster, 2, "df /data")
    await_health(cluster)
    if part == "times":
        figures |= measure_times(lambda node, command: fleet.run(cluster, node, command, HANG_S), divide)
    if part == "costs":
        figures |= measure_costs(cluster, max(200 // divide, 50))
    if part == "repair":
        figures["catch_up"] = measure_catch_up(cluster, STORED_FILES // divide)
    fleet.log(summary(figures))
    return figures


def rows(ours: Figures, release: Figures, peer: Figures) -> Iterator[Row]:
    for name, figure in ours.items():
        if name in COSTS:
            title, most = COSTS[name]
            yield Row(title, figure, "at most", most, kind=Kind.TIME if name == "catch_up" else Kind.TRAFFIC)
        else:
            title, speedup = TIMES[name]
            yield Row(f"{title}, s", figure, linux=peer.get(name), kind=Kind.TIME)
            yield Row(f"{title}, times faster than release 0.2", release[name] / figure, "at least", speedup, kind=Kind.RATIO)
