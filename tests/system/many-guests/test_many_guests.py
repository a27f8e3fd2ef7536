"""One cluster of 66 guests, or of as many as the host has memory and cores for."""
import json
import os
import pathlib
import re

import pytest
from limits import HANG_S

GUEST_MIB = 200  # of the host's memory, for a guest of 128 MiB
GUESTS_PER_CORE = 16
WITH_DISKS = 5
AT_ONCE = 6
# Two cores emulate all guests, so that each answers some thirty times later than a real server.
PATIENT = [(0, "heartbeat_ms = 1000"), (0, "election_ms = 10000"), (0, "lease_ms = 60000")]


def guest_count():
    available_kib = int(re.search(r"MemAvailable: +(\d+)", pathlib.Path("/proc/meminfo").read_text())[1])
    return min(66, available_kib // 1024 // GUEST_MIB, GUESTS_PER_CORE * len(os.sched_getaffinity(0)))


def say(cluster, node, command):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == 0, (command, result)
    return result.text


def give_way(cluster, node):
    """Every frame waits for the switch, and every write for the voters, so those need more than an equal share of the host."""
    for cpu in cluster.qmp(node, "query-cpus-fast"):
        os.setpriority(os.PRIO_PROCESS, cpu["thread-id"], 10)


def ready_count(cluster):
    result = cluster.exec(1, "job nodes --json", limit=HANG_S)
    return 0 if result.status else sum(node["state"] == "ready" for node in json.loads(result.text))


def test_one_job_runs_on_all(start):
    count = guest_count()
    if count <= WITH_DISKS:
        pytest.skip("the host has too little memory")
    nodes = range(1, count + 1)
    cluster = start(nodes=count, power=False, diskless=list(nodes[WITH_DISKS:]), conf=PATIENT)
    for first in range(0, count, AT_ONCE):
        batch = nodes[first:first + AT_ONCE]
        for node in batch:
            cluster.power_on(node)
        for node in batch:
            cluster.wait_shell(node, HANG_S)
            if node > WITH_DISKS:
                give_way(cluster, node)
    cluster.wait_until(lambda: ready_count(cluster) == count, "all nodes take tasks", HANG_S, pause_s=3)
    print(f"figure: {count} guests")

    names = sorted(f"node{node}" for node in nodes)
    assert sorted(say(cluster, count, "on all hostname").split()) == names
    say(cluster, 1, "mkdir /data/w")
    step = "srun sh -c 'hostname > \\$SLURM_PROCID; hostname'"
    say(cluster, 1, f'cd /data/w; sbatch -Q --wait -N {count} -o out --wrap "{step}"')
    assert sorted(say(cluster, count, "cat /data/w/out").split()) == names
    assert sorted(say(cluster, 2, "cat /data/w/[0-9]*").split()) == names
    assert say(cluster, count, "sinfo -ho %D/%N") == f"{count}/node[1-{count}]\n"
    assert [row["state"] for row in json.loads(say(cluster, count, "nodes --json"))] == ["up"] * count
