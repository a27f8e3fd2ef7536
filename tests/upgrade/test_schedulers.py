"""The scheduler of a release with runners of this build, and the reverse. Run by `make test-upgrade`."""
import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from job_cluster import NODES  # noqa: E402
from mixed_cluster import released, upgrade  # noqa: E402


def scheduler_node(sh):
    return int(re.search(r"\((\d)\.", sh("elect .shoal/jobs/scheduler"))[1])


def restart_job_server(sh, node):
    def registration():
        result = sh.cluster.exec(1, f"elect .shoal/jobs/node/{node}")
        return result.status == 0 and result.text
    before = registration()
    sh.cluster.type(node, "service stop jobs\n")
    sh.until(lambda: registration() not in (False, before), f"node {node} registers again")
    sh.all_ready()


def check_jobs(sh, name, *clients):
    """Each runner must learn of a start and of a stop."""
    for node in clients:
        sh(f"run --job --name {name}{node} -n 3 --per-node 1 sleep 1000", node)
        assert sh.running(f"{name}{node}", 3, node) == list(NODES)
        assert len(re.findall(r"^node\d ", sh("job why held", node), re.M)) == 3
        assert sh("sinfo -h -p ends -o %N", node).strip() == "node[1,3]"
        sh(f"job stop {name}{node}", node)
        sh.until(lambda: not any(n["tasks"] for n in sh.json("job nodes", node)), "the tasks have ended")  # noqa: B023


def test_every_runner_follows_every_scheduler():
    with released() as sh:
        sh("scontrol create PartitionName=ends Nodes=node[1,3]; run --job --hold --name held true")
        new = scheduler_node(sh) % 3 + 1
        old = [node for node in NODES if node != new]
        upgrade(sh, new)
        assert scheduler_node(sh) in old
        check_jobs(sh, "before", new)
        while scheduler_node(sh) != new:
            restart_job_server(sh, scheduler_node(sh))
        check_jobs(sh, "between", old[0], new)
        for node in old:
            upgrade(sh, node)
        restart_job_server(sh, scheduler_node(sh))
        check_jobs(sh, "after", new)
