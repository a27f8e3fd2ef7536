"""The steps of srun: their records, CPUs, signals and files."""
import re
import shlex

import pytest
from access_clients import Visitor, ok
from images import add_image
from job_cluster import booted
from limits import HANG_S
from movable import await_checkpoints, stop_all, waiting, without

DATE = r"\d{4}-\d\d-\d\dT[\d:]{8}"


@pytest.fixture(scope="module")
def sh():
    with booted("test_slurm_steps", smp="2", disk_size=64 << 20) as shell:
        yield shell


@pytest.fixture(autouse=True)
def empty_directory(sh):
    sh("rm -rf /data/w; mkdir /data/w")
    yield
    stop_all(sh)


def submit(sh, options, *lines):
    sh.write("/tmp/job.sh", "\n".join(("#!/bin/sh", *lines)))
    return int(sh(f"cd /data/w; sbatch --parsable -o %j {options} /tmp/job.sh"))


def output(sh, job):
    return sh(f"job wait {job} >/dev/null 2>&1; cat /data/w/{job}")


def await_text(sh, job, text, count=1):
    sh.until(lambda: sh(f"cat /data/w/{job} 2>/dev/null; true").count(text) == count, f"{text!r} is printed {count} times")


def steps(sh, job, fields="State,ExitCode"):
    return re.findall(r"(?m)^[\d_]+\.(\d+\|.*)", sh(f"sacct -nP -j {job} -o JobID,{fields}"))


def test_a_job_finishes_while_data_is_full_and_its_steps_follow(sh):
    """Comes first, so that no space returns by itself. But a job frees its script, which can make room for a name."""
    job = submit(sh, "-H -o /dev/null", "for i in $(seq 20); do srun true; done")
    sh("touch /data/w/old")
    old, new = (submit(sh, f"-H -o {name}", "seq 99999") for name in ("old", "new"))
    for size in "1M", "64k", "16k", "4k", "1k":  # A failed write leaves the space that was too small for it.
        assert "No space left" in sh(f"i=0; while dd if=/dev/zero of=/data/w/fill{size}$i bs={size} count=1 conv=fsync; "
                                     "do i=$((i+1)); done")
    assert "No space left" in sh("i=0; while touch /data/w/$i.; do i=$((i+1)); done")

    def expect_failure(writer, code):
        assert "/data was full" in sh(f"scontrol release {writer}; ! job wait {writer}")
        assert sh(f"sacct -nXP -j {writer} -o State,ExitCode") == f"FAILED|{code}\n"
    expect_failure(new, "0:53")  # Its script stays for the other writer.
    sh(f"scontrol release {job}; job wait {job}")
    assert len(steps(sh, job)) < 20
    expect_failure(old, "1:0")
    sh("rm /data/w/fill*")
    sh.until(lambda: steps(sh, job) == [f"{n}|COMPLETED|0:0" for n in range(20)], "the steps are stored")


def test_each_step_has_a_row(sh):
    job = submit(sh, "-N2", "srun true", "srun -N1 -J 'a b' sh -c 'exit 3'", "srun -N1 sh -c 'kill $$'", "srun -o no/x true",
                 "srun -N1 -r1 srun -N1 -r0 /bin/true")
    array = submit(sh, "-a 1-2", "srun sh -c 'exit $SLURM_ARRAY_TASK_ID'")
    sh(f"job wait {job}; job wait {array}; true")
    assert steps(sh, job, "JobName,NNodes,State,ExitCode") == [
        "0|true|2|COMPLETED|0:0", "1|a b|1|FAILED|3:0", "2|sh|1|CANCELLED|0:15", "3|true|2|FAILED|1:0",
        "4|srun|1|COMPLETED|0:0", "5|true|1|COMPLETED|0:0"]
    assert steps(sh, array) == ["0|FAILED|1:0", "0|FAILED|2:0"]
    assert sh("salloc -Q -w node2 sh -c 'for i in 1 2; do srun printenv SLURM_STEP_ID; done'") == "0\n1\n"


def test_many_steps_leave_the_memory_of_their_job(sh):
    job = submit(sh, "", "for i in $(seq 70); do srun true; done",
                 "until [ $(wc -c <$SHOAL_SCRATCH/.step-log) -lt 9999 ]; do sleep 1; done; echo stored; srun sleep 999")
    await_text(sh, job, "stored")
    sh.until(lambda: steps(sh, job, "State") == [f"{n}|COMPLETED" for n in range(70)] + ["70|RUNNING"], "all are listed")


def test_exclusive_steps_wait_for_cpus(sh):
    task = shlex.quote(f"echo begin $SLURMD_NODENAME; {waiting('cpus')}; echo end $SLURMD_NODENAME")
    job = submit(sh, "-N2 -n2 -x node1", f"for i in 1 2 3 4 5; do srun --exclusive -n1 sh -c {task} & done; wait",
                 "srun --exact -n2 srun --exact -n1 echo nested")
    await_text(sh, job, "step creation temporarily disabled", 3)
    await_text(sh, job, "begin", 2)
    assert "nodes are busy" in sh(f"SLURM_EXIT_IMMEDIATE=7 srun --jobid {job} -n1 --exact -I true", status=7)
    assert "nodes are busy" in sh(f"srun --jobid {job} -n1 -I true", status=1)
    assert sh(f"srun --jobid {job} -n1 --overlap echo beside") == "beside\n"
    sh("touch /data/cpus.stop")
    text = output(sh, job)
    assert text.count("begin") == 5 and text.count("nested") == 2
    for node in "node2", "node3":
        assert re.fullmatch("(beginend)+", "".join(re.findall(f"(begin|end) {node}", text)))


def test_many_steps_wait_on_another_node_than_their_table(sh):
    job = submit(sh, "-w node2", "srun --exact sh -c 'echo ready; sleep 999'; sleep 999")
    await_text(sh, job, "ready")
    sh.write("/data/w/run", f"for i in $(seq 20); do srun --jobid {job} --exact sh -c 'mkdir one && rmdir one' 2>>told & done\n"
             "until [ $(grep -c disabled told) = 20 ]; do sleep 0.5; done\n"
             f"srun -Q --jobid {job} --exact -I2 true; scancel {job}.0; wait")
    assert "nodes are busy" in sh("cd /tmp; : >told; sh /data/w/run")
    assert steps(sh, job, "State") == ["0|CANCELLED"] + [f"{n}|COMPLETED" for n in range(1, 21)]


def test_waiting_steps_keep_their_order_and_pass_a_killed_one(sh):
    job = submit(sh, "", "srun --exact sh -c 'touch up; sleep 999' & holder=$!; until [ -e up ]; do sleep 0.2; done",
                 "last() { ls -i $SHOAL_SCRATCH/.step-table.queue-* 2>/dev/null; }",
                 "for i in 1 2 3 4; do before=$(last); srun -Q --exact echo step $i & first=${first:-$!}",
                 'until now=$(last) && [ "$now" != "$before" ]; do sleep 0.2; done; done', "kill -9 $first $holder; wait")
    assert re.findall(r"step (\d)", output(sh, job)) == ["2", "3", "4"]


def test_a_waiting_step_passes_a_stopped_one(sh):
    job = submit(sh, "", "srun --exact sh -c 'touch up; sleep 999' & holder=$!; until [ -e up ]; do sleep 0.2; done",
                 "for i in 1 2 3; do second=$!; srun -Q --exact echo step $i &",
                 "until [ $(ls -a $SHOAL_SCRATCH | grep -c -e .queue- -e .before-) = $i ]; do sleep 0.2; done; done",
                 "kill -STOP $second; kill -9 $holder; wait $!; kill -CONT $second; wait")
    assert re.findall(r"step (\d)", output(sh, job)) == ["1", "3", "2"]


def test_each_of_many_tasks_has_its_own_variables_and_label(sh):
    lines = sh("srun -Q -O -N3 -n30 -m cyclic -l sh -c 'echo $SLURM_PROCID $PMI_RANK $SLURM_NODEID'").splitlines()
    assert sorted(lines) == [f"{rank:2}: {rank} {rank} {rank % 3}" for rank in range(30)]


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_killed_srun_frees_its_cpus_and_leaves_no_process(sh, nodes):
    job = submit(sh, f"-N{nodes}", "mkfifo /tmp/$$; srun --exact sh -c 'sleep 999 & touch up; wait' >/tmp/$$ &",
                 "exec </tmp/$$; until [ -e up ]; do sleep 0.2; done",
                 "kill -9 $!; cat; srun -Q --exact true; while ps -a | grep -q ' sleep  *running'; do :; done")
    output(sh, job)
    assert steps(sh, job) == ["0|CANCELLED|0:9", "1|COMPLETED|0:0"]


@pytest.mark.parametrize("nodes", [1, 2])
def test_signals_reach_steps_and_spare_their_pipeline(sh, nodes):
    task = shlex.quote('trap "" USR1; sleep 999 & trap "echo saved$SLURM_STEP_ID" USR1; echo ready; while :; do wait; done')
    job = submit(sh, f"-N{nodes}",
                 f"for i in 1 2; do {{ trap : TERM; srun --overlap sh -c {task}; echo status $?; }} | tee log & done; wait")
    await_text(sh, job, "ready", 2 * nodes)
    sh(f"scancel -s USR1 {job}")
    await_text(sh, job, "saved", 2 * nodes)
    sh(f"scancel -s USR1 {job}.1")
    await_text(sh, job, "saved1", 2 * nodes)
    sh(f"scancel {job}.0,{job}.9")
    await_text(sh, job, "status 137")
    assert sh(f"squeue -hs -j {job} -o %i | grep -v batch") == f"{job}.1\n"
    sh(f"scancel {job}")
    text = output(sh, job)
    assert text.count("saved0") == nodes and steps(sh, job, "State") == ["0|CANCELLED", "1|CANCELLED"]
    for what in f"STEP {job}.0", f"JOB {job}":
        assert re.search(rf"slurmstepd-node\d: error: \*\*\* {what} ON node\d CANCELLED AT {DATE} \*\*\*\n", text)


def test_a_single_task_stands_for_its_script(sh):
    task = shlex.quote("trap 'exit 4' USR2; echo ready >&9; sleep 999 & wait")
    jobs = [submit(sh, "", f"exec srun sh -c {task} 9>&1"), submit(sh, "", f"sh -c {task} 9>&1; exit $?")]
    for job, option in zip(jobs, ("-b", "")):
        await_text(sh, job, "ready")
        assert sh(f"scancel {option} -s USR2 {job}; job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o ExitCode") == "4:0\n"


def test_a_failure_is_seen_while_another_task_writes_to_its_own_file(sh):
    task = shlex.quote("[ $SLURM_PROCID = 0 ] && exec sh -c 'touch up; sleep 999' >log 2>&1; "
                       "until [ -e up ]; do sleep 0.2; done; exit 3")
    sh(f"cd /data/w; srun --mpi=none -K -n2 sh -c {task}", status=3)


def test_time_limits(sh):
    limited = submit(sh, "", "srun -t 1 sleep 999; echo status $?")
    late = submit(sh, "-e errors", "#SHOAL --timeout 5s", "echo before >&2; exec sleep 999")
    waits = submit(sh, "-n2", "srun --wait=0 true; srun -W 1 sh -c '[ $SLURM_PROCID = 0 ] || sleep 999'")
    assert "First task exited 1s ago" in output(sh, waits) and steps(sh, waits) == ["0|COMPLETED|0:0", "1|CANCELLED|0:9"]
    assert output(sh, late) == ""
    assert re.fullmatch(rf"before\n.* has failed: timed out, limit 00:00:\d\d\n"
                        rf".* JOB {late} ON node\d CANCELLED AT {DATE} DUE TO TIME LIMIT \*\*\*\n",
                        sh("cat /data/w/errors"))
    text = output(sh, limited)
    assert "DUE TO TIME LIMIT" in text and text.endswith("status 143\n") and steps(sh, limited) == ["0|TIMEOUT|0:15"]


def test_programs_hosts_and_files(sh):
    sh(r"""cd /data/w; printf '#!/bin/sh\necho solved\n' >solver; chmod +x solver; printf 'node3\r\nnode2*2\r\nnode3' >hosts""")
    sh(r"""printf "\357\273\277# c\r\n1,3 echo %%t:%%o 'a  %%t'\r\n* solver\r\n" >/data/w/conf; echo 0 true >/data/w/short""")
    job = submit(sh, "-N2 -n4 -x node1", "srun -l --multi-prog conf x | sort",
                 "SLURM_HOSTFILE=hosts srun -l uname -n | sort | xargs",
                 "srun -O -n6 -m plane=2 -l printenv SLURM_NODEID | sort | xargs", "SLURM_LABELIO=1 srun -o 2 echo only",
                 "srun -n2 -o f%3s-%2t -e all sh -c 'echo e >&2'", r"srun -n1 -o 'f\%j' true; echo f*",
                 "srun --multi-prog short")
    assert output(sh, job).splitlines() == [
        "0: solved", "1: 1:0 a  %t x", "2: solved", "3: 3:1 a  %t x", "0: node3 1: node2 2: node2 3: node3",
        "0: 0 1: 0 2: 1 3: 1 4: 0 5: 1", "2: only", "e", "e", "f%j f004-00 f004-01",
        "srun: error: the file of --multi-prog has no program for task 1"]
    assert "would start now" in sh("srun --test-only -N2 true") and sh.json("job list --last 1")[0]["id"] == job


def test_each_task_reads_the_whole_input(sh):
    digest = sh("seq 200000 | tee /data/w/long | sha256sum").strip()
    job = submit(sh, "-N2 -n3", "cat long | srun sha256sum; srun -i long sha256sum",
                 "seq 2 >two; { read first; srun --mpi=none cat; } <two | xargs", "echo one | srun -l -i 2 cat",
                 "seq 3 | while read n; do srun echo $n; done | xargs",
                 "cat long | srun sh -c 'case $SLURM_PROCID in 0) sha256sum; touch read;; 1) read line;;",
                 "2) until [ -e read ]; do sleep 1; done; ! cat 2>/dev/null;; esac'")
    assert output(sh, job).splitlines() == [digest] * 6 + [
        "2 2 2", "2: one", "1 1 1 2 2 2 3 3 3", digest,
        "srun: error: task 2 began to read the standard input too late; use a file"]


def test_a_task_sees_a_later_change_of_its_input(sh):
    job = submit(sh, "-N2 -n3", "printf 'a\\nold\\n' >changing",
                 "srun sh -c 'read first; touch read.$SLURM_PROCID; until [ -e changed ]; do sleep 0.2; done; cat' <changing &",
                 "until [ -e read.0 -a -e read.1 -a -e read.2 ]; do sleep 0.2; done",
                 "printf 'a\\nnew\\n' 1<>changing; touch changed; wait")
    assert output(sh, job).split() == ["new"] * 3


def test_scancel_selects_and_asks(sh):
    jobs = [submit(sh, f"-H {options}", "true") for options in ("-q low -a 1-9%2", "--wckey k", "-J x", "-J x", "")]
    assert "Invalid job id" in sh(f"scancel {jobs[4]} {jobs[4]}.x", status=1)
    sh("scancel ''; scancel -q none; scancel -q low; SCANCEL_WCKEY=k scancel; printf 'n\\ny\\n' | scancel -i -n x")
    assert sh("squeue -ho %i").split() == [str(jobs[2]), str(jobs[4])]


def test_an_account_has_its_own_steps_which_share_tmp(sh, tmp_path):
    for folder in "bin", "tmp":
        (tmp_path / "root" / folder).mkdir(parents=True)
    (tmp_path / "root/bin/sh").symlink_to("/shoal/bin/sh")
    add_image(sh.cluster, "plain", tmp_path / "root")
    ann = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key ann --role account", ann.public))
    script = ("#!/bin/sh\n#SHOAL --image plain\nsrun sh -c 'echo $SLURM_NODEID >>/tmp/input'\n"
              "srun -n2 cat /tmp/input | sort; srun -n1 -r1 srun -n1 -r0 cat /tmp/input")
    for _ in range(2):
        job = int(ok(ann(f"echo {shlex.quote(script)} | sbatch --parsable -W -N2 -n4 -o out")))
        assert ok(ann("xargs <out")) == "0 0 1 1 0 0\n"
    assert f"{job}.3\n" in ok(ann(f"sacct -nP -j {job} -o JobID"))
    other = submit(sh, "-w node2", "srun sh -c 'echo ready; sleep 999'")
    await_text(sh, other, "ready")
    assert b"Access/permission denied" in ann(f"scancel {other}.0").stderr
    assert f"{other}.0" not in ok(ann(f"squeue -s; sacct -a -j {other}")) and steps(sh, other, "State") == ["0|RUNNING"]


def test_a_ranks_pmix_port_rejects_other_users(sh, tmp_path):
    bob = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key bob --role account", bob.public))
    task = shlex.quote(f"echo $PMIX_NAMESPACE ${{PMIX_SERVER_URI4##*:}} ready; {waiting('pmix')}")
    job = submit(sh, "-n2 -w node1", f"srun sh -c {task}")
    await_text(sh, job, "ready", 2)
    world, port, *_ = sh(f"cat /data/w/{job}").split()
    ok(bob(f"printf '{world}\\0' | nc 127.0.0.1 {port}; [ $? -le 1 ]"))
    sh(f"touch /data/pmix.stop; job wait {job}")


def test_steps_move_and_survive_a_power_cut(sh):
    job = submit(sh, "-x node1", "#SHOAL --checkpoint 2s --cpu 0.5", "srun true",
                 "for i in 1 2 3; do srun --exact sh -c 'echo ready; sleep 999' & done; wait")
    await_text(sh, job, "ready")
    await_text(sh, job, "temporarily disabled", 2)
    node = 5 - sh.running(job, 1)[0]
    sh(f"job move {job} {node}")
    lost = submit(sh, f"--no-requeue -w node{node}", "srun true; srun sleep 999")
    sh.until(lambda: "sleep" in sh(f"cat /data/.jobs/logs/{lost}-*.steps | tr -cd a-z"), "its steps are stored")
    await_checkpoints(sh, job, 2)
    with without(sh, node):
        output(sh, lost)
        assert steps(sh, lost, "State") == ["0|COMPLETED", "1|NODE_FAIL"]
        sh.until(lambda: sh.running(job, 1) != [node], "the script continues")
        sh(f"scancel {job}.1")
        await_text(sh, job, "ready", 2)
        assert steps(sh, job, "State") == ["0|COMPLETED", "1|CANCELLED", "2|RUNNING"]
        sh(f"scancel {job}.2")
        await_text(sh, job, "ready", 3)


def test_option_tmp_reserves_scratch_space(sh):
    job = submit(sh, "--tmp 2M --mem 16M --priority 7", "head -c 5000000 /dev/zero >$TMPDIR/a && echo ran",
                 "[ $TMPDIR = $SHOAL_SCRATCH ] || echo $TMPDIR",
                 "sbatch -QW -o inner --wrap 'echo $TMPDIR'; cat inner; squeue -hj $SLURM_JOB_ID -o '%d %Q'")
    assert re.match(r"ran\n/tmp\n2M 7\n", output(sh, job))
    assert "Invalid --tmp" in sh("sbatch --tmp lots --wrap true", status=1)


@pytest.mark.parametrize("command, tasks", [
    ("srun -Q --tmp 2M -w node2", 1), ("srun -Q --tmp 2M -N3", 3), ("salloc -Q --tmp 2M -N3 srun -n1 srun -N3 -n3", 3)])
def test_option_tmp_gives_a_step_the_scratch_directory_of_each_node(sh, command, tasks):
    paths = sh(f"{command} sh -c 'mkdir $TMPDIR/own && ls -d $SHOAL_SCRATCH/own'").split()
    assert len(set(paths)) == tasks and all(path.startswith("/tmp/.jobs/") for path in paths)
    assert sh(f"TMPDIR=/data/w {command} printenv TMPDIR") == "/data/w\n" * tasks


@pytest.mark.parametrize("options, expected", [
    ("-N1-99", "3 1(x3) 1(x3) 3 3"), ("-N1-2 --ntasks-per-node 2", "2 4 2(x2) 2(x2) 4 4"),
    ("-N2-3 --use-min-nodes", "2 1(x2) 1(x2) 2 2"), ("-N1-3 -n2", "1 2 2 2 2 2")])
def test_option_nodes_takes_a_range(sh, options, expected):
    job = submit(sh, options, "echo $SLURM_JOB_NUM_NODES $SLURM_NTASKS $SLURM_TASKS_PER_NODE $SLURM_JOB_CPUS_PER_NODE",
                 "srun echo | wc -l; squeue -hj $SLURM_JOB_ID -O NumTasks")
    assert output(sh, job).split() == expected.split()


def test_a_failed_range_can_be_retried(sh):
    job = submit(sh, "-N1-4", "srun true; mkdir /data/tried && exit 1", "srun echo | wc -l")
    assert "3 succeeded" in sh(f"job wait {job}; job retry {job} && job wait {job}")
    assert output(sh, job).split()[-1] == "3"


def test_option_ranges_refuse_only_invalid_values(sh):
    assert sh("srun -Q -N1-4 uname -n | sort | xargs") == "node1 node2 node3\n"
    submit(sh, "-H -N1-4 -a 1-2", "true")
    submit(sh, "-H -N1-4", "#SHOAL --checkpoint 1m", "true")
    submit(sh, "-H -N1-4 --time-min 1", "#SHOAL --restart always", "true")
    for value in "soon", "9":
        assert "--time-min" in sh(f"sbatch -H -t 5 --time-min {value} --wrap true", status=1)


def test_option_time_min_ends_a_job_at_its_deadline(sh):
    job = submit(sh, "-t 600 --time-min 5 --deadline now+30minutes", "squeue -hj $SLURM_JOB_ID -O MinTime,TimeLimit")
    assert re.fullmatch(r"5:00 +(2\d|30):\d\d *\n", output(sh, job))
    job = submit(sh, "-t 600", "#SHOAL --min-timeout 1s --deadline +15s", "exec sleep 999")
    assert "DUE TO TIME LIMIT" in output(sh, job)


def test_option_label_reaches_files_and_failures_the_terminal(sh):
    assert sh("cd /data/w; srun -Q -l -o task%t echo hello; cat task0") == "0: hello\n"
    assert sh("cd /data/w; srun -Q -N2 -l -o o%t -e e%n sh -c 'printf a; echo b >&2'; cat o0 o1 e1") == "0: a\n1: a\n1: b\n"
    assert "cannot write" in sh("cd /data/w; ln -s /dev/full f0; srun -Q -l -o f%t echo lost", status=1)
    assert "task 0" in sh("cd /data/w; srun -e errors sh -c 'echo own >&2; false'", status=1)
    assert sh("cat /data/w/errors") == "own\n"


def interrupt(sh, command, trap, repeats, status):
    sh.write("/data/w/run", "(until [ -e ready ]; do sleep 0.2; done\n"
             f"while kill -INT $$ && {'true' if repeats else 'false'}; do sleep 0.3; done) 2>/dev/null &\n"
             f"exec {command} sh -c 'trap \"{trap}\" INT; touch ready; while :; do sleep 0.1; done'")
    sh("cd /data/w; rm -f ready; sh run", status=status)


@pytest.mark.parametrize("place", ["-w node1", "-w node2", "-N2"])
def test_a_second_interrupt_ends_a_step(sh, place):
    interrupt(sh, f"srun {place}", "", repeats=True, status=130)


def test_a_single_interrupt_reaches_the_program(sh):
    for command in "srun -w node1", "srun -w node2", "salloc":
        interrupt(sh, command, "exit 5", repeats=False, status=5)
    interrupt(sh, "srun --quit-on-interrupt", "", repeats=False, status=130)
    interrupt(sh, "srun --pty", r"[ \$((n+=1)) = 3 ] && exit 5", repeats=True, status=5)


def test_a_typed_interrupt_arrives_once(sh):
    sh.write("/data/w/count", f"trap 'echo got $((n+=1)).' INT; echo ready; {waiting('typed')}; echo total $n.")
    before = sh.cluster.type(1, "srun -w node1 sh /data/w/count\n")
    sh.cluster.expect(1, "ready", since=before, limit=HANG_S)
    sh.cluster.type(1, "\x03")
    for text in "another within 1 s", "got 1":
        sh.cluster.expect(1, text, since=before, limit=HANG_S)
    sh("touch /data/typed.stop", node=2)
    sh.cluster.expect(1, r"total 1\.", since=before, limit=HANG_S)


def test_an_interrupt_cancels_a_waiting_allocation(sh):
    sh.write("/data/w/run", "(until grep -qs queued told; do sleep 0.2; done; kill -INT $$) &\nexec salloc -H true 2>told")
    sh("cd /data/w; sh run", status=130)
    assert "was cancelled" in sh("cat /data/w/told") and sh("squeue -h") == ""


def test_an_attached_step_shares_tmp(sh, tmp_path):
    for folder in "bin", "tmp":
        (tmp_path / folder).mkdir()
    (tmp_path / "bin/sh").symlink_to("/shoal/bin/sh")
    add_image(sh.cluster, "login", tmp_path)
    for place in "-w node1", "-w node2", "-N3":
        job = submit(sh, place, "#SHOAL --image login", "srun sh -c 'echo half >/tmp/progress'; echo ready; exec sleep 999")
        await_text(sh, job, "ready")
        assert set(sh(f"on 1 --image login sh -c 'srun --jobid {job} --overlap cat /tmp/progress'").split()) == {"half"}


def test_records_follow_events_and_outlast_a_server(sh):
    """Comes last, because the logins of node 3 lose their name space."""
    def await_records(job, count):
        sh.until(lambda: sh(f"cat /data/.jobs/logs/{job}-*.steps 2>/dev/null | tr -cd a-z").count("sleep") == count,
                 "the step is stored")

    for server in "jobs", "names", None:
        late = submit(sh, "--no-requeue -w node3", "echo ready; until [ -e go$SLURM_JOB_ID ]; do sleep 0.2; done",
                      "srun sleep 999 & while [ -e go$SLURM_JOB_ID ]; do sleep 0.2; done; kill -9 $!; sleep 999")
        await_text(sh, late, "ready")
        await_records(submit(sh, "--no-requeue -w node3", "srun sleep 999"), 1)  # so the runner has found `late` without steps
        sh(f"touch /data/w/go{late}")
        await_records(late, 1)
        sh(f"rm /data/w/go{late}")
        await_records(late, 2)
        if server:
            sh.cluster.type(3, f"service stop {server}\n")
        else:
            sh(f"scancel {late}")
        output(sh, late)
        assert steps(sh, late) == ["0|CANCELLED|0:9"]
