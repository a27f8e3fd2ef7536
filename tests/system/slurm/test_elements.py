"""Single ranks of an array, dependencies on them, suspension, deadlines, nice values and lists of partitions."""
import json
import shlex

import pytest
from job_cluster import booted
from movable import stop_all


@pytest.fixture(scope="module")
def shared():
    with booted("test_elements") as shell:
        shell("mkdir /data/w")
        yield shell


@pytest.fixture
def sh(shared):
    def in_data(command, **options):
        return shared(f"cd /data/w; {command}", **options)
    in_data.awaits = lambda command: shared.until(lambda: in_data(f"{command} && echo yes; true").endswith("yes\n"), command)
    yield in_data
    stop_all(shared)


def submit(sh, options, command="true"):
    return int(sh(f"sbatch --parsable {options} --wrap {shlex.quote(command)}"))


def outcome(sh, job, fields="State"):
    return sh(f"job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o {fields}").split()


def test_elements_are_held_changed_and_depended_on(sh):
    array = submit(sh, "-H -a 2-8:2%1 -t 5", "[ $SLURM_ARRAY_TASK_ID != 6 ]")
    after_ok, after_failure, never, either = (submit(sh, "-d " + shlex.quote(text.replace("A", str(array)))) for text in (
        "afterok:A_4", "afternotok:A_6", "afterok:A_[4,6]", "afterok:A_6?afterok:A_2?afterok:A_4"))
    late = submit(sh, f"-d after:{array}_4+60")
    assert "no such element" in sh(f"sbatch -d afterok:{array}_3 --wrap true", status=1)
    assert "name the whole array" in sh(f"scontrol update JobId={array}_2 Comment=x", status=1)
    sh(f"scontrol update JobId={array}_8 TimeLimit+=2 MinMemoryNode=20 ArrayTaskThrottle=0 && scontrol release '{array}_[4-6]'")
    assert [outcome(sh, job)[0] for job in (after_ok, after_failure, never, either)] == [
        "COMPLETED", "COMPLETED", "CANCELLED", "COMPLETED"]
    shown = json.loads(sh(f"job show --json {array}"))
    assert shown["max_running"] == 0 and [(each.pop("first"), *each.popitem()) for each in shown["rank_settings"]] == [
        (0, "hold", 1), (3, "hold", 1), (3, "timeout_ms", 420000), (3, "memory_bytes", 20 << 20)]
    assert "rank 0 is held" in sh(f"job why {array}") and "begins at" in sh(f"job why {late}")
    sh(f"scontrol release {array}")
    assert outcome(sh, array) == ["COMPLETED", "COMPLETED", "FAILED", "COMPLETED"]


def test_an_element_submits_its_follower(sh):
    array = submit(sh, "-a 1-2", "[ $SLURM_ARRAY_TASK_ID = 1 ] || exec sleep 999; "
                                 "sbatch -o next -d afterok:$SLURM_JOB_ID --wrap 'echo followed'")
    sh.awaits("grep -q followed next")
    assert sh(f"squeue -h -j {array} -o %i") == f"{array}_2\n"


def test_the_history_decides_a_dependency_on_a_rank_without_a_row(sh):
    sh("run --job --wait --name many -n 70 '[ $SHOAL_RANK = 1 ]'; job attempts many >/dev/null")
    sh("run --job --wait --after many:1 --after-failure many:0 true")
    sh("run --job --wait --after many:0 true", status=1)


def test_a_rank_has_its_own_limits(sh):
    sh("run --job --hold --name own -n 3 --node 1 "
       "'[ $SHOAL_RANK != 2 ] || sleep 999; dd if=/dev/zero of=/dev/null bs=12M count=1'")
    assert "only begin, timeout and mem" in sh("job update own --rank 1 --cpu 1", status=2)
    sh("job update own --rank 1 --mem 6M && job release --rank 0-2 own")
    sh.awaits("ps | grep -q 'slee[p]'")
    sh("job update own --rank 2 --timeout 1s")
    states = outcome(sh, json.loads(sh("job show --json own"))["id"])
    assert states[::2] == ["COMPLETED", "TIMEOUT"] and states[1] != "COMPLETED"


def test_a_suspended_job_frees_its_cpus_and_continues(sh):
    job = submit(sh, "-N3", "srun sh -c 'until [ -e go ]; do echo >> ticks$SLURM_PROCID; sleep 0.2; done'")
    sh.awaits("ls ticks0 ticks1 ticks2")
    # The same loop on the same nodes measures progress, so a slow host cannot make a running task look suspended.
    witness = "srun sh -c 'for tick in $(seq 10); do echo >> witness$SLURM_PROCID; sleep 0.2; done'"
    urgent = submit(sh, "-N3", f"{witness} && before=$(cat ticks? | wc -c) && {witness} && [ $(cat ticks? | wc -c) = $before ]")
    assert "pending execution" in sh(f"scontrol suspend {urgent}", status=1)
    sh(f"scontrol suspend {job}")
    assert outcome(sh, urgent) == ["COMPLETED"]
    assert int(sh("cat witness? | wc -c")) == 3 * 2 * 10
    sh(f"touch go; scontrol resume {job}")
    assert outcome(sh, job) == ["COMPLETED"]


def test_a_suspended_task_does_not_time_out_and_can_be_stopped(sh):
    sh("run --job --name paused -n 2 'trap \"echo ends; exit\" TERM; touch ready$SHOAL_RANK; sleep 999 & wait'")
    sh.awaits("ls ready0 ready1")
    sh("job suspend --rank 1 paused && job update paused --timeout 1s")
    sh.awaits("job attempts paused | grep -qi 'time'")
    assert "1 of 2 tasks suspended" in sh("job why paused")
    assert sh("job stop paused >/dev/null; job logs --stdout --rank 1 paused") == "ends\n"


def test_deadline_nice_and_lists_of_partitions(sh):
    assert "before its deadline" in sh("sbatch -t 10 --deadline now+5minutes --wrap true", status=1)
    job = submit(sh, "-H -t 1 --nice --deadline now+1hour")
    assert "Nice=100 " in sh(f"scontrol show job {job}")
    assert "Nice=-3 " in sh(f"scontrol update JobId={job} Nice=-3 Deadline=now+68; scontrol show job {job}")
    assert "could not end by its deadline" in sh(f"job wait {job}; job why {job}")
    sh("job partition two require=node=2; job partition three require=node=3")
    submit(sh, "-p two", "sleep 999")
    assert outcome(sh, submit(sh, "-p two,three", "echo $SLURM_JOB_PARTITION >chosen"), "NodeList") == ["node3"]
    assert sh("cat chosen") == "three\n"
    assert sh("srun -Q -p two,three sh -c 'echo $SLURM_JOB_PARTITION'") == "three\n"
    assert "top is not supported: use" in sh(f"scontrol top {job}", status=1)


def test_a_suspended_task_outlives_the_process_server(sh, shared):
    sh("run --job --name patient --node 3 'echo > began; until [ -e ends ]; do :; done'")
    sh.awaits("ls began")
    sh("job suspend patient && run --job --wait --node 3 true")
    shared.cluster.type(3, "service stop process\n")
    sh.awaits("on 3 log | grep -q 'supervisor: process ended'")
    sh("touch ends; job resume patient && timeout 60 job wait patient")


def test_many_pending_elements_are_cancelled_and_the_running_one_stays(sh):
    array, single = submit(sh, "-a 1-700%1", "until [ -e many.go ]; do sleep 1; done"), submit(sh, "-H")
    sh.awaits(f"squeue -h -t R | grep -q {array}_1")
    assert "names no node" in sh("scancel -w ''", status=1)
    assert sh("scancel -t PD && squeue -h -o %i && touch many.go") == f"{array}_1\n"
    states = outcome(sh, array)
    assert (states[0], states.count("CANCELLED"), outcome(sh, single)[0]) == ("COMPLETED", 699, "CANCELLED")
