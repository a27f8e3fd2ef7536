"""Steps with more ranks than the cluster has sessions. The guests have one CPU, but the processes of many full nodes."""
import json
import re
from pathlib import Path

import pytest
from access_clients import TOP, Visitor, ok, run, shell
from clusters import booted
from limits import HANG_S

NODES, RANKS = 4, 8192
PATIENT = [(0, "election_ms = 5000"), (0, "lease_ms = 30000")]


@pytest.fixture(scope="module")
def cluster():
    with booted("test_large_steps", NODES, mem=2048, direct=True, conf=PATIENT) as running:
        running.wait_until(lambda: shell(running, "job nodes").count(" ready ") == NODES, "all nodes take tasks", HANG_S)
        yield running


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("alice")
    visitor = Visitor(cluster, folder)
    ok(cluster.ssh(1, "access add-key alice --role account", visitor.public))
    ok(run(TOP / "build/sdk/bin/shoal-cc", "-O2", "-s", Path(__file__).with_name("pmi_ring.c"), "-o", folder / "ring"))
    ok(visitor.copy(folder / "ring", "ring"))
    return visitor


def log_entries(cluster):
    return json.loads(shell(cluster, "raft --json"))["applied_index"]


def test_ranks_exchange_keys_without_the_log_and_scancel_ends_them(cluster, alice):
    before = log_entries(cluster)
    job = int(ok(alice(f"sbatch --parsable -N {NODES} -o out --wrap 'srun -O -n {RANKS} ./ring wait'")))

    def have_all_printed():
        assert ok(alice(f"squeue -hj {job}")), ok(alice("grep -v '^[0-9]*$' out | head"))
        return ok(alice("cat out 2>/dev/null | wc -l; sleep 5")).strip() == str(RANKS)

    cluster.wait_until(have_all_printed, "all ranks have their keys", 3 * HANG_S)
    assert sorted(map(int, ok(alice("cat out")).split())) == list(range(RANKS))
    assert log_entries(cluster) - before < RANKS / 8
    assert ok(alice(f"scancel {job}; job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o State")).startswith("CANCELLED")
    cluster.wait_until(lambda: not re.search("ring|step-agent", shell(cluster, "ps")), "the ranks to end", HANG_S)
