"""Nodes of two releases keep the order of unsynced writes, and no fence costs a write that the older one keeps."""
import concurrent.futures
import itertools
import pathlib
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from job_cluster import NODES  # noqa: E402
from mixed_cluster import released, upgrade  # noqa: E402

RECORDS = 4


def check_order(sh, files):
    """Each file has another arbiter."""
    for file, (older, newer) in itertools.product(files, itertools.permutations(NODES, 2)):
        later = f"on {newer} sh -c 'printf new{newer} 1<>{file}'"
        assert sh(f"(: >{file}; exec 3<>{file}; printf old{older}old >&3; {later}) && cat {file}", older) == f"new{newer}old"


def check_writers_behind_a_cut_link(sh, file, nodes):
    """Each writes its own bytes, so they keep replacing each other as the arbiter."""
    def write(node):
        sh(f"""lua -e 'f = io.open("{file}", "r+") for i = 0, {RECORDS - 1} do f:seek("set", 2 * i + {nodes.index(node)}) """
           f"""assert(f:write({node})) assert(f:flush()) end assert(f:close())'""", node)

    (third,) = set(NODES) - set(nodes)  # it leads, so that both keep their leases
    sh.until(lambda: sh.cluster.exec(third, f"raft transfer {third}").status == 0, "the third node leads")
    sh(f": > {file}", nodes[0])
    sh.cluster.cut(*nodes)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(write, nodes))
    sh.cluster.heal()
    sh.cluster.wait_quorum(NODES)
    assert sh(f"cat {file}") == f"{nodes[0]}{nodes[1]}" * RECORDS


def test_a_half_upgraded_cluster_keeps_unsynced_writes():
    with released() as sh:
        files = [f"/data/of{node}" for node in NODES]
        for node, file in zip(NODES, files):
            sh(f"touch {file}", node)
        for node in NODES[:2]:
            upgrade(sh, node)
            sh.until(lambda: sh.json("fs status")["health"] == "healthy", "/data is healthy")
            check_order(sh, files)
            for nodes in ((node, NODES[2]), (NODES[2], node)):
                check_writers_behind_a_cut_link(sh, f"/data/cut{nodes[0]}{nodes[1]}", nodes)
                sh.until(lambda: sh("nodes", NODES[2]).count(" up  ") == len(NODES), "the link is back")
                check_order(sh, [f"/data/cut{nodes[0]}{nodes[1]}"])
