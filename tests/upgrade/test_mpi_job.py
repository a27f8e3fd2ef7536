"""Each node of a release is upgraded while the two others run an MPI job and append to one file. Run by `make test-upgrade`."""
import concurrent.futures
import contextlib
import itertools
import pathlib
import subprocess
import sys
import threading

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from images import add_image  # noqa: E402
from io_programs import SLEEP_SOURCE  # noqa: E402
from job_cluster import NODES  # noqa: E402
from limits import HANG_S  # noqa: E402
from members import Run  # noqa: E402
from mixed_cluster import half_upgraded, released  # noqa: E402
from mpi_images import image_of  # noqa: E402

PROGRAMS = {"solver": [TOP / "tests/system/members-mpi/solver.c"], "idle.so": ["-shared", "-fPIC", SLEEP_SOURCE]}
SOLVE = """srun sh -c 'LD_PRELOAD="$LD_PRELOAD /data/idle.so" exec /data/solver $0' $1"""


def install(sh, folder):
    add_image(sh.cluster, "mpich", image_of("mpich"))
    for name, arguments in PROGRAMS.items():
        subprocess.run(["gcc", "-O2", *arguments, "-o", folder / name], check=True)
        sh.cluster.copy_in(1, folder / name, f"/data/{name}")


def await_health(sh):
    sh.until(lambda: sh.json("fs status")["health"] == "healthy", "/data is healthy")


@contextlib.contextmanager
def appending(sh, nodes, file):
    """No append may fail. Afterwards each node reads every record once, and each writer's in their order."""
    def append(node):
        for number in itertools.count():
            sh(f"echo {node} {number} >>{file}", node)
            if stop.wait(0.1):
                return number + 1

    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = {node: pool.submit(append, node) for node in nodes}
        try:
            yield
        finally:
            stop.set()
    for reader in NODES:
        records = [tuple(map(int, line.split())) for line in sh(f"cat {file}", reader).splitlines()]
        assert sorted(records, key=lambda record: record[0]) == [
            (node, number) for node in nodes for number in range(writers[node].result())]


def test_an_mpi_job_and_shared_writes_outlast_the_upgrade_of_another_node(tmp_path):
    """The job runs on two old nodes, then on an old and a new one, and then on two new ones until after the finalization."""
    with released(mem=512) as sh:
        install(sh, tmp_path)
        for node in NODES:
            others = [other for other in NODES if other != node]
            run = Run(sh, SOLVE, f"-N2 -w node{others[0]},node{others[1]}", "--image mpich --cpu 0.5")
            run.await_steps()
            with appending(sh, others, f"/data/beside{node}"):
                sh(f"nodes drain --keep-data --wait {node}")
                sh.cluster.restart(node)
                sh.cluster.wait_shell(node, HANG_S)
                sh.cluster.wait_quorum(NODES, HANG_S)
                sh(f"nodes undrain {node}")
                sh.all_ready()
                await_health(sh)
                if node == NODES[-1]:
                    sh("upgrade finalize")
                run.await_steps()
            assert sorted(run.nodes()) == others
            run.finish_like_an_undisturbed_run()


def test_only_a_job_without_the_permission_nodes_needs_nodes_of_one_release():
    task = "ask() { echo cmd=$* >&$PMI_FD; read -r answer <&$PMI_FD; }; ask init pmi_version=1; ask barrier_in; ask finalize"
    narrow = "allow status read write locks sessions jobs --"

    def run(prefix, left_out):
        sh(f"{prefix} run --job --name ranks --mpi -n 2 --per-node 1 --cpu 0.1 --require 'node!={left_out}' sh -c '{task}'")
        return sh("job wait ranks >/dev/null; echo status $?; job logs ranks")

    with half_upgraded() as sh:  # only node 2 is new
        assert "status 0" in run(narrow, 2)
        for left_out in 1, 3:
            assert "status 0" in run("", left_out)
            said = run(narrow, left_out)
            assert "status 0" not in said and "runs release 0.8 and gives this job no agent" in said, said
