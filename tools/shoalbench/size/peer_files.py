"""The storage rows on MooseFS with three copies. Node 2 is measured, because node 1 also runs the master."""
import collections

from .. import fleet, linux_cluster, moosefs
from .counter import Counter
from .machines import CPU, Machines, programs

NODE, MEMORY_MIB = 2, 2048
SECTORS_PER_MIB = 2048
BLANK_DISK = "mfschunkserver stop && rm -rf /disk/chunks /disk/state/* && mkdir /disk/chunks && sync"


def disks(cluster: linux_cluster.LinuxCluster, *nodes: int) -> collections.Counter[str]:
    total: collections.Counter[str] = collections.Counter()
    for node in nodes:
        fields = cluster.run(node, "grep vda /proc/diskstats").split()
        total.update(sectors=int(fields[5]), flushes=int(fields[18]))
    return total


def measure(machines: Machines, mib: int, files: int) -> dict[str, float]:
    counter = Counter(machines.work / "moosefs.json", "Linux", False)
    with linux_cluster.running(moosefs.build(programs()), MEMORY_MIB, extra={NODE: ["-cpu", CPU, *counter.arguments]}) as cluster:
        def instructions(command: str) -> float:
            (cost,) = counter.take(cluster.run(NODE, command)).values()
            return cost.instructions

        def mib_read(how: str) -> float:
            before = disks(cluster, *fleet.NODES)
            instructions(f"size-file {how} /data/large {mib}")
            return (disks(cluster, *fleet.NODES) - before)["sectors"] / SECTORS_PER_MIB

        def tree(place: str) -> float:
            return instructions(" && ".join(f"size-file {how} {place}/tree {files}" for how in ("plant", "walk", "walk")))

        found = {"MiB written": instructions(f"size-file write /data/large {mib}")}
        for node in fleet.NODES:
            cluster.run(node, "sync && echo 3 >/proc/sys/vm/drop_caches")
        found["MiB read to map the file"] = mib_read("map")
        mib_read("read")
        found["MiB read for a second pass"] = mib_read("read")
        cluster.run(3, BLANK_DISK)
        before = disks(cluster, 3)
        cluster.run(3, "mfschunkserver start && until mfsfileinfo /data/large | grep -q 'copy 3.*:VALID'; do sleep 2; done")
        repair = disks(cluster, 3) - before
        found["flushes for a MiB repaired"] = repair["flushes"] / mib
        found["MiB read for a MiB repaired"] = repair["sectors"] / SECTORS_PER_MIB / mib
        found["tree read again, against /tmp"] = tree("/data") / tree("/tmp")
        return found
