"""What a job reports: why it has failed, its output, and what it has used."""
import re
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest
from access_clients import Api, Visitor, ok
from job_cluster import booted
from movable import move_on, start, stop_all, waiting, without

EATER = "dd if=/dev/zero bs=10M count=1 | { head -c1; dd if=/dev/zero bs=10M count=1; } >/dev/null"
NO_MEMORY = r"out of memory, limit 16 MiB, peak 1[56](\.\d)? MiB"


@pytest.fixture(scope="module")
def sh():
    with booted("test_reports", disk_size=64 << 20) as shell:
        yield shell


@pytest.fixture(autouse=True)
def no_jobs_remain(sh):
    yield
    stop_all(sh)


def submit(sh, options, *lines):
    sh.write("/tmp/job.sh", "\n".join(("#!/bin/sh", *lines)))
    return int(sh(f"cd /data; sbatch --parsable {options} /tmp/job.sh 2>/dev/null"))


def state(sh, job):
    return sh(f"job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o State,ExitCode").strip()


def check_cause(sh, job, cause):
    assert re.search(cause, sh(f"job why {job}"))
    assert re.search(cause, sh(f"sacct -nXP -j {job} -o SystemComment"))
    assert any(re.search(cause, each["why"]) for each in Api(sh.cluster)("GET", f"/v1/jobs/{job}/why")["failures"])


@pytest.mark.parametrize("options, lines, end, cause", [
    ("--mem 16M", [EATER, "true"], "OUT_OF_MEMORY|0:125", NO_MEMORY),
    ("--mem 16M -N2", [f"srun -N1 -r1 sh -c '{EATER}'"], "OUT_OF_MEMORY|0:125", NO_MEMORY),
    ("", ["#SHOAL --timeout 3s", "sleep 999"], "TIMEOUT|0:0", "timed out, limit 00:00:03"),
    ("", ["#SHOAL --scratch 1M", "head -c 3000000 /dev/zero >$SHOAL_SCRATCH/x || exit 3"], "FAILED|3:0",
     "exit status 3 after a failed write: its scratch space was full, limit 1 MiB"),
], ids=["memory", "second-node", "time", "scratch"])
def test_a_limit_is_named_everywhere(sh, options, lines, end, cause):
    job = submit(sh, options, *lines)
    assert state(sh, job) == end
    check_cause(sh, job, cause)
    assert re.search(cause, sh(f"cat /data/slurm-{job}.out"))


def test_a_kill_for_memory_outlasts_a_move_and_a_checkpoint(sh):
    start(sh, "eater", f"'({EATER}) 2>/dev/null; echo ready; {waiting('eater')}'", "--movable --mem 16M")
    move_on(sh, "eater")
    sh("job suspend eater && job resume eater && touch /data/eater.stop")
    assert re.search(NO_MEMORY, sh("job wait eater", status=1))


def test_a_killed_command_of_job_exec_does_not_fail_the_task(sh):
    sh("mkfifo /tmp/visited")
    job = submit(sh, "--mem 16M -w node1", "echo >/tmp/visited.up", "read line </tmp/visited")
    sh("until [ -e /tmp/visited.up ]; do sleep 0.1; done")
    assert "Killed" in sh(f"job exec {job} sh -c '{EATER}; true' </dev/null")
    sh("echo >/tmp/visited")
    assert state(sh, job) == "COMPLETED|0:0"


def test_a_script_may_handle_a_failed_write(sh):
    assert state(sh, submit(sh, "", "#SHOAL --scratch 1M", "! head -c 3000000 /dev/zero >$SHOAL_SCRATCH/x")) == "COMPLETED|0:0"


@pytest.mark.parametrize("node", [1, 2])
def test_a_plain_srun_names_the_limit(sh, node):
    assert re.search(NO_MEMORY, sh(f"srun -w node{node} --mem 16M sh -c '{EATER}; true'", status=1))
    on_one = f"[ $SLURMD_NODENAME != node{node} ] || {EATER}; true"
    assert re.search(f"node{node}: .*{NO_MEMORY}", sh(f"srun -N3 --mem 16M sh -c '{on_one}'", status=1))
    shorten = "job update $SLURM_JOB_ID --timeout 1s; sleep 999"
    assert "timed out, limit 00:00:01" in sh(f"srun -w node{node} sh -c '{shorten}'", status=143)


def test_a_quota_is_named(sh, tmp_path):
    alice = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key alice --role account && fs quota alice --bytes 1M", alice.public))
    fill = shlex.quote("dd if=/dev/zero of=big bs=64k count=99")
    cause = "its quota in /data was used up, limit 1 MiB"
    job = int(ok(alice(f"sbatch --parsable --wrap {fill}")))
    assert state(sh, job) == "FAILED|1:0"
    check_cause(sh, job, cause)
    assert cause in ok(alice(f"srun -w node2 sh -c {fill} 2>&1; rm big"))
    sh("echo secret >/data/secret; chmod 600 /data/secret")
    shown = ok(alice(f"rm slurm-{job}.out; ln -s /data/secret slurm-{job}.out; job logs {job} 2>&1"))
    assert "Permission denied" in shown and "secret" not in shown
    shown = sh(f"job logs {job}")
    assert "does not belong to the job's owner" in shown and "secret" not in shown
    sh("access group create lab alice && fs quota lab --bytes 1M && fs quota alice --bytes 9M")
    job = int(ok(alice(f"sbatch --parsable -D /data/groups/lab -o $HOME/out --wrap {fill}")))
    assert state(sh, job) == "FAILED|1:0"
    check_cause(sh, job, "the quota of the file's group or owner was used up$")
    assert "records out" in sh(f"job logs {job}")


def test_logs_print_the_output_files(sh):
    plain = submit(sh, "", "echo diverged; exit 1")
    array = submit(sh, "-a 3,5 -o %x-%a-%N.out -e %j.err", "echo out $SLURM_ARRAY_TASK_ID; echo error >&2")
    shared = submit(sh, "-a 1-2 -o shared --open-mode append", "echo line")
    local = submit(sh, "-o /tmp/local", "echo line")
    sh(f"job wait {plain} {array} {shared} {local}", status=1)
    assert sh(f"job logs {plain}; job logs --stderr --tail-bytes 4 {plain}") == "diverged\nged\n"
    assert sh(f"job logs {array}; job logs --stdout --rank 1 {array}") == "out 3\nerror\nout 5\nerror\nout 5\n"
    assert sh(f"job logs {shared}") == "line\nline\n"
    assert "cannot show /tmp/local" in sh(f"job logs {local}")
    assert f"cannot show /data/slurm-{plain}.out: No such file" in sh(f"rm /data/slurm-{plain}.out; job logs {plain}")
    slow = submit(sh, "", "echo first; until [ -e go ]; do sleep 0.1; done; echo last")
    assert sh(f"job logs -f {slow} | {{ read line; echo $line; touch /data/go; cat; }}") == "first\nlast\n"


def test_use_is_shown_during_and_after_a_job(sh):
    def samples(rank):
        return Api(sh.cluster)("GET", f"/v1/jobs/{job}/samples?rank={rank}")["samples"]

    job = submit(sh, "-N3 --exclusive --mem 32M", "srun sh -c 'until [ -e done ]; do sleep 1; done'")
    sh.running(job, 3)
    waiting, nice, _ = (submit(sh, options, "true") for options in ("", "--nice=50", "-H"))
    assert sh("sprio -h -S -N -o '%i %u %Y %N'") == f"{nice} root 0 50\n{waiting} root 0 0\n"
    assert 9000 < int(sh(f"sprio -h -j {nice} -o %F")) <= 10000
    assert re.search(r"CPULoad=\d+\.\d\d", sh("scontrol show node node2"))
    sh.until(lambda: all(len(samples(rank)) > 10 for rank in range(3)), "the samples are worth storing")
    use = r"\|[1-9]\d+K\|node\d\|[1-9]\d+K\|00:00:\d\d\|"
    assert re.fullmatch(rf"{job}\.batch{use}1\n{job}\.0{use}3\n", sh(f"sstat -anP -j {job}"))
    assert sh(f"sstat -nP -o JobID {job}; sstat -nP -o JobID {job}.batch") == f"{job}.0\n{job}.batch\n"
    sh(f"touch /data/done; job wait {job}")
    sh.until(lambda: all(len(samples(rank)) > 10 for rank in range(3)), "all nodes have stored their samples")
    peak = sh.json(f"job show {job}")["peak_bytes"]
    assert max(each["memory_bytes"] for rank in range(3) for each in samples(rank)) == peak // 4096 * 4096
    percent = re.search(r"Memory Efficiency: ([\d.]+)% of 32.00 MB", sh(f"seff {job}"))[1]
    assert float(percent) == pytest.approx(100 * peak / (32 << 20), abs=0.01)
    assert "no steps running" in sh(f"sstat {job}")
    for command in "seff", "sstat", "sprio -j":
        assert "Invalid job id" in sh(f"{command} 9999", status=1)


def test_a_lost_node_is_named(sh):
    lost, again = (submit(sh, f"-w node3 {option}", "#SHOAL --cpu 0.25", '[ -n "$SLURM_RESTART_COUNT" ] || sleep 999')
                   for option in ("--no-requeue", ""))
    sh.running(lost, 1)
    sh.running(again, 1)
    with without(sh, 3):
        assert state(sh, lost) == "NODE_FAIL|0:0"
    check_cause(sh, lost, "its node was lost")
    assert state(sh, again) == "COMPLETED|0:0"
    assert "starts again: its node was lost" in sh(f"cat /data/slurm-{again}.out")


def test_a_plain_srun_names_a_lost_node(sh):
    with ThreadPoolExecutor() as pool:
        told = pool.submit(sh, "! srun -w node2,node3 sh -c 'touch /data/up$SLURM_PROCID; sleep 999'")
        sh("until [ -e /data/up0 -a -e /data/up1 ]; do sleep 0.2; done", node=2)
        with without(sh, 3):
            assert "Node failure on node3" in told.result()
