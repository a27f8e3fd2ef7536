"""Records jobs on two nodes that run pair.c. One is suspended, and the other has written on since its checkpoint."""
import json
from typing import Any

from recording import Login, say

PROGRAM = "/data/ledgers/pair"
SCRIPT = f"""#!/bin/sh
#SBATCH --nodes=2 --partition=pair --no-requeue
#SHOAL --cpu 0.05 --checkpoint 24h
srun {PROGRAM} /data/ledgers/$SLURM_JOB_NAME $(scontrol show hostnames | head -n 1)
"""
SUSPENDED, LOST = "pair-suspended", "pair-lost"


def await_lines(cluster: Any, name: str, count: int) -> list[str]:
    """Returns those of both ranks, once each has written `count`."""
    def written() -> list[str]:
        lines = str(say(cluster, f"cat /data/ledgers/{name}.rank? 2> /dev/null; true")).splitlines()
        return lines if len(lines) == 2 * count else []
    return list(cluster.wait_until(written, f"both ranks of {name} have written {count} lines"))


def record_members(cluster: Any, as_account: Login) -> dict[str, list[str]]:
    """Returns the first line of each rank."""
    first_lines = {}
    for name in SUSPENDED, LOST:
        as_account(f"printf %s '{SCRIPT}' | sbatch -J {name}")
        first_lines[name] = await_lines(cluster, name, 1)
        say(cluster, f"job suspend {name}")
    say(cluster, f"job resume {LOST} && touch /data/ledgers/{LOST}.2")
    await_lines(cluster, LOST, 2)
    assert len({task["node"] for task in json.loads(say(cluster, f"job show {LOST} --json"))["tasks"]}) == 2
    return first_lines
