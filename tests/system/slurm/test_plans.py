"""Partitions through scontrol, maintenance windows and licenses. tests/host/sched/test_plans.c has the planner's rules."""
import pytest
from job_cluster import booted
from movable import await_moves, finish, start, stop_all, waiting


@pytest.fixture(scope="module")
def shared():
    with booted("test_plans") as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)
    for kind in ("window", "license", "partition"):
        for row in shared.json(f"job {kind}s"):
            shared(f"job {kind} --remove {row['name']}")


def submit(sh, options, command="true"):
    return int(sh(f"sbatch --parsable -D /data {options} --wrap '{command}'"))


def test_scontrol_creates_changes_and_deletes_partitions(sh):
    sh("scontrol create PartitionName=p 'Nodes=node[1,3]' MaxTime=1-0 DefaultTime=30 State=DOWN AllowGroups=root")
    assert sh("sinfo -hp p -o '%a %l %L %N'") == "down 1-00:00:00 30:00 node[1,3]\n"
    assert sh("job partitions").endswith("admin (down)\n")
    job = submit(sh, "-p p")
    assert sh("squeue -ho %r") == "PartitionDown\n"
    assert "already exists" in sh("scontrol create partition=p", status=1)
    assert f"job {job} is in it" in sh("scontrol delete PartitionName=p", status=1)
    sh("scontrol update partition p nodes+=node2 Nodes-=node1,node3 state=drain MaxTime=UNLIMITED")
    assert sh(f"job wait {job} >/dev/null; sacct -nXPj {job} -o NodeList") == "node2\n"
    assert "MaxTime=UNLIMITED Nodes=node2 State=DRAIN" in sh("scontrol -o show partition p")
    assert "accepts no new jobs" in sh("sbatch -p p --wrap true", status=1)
    assert sh("scontrol delete partition p && sinfo -ho %P") == "all*\n"
    sh("scontrol update PartitionName=all MaxTime=60")
    assert sh("sinfo -ho '%P %l %D'") == "all* 1:00:00 3\n"


def test_licenses_limit_how_many_jobs_run(sh):
    sh("job license sim@db count=3")
    first = submit(sh, "-N 2 -L sim@db:2", waiting("licensed"))
    second, third = submit(sh, "--licenses=sim@db:2"), submit(sh, "-L sim@db:3")
    assert sh("squeue -h -t PD -L sim@db -o '%W %r'; squeue -hL other") == "sim@db:2 Licenses\nsim@db:3 Licenses\n"
    assert "it needs 2, and 1 of 3 are free" in sh(f"job why {second}")
    assert "Licenses=sim@db:2 " in sh(f"scontrol show job {first}")
    assert sh("scontrol -o show lic") == "LicenseName=sim@db Total=3 Used=2 Free=1 Reserved=0 Remote=no\n"
    assert sh.json("job licenses") == [{"name": "sim@db", "count": 3, "used": 2, "waiting": 2}]
    sh(f"scontrol update JobId={third} Licenses= && job wait {third}")
    sh(f"touch /data/licensed.stop; job wait {first} {second} && run --job --wait -n 4 --licenses sim@db true")


def test_a_window_holds_long_jobs_back_and_moves_tasks_away(sh):
    node = start(sh, "mover", f"'echo ready; {waiting('mover')}'")
    assert sh(f"scontrol create reservation starttime=now+1hour duration=120 user=root flags=maint,ignore_jobs "
              f"nodes=node{node}") == "Reservation created: root_1\n"
    slow = submit(sh, f"-w node{node} -t 61")
    sh(f"job wait {submit(sh, f'-w node{node} -t 30')}")
    assert sh(f"squeue -hj {slow} -o %R") == "(ReqNodeNotAvail, Reserved for maintenance)\n"
    assert "its time limit reaches into the maintenance window root_1" in sh(f"job why {slow}")
    assert sh.json(f"job show {slow}")["expected_start"] == sh.json("job windows")[0]["end"]
    sh("scontrol update ReservationName=root_1 StartTime=now")
    await_moves(sh, "mover", 1)
    sh.until(lambda: sh("sinfo -ht maint -o %N") == f"node{node}\n", "the node is empty")
    assert f"Duration=02:00:00 Nodes=node{node} NodeCnt=1" in sh("scontrol -o show res")
    assert sh("sinfo -hT").split()[:2] == ["root_1", "ACTIVE"]
    sh(f"job window root_1 end=+2s && job wait {slow}")
    assert finish(sh, "mover") == "ready\n" and sh.json("job windows") == []


def test_a_new_window_warns_of_tasks_that_may_run_into_it(sh):
    sh("run --job sleep 1000")
    assert "1 task may still run" in sh("job window w nodes=all start=+1d end=none")


def test_mistakes_change_nothing(sh):
    reservation = "scontrol create ReservationName=r Nodes=ALL StartTime=now"
    for command, status, text in [
        ("scontrol create", 1, "takes PartitionName=NAME"),
        ("scontrol create PartitionName=p Nodes=node9", 1, "Invalid node name"),
        ("scontrol create PartitionName=p State=on", 1, "invalid state 'on'"),
        ("scontrol create PartitionName=p MaxNodes=2", 1, "MaxNodes is not supported"),
        ("scontrol update PartitionName=p State=UP", 1, "does not exist"),
        ("scontrol delete ReservationName=r", 1, "no such window"),
        (f"{reservation} Duration=5", 1, "Flags=MAINT"),
        (f"{reservation} Duration=5 Flags=MAINT,WEEKLY", 1, "WEEKLY is not supported"),
        (f"{reservation} Duration=0 Flags=MAINT", 1, "end must be after its start"),
        (f"{reservation} Flags=MAINT", 1, "an end or a duration"),
        ("job window w nodes=1 start=2001-01-01 duration=1h", 1, "in the past"),
        ("job window w nodes=node9 start=now duration=1h", 1, "there is no node 9"),
        ("job window w nodes=65537 start=now duration=1h", 2, "no such node"),
        ("job license a count=-1", 2, "invalid count"),
        ("sbatch -L a:x --wrap true", 1, "invalid licenses"),
    ]:
        assert text in sh(command, status=status), command
    assert sh.json("job partitions") == sh.json("job windows") == sh.json("job licenses") == []
