"""make bench-process: the cost of fork + exec + wait, leaks, idle memory and the largest program."""
import argparse
import functools
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator

from shoalcluster import paths
from shoalcluster.qemu import COUNT_INSTRUCTIONS

from . import harness
from .fleet import Fleet
from .kind import Kind
from .row import Row

LINUX_FORK_INSTRUCTIONS = 277_000
IDLE_MIB = 28
LARGE_MIB = 1536
SLAB_PAGES = 14  # the kernel heap may keep a page per size class; its smallest leak would cost 40 in 10,000 spawns


def run_alone(command: str, memory_mib: int = 128, count_instructions: bool = False) -> str:
    """Boots one node without a network, runs the command and returns the console's text."""
    build = paths.build_folder()
    qemu = ["qemu-system-x86_64", "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", str(memory_mib), "-nodefaults",
            "-display", "none", "-serial", "stdio", "-no-reboot", "-device", "isa-debug-exit,iobase=0xf4,iosize=4",
            "-kernel", os.path.join(build, "kernel.elf"), "-initrd", os.path.join(build, "testing", "shoal.img"),
            "-append", f"panic=exit;disk=none;run=sleep 2 && {command} "]
    if count_instructions:
        qemu += COUNT_INSTRUCTIONS
    return subprocess.run(qemu, capture_output=True, text=True, errors="replace", stdin=subprocess.DEVNULL, timeout=1800).stdout


def figure(pattern: str, text: str) -> float:
    found = re.search(pattern, text)
    if not found:
        raise RuntimeError(f"no {pattern!r} in: {text[-1000:]}")
    return float(found[1])


def fork(_: argparse.Namespace) -> Iterator[Row]:
    text = run_alone("test_process --forks 200", count_instructions=True)
    yield Row("`fork`, `exec` and `wait`, instructions", figure(r"(\d+) ns each", text), "at most", LINUX_FORK_INSTRUCTIONS)


def leaks(options: argparse.Namespace) -> Iterator[Row]:
    text = run_alone(f"test_process --leaks {options.spawns}")
    yield Row(f"Pages lost in {options.spawns} spawns", figure(r"(-?\d+) pages lost", text), "at most", SLAB_PAGES,
              kind=Kind.CHECK)


def large(_: argparse.Namespace) -> Iterator[Row]:
    fits = "touched" in run_alone(f"test_process --touch {LARGE_MIB} && echo touch''ed", memory_mib=2048)
    if not fits:
        raise RuntimeError(f"a program could not touch {LARGE_MIB} MiB on a 2 GiB node")
    yield Row("Memory that one program touches on a 2 GiB node, GiB", LARGE_MIB / 1024, "at least", kind=Kind.EXACT)


def idle(_: argparse.Namespace) -> Iterator[Row]:
    with Fleet("idle-memory", boot="pvh", nodes=3) as cluster:
        for node in (1, 2, 3):
            cluster.wait_shell(node)
        cluster.wait_quorum((1, 2, 3))
        states = [json.loads(cluster.exec(node, "sleep 2; status --json").text) for node in (1, 2, 3)]
    used = max(state["memory_bytes"] - state["free_bytes"] for state in states)  # `status` itself is included
    yield Row("Idle node in a cluster of three, MiB", round(used / 2**20, 2), "at most", IDLE_MIB, kind=Kind.CLUSTER)


def main() -> int:
    parts = {part.__name__: part for part in (fork, leaks, large, idle)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--spawns", type=int, default=10_000)
    parser.add_argument("--only", choices=parts, action="append")
    options = parser.parse_args()
    return harness.run("process", {name: functools.partial(part, options) for name, part in parts.items()}, options.only,
                       workload=harness.workload_of(parser, options))


if __name__ == "__main__":
    sys.exit(main())
