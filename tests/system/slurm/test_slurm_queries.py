"""The options, variables and fields of squeue, sacct, sinfo and sacctmgr."""
import re

import pytest
from job_cluster import booted
from movable import await_checkpoints, stop_all, waiting, without


@pytest.fixture(scope="module")
def shared():
    with booted("test_slurm_queries", smp="2") as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def submit(sh, options, script="true"):
    sh.write("/tmp/script", f"#!/bin/sh\n{script}")
    return int(sh(f"cd /data; sbatch --parsable {options} /tmp/script"))


def await_output(sh, command, expected):
    sh.until(lambda: sh(command) == expected, f"{command} prints {expected!r}")


def test_all_fields(sh):
    job = submit(sh, "-H -x node[2-3] --mem 10")
    for command, count, expected in (
            ("squeue -o %all", 52, {"STATE": "PENDING", "EXC_NODES": "node[2-3]", "MIN_MEMORY": "10M", "S:C:T": "*:*:*"}),
            (f"sacct -P -j {job} -o ALL", 110, {"State": "PENDING", "Eligible": "Unknown", "ReqMem": "10M", "MaxPages": ""}),
            ("sinfo -n node2 -O all", 42, {"HOSTNAMES": "node2", "VERSION": "22.05.8", "CPUS": "2"})):
        heading, values = (line.split("|") for line in sh(command).splitlines())
        assert len(heading) == len(values) == count and expected.items() <= dict(zip(heading, values)).items()
    assert sh(f"sacct -nP -j {job} -o ReqCPU; squeue -hO BatchFlag:2,Requeue:2,HetJobID:3") == "1\n1 1 N/A\n"


def test_squeue_filters_and_sorts(sh):
    for name, options in (("day", "-t 1-0 -q high"), ("hour", "-t 60"), ("none", ""), ("short", "-t 59 -A other")):
        submit(sh, f"-H -J {name} {options}")
    for command, names in (("squeue -S l", "short hour day none"), ("SQUEUE_SORT=-L squeue", "none day hour short"),
                           ("squeue -q high", "day"), ("SQUEUE_ACCOUNT=other squeue", "short"), ("squeue -R any", ""),
                           ("SQUEUE_NAMES=day squeue -n hour", "hour"), ("SQUEUE_STATES=R squeue", "")):
        assert sh(f"{command} -ho %j").split() == names.split(), command
    assert sh("SQUEUE_FORMAT2=SubmitTime:4 SLURM_TIME_FORMAT=y%y squeue -hn day") == sh("date '+y%y '")
    assert sh("squeue -i 1 -hn day -o %j | head -n 3") == "day\n\nday\n"


def test_sacct_filters(sh):
    jobs = [submit(sh, "-W -J wide -N2 -t 5 --wckey key", "sleep 3"), submit(sh, "-H -J held -t 20 -q high")]
    sacct = f"sacct -nXP -j {jobs[0]},{jobs[1]}"
    for options, names in (("-i 2-3", "wide"), ("-I 1", "held"), ("-k 5", "wide"), ("-k 6 -K 1:00:00", "held"),
                           ("-W key", "wide"),
                           ("-q high", "held"), ("-R JobHeldUser", "held"), ("-C fast", ""), ("-g root", "wide held"),
                           ("-s R", ""), ("-s R -S now-1hours -E now", "wide")):
        assert sh(f"{sacct} -o JobName {options}").split() == names.split(), options
    start, end = sh(f"{sacct} --name wide -o Start,End").strip().split("|")
    assert sh(f"{sacct} --name wide -T -S {end} -o Start,ElapsedRaw; {sacct} -s CD -E {start}") == f"{end}|0\n"
    assert "Invalid numeric value" in sh("sacct -i 3-2", status=1)


def test_steps_have_rows(sh):
    job = submit(sh, "-a 4 -n2", f"srun -J bad sh -c 'exit 3'; srun -n1 -t 5 -J slow sh -c '{waiting('step')}'")
    await_output(sh, "squeue -s -o '%i %j %A %l'",
                 f"STEPID NAME TASKS TIME_LIMIT\n{job}_4.batch batch 1 UNLIMITED\n{job}_4.1 slow 1 5:00\n")
    assert sh(f"squeue -h --steps={job}_4.1 -o %j") == "slow\n"
    shown = sh(f"scontrol show step {job}_4.1").split()
    assert {f"StepId={job}_4.1", "TimeLimit=00:05:00", "State=RUNNING", "Tasks=1", "Name=slow"} <= set(shown)
    assert sh("scontrol -o show steps | cut -d' ' -f1") == f"StepId={job}_4.batch\nStepId={job}_4.1\n"
    assert sh(f"scontrol show step {job}_4.0", status=1) == f"Job step {job}_4.0 not found\n"
    sh(f"touch /data/step.stop; job wait {job}")
    assert sh(f"sacct -nP -j {job} -o JobID,State,ExitCode,DerivedExitCode,User").splitlines() == [
        f"{job}_4|COMPLETED|0:0|3:0|root", f"{job}_4.batch|COMPLETED|0:0||", f"{job}_4.0|FAILED|3:0||",
        f"{job}_4.1|COMPLETED|0:0||"]
    assert sh(f"sacct -nP -j {job}.batch,{job + 1}.1 -o JobIDRaw") == f"{job + 1}.batch\n{job + 1}.1\n"


def test_elements_show_their_own_settings(sh):
    job = submit(sh, "-a 1-5 -t 5 --begin now+1hours --nice=7")
    sh(f"scontrol hold {job}_2,{job}_4; scontrol update JobId={job}_5 TimeLimit=3")
    assert sh("squeue -ho '%K %r %l %y'").splitlines() == [
        "1,3 BeginTime 5:00 7", "2,4 JobHeldUser 5:00 7", "5 BeginTime 3:00 7"]


def test_suspended_jobs_and_missed_deadlines(sh):
    job, late = submit(sh, "", "sleep 999"), submit(sh, "-H -a 1-2 -t 1 --deadline now+70")
    await_output(sh, f"squeue -hj {job} -o %T", "RUNNING\n")
    sh(f"scontrol suspend {job}")
    await_output(sh, f"sacct -nXP -j {job},{late} -o State,ExitCode", "SUSPENDED|0:0\nDEADLINE|1:0\n")


def test_sinfo_sorts(sh):
    assert sh("sinfo -hN -S -N -o '%#N|'") == "node3   |\nnode2   |\nnode1   |\n"
    assert re.fullmatch(r"[012]\.\d\d\n", sh("sinfo -hn node1 -o %O; SINFO_PARTITION=other sinfo -h"))


def test_sacctmgr_shows_limits(sh):
    sh("job limit admin cpu=40 mem=2G jobs=99 time=48h")
    try:
        assert sh("sacctmgr -nP show user format=user,grptres,maxjobs,maxsubmit,maxwall") == "root|cpu=40,mem=2G||99|2-00:00:00\n"
    finally:
        sh("job limit admin cpu=none mem=none jobs=none time=none")


def test_a_resumed_element_keeps_its_start(sh):
    job = submit(sh, "-a 1 -x node1", f"#SHOAL --checkpoint 2s\n{waiting('resumed')}")
    await_checkpoints(sh, job, 2)
    node, start = sh("squeue -ho '%N %S'").split()
    other = "node2" if node == "node3" else "node3"
    with without(sh, int(node[-1])):
        await_output(sh, "squeue -ho '%N %S'", f"{other} {start}\n")
        assert sh("sinfo -hd -o %N; sinfo -hr -o %D; sinfo -ht 'down&no_respond' -o %N") == f"{node}\n2\n{node}\n"
        sh(f"touch /data/resumed.stop; job wait {job}")
        assert sh(f"sacct -nXP -j {job} -o State,Start") == f"COMPLETED|{start}\n"
