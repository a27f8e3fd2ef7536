#!/usr/bin/python3
"""make bench: the figures of Shoal, as a table and as JSON in build/bench.json. What each means: tools/shoalbench/RESULTS.md.

    bench.py [--only PART,...] [--cuts N] [--timers H/E,...] [--minutes N] [--runs N] [--out FILE]

Counts (instructions, frames, bytes, log writes, flushes) repeat; times are of this machine at this moment, so only
ratios to a peer measured beside them mean anything. The machine's load before and after is kept with each part.
`make bench-peers` measures Linux beside Shoal.
"""
import argparse
import functools
import json
import os
import pathlib
import platform
import re
import shutil
import signal
import statistics
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tools"))
from shoalbench import failover, harness, overview  # noqa: E402
from shoalbench.fleet import (NODES, Background, Fleet, json_lines, leader_of, leadership, log, run,  # noqa: E402
                              wait_members)
from shoalcluster.node import die_with_parent  # noqa: E402
from shoalcluster.qemu import COUNT_INSTRUCTIONS  # noqa: E402

BUILD = ROOT / "build"
CLK_TCK = os.sysconf("SC_CLK_TCK")
OPERATIONS = ("put", "get", "lock", "lock-one")
IDLE_S = 60
EVERYWHERE_MS = 2000
BULK_MIB = 32
CORE_ENTRIES = 6400  # of the shorter of two counted runs


def machine():
    cpu = next((line.split(":", 1)[1].strip() for line in open("/proc/cpuinfo") if line.startswith("model name")), "?")
    qemu = subprocess.run(["qemu-system-x86_64", "--version"], capture_output=True, text=True).stdout.split("\n")[0]
    return {"cpu": cpu, "cores": os.cpu_count(), "memory_mib": os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") >> 20,
            "kernel": platform.release(), "qemu": qemu, "accel": "tcg"}


# ---- what an operation costs beside time ----

def children(pid):
    return open(f"/proc/{pid}/task/{pid}/children").read().split()


def traffic(cluster):
    """So far: frames and bytes between nodes, writes and flushes of all log disks, processor time of the whole cluster: its
    QEMUs, the switch, the disk server."""
    links = [link for link in cluster.switch("links")["links"] if link["from"] and link["to"]]
    disks = [cluster.disk("counts", node)["counts"] for node in NODES]
    return {"cpu_ms": 1000 * cpu_seconds(children(cluster.keeper.pid)),
            "frames": sum(link["passed"] for link in links), "bytes": sum(link["bytes"] for link in links),
            **{name: sum(disk[name] for disk in disks) for name in ("writes", "flushes", "flush_us")}}


def counted(cluster, work):
    """The rows of work(), with the cluster's traffic an operation; heartbeats and leases are in it."""
    before = traffic(cluster)
    rows = work()
    after, count = traffic(cluster), sum(row["count"] for row in rows)
    if not count:
        raise RuntimeError(f"no operation succeeded: {rows}")
    for row in rows:
        row.update({f"{name}_each": round((after[name] - before[name]) / count, 2) for name in before})
    return rows


# ---- parts ----

def part_kernel(_):
    """Instructions in the kernel, counted by the processor's time stamp under icount."""
    command = ["qemu-system-x86_64", "-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", "256", "-nodefaults", "-display",
               "none", "-serial", "stdio", "-no-reboot", *COUNT_INSTRUCTIONS, "-device",
               "isa-debug-exit,iobase=0xf4,iosize=4", "-kernel", str(BUILD / "kernel.elf"), "-initrd", str(BUILD / "testing/shoal.img"),
               "-append", "init=test/bench_kernel;panic=exit"]
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=900)
    rows = json_lines(done.stdout)
    if not rows:
        raise RuntimeError("the kernel's benchmark printed nothing: " + done.stdout[-500:])
    return rows


def boot_once(door):
    """Seconds from the moment before the first machine is switched on."""
    with Fleet(f"boot-{door}", boot=door, nodes=3, power=False) as cluster:
        begin = time.monotonic()
        for node in NODES:
            cluster.power_on(node)
        cluster.wait_shell(1)
        shell = time.monotonic() - begin
        kernel = wait_members(cluster)
        return shell, time.monotonic() - begin, kernel


def part_boot(options):
    """Power-on of three machines to the first one's shell, and to all three members with a leader; best and median."""
    rows = []
    for door in ("pvh", "uefi", "pxe"):
        runs = [boot_once(door) for _ in range(options.runs)]
        for what, times in zip(("shell", "quorum", "quorum, since the kernels' start"), zip(*runs)):
            rows.append({"door": door, "to": what, "runs": len(times), "best_s": round(min(times), 2),
                         "median_s": round(statistics.median(times), 2)})
            log(rows[-1])
    return rows


def tables_on(cluster, node, where):
    rows = []
    for operation in OPERATIONS:
        for clients in (1, 8, 32):
            count = 200 if clients == 1 else 60 * clients
            rows += counted(cluster, lambda: json_lines(run(cluster, node, f"bench {operation} {count} {clients}")))
            rows[-1]["on"] = where
            log(rows[-1])
    return rows


def tables_everywhere(cluster, operation):
    """10 clients on each node at once, for as long on each: only then their rates add up."""
    def work():
        clients = [Background(cluster, node, f"bench {operation} {EVERYWHERE_MS}ms 10") for node in NODES]
        return [json.loads(client.until(r"^\{")) for client in clients]
    rows = counted(cluster, work)
    total = {"op": operation, "on": "each node", "clients": 30, "count": sum(row["count"] for row in rows),
             "failed": sum(row["failed"] for row in rows), "p50_us": statistics.median(row["p50_us"] for row in rows),
             "p99_us": max(row["p99_us"] for row in rows), "per_s": sum(row["per_s"] for row in rows)}
    return total | {name: value for name, value in rows[0].items() if name.endswith("_each")}


def part_tables(_):
    """put, get and lock (acquire and release) by clients inside the guests; frames, bytes, writes, flushes, processor time: of
    all nodes and of the switch and the disk server between them. Before them a round trip between two nodes."""
    with Fleet("tables", nodes=3) as cluster:
        wait_members(cluster)
        leader = leader_of(cluster)
        rows = json_lines(run(cluster, leader, f"bench icmp 500 1 {leader % 3 + 1}"))
        rows += tables_on(cluster, leader, "leader") + tables_on(cluster, leader % 3 + 1, "follower")
        return rows + [tables_everywhere(cluster, operation) for operation in ("put", "get", "lock")]


def part_remote(options):
    """The smallest answered call, and a program that does nothing started and awaited: here, and on another node."""
    rows = []
    with Fleet("remote", nodes=3) as cluster:
        wait_members(cluster)
        for operation in ("remote-null", "spawn"):
            for node in (1, 3):
                rows += counted(cluster, lambda: json_lines(run(cluster, 1, f"bench {operation} 300 1 {node}")))
                rows[-1]["where"] = "here" if node == 1 else "on another node"
    return rows


def part_net(options):
    """Round trips of 64 bytes between two nodes, and TCP bulk (best of the runs), all through lwIP and sockets."""
    with Fleet("net", nodes=3) as cluster:
        wait_members(cluster)
        Background(cluster, 2, "bench serve", limit=3600).until("serving")
        rows = [row for operation in ("icmp", "udp", "tcp")
                for row in json_lines(run(cluster, 1, f"bench {operation} 500 1 2"))]
        bulk = [json_lines(run(cluster, 1, f"bench tcp-bulk {BULK_MIB} 1 2"))[0] for _ in range(options.runs)]
        return rows + [max(bulk, key=lambda row: row["mbit_s"])]


def part_failover(options):
    """The leader's power is cut while a client on a follower puts: its longest wait for an acknowledgement, and the election in it.
    Timers: heartbeat and least election timeout in milliseconds."""
    rows = []
    for timers in map(failover.Timers, options.timers.split(",")):
        elections = []
        times = failover.measure(timers, options.cuts, elections)
        median, p99 = failover.median_and_p99(elections)
        rows.append({"timers": str(timers), **failover.spread(times), "election_median_us": median, "election_p99_us": p99})
    return rows


def part_steady(options):
    """Three members that do nothing while as many busy processes as the host has cores compete with them: elections meanwhile."""
    rows = []
    for timers in map(failover.Timers, options.timers.split(",")):
        with Fleet("steady", nodes=3, conf=timers.conf()) as cluster:
            wait_members(cluster)
            _, before = leadership(cluster)
            busy = [subprocess.Popen([sys.executable, "-c", "while True: pass"], preexec_fn=die_with_parent)
                    for _ in range(os.cpu_count())]
            try:
                time.sleep(60 * options.minutes)
            finally:
                for process in busy:
                    process.kill()
                    process.wait()
            rows.append({"timers": str(timers), "minutes": options.minutes, "elections": leadership(cluster)[1] - before,
                         "load": round(os.getloadavg()[0], 1)})
    return rows


def cpu_seconds(pids):
    total = 0
    for pid in pids:
        fields = open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()
        total += int(fields[11]) + int(fields[12])
    return total / CLK_TCK


def vcpu_sleeps(pid):
    """How often the threads of a machine went to sleep so far: each is a wake-up."""
    return sum(int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)", open(f"/proc/{pid}/task/{task}/status").read(), re.M)[1])
               for task in os.listdir(f"/proc/{pid}/task"))


def memory_used_mib(text):
    """Of `status`: usable minus free."""
    used, unit = re.search(r"([\d.]+)([KMG]) of [\d.]+[KMG] memory used", text).groups()
    return float(used) * {"K": 1 / 1024, "M": 1, "G": 1024}[unit]


def part_idle(_):
    """Three members that do nothing for 60 s: user+system time of their QEMUs in percent of one host core, wake-ups of
    QEMU's threads a second, frames between the nodes a second; used memory (usable minus free)."""
    with Fleet("idle", nodes=3) as cluster:
        wait_members(cluster)
        pids = {row["node"]: row["pid"] for row in cluster.status()["nodes"]}
        before, frames = {node: (cpu_seconds([pid]), vcpu_sleeps(pid)) for node, pid in pids.items()}, traffic(cluster)
        begin = time.monotonic()
        time.sleep(IDLE_S)
        seconds = time.monotonic() - begin
        after = {node: (cpu_seconds([pid]), vcpu_sleeps(pid)) for node, pid in pids.items()}
        frames = (traffic(cluster)["frames"] - frames["frames"]) / seconds
        rows = [{"node": node, "percent_of_one_core": round(100 * (after[node][0] - before[node][0]) / seconds, 1),
                 "wakeups_per_s": round((after[node][1] - before[node][1]) / seconds),
                 "memory_mib": memory_used_mib(run(cluster, node, "status"))} for node in NODES]
        total = round(sum(after[node][0] - before[node][0] for node in NODES) * 100 / seconds, 1)
        return rows + [{"node": "all", "percent_of_one_core": total, "frames_per_s": round(frames, 1)}]


def count_instructions(command):
    """That it executes in all."""
    told = subprocess.run(["valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null", *command], check=True,
                          capture_output=True, text=True).stderr
    return int(re.search(r"Collected : (\d+)", told)[1])


def part_core(_):
    """What lib/raft costs per committed entry and node, in one process, without I/O: nanoseconds, and instructions where
    valgrind is installed."""
    program = BUILD / "bench/raft"
    rows = json_lines(subprocess.run([program], check=True, capture_output=True, text=True).stdout)
    for row in rows if shutil.which("valgrind") else []:
        counts = [count_instructions([program, *(str(row[key]) for key in ("nodes", "batch", "bytes")), str(entries)])
                  for entries in (CORE_ENTRIES, 2 * CORE_ENTRIES)]
        row["instructions_each"] = round((counts[1] - counts[0]) / CORE_ENTRIES / row["nodes"])
    return rows


def part_size(_):
    """Bytes of what boots: the kernel's file, the bundle with all programs, the loader."""
    return [{"file": name, "bytes": (BUILD / name).stat().st_size} for name in ("kernel.elf", "shoal.img", "BOOTX64.EFI")]


PARTS = {"kernel": part_kernel, "core": part_core, "boot": part_boot, "tables": part_tables,
         "remote": part_remote, "net": part_net,
         "failover": part_failover, "steady": part_steady, "idle": part_idle, "size": part_size}

# ---- the whole ----

def table(title, rows):
    print(f"\n{title}")
    for row in rows:
        print("  " + "  ".join(f"{key} {value}" for key, value in row.items()))


def measure(name, options):
    part = {"what": " ".join(PARTS[name].__doc__.split()), "load_before": os.getloadavg()[0]}
    log(f"{name}: {part['what']}")
    part["rows"] = PARTS[name](options)
    part["load_after"] = os.getloadavg()[0]
    table(f"{name}: {part['what']} (load {part['load_before']:.1f} to {part['load_after']:.1f})", part["rows"])
    return part


def arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default=",".join(PARTS), help=f"parts, with commas between: {', '.join(PARTS)}")
    parser.add_argument("--cuts", type=int, default=11, help="power cuts of the leader to measure")
    parser.add_argument("--timers", default="100/1000", help="heartbeat/election milliseconds to cut at, with commas between")
    parser.add_argument("--minutes", type=float, default=1, help="how long a busy host is watched for elections")
    parser.add_argument("--runs", type=int, default=3, help="boots by each method, and bulk transfers")
    parser.add_argument("--out", default=str(BUILD / "bench.json"))
    options = parser.parse_args()
    options.only = options.only.split(",")
    for name in options.only:
        if name not in PARTS:
            parser.error(f"{name}: no such part; there are {', '.join(PARTS)}")
    options.workload = harness.workload_of(parser, options, "out")
    return options


def main():
    options = arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # so that what runs is ended in order
    result = {"machine": machine(), "parts": {}}
    print("machine: " + ", ".join(f"{key} {value}" for key, value in result["machine"].items()))

    def keep(name):
        try:
            result["parts"][name] = measure(name, options)
        finally:
            with open(options.out, "w") as stream:
                json.dump(result, stream, indent=1)
        return overview.rows(name, result["parts"][name]["rows"])

    status = harness.run("overview", {name: functools.partial(keep, name) for name in PARTS}, options.only,
                         workload=options.workload)
    print(f"kept in {os.path.relpath(options.out, ROOT)}")
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
