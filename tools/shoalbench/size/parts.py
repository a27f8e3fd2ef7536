"""The parts and their targets. Each prints its costs and returns its rows. Its docstring is its line in --help."""
import functools
import json
from collections.abc import Callable, Container

from ..kind import Kind
from . import flushes, iperf3, peer_files
from .consensus import raft
from .counter import Cost
from .events import events
from .full_node import build, full, net
from .machines import LIMIT_S, CountedCluster, Machines
from .report import Row, number, show_cost, show_costs
from .requests import requests, servers
from .taps import Taps
from .wire import RECEIVER, SENDER, Stream, Wire

MIB = 1 << 20
FILE, FILE_MIB = "/data/large", 32
TREE_FILES = 200
FURTHER_MIB = 256
PIPED_MIB = 16
LONG_PATH_S = 0.2  # so long that the emulator's speed matters little
EIGHT_LOSSES = range(400, 416, 2)
Costs = dict[str, Cost]


class Bench:
    """What the parts of one run share."""

    def __init__(self, machines: Machines, with_linux: bool) -> None:
        self.machines, self.with_linux = machines, with_linux

    def compare(self, measure: Callable[[str], Costs]) -> tuple[Costs, dict[str, float]]:
        """Shoal's costs and Linux's instructions."""
        shoal, linux = measure("Shoal"), measure("Linux") if self.with_linux else {}
        show_costs(shoal, linux)
        return shoal, {name: cost.instructions for name, cost in linux.items()}

    def compare_command(self, command: str) -> tuple[Costs, dict[str, float]]:
        return self.compare(lambda system: self.machines.costs(system, command))

    @functools.cached_property
    def data(self) -> CountedCluster:
        """The cluster, once /data has three replicas."""
        self.machines.cluster.run(1, "touch /data/first")  # the first use creates /data
        await_health(self.machines.cluster)
        return self.machines.cluster

    @functools.cached_property
    def file_written(self) -> Cost:
        cost = self.data.cost(1, f"size-file write {FILE} {FILE_MIB}")
        await_health(self.data)
        return cost

    def use_file(self, how: str, name: str) -> int:
        """Returns the bytes that node 1 read from its disk."""
        assert self.file_written
        before = self.data.disk(1)
        show_cost(name, self.data.cost(1, f"size-file {how} {FILE} {FILE_MIB}"))
        return (self.data.disk(1) - before)["read"]


def await_health(nodes: CountedCluster) -> None:
    def healthy() -> bool:
        text = nodes.cluster.exec(1, "fs status --json 2>/dev/null", LIMIT_S).text
        status = json.loads(text) if text.startswith("{") else {}
        return status.get("health") == "healthy" and status.get("replicas") == 3
    nodes.cluster.wait_until(healthy, "/data is healthy", LIMIT_S, 3)


def around(command: str, operations: int) -> str:
    return f"size-mark && {command} && size-mark {operations} command"


# ---- the kernel ----

def calls(bench: Bench) -> list[Row]:
    """page faults, futexes, pipes and /tmp on one CPU"""
    shoal, linux = bench.compare_command("/bin/size-calls all")
    futexes = min(shoal[name].cores() for name in ("futex wake of nobody", "futex round trip"))
    pipe = "4 KiB through a pipe"
    return [Row("Cores that page faults can fill", shoal["page fault"].cores(), "at least", 64),
            Row("Cores that futexes can fill", futexes, "at least", 64),
            Row("Cores that pipes can fill", shoal[pipe].cores(), "at least", 16),
            Row("Cores that reads of /tmp can fill", shoal["/tmp read of 64 KiB"].cores(), "at least", 64),
            Row(pipe, shoal[pipe].instructions, "at most", 5000, linux.get(pipe)),
            Row("stat in /tmp", shoal["/tmp stat"].instructions, "ratio at most", 1, linux.get("/tmp stat"))]


def cpus(bench: Bench) -> list[Row]:
    """some of those calls with 128 CPUs, of which 127 are idle"""
    command = "sleep 1 && /bin/size-calls few"  # with spare CPUs, a command starts while the servers are still ending the boot
    one, many = (bench.machines.costs("Shoal", command, smp=smp) for smp in ("1", "128,sockets=2,threads=2"))
    show_costs(many, {})
    return [Row(f"{title} with 128 CPUs, against one", many[name].instructions / one[name].instructions, "at most", 1.1)
            for title, name in (("A page fault", "page fault"), ("`munmap`", "munmap"))]


def big(bench: Bench) -> list[Row]:
    """the calls of a process of 1 GiB"""
    shoal, linux = bench.compare_command("/bin/size-big 1024")
    spawn, touch = "posix_spawn and wait", "touch all"
    return [Row("Longest hold, with a 1 GiB process", max(cost.longest() for cost in shoal.values()), "at most", 200_000),
            Row("Its posix_spawn", shoal[spawn].instructions, "at most", 1e6, linux.get(spawn)),
            Row("Its fork", shoal["fork"].instructions, "at most", 1e6, linux.get("fork")),
            Row("Touching 1 GiB", shoal[touch].instructions, "ratio less than", 1, linux.get(touch))]


def boot(bench: Bench) -> list[Row]:
    """from power-on to the shell, with 1 GiB and 512 GiB; no target"""
    for gib in (1, 512):
        show_cost(f"boot with {gib} GiB", bench.machines.costs("Shoal", "size-mark 1 boot", mib=gib << 10)["boot"])
    return []


# ---- the network ----

def two_machines(machines: Machines, system: str, wire: Wire | Taps, serving: str, sending: str) -> Costs:
    with (wire,
          machines.guest(system, f"size-tcp {serving}", 1024, node=2, cable=wire.plugs[RECEIVER]) as server,
          machines.guest(system, f"size-tcp {sending} 10.0.0.2", 1024, cable=wire.plugs[SENDER]) as client):
        return client.costs() | server.costs()


def stream(machines: Machines, system: str, wire: Wire | Taps, mib: int, rounds: int = 0) -> Costs:
    return two_machines(machines, system, wire, f"serve {mib} {rounds}", f"send {mib} {rounds}")


def tcp(bench: Bench) -> list[Row]:
    """TCP between two machines, with virtio, an MTU of 1500 and no offloads"""
    shoal, linux = bench.compare(lambda system: stream(bench.machines, system, Wire(), 32, 300))
    return [Row(f"A {name} by TCP", shoal[name].instructions, "at most", 2e6, linux.get(name), kind=Kind.CLUSTER)
            for name in ("MiB sent", "MiB received")]


def offloads(bench: Bench) -> list[Row]:
    """the same with virtio's offloads; needs a network namespace with TAP devices"""
    shoal, linux = bench.compare(lambda system: stream(bench.machines, system, Taps(), 128, 300))
    return [Row(f"A {name} by TCP, with offloads", shoal[name].instructions, "ratio at most", 1.5, linux.get(name),
                kind=Kind.TRAFFIC)
            for name in ("MiB sent", "MiB received")]


def crowd(bench: Bench) -> list[Row]:
    """a server with 10,000 connections from another machine; no target"""
    bench.compare(lambda system: two_machines(bench.machines, system, Wire(), "crowd", "crowd"))
    return []


def iperf(_bench: Bench) -> list[Row]:
    """iperf3 against a Linux guest, with a round trip of 20 ms and 0.1 % loss, timed by the host"""
    with Machines(files=iperf3.files()) as machines:
        rates = [iperf3.mbit_s(machines, system) for system in ("Shoal", "Linux")]
    return [Row(f"iperf3 {direction} Linux on a lossy path, Mbit/s", shoal, "ratio at least", 0.8, linux, kind=Kind.STEADY)
            for direction, shoal, linux in zip(("to", "from"), *rates)]


def loopback(bench: Bench) -> list[Row]:
    """TCP within a node, with 20 and with 10,000 sockets"""
    shoal, linux = bench.compare_command("size-tcp local")
    bulk, many = "MiB over loopback", "round trip, 10,000 sockets"
    return [Row("A MiB over loopback", shoal[bulk].instructions, "at most", 1e6, linux.get(bulk)),
            Row("A round trip among 10,000 sockets", shoal[many].instructions, "at most", 30_000, linux.get(many))]


def over_long_path(bench: Bench, mib: int, lost: Container[int], figure: Callable[[Stream], float]) -> tuple[float, float | None]:
    """The figure of Shoal and of Linux."""
    def measure(system: str) -> float:
        stream(bench.machines, system, wire := Wire(LONG_PATH_S, lost), mib)
        return figure(wire.stream)
    return measure("Shoal"), measure("Linux") if bench.with_linux else None


def losses(bench: Bench) -> list[Row]:
    """TCP's recovery from eight losses in one window, timed by the host"""
    shoal, linux = over_long_path(bench, 1, EIGHT_LOSSES, lambda seen: seen.recovery_s / LONG_PATH_S)
    if not shoal:
        raise RuntimeError("the wire saw no recovery")
    return [Row("Round trips to recover from eight losses", shoal, "at most", 4, linux, kind=Kind.STEADY)]


def window(bench: Bench) -> list[Row]:
    """the most that TCP keeps in flight on a long path; no target"""
    shoal, linux = over_long_path(bench, 8, (), lambda seen: seen.most_in_flight / 1024)
    print(f"  {'KiB in flight':44}{number(shoal):>12}{number(linux):>12}")
    return []


def pipe(bench: Bench) -> list[Row]:
    """a pipe to a program on another node"""
    nodes = bench.data
    command = f"size-pipe fill {PIPED_MIB} | on 2 size-pipe drain {PIPED_MIB}"
    nodes.run(2, "size-mark")
    show_cost("MiB piped, sender", sender := nodes.cost(1, around(command, PIPED_MIB)))
    show_cost("MiB piped, receiver", receiver := nodes.cost(2, f"size-mark {PIPED_MIB} receiver"))
    return [Row("A MiB through a pipe to another node, both nodes", sender.instructions + receiver.instructions, "at most", 15e6,
                kind=Kind.CLUSTER)]


# ---- storage ----

def idle(bench: Bench) -> list[Row]:
    """what each second adds to the counts of a cluster's node; no target"""
    show_cost("idle second", bench.data.cost(1, around("sleep 10", 10)))
    return []


def write(bench: Bench) -> list[Row]:
    """writing 32 MiB to /data"""
    cost = bench.file_written
    show_cost("MiB written", cost)
    return [Row("A MiB written to /data, on the writer", cost.instructions, "at most", 10e6, kind=Kind.CLUSTER),
            Row("Of those, under one lock", cost.serial(), "at most", 3e6, kind=Kind.CLUSTER)]


def read(bench: Bench) -> list[Row]:
    """mapping that file after a reboot, and reading it twice"""
    assert bench.file_written
    restart(bench.data, 1)
    mapped = bench.use_file("map", "mmap, and read one byte")
    bench.use_file("read", "MiB read")
    again = bench.use_file("read", "MiB read again")
    return [Row("MiB read from disk for a second pass over 32 MiB", again / MIB, "at most", 0, kind=Kind.CLUSTER),
            Row("MiB read from disk to map 32 MiB and read a byte", mapped / MIB, "at most", 1, kind=Kind.CLUSTER, slack=0.1)]


def tree(bench: Bench) -> list[Row]:
    """reading a tree of 200 small files again, in /data and in /tmp"""
    def commands(place: str) -> tuple[str, str]:
        return f"size-file plant {place}/tree {TREE_FILES}", f"size-file walk {place}/tree {TREE_FILES}"

    plant, walk = commands("/data")
    bench.data.cost(1, f"{plant} && {walk}")
    await_health(bench.data)
    show_cost("file in /data read again", shared := bench.data.cost(1, walk))
    plant, walk = commands("/tmp")
    (local,) = bench.machines.costs("Shoal", f"{plant} && {walk} && {walk}").values()  # alone: a cluster's idle work would show
    show_cost("file in /tmp read again", local)
    ratio = shared.instructions / local.instructions
    return [Row("Reading a tree again, on the reader, against /tmp", ratio, "at most", 2, kind=Kind.TRAFFIC)]


def restart(nodes: CountedCluster, node: int, blank_disk: bool = False) -> None:
    nodes.cluster.restart(node, blank_disk)
    nodes.cluster.wait_shell(node, LIMIT_S)
    if blank_disk:
        nodes.cluster.wait_until(lambda: nodes.disk(node)["written"] > FILE_MIB * MIB, "the repair", LIMIT_S, 2)
    await_health(nodes)


def repair(bench: Bench) -> list[Row]:
    """repairing the large file onto a blank disk, and then with a larger one, which cancels the cost of formatting"""
    assert bench.file_written
    restart(bench.data, 3, blank_disk=True)
    disk = bench.data.disk(3)
    bench.data.cost(1, f"size-file write /data/larger {FURTHER_MIB}")
    await_health(bench.data)
    restart(bench.data, 3, blank_disk=True)
    larger = bench.data.disk(3)
    assert larger["written"] > (FILE_MIB + FURTHER_MIB) * MIB, "the repair has not ended"
    return [Row("Flushes for a MiB repaired", disk["flushes"] / FILE_MIB, "at most", 0.25, kind=Kind.TRAFFIC),
            Row("Flushes for each further MiB", (larger["flushes"] - disk["flushes"]) / FURTHER_MIB, "at most", 0.25,
                kind=Kind.TRAFFIC, slack=0.05),
            Row("MiB read on the new disk for a MiB repaired", disk["read"] / MIB / FILE_MIB, "at most", 1.1, kind=Kind.CLUSTER)]


def scrub(bench: Bench) -> list[Row]:
    """scrubbing the large file; no target"""
    assert bench.file_written
    show_cost("MiB scrubbed", bench.data.cost(1, around("fs scrub", FILE_MIB)))
    return []


def random(bench: Bench) -> list[Row]:
    """reads and writes of 4 KiB in the large file; no target"""
    bench.use_file("random", "random read of 4 KiB")
    bench.use_file("update", "random write of 4 KiB, one fsync")
    return []


def stores(bench: Bench) -> list[Row]:
    """filling a new file through a shared mapping; no target"""
    show_cost("MiB stored", bench.data.cost(1, f"size-file store /data/mapped {FILE_MIB}"))
    return []


def small(bench: Bench) -> list[Row]:
    """flushes for rsync -a of small files, and for a job array with output files"""
    return flushes.measure(bench.machines.profile)


def moosefs(bench: Bench) -> list[Row]:
    """write, read, repair and tree on MooseFS; no target"""
    found = peer_files.measure(bench.machines, FILE_MIB, TREE_FILES) if bench.with_linux else {}
    return [Row(name, None, linux=value, kind=Kind.CONTEXT) for name, value in found.items()]


# In the order in which they run: the last three would add to what the repair copies.
PARTS = {part.__name__: part for part in (calls, full, build, net, cpus, big, boot, tcp, offloads, crowd, loopback, events,
                                          losses, window, iperf, requests, servers,
                                          small, raft, pipe, idle, moosefs, write, read, scrub, repair, random, tree, stores)}
