"""The cluster address in a cluster of a release, which a node of this build joins. Run by `make test-upgrade`."""
import contextlib
import pathlib
import socket
import ssl
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from limits import HANG_S  # noqa: E402
from mixed_cluster import released  # noqa: E402
from shoalbench.neighbour import Neighbour  # noqa: E402

ADDRESS = "10.0.0.100"


def test_the_new_node_holds_the_address_and_the_old_authority_certifies_it():
    with released() as shell:
        cluster = shell.cluster
        context = ssl.create_default_context(cadata=shell("access certificate"))
        new = cluster.add(conf=[f"cluster_address = {ADDRESS}"])
        with contextlib.closing(Neighbour(cluster, ADDRESS, range(1, new + 1))) as neighbour:
            assert neighbour.next_holder(cluster).node == new
        with socket.create_connection(("127.0.0.1", cluster.forward(new, 443)), HANG_S) as tcp:
            context.wrap_socket(tcp, server_hostname=ADDRESS).close()
        shell(f"ping {ADDRESS} 1")
