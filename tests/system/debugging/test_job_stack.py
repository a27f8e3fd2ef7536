"""`job stack` and `job profile` show an account where the ranks of its jobs stand."""
import json
import re
import shlex
import subprocess
from pathlib import Path

import pytest
from access_clients import Visitor, ok
from images import add_image
from job_cluster import booted
from movable import stop_all, without
from mpi_images import PACKAGES, image_of
from sdk_build import BUILD, make

HERE = Path(__file__).parent
SDK = BUILD / "sdk/bin/shoal-cc"
GCC = ["gcc", "-O2", "-pthread", "-fomit-frame-pointer"]
LIBRARIES = "/data/home/alice"
BUILDS = {"sdk": [SDK, "-g", "stuck.c"],
          "static": [*GCC, "-static", "-g", "-gz", "stuck.c"],
          "dynamic": [*GCC, "-g", f"-Wl,--dynamic-linker={LIBRARIES}/ld-linux-x86-64.so.2,-rpath,{LIBRARIES}", "stuck.c"],
          "stripped": [*GCC, "-static", "-s", "stuck.c"],
          "abandon": [SDK, "abandon_pause.c"],
          "world": [*GCC, "-g", "../mpi/mpi_world.c"]}


@pytest.fixture(scope="module")
def shell():
    with booted("test_job_stack", smp="2", mem=512) as running:
        yield running


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    make("build/sdk.stamp")
    folder = tmp_path_factory.mktemp("programs")
    for name, command in BUILDS.items():
        subprocess.run([*command, "-o", folder / name], cwd=HERE, check=True)
    return folder


def visitor(shell, folder, name, role="account"):
    person = Visitor(shell.cluster, folder)
    ok(shell.cluster.ssh(1, f"access add-key {name} --role {role}", person.public))
    return person


@pytest.fixture(scope="module")
def account(shell, programs, tmp_path_factory):
    person = visitor(shell, tmp_path_factory.mktemp("alice"), "alice")
    for file in (*programs.iterdir(), *(Path("/lib/x86_64-linux-gnu", name) for name in ("ld-linux-x86-64.so.2", "libc.so.6"))):
        ok(person.copy(file, file.name))
    return person


@pytest.fixture
def alice(shell, account):
    yield account
    stop_all(shell)


def await_lines(shell, job, word, count):
    shell.until(lambda: shell(f"job logs {job} || true").count(word) == count, f"{count} ranks say {word}")


def start(shell, person, words, count=1):
    job = json.loads(ok(person(f"run --job --json -n {count} --cpu 0.3 {words}")))["id"]
    await_lines(shell, job, "ready", count)
    return job


def groups_of(person, job, flags=""):
    return json.loads(ok(person(f"job stack --json {flags} {job}")))["groups"]


def settled(shell, person, job, ranks):
    """The groups, once the first ones have these ranks."""
    def look():
        groups = groups_of(person, job)
        print([(group["ranks"], group["program"], functions(group)) for group in groups])
        return [group["ranks"] for group in groups[:len(ranks)]] == ranks and groups
    return shell.until(look, f"the groups {ranks}")


def functions(group):
    return [frame["function"] for frame in group["frames"]]


def assert_runs(shell, job, count=1):
    shell(f"job signal {job} USR1")
    await_lines(shell, job, "alive", count)


@pytest.mark.parametrize("program", ["sdk", "static", "dynamic"])
def test_the_rank_that_differs_comes_first(shell, alice, program):
    job = start(shell, alice, f"./{program}", 5)
    late, waiting, threads = settled(shell, alice, job, ["2", "0-1,3-4", "0-4"])
    assert functions(late) == ["compute", "solve", "main"] and functions(waiting)[-3:] == ["await_peer", "solve", "main"]
    assert "compute();" in (HERE / late["frames"][1]["file"]).read_text().splitlines()[late["frames"][1]["line"] - 1]
    assert "answer" in functions(threads) and not threads["main_thread"]
    assert {thread["node"] for thread in threads["threads"]} == {1, 2, 3}
    assert {frame["object"] for frame in waiting["frames"]} <= {program, "libc.so.6"}
    assert_runs(shell, job, 5)


@pytest.mark.parametrize("program", ["sdk", "dynamic"])
def test_a_polling_rank_has_a_whole_stack_wherever_it_is_paused(shell, alice, program):
    job = start(shell, alice, f"./{program} polls", 2)
    for report in ok(alice(f"for i in $(seq 30); do job stack --json {job}; done")).splitlines():
        stacks = [functions(group) for group in json.loads(report)["groups"] if group["main_thread"]]
        assert stacks and all(stack[-3:] == ["poll_peer", "solve", "main"] for stack in stacks), stacks


def profile_of(person, job, flags=""):
    """The share of each function in the profile's time, with the functions that it calls."""
    report = json.loads(ok(person(f"job profile --json --time 2s {flags} {job}")))
    print(report)
    return {row["function"]: row["total_us"] / report["total_us"] for row in report["functions"]}


@pytest.mark.parametrize("program", ["sdk", "dynamic"])
def test_a_profile_has_the_running_threads_or_all(shell, alice, program):
    job = start(shell, alice, f"./{program}", 3)
    assert shell.until(lambda: profile_of(alice, job), "a sample") == {"compute": 1, "solve": 1, "main": 1}
    shares = profile_of(alice, job, "--idle")
    assert shares["answer"] == pytest.approx(0.5, abs=0.01) and shares["await_peer"] > 0 and shares["compute"] > 0
    assert re.search(rf"^{program};main;solve;compute [1-9]\d*$", ok(alice(f"job profile --folded --idle --time 1s {job}")), re.M)
    assert_runs(shell, job, 3)


def test_a_profile_of_a_stopped_job_is_empty_and_ends_with_the_job(shell, alice):
    job = start(shell, alice, "./static polls")
    shell(f"job signal {job} STOP")
    shell.until(lambda: b"no thread was running" in alice(f"job profile --time 1s {job}").stderr, "the job has stopped")
    shell(f"job signal {job} CONT")
    node = shell.running(job, 1)[0]
    stop = f"until on {node} ps | grep -qw stack; do sleep 0.2; done; job stop {job}"
    assert "samples" in ok(alice(f"({stop}) >/dev/null & job profile --json --time 1h {job}; wait"))
    for flags in "--time 2h", "--time 0", "--rate 0", "--json --folded":
        assert alice(f"job profile {flags} {job}").returncode == 2


def test_a_hundred_deep_stacks_are_whole(shell, alice):
    job = start(shell, alice, "./static crowd")
    crowd = [group for group in groups_of(alice, job) if "join_crowd" in functions(group)]
    assert sum(len(group["threads"]) for group in crowd) == 100
    assert {functions(group).count("descend") for group in crowd} == {200}
    assert_runs(shell, job)


def test_a_stripped_program_has_addresses_for_addr2line(shell, alice, programs):
    job = start(shell, alice, "./stripped", 2)
    addresses = [frame["address"] for frame in settled(shell, alice, job, ["0-1", "0-1"])[0]["frames"]]
    names = subprocess.check_output(["addr2line", "-fe", programs / "static", *addresses], text=True).splitlines()[::2]
    assert "await_peer solve main" in " ".join(names) and names[-1] == "_start"


@pytest.mark.parametrize("program", ["sdk", "static"])
def test_copies_that_travel_with_the_job_are_one_group(shell, alice, program):
    ok(alice(f"cp {program} /tmp"))
    job = start(shell, alice, f"/tmp/{program}", 2)
    assert "await_peer" in functions(settled(shell, alice, job, ["0-1"])[0])


def test_shoals_own_programs_have_names(shell, alice):
    job = start(shell, alice, "sh -c 'echo ready; sleep 1000; true'")
    shell.until(lambda: "sleep_main" in ok(alice(f"job stack {job}")), "sleep is shown")


def test_a_task_that_has_moved(shell, alice):
    job = start(shell, alice, "--movable --mem 64M ./static")
    node = shell.running(job, 1)[0] % 3 + 1
    shell(f"job move {job} {node}")
    main, _ = groups_of(alice, job)
    assert "await_peer" in functions(main) and main["threads"][0]["node"] == node


@pytest.mark.parametrize(("stop", "resume"), [("signal {} STOP", "signal {} CONT"), ("suspend {}", "resume {}")])
def test_a_stopped_job_stays_stopped(shell, alice, stop, resume):
    job = start(shell, alice, "--node 1 sh -c 'echo ready; while :; do echo >>/tmp/ticks; done'")
    ticks = "stat -c %s /tmp/ticks"
    shell(f"job {stop.format(job)}")
    shell.until(lambda: len(set(shell(f"{ticks}; sleep 1; {ticks}").split())) == 1, "the job has stopped")
    before = shell(ticks)
    assert groups_of(alice, job) == groups_of(alice, job) != []
    assert shell(ticks) == before
    shell(f"job {resume.format(job)}")
    shell.until(lambda: shell(ticks) != before, "the job continues")


def test_a_pause_ends_without_its_reader(shell, alice):
    job = start(shell, alice, "./static")
    thread = groups_of(alice, job)[0]["threads"][0]
    assert ok(alice(f"on {thread['node']} ./abandon {thread['pid']}")) == "paused\n"
    assert_runs(shell, job)


@pytest.mark.parametrize("program", ["sdk", "static"])
def test_only_the_owner_and_an_admin_may_read(shell, alice, programs, program, tmp_path):
    job = start(shell, alice, f"./{program}")
    bob = visitor(shell, tmp_path, f"bob-{program}")
    for refused in (bob(f"job stack {job}"), bob(f"job profile {job}"), alice(f"allow status read jobs -- job stack {job}"),
                    alice(f"allow status read jobs -- job profile {job}")):
        assert refused.returncode == 1 and not refused.stdout and b"only its owner or an admin" in refused.stderr
    thread = shell.json(f"job stack {job}")["groups"][0]["threads"][0]
    ok(bob.copy(programs / "abandon", "abandon"))
    assert "not permitted" in ok(bob(f"on {thread['node']} ./abandon {thread['pid']}"))


def test_only_an_admin_reads_a_job_of_the_shared_user_role(shell, alice, tmp_path):
    guest = visitor(shell, tmp_path, "guest", "user")
    job = start(shell, guest, "sh -c 'echo ready; sleep 1000'")
    refused = guest(f"job stack {job}")
    assert refused.returncode == 1 and b"shared user role" in refused.stderr
    assert "main" in shell(f"job stack {job}")


def test_what_cannot_be_read_is_named(shell, alice):
    job = start(shell, alice, "./static secret")
    for secret in alice(f"job stack {job}"), alice(f"job profile --idle --time 1s {job}"):
        assert secret.returncode == 1 and len(re.findall(rb"node \d: task 0, static, pid \d+: not permitted", secret.stderr)) == 1
    job = start(shell, alice, "sh -c 'cp dynamic rebuilt; exec ./rebuilt'")
    rebuilt = alice(f"rm rebuilt; cp static rebuilt; job stack {job}")
    assert rebuilt.returncode == 1 and b"rebuilt: the file has changed" in rebuilt.stderr and b"nanosleep" in rebuilt.stdout
    assert "the job has finished" in shell(f"job stop {job}; job stack {job}", status=1)


@pytest.fixture(scope="module", params=PACKAGES)
def library(request, shell):
    add_image(shell.cluster, request.param, image_of(request.param))
    return request.param


@pytest.mark.parametrize(("launcher", "scope"), [("srun", "step 0"), ("mpirun", "mpiexec")])
def test_the_rank_that_mpi_ranks_wait_for(shell, alice, library, launcher, scope):
    script = shlex.quote(f"#!/bin/bash\n{launcher} ./world stall")
    job = int(ok(alice(f"echo {script} >job.sh; image run {library} /shoal/bin/sbatch --parsable -N2 -n4 job.sh")))
    ok(alice(f"until grep -qs stalled slurm-{job}.out; do sleep 1; done"))
    late, waiting, *rest = settled(shell, alice, job, ["2", "0-1,3"])
    assert late["scope"] == waiting["scope"] == scope and functions(late) == ["pause", "main"]
    text = ok(alice(f"job stack {job}"))
    print(text)
    assert re.search(rf"\n{scope}, ranks 0-1,3 on nodes \S+: world\n"
                     r"    P?MPI_Allreduce in libmpi\S+\n    main at mpi_world.c:", text)
    assert launcher not in {group["program"] for group in rest}
    assert launcher in {group["program"] for group in groups_of(alice, job, "--all")}


def test_a_lost_node_is_named(shell, alice):
    job = start(shell, alice, "sh -c 'echo ready; exec sleep 1000'", 3)
    assert shell.running(job, 3) == [1, 2, 3]
    scheduler = int(re.search(r"\((\d)\.", shell("elect .shoal/jobs/scheduler"))[1])
    lost = max({1, 2, 3} - {scheduler, int(re.search(r"^leader\s+node (\d)", shell("raft"), re.M)[1])})
    with without(shell, lost):  # its task counts as running until its lease ends
        report = json.loads(shell(f"job stack --json {job}", scheduler, status=1))
    assert [error["node"] for error in report["errors"]] == [lost]
    assert {thread["node"] for group in report["groups"] for thread in group["threads"]} == {1, 2, 3} - {lost}
