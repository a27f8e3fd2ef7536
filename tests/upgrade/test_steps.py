"""The steps of an allocation on nodes of a release and of this build. Run by `make test-upgrade`."""
import concurrent.futures
import pathlib
import shlex
import sys

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from mixed_cluster import NEW, OLD, half_upgraded  # noqa: E402


@pytest.fixture(scope="module")
def sh():
    with half_upgraded("cd /data; sbatch -W -J before --wrap 'srun true'") as shell:
        yield shell


def test_the_records_of_the_release_open(sh):
    assert "true|COMPLETED" in sh("sacct -nP --name before -o JobName,State", NEW)


@pytest.mark.parametrize("node", [OLD, NEW])
def test_a_step_runs_on_both(sh, node):
    assert sh("srun -Q -O -N3 -n6 printenv SLURM_PROCID | sort | xargs", node) == "0 1 2 3 4 5\n"


@pytest.mark.parametrize("node", [OLD, NEW])
@pytest.mark.parametrize("launcher", ["srun -Q -O -N3 -n6", "run --mpi -n 6", "run --job --wait --mpi -n 6"])
def test_ranks_on_both_pass_a_barrier(sh, node, launcher):
    requests = "for request in 'init pmi_version=1' barrier_in finalize; do echo cmd=$request >&$PMI_FD; read a <&$PMI_FD; done"
    sh(f"{launcher} sh -c {shlex.quote(requests + '; [ $a = cmd=finalize_ack ]')}", node)


def test_each_task_reads_the_input(sh):
    assert sh("echo one | srun -Q -N3 cat; echo two >/data/two; srun -Q -N3 -i /data/two cat", NEW) == "one\n" * 3 + "two\n" * 3


@pytest.mark.parametrize("home, other", [(OLD, NEW), (NEW, OLD)])
def test_steps_wait_for_each_other_and_take_signals(sh, home, other):
    def await_text(name, text):
        sh.until(lambda: text in sh(f"cat /data/{name}{job}; true", 3), f"{text!r} is printed")

    step = '--exact sh -c "echo ready; sleep 999"'
    job = int(sh(f"cd /data; sbatch --parsable -w node{home} -o first%j --wrap 'srun {step}; sleep 999'", home))
    await_text("first", "ready")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        second = pool.submit(sh, f"srun --jobid {job} {step} >/data/second{job} 2>&1", other, 137)
        await_text("second", "temporarily disabled")
        sh(f"scancel {job}.0", home)
        await_text("second", "ready")
        sh(f"scancel {job}.1", home)
        second.result()
    sh(f"scancel {job}")
