"""Flushes for small files. They are a mean over three nodes. The Raft log needs none on these disks, whose writes are durable."""
from pathlib import Path

from .. import fleet, linux_image, slurm
from ..kind import Kind
from ..row import Row
from ..small_files import await_health, creating, disk_counter
from .machines import CountedCluster, Machines
from .report import show_cost

RSYNC = "/bin/ld-linux-x86-64.so.2 --library-path /bin /bin/rsync"
FILES, FILE_BYTES = 200, 2000
ELEMENTS = 90
CLEAN_UP_S = 7  # what the servers write in the background belongs to the command


def rsync_files() -> list[Path]:
    tree = linux_image.unpack("rsync", ["rsync", "libpopt0"])
    program = linux_image.program(tree, "rsync")
    return [program, *map(Path, linux_image.libraries_of(tree, program))]


def flushes_each(nodes: CountedCluster, name: str, command: str, count: int) -> float:
    before = disk_counter(nodes.cluster, "flush_operations")
    show_cost(name, nodes.cost(1, f"size-mark && {command} && size-mark {count} command && sleep {CLEAN_UP_S}"))
    return (disk_counter(nodes.cluster, "flush_operations") - before) / count


def array(count: int, output: str) -> str:
    return f"job wait $(export SBATCH_OUTPUT={output}; {slurm.submission(count)})"


def measure(profile: bool) -> list[Row]:
    with Machines(profile, files=rsync_files()) as machines:
        nodes = machines.cluster
        nodes.run(1, f"mkdir /data/out /tmp/tree && {creating('/tmp/tree/file', FILES, FILE_BYTES)}")
        await_health(nodes.cluster)
        nodes.run(1, f"{array(len(fleet.NODES), '/dev/null')} && sleep {CLEAN_UP_S}")  # creates the history
        copied = flushes_each(nodes, "file of rsync -a", f"{RSYNC} -a /tmp/tree /data", FILES)
        element = flushes_each(nodes, "array element, on one node", array(ELEMENTS, "out/slurm-%A_%a.out"), ELEMENTS)
        bare = flushes_each(nodes, "the same without an output file", array(ELEMENTS, "/dev/null"), ELEMENTS)
        assert int(nodes.run(2, "cat /data/tree/* | wc -c")) == FILES * FILE_BYTES
        assert int(nodes.run(2, "cat /data/out/* | sort -u | wc -l")) == ELEMENTS
    return [Row("Flushes for a file of rsync -a", copied, "at most", 5.5, kind=Kind.CLUSTER),
            Row("Flushes for an array element with an output file", element, "at most", 2.5, kind=Kind.CLUSTER),
            Row("Flushes for an array element without one", bare, kind=Kind.TRAFFIC)]
