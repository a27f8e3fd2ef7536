"""A batch job does not start again on the partial files of an earlier attempt. `job protect` gives it checkpoints."""
import shlex

import pytest
from access_clients import Visitor, ok
from job_cluster import booted
from movable import stop_all, waiting, without


@pytest.fixture(scope="module")
def shared():
    with booted("test_slurm_protection") as shell:
        yield shell


@pytest.fixture
def sh(shared):
    assert shared("job protect; job protect 10m") == "no\n10m\n"
    yield shared
    stop_all(shared)
    assert shared.json("job protect no") == {"checkpoint_ms": 0}


def submit(sh, options, text, cpu=0.2):
    script = shlex.quote(rf"#!/bin/sh\n#SHOAL --cpu {cpu}\n{text}\n")
    return int(sh(f"cd /data; printf {script} | sbatch --parsable {options}"))


def test_only_an_admin_sets_a_valid_interval(sh, tmp_path):
    bob = Visitor(sh.cluster, tmp_path)
    ok(sh.cluster.ssh(1, "access add-key bob --role account", bob.public))
    assert b"needs the admin role" in bob("job protect no").stderr
    assert "invalid checkpoint 'yes'" in sh("job protect yes", status=2)
    assert ok(bob("job protect --json")) == '{"checkpoint_ms":600000}\n'


def test_a_jobs_own_options_win(sh):
    for options, text, interval_ms, requeues in (
            ("", "", 600000, 1), ("-a 1-2", "", 600000, 1), ("-N 2", "", 0, 1), ("--requeue", "", 0, 1),
            ("-N 1-4", "", 600000, 1), ("-N 1-4 --requeue", "", 0, 1),
            ("--no-requeue", "", 0, 0), ("", "#SHOAL --checkpoint 5s", 5000, 1), ("", "#SHOAL --movable", 0, 1)):
        job = submit(sh, f"-H {options}", text)
        assert f'"checkpoint_ms":{interval_ms},' in sh(f"job show --json {job}"), (options, text)
        assert f"Requeue={requeues}" in sh(f"scontrol show job {job}"), (options, text)


def test_jobs_on_several_nodes_are_covered_only_on_request(sh):
    def job_with(options):
        job = sh.json(f"job show {submit(sh, f'-H {options}', '')}")
        return job["count"], job["checkpoint_ms"]

    for words in "", "no":
        assert "needs an interval" in sh(f"job protect --several-nodes {words}", status=2)
    assert sh("job protect --several-nodes 5m; job protect") == "5m --several-nodes\n" * 2
    assert sh.json("job protect") == {"checkpoint_ms": 300000, "several_nodes": True}
    assert [job_with(options) for options in ("", "-N 2", "-N 2-3", "-N 2 --requeue")] == [
        (1, 300000), (2, 300000), (2, 300000), (2, 0)]
    assert sh("job protect 5m") == "5m\n" and job_with("-N 2") == (2, 0)


def test_the_last_checkpoint_and_its_obstacle_are_shown(sh):
    job = submit(sh, "", f"#SHOAL --checkpoint 1s\\n{waiting('clear')}; exec 3</tmp/foreign; sleep 999")
    sh.until(lambda: "last checkpoint 20" in sh(f"job why {job}"), "it is saved")
    assert sh(f"sacct -nXP -j {job} -o SystemComment").startswith("last checkpoint 20")
    sh("touch /tmp/foreign /data/clear.stop", node=sh.running(job, 1)[0])
    sh.until(lambda: "; the next is prevented by rank 0: " in sh(f"sacct -nXP -j {job} -o SystemComment"), "it says why")
    why = sh.json(f"job why {job}")
    assert why["saved"] and "/tmp/foreign" in why["obstacle"]


def test_a_job_that_requeues_itself_keeps_its_files(sh):
    job = submit(sh, "", "[ -e state ] || { touch state; scontrol requeue $SLURM_JOB_ID && sleep 999; }")
    sh(f"job wait {job}")


def test_a_lost_job_goes_back_or_fails(sh):
    def make(name, options=""):
        return submit(sh, f"-w node3 {options}",
                      f"[ -e {name} ] && exit; echo begin > {name}; {waiting('make')}; echo end >> {name}")

    jobs = [make("own.txt"), make("shared.txt"), make("requeued.txt", "--requeue")]
    sh.until(lambda: sh("cat /data/*.txt 2>/dev/null; true") == "begin\n" * 3, "all have begun")
    sh("echo other >> /data/shared.txt")
    with without(sh, 3):
        sh.until(lambda: sh("squeue -h -t R") == "", "the node is lost")
    sh("touch /data/make.stop")
    assert [sh(f"job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o State") for job in jobs] == [
        "COMPLETED\n", "NODE_FAIL\n", "COMPLETED\n"]
    assert [sh(f"cat /data/{name}.txt") for name in ("own", "shared", "requeued")] == [
        "begin\nend\n", "begin\nother\n", "begin\n"]


def steps_in(sh, name, first_half, options=""):
    """Submits a script that skips its step if the step's file exists. Without a fault, that file gets the lines 1 to 4."""
    sh(f"mkdir /data/{name}; echo 0 >/data/{name}/older")
    script = f"[ -e part ] || {{ {first_half}; echo ready; {waiting('plain')}; seq 3 4 >>part; }}"
    return submit(sh, f"-D /data/{name} -o out -w node3 {options}", script, cpu=0.16)


def outcome(sh, job):
    return sh(f"job wait {job} >/dev/null 2>&1; sacct -nXP -j {job} -o State").strip()


@pytest.mark.gate
def test_a_plain_script_is_repeated_only_on_the_files_that_it_first_found(shared):
    halves = {"printer": "true", "writer": "seq 2 >part; echo 1 >>older; touch a b c", "sharer": "seq 2 >part",
              "stepper": "srun -n 2 -O sh -c 'echo $SLURM_PROCID >>older'; seq 2 >part", "keyer": "seq 2 >part; put key 1",
              "asker": "seq 2 >part"}
    jobs = {name: steps_in(shared, name, half, "--requeue" * (name == "asker")) for name, half in halves.items()}
    shared.until(lambda: shared("cat /data/*/out 2>/dev/null | grep -c ready; true") == f"{len(jobs)}\n", "all have begun")
    shared("echo other >>/data/sharer/part")
    with without(shared, 3):
        shared.until(lambda: shared("squeue -h -t R") == "", "the node is lost")
    shared("touch /data/plain.stop")
    assert {name: (outcome(shared, job), shared(f"cd /data/{name}; sort older; cat part").split())
            for name, job in jobs.items()} == {
        "printer": ("COMPLETED", list("034")), "writer": ("COMPLETED", list("011234")),
        "sharer": ("NODE_FAIL", [*"012", "other"]), "stepper": ("COMPLETED", list("0011234")),
        "keyer": ("NODE_FAIL", list("012")), "asker": ("COMPLETED", list("012"))}
    assert shared(f"cat /data/.jobs/undone/{jobs['writer']}/*/writer/part") == "1\n2\n"
    assert f"is in /data/.jobs/undone/{jobs['writer']}" in shared("cat /data/writer/out")
    assert all("`job retry` continues" in shared(f"job why {jobs[name]}") for name in ("sharer", "keyer"))
    assert "`job retry` continues" in shared("cat /data/sharer/out")


@pytest.mark.parametrize(("name", "file", "state", "lines"), [("scratcher", "$SHOAL_SCRATCH/rows", "COMPLETED", "1234"),
                                                              ("leaver", "/tmp/rows", "PREEMPTED", "12")])
def test_a_preempted_script_follows_the_same_rule(shared, name, file, state, lines):
    shared("rm -f /data/plain.stop")
    job = steps_in(shared, name, f"trap exit TERM; seq 2 >part; echo row >>{file}")
    shared(f"until grep -qs ready /data/{name}/out; do sleep 0.2; done")
    shared("run --job --wait --node 3 --exclusive --priority 5 touch /data/plain.stop")
    assert (outcome(shared, job), shared(f"cat /data/{name}/part").split()) == (state, list(lines))
