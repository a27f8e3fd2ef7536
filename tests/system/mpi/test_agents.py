"""The agents of a step: their loss, job control, and ranks that misbehave."""
import concurrent.futures
import re
import shlex

import pytest
from job_cluster import booted
from limits import HANG_S
from movable import stop_all, waiting, without

ASK = 'ask() { echo "cmd=$*" >&$PMI_FD; read -r answer <&$PMI_FD; }'
CHAIN = "SHOAL_STEP_BRANCHES=1"


@pytest.fixture(scope="module")
def sh():
    with booted("test_agents", smp="2", mem=256) as shell:
        yield shell


@pytest.fixture(autouse=True)
def empty_directory(sh):
    sh("rm -rf /data/w; mkdir /data/w")
    yield
    stop_all(sh)


def submit(sh, options, command):
    return int(sh(f"cd /data/w; sbatch --parsable --no-requeue -o out {options} --wrap {shlex.quote(command)}"))


def await_text(sh, text, count=1):
    sh.until(lambda: sh("cat /data/w/out 2>/dev/null; true").count(text) == count, f"{text!r} is printed {count} times")


def processes(sh, name, state="running"):
    return re.findall(rf"(?m)^ *(\d+\.\d+) .*\b{name} +{state}", sh("ps"))


def test_a_killed_agent_ends_its_step_with_the_cause(sh):
    job = submit(sh, "-N3", "srun -O -n6 sh -c 'echo ready; exec sleep 999'; echo status $?; " + waiting("killed"))
    await_text(sh, "ready", 6)
    [agent] = [process for process in processes(sh, "step-agent") if process.startswith("2.")]
    sh(f"kill -9 {agent}")
    await_text(sh, "status 137")
    assert re.findall("error: .*", sh("cat /data/w/out")) == ["error: node2: step-agent: Killed"]
    assert not [process for process in processes(sh, "sleep") if not process.startswith("1.")] and not processes(sh, "step-agent")
    assert f"{job}.0|CANCELLED|0:9" in sh(f"sacct -nP -j {job} -o JobID,State,ExitCode")


def test_a_rank_that_closes_everything_hides_no_failure(sh):
    task = shlex.quote("[ $SLURM_PROCID = 0 ] && exec sh -c 'exec >&- 2>&- 4>&- 100>&-; touch up; sleep 999'; "
                       "until [ -e up ]; do sleep 0.2; done; exit 3")
    assert "task 1: Exited with exit code 3" in sh(f"cd /data/w; srun -K -O -N1 -n2 sh -c {task}", status=3)


@pytest.mark.parametrize(("deed", "words"), [
    ("ask nonsense", "rank 1 sent a PMI request that is not supported: cmd=nonsense"),
    ("head -c 3000 /dev/zero | tr -c x x >&$PMI_FD", "rank 1 sent an oversized PMI request"),
    ("yes cmd=get_maxes >&$PMI_FD", "rank 1 does not read the answers"),
    ("ask finalize; exit", "so rank 0 cannot finish: rank 1 ended after MPI_Finalize")])
def test_a_rank_that_misuses_pmi_ends_the_step(sh, deed, words):
    task = shlex.quote(f"{ASK}; ask init pmi_version=1; [ $PMI_RANK = 0 ] || {{ {deed}; sleep 999; }}; ask barrier_in")
    assert words in sh(f"srun -O -N2 -n2 sh -c {task}", status=1)


def test_a_slow_reader_loses_no_line(sh):
    lines = sh("srun -Q -O -N3 -n6 -l seq 20000 | { sleep 3; awk '$2 != ++n[$1] { bad++ } END { print NR, bad + 0 }'; }")
    assert lines == "120000 0\n"


def test_a_lost_standard_error_fails_the_step(sh):
    assert "cannot write the standard error" in sh("srun -Q -N2 -e /dev/full sh -c 'echo lost >&2'", status=1)


def test_a_signal_for_the_job_reaches_the_ranks_that_have_not_started(sh):
    job = submit(sh, "", "trap : TERM; srun -O -n400 sh -c 'echo ready; exec sleep 999'; echo status $?")
    sh(f"until grep -qs ready /data/w/out; do :; done; job signal {job} TERM")
    await_text(sh, "status 143")


def test_the_ranks_of_two_jobs_look_for_their_agents_under_different_secrets(sh):
    secrets = {sh(f"run --job --wait --name secret{n} --mpi printenv SHOAL_MPI_SECRET >/dev/null 2>&1; job logs secret{n}")
               for n in range(2)}
    assert len(secrets) == 2, secrets


def test_no_rank_starts_if_a_file_cannot_be_opened(sh):
    text = sh("cd /data/w; mkdir o0 o1; srun -Q -N3 -o o%t/file touch ran; echo $?; ls")
    assert "Could not open o2/file" in text and text.split()[-3:] == ["1", "o0", "o1"]


def test_a_step_that_is_cancelled_before_its_ranks_start_fails(sh):
    """One agent waits in the open of a named pipe, so the other starts no rank either."""
    job = submit(sh, "-N2", "mkfifo o1; srun -o o%t touch ran; echo status $?; ls")
    sh.until(lambda: "o0" in sh("ls /data/w"), "the agents open their files")
    sh(f"scancel {job}.0")
    await_text(sh, "status 137")
    assert "ran" not in sh(f"job wait {job} >/dev/null; cat /data/w/out")


def test_agents_below_others_have_the_input_and_the_files_of_srun(sh):
    task = shlex.quote(f"{ASK}; ask barrier_in; sha256sum; cat /tmp/of-srun; echo $SLURM_PROCID >/tmp/from$SLURM_PROCID")
    digest = sh("echo here >/tmp/of-srun; seq 300000 | tee /data/w/long | sha256sum")
    for feed in "cat /data/w/long |", "</data/w/long":
        lines = sh(f"rm -f /tmp/from*; {feed} {CHAIN} srun -Q -O -N3 -n4 sh -c {task}; cat /tmp/from*").splitlines(keepends=True)
        assert sorted(lines) == sorted([digest, "here\n"] * 4 + [f"{rank}\n" for rank in range(4)])


def test_a_killed_agent_ends_those_below_it(sh):
    job = submit(sh, "-N3", f"{CHAIN} srun -w node1,node2,node3 sh -c 'echo ready; exec sleep 999'")
    await_text(sh, "ready", 3)
    [agent] = [process for process in processes(sh, "step-agent") if process.startswith("2.")]
    sh(f"kill -9 {agent}; job wait {job}; true")
    assert re.findall("error: .*", sh("cat /data/w/out")) == ["error: node2: step-agent: Killed"]
    assert not processes(sh, "(?:sleep|step-agent)")


@pytest.mark.parametrize("tree", ["", CHAIN], ids=["flat", "chain"])
def test_the_terminal_stops_and_continues_the_ranks(sh, tree):
    before = sh.cluster.type(1, f"{tree} srun -Q -N3 sh -c 'echo up$SLURM_PROCID.; exec sleep 999'; echo status $?.\n")
    for rank in range(3):
        sh.cluster.expect(1, rf"up{rank}\.", since=before, limit=HANG_S)
    sh.cluster.type(1, "\x1a")
    sh.until(lambda: len(processes(sh, "sleep", "stopped")) == 3 and processes(sh, "srun", "stopped"), "all are stopped")
    sh.cluster.type(1, "fg; echo then $?.\n")
    sh.until(lambda: len(processes(sh, "sleep")) == 3, "all run again")
    sh.cluster.type(1, "\x03")
    sh.cluster.expect(1, r"then 130\.", since=before, limit=HANG_S)


def test_a_lost_node_ends_run_and_leaves_no_rank(sh):
    command = "run --mpi -n 3 --cpu 2 sh -c 'echo ready; exec sleep 999' >/data/w/out"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(sh, command, 2, 125)
        await_text(sh, "ready", 3)
        with without(sh, 3):
            assert "node 3 was lost" in running.result()
            sh.until(lambda: not re.search("sleep|step-agent", sh("ps; true")), "the ranks to end")
    sh.all_ready()


def test_a_restart_of_the_network_server_spares_ranks_without_sockets(sh):
    job = submit(sh, "-w node3", f"srun -O -n2 sh -c {shlex.quote('echo ready; ' + waiting('net'))}; echo status $?")
    await_text(sh, "ready", 2)
    sh("service stop net; sleep 1; touch /data/net.stop", node=3)
    await_text(sh, "status")
    assert sh(f"job wait {job} >/dev/null; tail -1 /data/w/out") == "status 0\n"
