"""A change to a job never costs its work."""
import shlex

import job_cluster
import pytest

GATE = "gate() { echo waiting >&2; until [ -e open ]; do sleep 1; done; }"


@pytest.fixture(scope="module")
def sh():
    with job_cluster.booted("changes") as shell:
        yield shell


def start(sh, name, flags, script):
    """Runs the script in /data/NAME, until it calls `gate`."""
    sh.until(lambda: sh.cluster.exec(1, f"mkdir -p /data/{name}").status == 0, "/data is writable")
    sh(f"run --job --name {name} {flags} {shlex.quote(f'{GATE}; cd /data/{name}; {script}')}")
    sh.until(lambda: "waiting" in sh(f"job logs {name} 2>&1"), f"{name} waits")


def finish(sh, name, status=0):
    sh(f"touch /data/{name}/open; job wait {name}", status=status)
    return sh(f"cat /data/{name}/out").split()


def move(sh, name):
    node = sh.running(name, 1)[0] % 3 + 1
    sh(f"job move {name} {node}")
    assert sh.running(name, 1) == [node]


@pytest.mark.gate
def test_a_saved_task_keeps_its_specification_and_the_next_gets_the_new_one(sh):
    start(sh, "saved", "--checkpoint 1h --mem 24M -n 2 --max-running 1", "echo first >> out; gate; echo last >> out")
    sh("job suspend saved && job update saved --priority 3 && job update saved --mem 8M 'echo new >> /data/saved/out'")
    sh("job resume saved")
    assert finish(sh, "saved") == ["first", "last", "new"]


def test_an_update_repeats_no_failure(sh):
    start(sh, "once", "", "echo ran >> out; gate; exit 1")
    sh("job update once --priority 3")
    assert finish(sh, "once", status=1) == ["ran"]


@pytest.mark.parametrize(("name", "lock"), [("direct", "true"), ("stored", "exec 9> lock; flock 9")])
def test_a_held_and_updated_task_moves(sh, name, lock):
    start(sh, name, "--movable", f"{lock}; echo first >> out; gate; echo last >> out")
    sh(f"job hold {name} && job update {name} --begin +2h false")
    move(sh, name)
    assert finish(sh, name) == ["first", "last"]


@pytest.mark.parametrize(("name", "before", "after"), [("running", "true", "true"), ("paused", "job suspend", "job resume")])
def test_a_new_time_limit_reaches_a_task_of_an_earlier_version(sh, name, before, after):
    start(sh, name, "--movable", "gate")
    sh(f"job update {name} --env A=1 && {before} {name} && job update {name} --timeout 1s; {after} {name}; true")
    sh(f"job wait {name}", status=1)
    assert "timed out" in sh(f"job attempts {name}")


def test_after_rank_follows_indices(sh):
    start(sh, "leads", "--indices 1-2", "[ $SHOAL_INDEX = 1 ] || { gate; echo leads >> out; }")
    sh.until(lambda: sh.json("job show leads")["succeeded"] == 1, "index 1 has succeeded")
    sh("run --job --name follows --indices 2 --after-rank leads 'echo follows >> /data/leads/out'")
    assert sh.json("job show follows")["state"] == "pending"
    sh("touch /data/leads/open; job wait follows")
    assert finish(sh, "leads") == ["leads", "follows"]
