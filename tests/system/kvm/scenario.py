"""scenario.py TIMER LOGS: three nodes under KVM run a remote program, write /data and survive a power cut.

This is a program of its own, so that it can also run in the Linux guest of nested.py.
"""
import re
import sys
import tempfile

from limits import HANG_S
from shoalcluster.client import Cluster

NODES = (1, 2, 3)
# The keys are QEMU's names for the modes of the APIC timer. The kernel uses deadlines only with an invariant TSC, which an
# emulated host does not offer unless it is forced.
CPUS = {"one-shot": "host,-tsc-deadline", "tsc-deadline": "host,+invtsc,+tsc-deadline,x-force-features=on"}


def run(cluster: Cluster, node: int, command: str) -> str:
    print(f"node {node}: {command}", flush=True)
    result = cluster.exec(node, command, HANG_S)
    assert result.status == 0, (command, result)
    return str(result.text)


def await_nodes(cluster: Cluster, timer: str) -> None:
    """Also checks that each node runs under KVM, and the mode that its kernel has set in the APIC timer."""
    for node in NODES:
        cluster.wait_shell(node, HANG_S)
        assert cluster.qmp(node, "query-kvm")["enabled"]
        apic = cluster.call("qmp", node=node, command="human-monitor-command", arguments={"command-line": "info lapic"})["return"]
        assert re.search(rf"^LVTT\s.* {timer} ", apic, re.M), apic
        print(f"node {node} uses the {timer} timer", flush=True)
    cluster.wait_quorum(NODES, HANG_S)
    cluster.wait_until(lambda: run(cluster, 1, "nodes").split().count("up") == len(NODES), "all nodes are up", HANG_S)


def exercise(cluster: Cluster, timer: str) -> None:
    await_nodes(cluster, timer)
    assert run(cluster, 1, "on 3 sh -c 'sleep 0.1; hostname'") == "node3\n"
    run(cluster, 3, "seq 20000 >/data/before")
    cluster.kill(3)
    cluster.wait_quorum((1, 2), HANG_S)
    run(cluster, 2, "seq 20000 | cmp - /data/before && seq 5000 >/data/during")
    cluster.power_on(3)
    await_nodes(cluster, timer)
    run(cluster, 3, "seq 20000 | cmp - /data/before && seq 5000 | cmp - /data/during")


def main(timer: str, logs: str) -> None:
    Cluster.default_limit = HANG_S
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, logs=logs, nodes=len(NODES), accel="kvm", cpu=CPUS[timer])
        try:
            exercise(cluster, timer)
        finally:
            cluster.down()


if __name__ == "__main__":
    main(*sys.argv[1:])
