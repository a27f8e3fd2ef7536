"""make bench-drivers: Linux's drivers against Shoal's own on the same device, their memory, and their build time.

QEMU runs with -icount, so a nanosecond of a process's CPU time is one instruction, its own or the kernel's for it."""
import argparse
import json
import os
import resource
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from shoalcluster import paths
from shoalcluster.client import Cluster
from shoalmachines import emulator, matrix, nic_models
from shoalmachines.matrix import Machine

from . import harness
from .kind import Kind
from .row import Row

MIB = 32
NODE_MIB = 256
LARGE_NODE_MIB = 1024  # enough for each modelled driver's largest first heap
DISK_ROUNDS = 4
RELEASE_0_6 = "97e32aef"


def processes(cluster: Cluster, name: str) -> list[dict[str, Any]]:
    return [row for row in json.loads(matrix.say(cluster, 1, "ps -a --json")) if row["command"] == name]


def instructions(cluster: Cluster, driver: str, mib: int, work: Callable[[], object]) -> float:
    """For each MiB, in the driver's processes on both nodes."""
    before = sum(row["cpu_ms"] for row in processes(cluster, driver))
    work()
    return float(sum(row["cpu_ms"] for row in processes(cluster, driver)) - before) * 1e6 / mib


def costs(nic: str, with_disk: bool, linux: bool) -> dict[str, float]:
    machine = Machine(nic, "nvme", linux=linux, counted=True)
    with emulator.running(machine, mem=NODE_MIB) as cluster:
        cluster.wait_quorum(matrix.NODES, matrix.HANG_S)
        counts = {nic: instructions(cluster, machine.nic_driver(), MIB, lambda: matrix.transfer(cluster, MIB))}
        if with_disk:
            counts["nvme"] = instructions(cluster, machine.disk_driver(), 2 * MIB * DISK_ROUNDS,
                                          lambda: matrix.say(cluster, 1, " && ".join([f"disk_speed {MIB}"] * DISK_ROUNDS)))
        return counts


def instruction_rows(nic: str, with_disk: bool) -> list[Row]:
    own, linux = costs(nic, with_disk, linux=False), costs(nic, with_disk, linux=True)
    for name in own:
        print(f"{name}: {linux[name]:,.0f} instructions for a MiB, and {own[name]:,.0f} with Shoal's driver")
    # The slack is for `ps`, which rounds each count to a million instructions.
    return [Row(f"{name}: instructions, against Shoal's driver", linux[name] / own[name], "at most", 1.5,
                kind=Kind.CLUSTER, slack=0.15) for name in own]


def memory_rows() -> list[Row]:
    rows = {}
    for nic, disk in (("e1000e", "nvme"), ("rtl8139", "mptsas1068"), ("rtl8139", "megasas-gen2")):
        machine = Machine(nic, disk, linux=True)
        with emulator.running(machine, mem=NODE_MIB) as cluster:
            cluster.wait_quorum(matrix.NODES, matrix.HANG_S)
            for driver in (machine.nic_driver(), machine.disk_driver()):
                mib = max(row["memory_bytes"] for row in processes(cluster, driver)) / 2 ** 20
                rows[driver] = Row(f"{driver}: MiB when idle", mib, "at most", 32, kind=Kind.CLUSTER)
    return list(rows.values())


def model_rows() -> list[Row]:
    """The figures include the model, which takes about 1 MiB."""
    rows = []
    for driver, variants in (("bnxt_en", "thor"), ("ena", "llq"), ("i40e", ""), ("ice", "")):
        with tempfile.TemporaryDirectory(prefix="shoal-model-") as work:
            build = nic_models.build(Path(work), driver, variants, {nic_models.PACKAGE_PATH: nic_models.ice_package()})
            with emulator.running(Machine(nic_models.CARRIER, "virtio"), mem=LARGE_NODE_MIB, build=build) as cluster:
                cluster.wait_quorum(matrix.NODES, matrix.HANG_S)
                mib = max(row["memory_bytes"] for row in processes(cluster, nic_models.service(driver))) / 2 ** 20
        rows.append(Row(f"linux_{driver}: MiB when idle on its model", mib, "at most", 48, kind=Kind.CLUSTER))
    return rows


def build_seconds(commit: str, *settings: str) -> float:
    """The CPU time that the settings add to a build of that commit, with empty caches."""
    with tempfile.TemporaryDirectory(prefix="shoal-build-") as work:
        subprocess.run(["git", "clone", "-q", paths.TOP, f"{work}/tree"], check=True)
        subprocess.run(["git", "-C", f"{work}/tree", "checkout", "-q", commit], check=True)
        make, environment = ["make", "-s", "-C", f"{work}/tree", "product"], os.environ | {"MAKEFLAGS": "", "LINUX": "0"}
        subprocess.run(make, check=True, stdout=subprocess.DEVNULL, env=environment)
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run([*make, *settings], check=True, stdout=subprocess.DEVNULL, env=environment | {"XDG_CACHE_HOME": work})
        return float(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before)


def build_rows() -> list[Row]:
    now, earlier = build_seconds("HEAD", "LINUX=1"), build_seconds(RELEASE_0_6, "LINUX=1", "DPDK=1")
    print(f"build: {now:.0f} CPU seconds for Linux's drivers, and {earlier:.0f} for Linux's and DPDK's in release 0.6")
    return [Row("First build of all drivers, against release 0.6", now / earlier, "at most", 1.6, kind=Kind.RATIO)]


def main() -> int:
    parts = {"instructions": lambda: instruction_rows("e1000e", with_disk=True),
             "igb": lambda: instruction_rows("igb", with_disk=False), "memory": memory_rows, "models": model_rows,
             "build": build_rows}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=parts, action="append")
    return harness.run("linux-drivers", parts, parser.parse_args().only)


if __name__ == "__main__":
    sys.exit(main())
