"""The connections of a parallel job on full nodes. The guests have one CPU, but as many processes as a node of 128."""
import re

from access_clients import TOP, Visitor, ok, run, shell
from clusters import booted

PATIENT = [(0, "election_ms = 5000"), (0, "lease_ms = 30000")]


def test_an_account_connects_128_ranks_to_256_peers(tmp_path):
    ok(run("musl-gcc", "-static", "-s", "-O2", TOP / "tests/system/network/mesh.c", "-o", tmp_path / "mesh"))
    with booted("test_full_nodes", 2, mem=1024, direct=True, conf=PATIENT) as cluster:
        alice = Visitor(cluster, tmp_path)
        ok(cluster.ssh(1, "access add-key alice --role account", alice.public))
        cluster.copy_in(1, tmp_path / "mesh", "/data/mesh")
        shell(cluster, "chmod 755 /data/mesh")
        address = re.search(r"^address +(\S+)", shell(cluster, "ifconfig", 2), re.M)[1]
        assert ok(alice(f"set -o pipefail; on 2 /data/mesh listen | /data/mesh {address}")) == "32768 connections\n"
