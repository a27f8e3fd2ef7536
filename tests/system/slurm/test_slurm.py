"""Slurm's commands, and the features of jobs under them. Expected outputs are those of Slurm 22.05.8, with other ids."""
import re
import shlex
import shutil
import subprocess
from datetime import datetime

import pytest
from access_clients import Visitor, ok
from images import add_image
from job_cluster import booted
from node_numbers import NUMBER, are_chosen
from movable import await_checkpoints, stop_all, waiting, without


@pytest.fixture(scope="module")
def shared():
    with booted("test_slurm", smp="2") as shell:
        shell("mkdir /data/w")
        yield shell


@pytest.fixture
def sh(shared):
    def in_data(command, **options):
        return shared(f"cd /data/w; {command}", **options)
    yield in_data
    stop_all(shared)


def submit(sh, options, command):
    return int(sh(f"sbatch --parsable {options} --wrap {shlex.quote(command)}"))


def outcome(sh, job, fields="State,ExitCode", node=1):
    return sh(f"job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o {fields}", node=node).split("\n")[:-1]


def await_queue(shared, options, expected):
    shared.until(lambda: shared(f"squeue -h {options}") == expected, f"squeue {options} prints {expected!r}")


@pytest.mark.gate
def test_sinfo(sh):
    hosts = f"node[1,{NUMBER[2]},{NUMBER[3]}]" if are_chosen() else "node[1-3]"
    assert sh("sinfo; sinfo -o %P; sinfo -aho %F/%C") == (
        f"PARTITION AVAIL  TIMELIMIT  NODES  STATE NODELIST\nall*         up   infinite      3   idle {hosts}\n"
        "PARTITION\nall*\n0/3/0/3/0/6/0/6\n")
    assert sh("sinfo -hN -O NodeList:9,CPUs:.2") == "".join(f"node{NUMBER[n]:<5} 2\n" for n in (1, 2, 3))


def test_the_first_submitters_umask_does_not_close_the_store(sh):
    assert sh("(umask 077; sbatch -QH --wrap true); stat -c %a /data/.jobs /data/.jobs/blobs") == "755\n711\n"


def test_a_job_takes_variables_and_named_files(sh):
    sh("printf 'A=file\\r\\n# no\\nC=c d\\n' > vars; echo in > in; echo old > out.0")
    sh("A=mine B=$(seq 9000) D=mine run --job --wait -n 2 --inherit-env --env-file vars --env D=flag --input in --output out.%a "
       "--error err --append 'echo $A ${#B} $C $D; cat; echo e >&2'")
    size = len("\n".join(map(str, range(1, 9001))))
    assert sh("cat out.0 out.1 err") == f"old\nfile {size} c d flag\nin\nfile {size} c d flag\nin\ne\ne\n"
    assert "cannot open /data/w/none/x" in sh("run --job --wait --name nofile --output none/x true; job logs nofile")
    assert "line 1: expected NAME=VALUE" in sh("run --job --env-file in true", status=2)


def test_tasks_share_an_output_file(sh):
    sh("echo old | tee all errors")
    job = submit(sh, "-a 1-3%1 -o all -e errors", "echo row $SLURM_ARRAY_TASK_ID; echo error $SLURM_ARRAY_TASK_ID >&2")
    assert outcome(sh, job) == ["COMPLETED|0:0"] * 3
    assert sh("cat all errors") == "row 1\nrow 2\nrow 3\nerror 1\nerror 2\nerror 3\n"
    sh("run --job --wait -n 9 --restart on-failure --output all --error own.%a "
       "'echo $SHOAL_RANK.$SHOAL_ATTEMPT | tee /dev/stderr; [ $SHOAL_RANK.$SHOAL_ATTEMPT != 0.1 ]'")
    assert sh("sort all; cat own.0").split() == ["0.1", "0.2", *(f"{rank}.1" for rank in range(1, 9)), "0.2"]


def test_a_shared_output_file_is_emptied_wherever_it_is(sh):
    """Each node has its own /tmp/own, and its own link to one file."""
    for node in 1, 2, 3:
        sh("echo old | tee /tmp/own linked on.$(uname -n); ln -s /data/w/linked /tmp/link", node=node)
    spread = "run --job --wait -n 3 --per-node 1"
    sh(f"{spread} --output /tmp/link --error /tmp/own 'sleep $SHOAL_RANK; echo out; echo error >&2'")
    sh(f"{spread} --output on.%N echo new")
    assert sh("cat linked on.*") == "out\n" * 3 + "new\n" * 3
    assert [sh("cat /tmp/own", node=node) for node in (1, 2, 3)] == ["error\n"] * 3


def test_no_task_runs_if_its_shared_output_file_cannot_be_emptied(sh):
    job = submit(sh, "-a 1-2 -o /bin/busybox", "true")
    assert outcome(sh, job) == ["FAILED|0:53"] * 2
    assert sh(f"job logs {job}").count("cannot open /bin/busybox") == 2


@pytest.mark.gate
def test_a_script_on_two_nodes(sh):
    step = "srun -l sh -c 'echo $SLURM_PROCID $SLURM_LOCALID $SLURM_NODEID $SLURMD_NODENAME $SLURM_STEP_ID' | sort"
    job = submit(sh, f"-N2 --ntasks-per-node=2 -c1 --mem=10 -x node{NUMBER[2]}",
                 f"env | grep -E 'SLURM|TMPDIR' | xargs; {step}; scontrol show hostnames; exit 3")
    assert outcome(sh, job, "State,ExitCode,AllocCPUS,NNodes") == ["FAILED|3:0|4|2"]
    variables, *lines = sh(f"cat slurm-{job}.out").splitlines()
    first, second = lines[-2:]
    assert lines[:4] == [f"0: 0 0 0 {first} 0", f"1: 1 1 0 {first} 0", f"2: 2 0 1 {second} 0", f"3: 3 1 1 {second} 0"]
    assert set(f"""SLURMD_NODENAME={first} SLURM_CPUS_ON_NODE=2 SLURM_CPUS_PER_TASK=1 SLURM_GTIDS=0 SLURM_JOBID={job}
        SLURM_JOB_ACCOUNT=root SLURM_JOB_CPUS_PER_NODE=2(x2) SLURM_JOB_ID={job} SLURM_JOB_NAME=wrap SLURM_JOB_NUM_NODES=2
        SLURM_JOB_PARTITION=all SLURM_JOB_QOS=normal SLURM_JOB_UID=0 SLURM_JOB_USER=root SLURM_LOCALID=0 SLURM_MEM_PER_NODE=10
        SLURM_NNODES=2 SLURM_NODEID=0 SLURM_NPROCS=4 SLURM_NTASKS=4 SLURM_NTASKS_PER_NODE=2 SLURM_PROCID=0
        SLURM_SUBMIT_DIR=/data/w SLURM_SUBMIT_HOST=node1 SLURM_TASKS_PER_NODE=2(x2)
        TMPDIR=/tmp""".split()) <= set(variables.split())
    assert sh(f"sacct -j {job}") == (
        "JobID           JobName  Partition    Account  AllocCPUS      State ExitCode \n"
        "------------ ---------- ---------- ---------- ---------- ---------- -------- \n"
        f"{job:<12}       wrap        all       root          4     FAILED      3:0 \n"
        f"{f'{job}.batch':<12}      batch                  root          2     FAILED      3:0 \n"
        f"{f'{job}.0':<12}         sh                  root          4  COMPLETED      0:0 \n")
    shown = sh(f"scontrol show jobid -dd {job}")
    assert "JobState=FAILED Reason=NonZeroExitCode" in shown and f"StdOut=/data/w/slurm-{job}.out" in shown


def test_an_array(sh, shared):
    gate = submit(sh, "", waiting("gate"))
    job = submit(sh, f"-d afterok:{gate} -a 1-7:2%2", "env | grep -E 'ARRAY|_JOB_ID|NTASKS|CPUS_PER_TASK' | sort | xargs")
    await_queue(shared, f"-j {gate} -o %T", "RUNNING\n")
    assert sh("squeue").splitlines()[:2] == [
        "             JOBID PARTITION     NAME     USER ST       TIME  NODES NODELIST(REASON)",
        f"{f'{job}_[1,3,5,7%2]':>18}       all     wrap     root PD       0:00      1 (Dependency)"]
    assert sh(f"squeue -h -r -j {job} -o '%i %t %T %B'") == "".join(f"{job}_{i} PD PENDING n/a\n" for i in (1, 3, 5, 7))
    assert sh(f"sacct -o JobID,State,NodeList --parsable2 -j {job}") == (
        f"JobID|State|NodeList\n{job}_[1,3,5,7%2]|PENDING|None assigned\n")
    sh(f"scancel {job}_3; touch /data/gate.stop")
    assert outcome(sh, job, "JobID,JobIDRaw,State") == [
        f"{job}_1|{job + 1}|COMPLETED", f"{job}_3|{job + 2}|CANCELLED by 0", f"{job}_5|{job + 3}|COMPLETED",
        f"{job}_7|{job + 4}|COMPLETED"]
    assert sh(f"cat slurm-{job}_5.out") == (
        f"SLURM_ARRAY_JOB_ID={job} SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_ID=5 "
        f"SLURM_ARRAY_TASK_MAX=7 SLURM_ARRAY_TASK_MIN=1 SLURM_ARRAY_TASK_STEP=2 SLURM_JOB_ID={job + 3}\n")
    assert sh(f"sacct -nXP -o JobID -j {job + 3} -j {job}_1") == f"{job}_1\n{job}_5\n"


def test_a_large_array_has_a_state_for_each_element(sh):
    job = submit(sh, "-a 0-79 -o /dev/null", "[ $SLURM_ARRAY_TASK_ID != 70 ] || exit 4")
    assert outcome(sh, job) == ["COMPLETED|0:0"] * 70 + ["FAILED|4:0"] + ["COMPLETED|0:0"] * 9


def test_how_jobs_end(sh, shared):
    sh("printf '#!/bin/sh\\n#SHOAL --timeout 1s\\nsleep 99\\n' > late.sh")
    jobs = [submit(sh, "-o missing/x", "true"), submit(sh, "", "kill -9 $$"), int(sh("sbatch --parsable late.sh")),
            submit(sh, "--mem 4", "exec awk 'BEGIN {for (s = 1;;) s = s s}' </dev/null"), submit(sh, "-J victim", "sleep 999")]
    await_queue(shared, "-n victim -o %t", "R\n")
    sh("scancel --name victim")
    ends = [outcome(sh, job)[0] for job in jobs]
    assert ends[:3] == ["FAILED|0:53", "FAILED|0:9", "TIMEOUT|0:0"] and ends[4] == "CANCELLED by 0|0:0"
    assert ends[3].startswith(("OUT_OF_MEMORY|0:125", "FAILED"))  # awk may see the failed allocation first
    assert sh(f"sacct -X --noheader --format=jobid,state%20,state --job {jobs[4]}") == (
        f"{jobs[4]:<12}       CANCELLED by 0 CANCELLED+ \n")
    assert f"{jobs[2]} TO\n" in sh("squeue --noheader -o '%i %t' -t all -u root")
    sh("sbatch -W --wrap 'kill -9 $$'", status=1)
    assert sh(f"squeue -h -j {jobs[0]}; squeue -h -j 9998,9999; scancel {jobs[0]} 9999; sacct -n -j 9999") == ""
    for command in ("squeue -h -j 9999", "scontrol show job 9999"):
        assert sh(command, status=1) == "slurm_load_jobs error: Invalid job id specified\n"


def test_holds_dependencies_and_updates(sh, shared):
    held = submit(sh, "-H -t 5 -J 'a b' --comment kept", "echo $SLURM_JOB_NAME; exit 1")
    jobs = [held, submit(sh, "--begin now+1hour", "true"), submit(sh, f"-d afternotok:{held}", "true"),
            submit(sh, f"-d afterok:{held}", "true"), submit(sh, "-d singleton -J 'a b'", "true")]
    assert outcome(sh, submit(sh, "-d singleton -J 'a c'", "true")) == ["COMPLETED|0:0"]
    assert sh("squeue -ho '%r %E'").splitlines() == [
        "JobHeldUser (null)", "BeginTime (null)", f"Dependency afternotok:{held}", f"Dependency afterok:{held}",
        "Dependency singleton"]
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:]{8}\n", sh(f"squeue -h --start -j {jobs[1]} -o %S"))
    sh(f"scontrol update JobId={held} TimeLimit+=2 Account=other; scontrol update job {jobs[4]} Dependency=")
    assert sh(f"squeue -h -j {held} -o '%l %a %k'") == "7:00 other kept\n" and outcome(sh, jobs[4]) == ["COMPLETED|0:0"]
    assert "update of NumNodes is not supported" in sh(f"scontrol update JobId={held} NumNodes=2", status=1)
    sh(f"scontrol update JobId={held} JobName=new && scontrol release {held} && scontrol update JobId={jobs[1]} StartTime=now")
    assert [outcome(sh, job, "State,Reason")[0] for job in jobs[:4]] == [
        "FAILED|NonZeroExitCode", "COMPLETED|None", "COMPLETED|None", "CANCELLED|DependencyNeverSatisfied"]
    assert sh(f"cat slurm-{held}.out") == "new\n"
    assert sh(f"scontrol hold {held}", status=1) == f"Job has already finished for job {held}\n"
    first = submit(sh, "-H -a 1-3", "[ $SLURM_ARRAY_TASK_ID != 2 ]")
    assert "no task with the index 4" in sh(f"sbatch -a 2-4 -d aftercorr:{first} --wrap true", status=1)
    second = submit(sh, f"-a 1-3 -d aftercorr:{first}", "true")
    sh(f"scontrol release {first}")
    assert [state.split()[0] for state in outcome(sh, second, "State")] == ["COMPLETED", "CANCELLED", "COMPLETED"]


def test_signals_and_requeueing(sh, shared):
    def await_lines(job, *lines):
        shared.until(lambda: sorted(sh(f"cat slurm-{job}.out 2>/dev/null; true").splitlines()) == sorted(lines),
                     f"{lines} are printed")

    step = shlex.quote('trap "" USR1; sleep 999 & trap "echo step" USR1; echo ready; wait; wait')
    job = submit(sh, "-N2", f"trap 'echo script' TERM; echo ${{SLURM_RESTART_COUNT-0}}; srun sh -c {step} & wait; wait")
    await_lines(job, "0", "ready", "ready")
    sh(f"scancel {job} --signal USR1; scancel -b -s 15 {job}")
    await_lines(job, "0", "ready", "ready", "step", "step", "script")
    sh(f"scontrol requeuehold {job}")
    await_queue(shared, f"-j {job} -o '%t %r'", "PD JobHeldUser\n")
    sh(f"scontrol release {job}")
    await_lines(job, "1", "ready", "ready")
    sh(f"scancel -s KILL {job}")
    again = submit(sh, "-a 4", '[ -n "$SLURM_RESTART_COUNT" ] || { scontrol requeue $SLURM_JOB_ID; sleep 999; }')
    warned = submit(sh, "-t 1 --signal B:USR2@55", "trap 'exit 0' USR2; sleep 999 & wait; exit 1")
    assert [outcome(sh, each)[0] for each in (job, again, warned)] == ["CANCELLED by 0|0:0", "COMPLETED|0:0", "COMPLETED|0:0"]


def test_partitions_and_expected_starts(sh, shared):
    sh("job partition small require=node=2 time=5m max-time=1h")
    try:
        assert sh("sinfo -ho '%P %l %N'") == "small 1:00:00 node2\nall* infinite node[1-3]\n"
        assert "Node count specification invalid" in sh("sbatch -p small -N2 --wrap true", status=1)
        assert "time limit is above" in sh("sbatch -p small -t 61 --wrap true", status=1)
        running = submit(sh, "-p small --exclusive", "sleep 999")
        await_queue(shared, "-o '%P %t %l %N'", "small R 5:00 node2\n")
        queued = [submit(sh, "-p small", "echo $SLURM_JOB_PARTITION") for _ in range(2)]
        await_queue(shared, "-t PD -p small -o %r", "Resources\nPriority\n")
        end, start = (datetime.fromisoformat(sh(f"squeue -h -j {job} -o {field}").strip())
                      for job, field in ((running, "%e"), (queued[0], "%S")))
        assert abs((start - end).total_seconds()) < 120
        sh(f"job partition other require=node=3; scontrol update JobId={queued[1]} Partition=other")
        assert outcome(sh, queued[1], "Partition,NodeList") == ["other|node3"] and sh(f"cat slurm-{queued[1]}.out") == "other\n"
    finally:
        stop_all(shared)
        sh("job partition --remove small; job partition --remove other; true")


@pytest.mark.gate
def test_a_refused_request_submits_nothing(sh):
    before = sh("job list --last 1")
    for command, status, message in [
        ("echo true | sbatch", 1, "sbatch: error: This does not look like a batch script.  The first\n"),
        (r"printf '#!/bin/sh\r\nexit\r\n\0' | sbatch", 1, "contains binary data, so its DOS line breaks"),
        ("SLURM_EXIT_ERROR=42 sbatch -F absent --wrap true", 42, "Unable to open file absent"),
        ("echo '#!/bin/sh' | sbatch /dev/stdin $(printf '%01000d ' $(seq 95))", 1, "arguments exceed 90 KiB"),
        ("sbatch -p nope --wrap true", 1, "Batch job submission failed: Invalid partition name specified"),
        ("sbatch --gres=gpu:1 --wrap true", 1, "--gres=gpu:1 cannot be met"),
        ("sbatch --mem=9T --wrap true", 1, "Memory specification can not be satisfied"),
        ("sbatch -c 3 --wrap true", 1, "CPU count per node can not be satisfied"),
        ("sbatch -N 4 --wrap true", 1, "Node count specification invalid"),
        ("sbatch -N 2 -a 1-2 --wrap true", 1, "--array with several nodes"),
        ("sbatch -C nope --wrap true", 1, "Invalid feature specification"),
        ("sbatch -L matlab --wrap true", 1, "there is no license matlab"),
        ("sbatch -d afterok:9999 --wrap true", 1, "Job dependency problem"),
        ("sbatch -t 1h --wrap true", 1, "Invalid --time specification"),
        ("sbatch --nope --wrap true", 255, "sbatch: unrecognized option '--nope'\nTry \"sbatch --help\" for more information\n"),
    ]:
        assert message in sh(command, status=status)
    assert sh("job list --last 1") == before and sh("ls /tmp | grep input-; true") == ""


def test_a_script_from_windows_is_converted_and_a_payload_is_not(sh, shared, tmp_path):
    """The image has the host's dash, which takes a CR as part of a word."""
    for path in ("/bin/dash", *re.findall(r"/\S+", subprocess.check_output(["ldd", "/bin/dash"], text=True))):
        (tmp_path / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, tmp_path / path[1:])
    (tmp_path / "bin/sh").symlink_to("dash")
    add_image(shared.cluster, "dash", tmp_path)

    def output(script):
        return ok(shared.cluster.ssh(1, "cd /data/w; rm -f out; cat >saved.sh; sbatch -QW saved.sh && cat out", script))

    for image in ("none", "dash"):
        head = f"#!/bin/sh\n#SBATCH --output=out\n#SHOAL --image {image}\n"
        windows = f"{head}if true; then\necho ran \\\né\nfi\n".replace("\n", "\r\n")
        assert [output(windows.encode(encoding)) for encoding in ("utf-8", "utf-8-sig", "utf-16")] == ["ran é\n"] * 3
        assert output(f"{head}cmp $0 saved.sh && echo same\nexit\n".encode() + b"\r\n" + bytes(range(256)) + b"\r\n") == "same\n"


def test_directives_names_and_arguments_stay_text(sh):
    script = """#!/bin/sh\n#SBATCH -J one -t 5:30 --mem=8mb\n\n#SBATCH --out=%x.txt -J "a b;$HOME" # c
#SBATCH --gpus-per-node=0 -A any --mail-type=begin --wckey=x --export=KEPT,SET=1
printf '[%s]' "$@" $KEPT $SET $LOST\n#SBATCH -J late"""
    text = sh(f"echo {shlex.quote(script)} > s.sh; KEPT=k LOST=l sbatch -W s.sh 'a b' '$(id)' -n s.sh")
    job = re.fullmatch(r"Submitted batch job (\d+)\nsbatch: warning: line 7: .* first command.*\n.*: --mail-type .*\n", text)[1]
    assert sh(f"squeue -h -t all -j {job} -o '%j time=%l mem=%m nodes=%D cpus=%C %a'") == (
        "a b;$HOME time=6:00 mem=8M nodes=1 cpus=1 any\n")
    assert sh("cat 'a b;$HOME.txt'") == "[a b][$(id)][-n][s.sh][k][1]"
    assert {"root", "any"} <= set(sh("sacctmgr -n -s list user root format=account%20").split())


def output_of(sh, options, command, before=""):
    return sh(f"rm -f out; ({before} sbatch -QW -o out {options} --wrap {shlex.quote(command)}); cat out")


def test_export(sh):
    show = "echo $A/$B/$SLURM_A/$SLURM_B"
    assert output_of(sh, """--export='all,SLURM_B=b,"B=1,2"' """, show, "A=a SLURM_A=s") == "a/1,2/s/b\n"
    assert output_of(sh, "--export=NONE", f"export B=b; srun sh -c '{show}'", "A=a SLURM_A=s") == "/b/s/\n"
    for command, cause in (("sbatch --export=A=1,2", "'2' is not a variable"), ("SLURM_UMASK=9 sbatch", "octal"),
                           ("sbatch --propagate=STAK", "no limit named"), ("sbatch -p all,none", "Invalid partition")):
        assert cause in sh(f"{command} --wrap true", status=1)
    sh(r"printf 'B=x,y\0SLURM_B=z\0' >zeros; mkdir -p home; echo 'echo hello; export A=login B=login' >home/.profile")
    for source in ("zeros", "5 5<zeros"):
        assert output_of(sh, f"--export-file={source}", show, "A=a") == "/x,y//z\n"
    assert output_of(sh, "--export=A --get-user-env=L", show, "HOME=/data/w/home A=a B=b") == "a/login//\n"
    inner = "sbatch -QW -o inner --wrap 'echo $SLURM_A/$SLURM_ARRAY_TASK_ID/$SLURM_NTASKS/$SLURM_DISTRIBUTION'"
    assert output_of(sh, "-a 3 -n 1 -m cyclic", f"{inner}; cat inner; {inner} --export=SLURM_ARRAY_TASK_ID; cat inner",
                     "SLURM_A=s") == "s///\ns/3//\n"


def test_jobs_and_steps_inherit_the_umask_and_limits(sh):
    show, before = "echo $(umask; ulimit -n; ulimit -s)", "umask 077; ulimit -Sn 200; ulimit -Ss 4096;"
    assert output_of(sh, "-N2", f"{show}; touch result; umask 027; ulimit -Ss unlimited; srun sh -c '{show}'", before) == (
        "0077 200 4096\n" + "0027 200 unlimited\n" * 2)
    assert sh("(umask 077; run --job --wait touch /data/w/native >/dev/null); stat -c %a out result native") == "600\n" * 3
    assert output_of(sh, "--propagate=STACK --export=NONE", show, before) == "0077 16384 4096\n"
    assert output_of(sh, "--propagate=NONE", show, f"{before} SLURM_UMASK=0002") == "0002 16384 8192\n"


def test_input_variables(sh):
    sh("SBATCH_WAIT=1 sbatch --wrap 'exit 3'", status=3)
    assert "SBATCH_GPUS has no effect" in sh("SBATCH_WAIT=no SBATCH_GPUS=1 sbatch -H --wrap true")
    assert output_of(sh, "-J flag", "cat; echo $SLURM_CPUS_ON_NODE $SLURM_JOB_NAME",
                     "echo in >in; SBATCH_INPUT=in SBATCH_EXCLUSIVE= SBATCH_JOB_NAME=variable") == "in\n2 flag\n"
    assert "Requeue=0" in sh("scontrol show job $(SBATCH_NO_REQUEUE=yes sbatch -H --parsable --wrap true)")
    assert sh("SALLOC_ACCOUNT=a SALLOC_QOS=b salloc -Q -q c sh -c 'echo $SLURM_JOB_ACCOUNT $SLURM_JOB_QOS'") == "a c\n"


def test_what_has_no_effect_is_named(sh, shared):
    shared.write("/data/w/old.sh", "#!/bin/sh\n#PBS -q batch\n#Shoal --checkpoint 1m\n#SBATCH --cpu-freq=high\ntrue")
    first, *warnings = sh("sbatch -H old.sh").splitlines()
    assert first.startswith("Submitted") and len(warnings) == 3
    assert all(part in line for part, line in zip(("--cpu-freq", "line 2: #PBS", "line 3: this #SHOAL"), warnings))
    assert "PBS" not in sh("sbatch -H --ignore-pbs old.sh")
    assert sh("sbatch -QH --cluster=all --thread=1 --wrap true") == ""  # abbreviations that release 0.4 took
    assert sh("squeue -h --p=all --f=%t") == "PD\n" * 3


def test_lines_of_other_schedulers_decide_what_runs(sh, shared):
    def submitted(*lines):
        shared.write("/data/w/other.sh", "\n".join(("#!/bin/sh", *lines)))
        return int(sh("sbatch --parsable other.sh 2>/dev/null"))

    held = submitted("#PBS -h -N first -l nodes=2:ppn=2,walltime=1:00", "#PBS -opbs.out",
                     "srun sh -c 'echo $SLURM_NODEID' | sort")
    array = submitted(f"#PBS -t 1-2 -W depend=afterok:{held}", "#PBS -v A=a -o pbs.%a -N lost -l ppn=99",
                      "#SBATCH -J kept -c 1",
                      "echo $SLURM_ARRAY_TASK_ID $A $SLURM_JOB_NAME $(cat pbs.out)")
    await_queue(shared, "-S i -o '%j %r'", "first JobHeldUser\nkept Dependency\n")
    sh(f"scontrol release {held}; mkdir lsf")
    lsf = submitted("#BSUB -n 1,2 -cwd lsf -o out -J name", "echo $SLURM_NTASKS $SLURM_JOB_NAME")
    assert sh(f"job wait {array} {lsf} >/dev/null; cat pbs.1 pbs.2 lsf/out") == "1 a kept 0 0 1 1\n2 a kept 0 0 1 1\n2 name\n"


def test_signals_have_linuxs_numbers(sh):
    names = {"10": "USR1", "12": "USR2", "18": "CONT", "7": "BUS", "30": "USR1"}
    traps = "".join(f"trap 'echo {name}' {name}; " for name in set(names.values()))
    job = submit(sh, "-o numbers", f"{traps} sleep 999 & echo ready; while :; do wait; done")
    expected = "ready\n"
    for number, name in names.items():
        sh(f"until [ \"$(cat numbers 2>/dev/null | wc -c)\" -ge {len(expected)} ]; do sleep 0.1; done")
        sh(f"scancel -b -s {number} {job}")
        expected += f"{name}\n"
    assert sh(f"until [ $(wc -l <numbers) = {len(names) + 1} ]; do sleep 0.1; done; cat numbers") == expected
    assert outcome(sh, submit(sh, "", "kill -USR1 $$")) == ["FAILED|0:10"]


def test_option_signal_kills_no_program_outside_a_step(sh):
    """The pipeline's first program has a handler, and the second has none."""
    handler = shlex.quote("trap 'echo warned; kill $!; exit' USR1; sleep 999 & wait")
    job = submit(sh, "-t 1 --signal 10@55 -o warned", f"sh -c {handler} | cat; echo status $?")
    assert outcome(sh, job) == ["COMPLETED|0:0"] and sh("cat warned") == "warned\nstatus 0\n"


def test_sacct_does_not_omit_duplicates_silently(sh):
    once = submit(sh, "", "true")
    twice = submit(sh, "", '[ -n "$SLURM_RESTART_COUNT" ] || { scontrol requeue $SLURM_JOB_ID; sleep 999; }')
    assert sh(f"job wait {once} {twice} >/dev/null; sacct -DnXP -j {once} -o State") == "COMPLETED\n"
    assert f"only the last run of job {twice}" in sh(f"sacct -DnXP -j {twice} -o State", status=1)


def test_a_warning_does_not_hide_the_id(sh):
    command = "sbatch -H --mail-type=END --wrap true"
    words = sh(f"{command} 2>&1 | cat").split()
    assert "--mail-type" in words and words[3] == words[-1]
    assert sh(f"{command} --parsable 2>&1 | cat") == f"{int(words[3]) + 1}\n"
    assert "--mail-type" in sh(f"({command} --parsable | cat) 2>&1 | cat")


def test_variables_follow_an_update_of_memory(sh):
    for option, expected in (("--mem=20", "30/\n"), ("-c2 --mem-per-cpu=10", "/15\n")):
        job = submit(sh, f"-H {option}", "echo $SLURM_MEM_PER_NODE/$SLURM_MEM_PER_CPU")
        sh(f"job update {job} --mem 30M && scontrol release {job} && job wait {job}")
        assert sh(f"cat slurm-{job}.out") == expected


def test_a_script_takes_many_arguments(sh, shared):
    shared.write("/data/w/many.sh", """#!/bin/sh\nprintf '[%s]' "$@" | hash; srun sh -c 'echo $#' sh "$@" """)
    arguments = "'' '3:a b' '$(id)' $(printf 'sample_%04d.fastq.gz ' $(seq 3000)) ''"
    assert sh(f"sbatch -QW -N2 -o out many.sh {arguments}; cat out") == sh(f"printf '[%s]' {arguments} | hash") + "3004\n" * 2


def test_options_of_salloc(sh, shared):
    sh(r"printf '\357\273\277node2 # first\r\n\r\nnode2\r\n' >hosts")
    assert re.search(r"salloc: jobid \d+: nodes\(1\):`node2'", sh("salloc -v -I -F hosts true"))
    sh("salloc -KUSR1 sh -c 'trap \"exit 7\" USR1; scancel $SLURM_JOB_ID; while sleep 0.1; do :; done'", status=7)
    job = submit(sh, "--exclusive -w ./hosts", "sleep 999")
    await_queue(shared, "-o '%t %N'", "R node2\n")
    assert "Requested nodes are busy" in sh("SLURM_EXIT_IMMEDIATE=9 salloc -I -w node2 true", status=9)
    await_queue(shared, "-o %i", f"{job}\n")


def test_commands_work_in_an_image(sh, shared, tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/sh").symlink_to("/shoal/bin/sh")
    add_image(shared.cluster, "plain", tmp_path)

    def inside(command):
        return sh(f"image run plain sh -ec {shlex.quote(f'cd /data/w; {command}')}")
    names = " ".join(re.findall(r"^  ([\w-]+) ", sh("help --all").split("\n  ls ")[0], re.M))
    helps = f"help; for name in {names}; do $name --help 2>&1 </dev/null || echo $name $?; done"
    assert "sbatch" in names and inside(helps) == sh(helps)
    commands = ("nodes", "status", "ps", "fs status", "image list", "hw", "disk list", "access list", "clock", "events -n 1",
                "lock x -- true", "sinfo", "hash /dev/null", "run --job --wait --image none uname")
    errors = "; ".join(f"{command} >said 2>&1 || {{ echo {command}: $?; tail -n 2 said; }}" for command in commands)
    assert inside(errors) == ""
    assert output_of(inside, "-N2 --get-user-env", "srun sh -c umask", "umask 077;") == "0077\n" * 2


def test_srun_and_salloc_allocate_for_themselves(sh):
    errors = sh("srun -Q -n3 sh -c 'exit $SLURM_PROCID'", status=2)
    assert sorted(re.findall(r"srun: error: node\d: task (\d): Exited with exit code (\d)", errors)) == [("1", "1"), ("2", "2")]
    granted, *nodes, relinquished = sh("salloc -N2 srun sh -c 'echo $SLURMD_NODENAME'").splitlines()[-4:]
    job = int(granted.removeprefix("salloc: Granted job allocation "))
    assert len(set(nodes)) == 2 and relinquished == f"salloc: Relinquishing job allocation {job}"
    assert outcome(sh, job, "JobName,State") == ["interactive|COMPLETED"] and outcome(sh, job - 1) == ["FAILED|2:0"]
    assert sh("echo typed | srun -Q -w node2 sh -c 'cat; uname -n'") == "typed\nnode2\n"
    sh("srun -Q -n2 -o rank%t.txt sh -c 'echo $SLURM_PROCID'; srun -Q -w node3 -o one.txt echo one")
    assert sh("cat rank0.txt rank1.txt one.txt") == "0\n1\none\n"
    sh("srun -Q -K -n2 sh -c '[ $SLURM_PROCID = 0 ] || exit 5; sleep 999'", status=5)


def test_srun_serves_pmi_to_ranks_that_ask(sh):
    ask = 'ask() { echo "cmd=$*" >&$PMI_FD; read -r answer <&$PMI_FD; }; '
    ring = ("ask init pmi_version=1; ask put key=k$PMI_RANK value=$PMI_RANK; ask barrier_in; "
            "ask get key=k$(((PMI_RANK + 1) % 3)); echo $PMI_RANK ${answer##*=}; ask finalize")
    assert sorted(sh(f"srun -Q -N3 sh -c {shlex.quote(ask + ring)}").splitlines()) == ["0 1", "1 2", "2 0"]
    failing = ask + "[ $PMI_RANK != 1 ] || { sleep 1; exit 7; }; " + ring
    assert "another rank has ended" in sh(f"srun -Q -N3 sh -c {shlex.quote(failing)}", status=7)


def test_steps_run_within_their_allocation(sh, shared):
    assert sh("run --nodes 2 --require node!=1 'on all uname -n | sort' 2>/dev/null") == "node2\nnode3\n"
    job = submit(sh, "-N3 --exclusive", "srun sleep 987")
    shared.until(lambda: len(re.findall(r" sleep +running", shared("ps -a"))) == 3, "three tasks run")
    assert sh("sinfo -ho %t") == "alloc\n" and "0 of 1 tasks fit" in sh("job plan -n 1 true")
    sh(f"scancel {job}")
    assert outcome(sh, job) == ["CANCELLED by 0|0:0"] and not re.search(r" sleep +running", sh("ps -a"))
    sh("salloc -Q -N2 sh -c 'kill -9 $PPID'; true")
    await_queue(shared, "", "")


def test_an_account_uses_them(sh, shared, tmp_path):
    ann = Visitor(shared.cluster, tmp_path)
    ok(shared.cluster.ssh(1, "access add-key ann --role account", ann.public))
    job = int(ok(ann("sbatch --parsable -W -N2 --wrap 'srun id -un'")))
    assert ok(ann(f"cat slurm-{job}.out; sacct -nXP -o JobID,User,State")) == f"ann\nann\n{job}|ann|COMPLETED\n"
    other = submit(sh, "", "sleep 999")
    refused = ann(f"scancel {other}")
    assert refused.returncode == 1 and b"Access/permission denied" in refused.stderr
    await_queue(shared, f"-j {other} -o %t", "R\n")
    assert ann(f"srun --jobid {other} true").returncode != 0
    assert ann("sbatch -W -o /data/w/hers --wrap true").returncode == 1 and "hers" not in sh("ls")


def test_an_account_can_be_confined_to_its_jobs(sh, shared, tmp_path):
    bob = Visitor(shared.cluster, tmp_path)
    ok(shared.cluster.ssh(1, "access add-key bob --role account", bob.public))
    assert b"needs the admin role" in bob("job confine yes").stderr and ok(bob("job confine; on 2 uname -n")) == "no\nnode2\n"
    try:
        assert sh("job confine yes; on 2 uname -n") == "yes\nnode2\n"
        shared.until(lambda: bob("on 2 true").returncode == 125, "node 1 has the setting")
        for command in ("on all true", "run true", "run --nodes 1 --node 2 on 3 true", "srun -w node2 on 2,3 true"):
            assert b"only the nodes of their own job" in bob(command).stderr, command
        assert ok(bob("run --nodes 2 --require node!=1 on all uname -n | sort")) == "node2\nnode3\n"
        assert ok(bob("sbatch -QW -w node3 -o out --wrap 'run -n 2 uname -n'; cat out")) == "node3\nnode3\n"
        unaware = bob("allow --under other/ status read nodes -- on 2 true")  # it cannot read the setting; node 2 refuses
        assert unaware.returncode != 0 and b"not started" in unaware.stderr, unaware.stderr
    finally:
        assert shared.json("job confine no") == {"confined": False}


def test_scripts_after_a_power_cut(sh, shared):
    loop = "i=0; until [ -e /data/count.stop ]; do i=$((i+1)); echo $i; sleep 0.2; done"
    shared.write("/data/w/count.sh",
                 f"#!/bin/sh\n#SBATCH -J count -x node1\n#SHOAL --checkpoint 2s --cpu 0.5\nsrun sh -c '{loop}'")
    saved = int(sh("sbatch --parsable count.sh"))
    await_checkpoints(shared, saved, 2)
    node = sh(f"squeue -h -j {saved} -o %N").strip()
    lost = submit(sh, f"--no-requeue -w {node}", "sleep 999")
    await_queue(shared, f"-j {lost} -o %t", "R\n")
    with without(shared, int(node[-1])):
        assert outcome(sh, lost) == ["NODE_FAIL|0:0"]
        shared.until(lambda: shared(f"squeue -h -t R -j {saved} -o %N").strip() not in ("", node), "the script continues")
        sh("touch /data/count.stop")
        assert outcome(sh, saved) == ["COMPLETED|0:0"]
    numbers = sh(f"cat slurm-{saved}.out").split()
    assert len(numbers) > 5 and numbers == [str(n + 1) for n in range(len(numbers))]
