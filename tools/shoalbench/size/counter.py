"""Tells the QEMU plugin (tests/bench/size/counter.c) what a Shoal node shares, and reads its counts."""
import bisect
import collections
import functools
import json
import re
import subprocess
from pathlib import Path
from typing import Any, NamedTuple

from shoalcluster import paths

BUILD = Path(paths.build_folder())
FILES = BUILD / "bench-size"
KERNEL = BUILD / "kernel.elf"

# All that the programs of a node queue behind. A new lock or server of that kind needs an entry here.
KERNEL_LOCKS = {"kernel lock": "the_kernel_lock"}  # the variable
KERNEL_THREADS = {"cluster thread": "thread_main", "reaper": "reaper_main"}  # the function at which it starts
SERVERS = ["names", "process", "net", "virtio_net", "fsd", "imaged", "nfs-client", "disks", "logstore", "virtio_blk"]
SERVER_MUTEXES = {"fsd": "tasks_mutex"}  # the os_mutex that serializes its threads; other servers count as one thread
SHARED = [*KERNEL_LOCKS, *KERNEL_THREADS, *SERVERS]

# The assumed prices of serial time: 3 GHz with one instruction in each cycle, a microsecond for a port, and copies at 10 GB/s.
INSTRUCTION_NS, PORT_NS, COPIED_BYTE_NS = 1 / 3, 1000, 0.1
BYTES_PER_INSTRUCTION = 32  # as the plugin counts a copy


class Use(NamedTuple):
    """Of one shared lock, in instructions."""
    held: float  # for each operation
    longest: float
    holds: float  # this and the rest are for each operation too
    turns: float = 0  # how often a server or thread has run
    ports: float = 0
    copied_bytes: float = 0

    def ns(self) -> float:
        instructions = self.held - self.copied_bytes / BYTES_PER_INSTRUCTION
        return instructions * INSTRUCTION_NS + self.ports * PORT_NS + self.copied_bytes * COPIED_BYTE_NS


class Cost(NamedTuple):
    instructions: float  # for each operation
    shared: dict[str, Use]  # empty on Linux
    hottest: dict[str, float]  # the share of each function, when profiling
    switches: float  # of the address space, for each operation; not counted on Linux
    operations: int = 1  # in the measure

    def busiest(self) -> str:
        return max(self.shared, key=lambda name: self.shared[name].held)

    def serial(self) -> float:
        return self.shared[self.busiest()].held

    def serial_ns(self) -> float:
        """The priced time under the lock that is held for longest. Its inverse bounds the rate of the whole node."""
        return max(use.ns() for use in self.shared.values())

    def exclusive_acquisitions(self) -> float:
        return self.shared["kernel lock"].holds

    def cores(self) -> float:
        """The most cores that this operation can keep busy, by Amdahl's law."""
        return self.instructions / self.serial() if self.serial() else float("inf")

    def longest_held(self) -> str:
        return max(self.shared, key=lambda name: self.shared[name].longest)

    def longest(self) -> float:
        return self.shared[self.longest_held()].longest


def server_file(name: str) -> Path:
    return BUILD / "user/programs/bin" / name


@functools.cache
def symbols(program: Path) -> list[tuple[int, str]]:
    """By address, without the suffixes of link-time optimisation."""
    text = subprocess.check_output(["nm", "-n", program], text=True)
    return [(int(address, 16), name) for address, name in re.findall(r"^(\w+) [bBdDtTW] (\w+)", text, re.M)]


def address_of(program: Path, symbol: str) -> int:
    found = [address for address, name in symbols(program) if name == symbol]
    if len(found) != 1:
        raise RuntimeError(f"{program} has {len(found)} symbols named {symbol}; update {__file__}")
    return found[0]


@functools.cache
def disassembly(program: Path) -> str:
    return subprocess.check_output(["objdump", "-d", "--no-show-raw-insn", program], text=True)


def sites(kind: str, name: str, program: Path, pattern: str) -> list[str]:
    """An option for each instruction that matches."""
    found = re.findall(rf"^ *(\w+):\t(?:{pattern})", disassembly(program), re.M)
    if not found:
        raise RuntimeError(f"{program} has no instruction of the kind `{kind}` for {name}; update {__file__}")
    return [f"{kind}={SHARED.index(name)}:{address}" for address in found]


def switch_options() -> list[str]:
    headers = "".join(path.read_text() for path in Path(paths.TOP, "kernel").rglob("*.h"))
    stack_bytes = re.findall(r"#define KERNEL_STACK_BYTES +(\d+)u?\b", headers)[0]
    first_pop = re.findall(r"<load_stack>:\n(?:.*\n)*?(\w+):\tpop", disassembly(KERNEL))[0]
    return [f"stack_bytes={stack_bytes}", f"stack=0:{first_pop}", *sites("space", SHARED[0], KERNEL, r"mov +%\w+,%cr3")]


def mutex_options(server: str, variable: str) -> list[str]:
    program = server_file(server)
    passed_to = rf"mov +\${address_of(program, variable):#x},%edi\n(?:(?!.*\t(?:call|jmp)).*\n)*.*"
    return [*sites("take", server, program, passed_to + "<os_mutex_lock>"),
            *sites("leave", server, program, passed_to + "<os_mutex_unlock>")]


@functools.cache
def shoal_options() -> list[str]:
    options = switch_options()
    for name, variable in KERNEL_LOCKS.items():
        options += sites("take", name, KERNEL, rf"(?:lock cmpxchg|xchg) .*<{variable}>")
        options += sites("leave", name, KERNEL, rf"movl +\$0x0,.*<{variable}>")
    options += [f"thread={SHARED.index(name)}:{address_of(KERNEL, entry):x}" for name, entry in KERNEL_THREADS.items()]
    options += [f"server={SHARED.index(name)}:{server_file(name)}" for name in SERVERS]
    for server, variable in SERVER_MUTEXES.items():
        options += mutex_options(server, variable)
    return options


def hottest(record: dict[str, Any]) -> dict[str, float]:
    shares: dict[str, float] = collections.defaultdict(float)
    for number, offset, instructions in record["profile"]:
        program = KERNEL if number < 0 else server_file(SHARED[number])
        table = symbols(program)
        base = table[len(table) // 2][0] // record["profile_bytes"] * record["profile_bytes"]
        _, function = table[bisect.bisect(table, base + offset, key=lambda symbol: symbol[0]) - 1]
        shares[f"{program.stem}:{function}"] += instructions / record["all"]
    return dict(sorted(shares.items(), key=lambda share: -share[1]))


def cost_of(record: dict[str, Any], operations: int) -> Cost:
    shared = {name: Use(held / operations, longest, *(count / operations for count in counts))
              for name, (held, longest, *counts) in zip(SHARED, record["shared"])}
    return Cost(record["all"] / operations, shared, hottest(record), record["switches"] / operations, operations)


class Counter:
    """The plugin in one machine."""

    def __init__(self, file: Path, system: str, profile: bool) -> None:
        options = [str(FILES / "counter.so"), f"out={file}"]
        if system == "Shoal":
            options += [*shoal_options(), *(["profile=on"] if profile else [])]
        self.arguments = ["-plugin", ",".join(option.replace(",", ",,") for option in options)]
        self.file = file
        file.write_text("")

    def take(self, output: str) -> dict[str, Cost]:
        """The measures that have ended since the last call, the last of each name. `output` is what their programs printed."""
        records = [json.loads(line) for line in self.file.read_text().splitlines()]
        self.file.write_text("")
        lines = re.findall(r"COUNT (\d+) ([^\r\n]*)", output)
        if len(lines) != len(records):
            raise RuntimeError(f"the counter saw {len(records)} measures, but the guest names {len(lines)}:\n{output[-1500:]}")
        return {name: cost_of(record, int(operations)) for (operations, name), record in zip(lines, records) if int(operations)}
