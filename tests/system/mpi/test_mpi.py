"""`run --mpi`: ranks that speak PMI-1 from a shell script, and Debian's MPICH."""
import json
import re
import subprocess
from pathlib import Path

import pytest
from access_clients import Visitor, ok
from images import SHELL, add_image, debian_image
from clusters import booted
from limits import HANG_S

LIBRARY = r"""
ask() { echo "cmd=$*" >&$PMI_FD; read -r answer <&$PMI_FD; value=${answer##*=}; }
begin() { ask init pmi_version=1 pmi_subversion=1; ask get_my_kvsname; space=$value; }
ring() {
    ask put kvsname=$space key=rank-$PMI_RANK value=$((PMI_RANK * PMI_RANK))
    ask barrier_in
    ask get kvsname=$space key=rank-$(((PMI_RANK + 1) % PMI_SIZE))
}
"""


@pytest.fixture(scope="module")
def cluster():
    with booted("test_mpi", 3, mem=256) as running:
        yield running


def ranks(cluster, flags, script):
    return cluster.exec(1, f"cat >/tmp/rank.sh <<'END'\n{LIBRARY}{script}\nEND\nrun --mpi {flags} sh /tmp/rank.sh", HANG_S)


def assert_all_ended(cluster):
    def is_left():
        return re.search("mpi|step-", cluster.exec(1, "ps -a; keys .shoal-user/", HANG_S).text)
    cluster.wait_until(lambda: not is_left(), "the ranks to end", HANG_S)


def test_ranks_exchange_keys_and_learn_their_nodes(cluster):
    done = ranks(cluster, "-n 6", """begin; ring; next=$value
        ask get kvsname=$space key=absent; case $answer in *rc=0*) exit 9; esac
        ask get kvsname=$space key=PMI_process_mapping; echo $PMI_RANK $next $SHOAL_NODE $value; ask finalize""")
    rows = sorted(line.split() for line in done.text.splitlines())
    assert done.status == 0 and [int(row[1]) for row in rows] == [1, 4, 9, 16, 25, 0], done.text
    blocks = json.loads(rows[0][3].replace("vector,", "").replace("(", "[").replace(")", "]"))
    mapped = [first + node for first, nodes, each in blocks for node in range(nodes) for _ in range(each)]
    assert len(mapped) == 6 and len(set(zip(mapped, (row[2] for row in rows)))) == len(set(mapped)) == 3
    assert_all_ended(cluster)


@pytest.mark.parametrize(("failure", "status", "words"), [
    ("begin; exit 7", 7, "the other ranks are ended"), ("begin; ask abort exitcode=5", 5, "rank 2 aborted"),
    ("begin; exit 0", 1, "rank 2 ended without MPI_Finalize"), ("exit 0", 1, "rank 2 ended without MPI_Init")])
def test_a_failed_rank_ends_the_others(cluster, failure, status, words):
    done = ranks(cluster, "-n 3", f"if [ $PMI_RANK = 2 ]; then {failure}; fi; begin; ring; sleep 1000")
    assert done.status == status and words in done.text, done.text
    assert_all_ended(cluster)


@pytest.mark.parametrize(("failure", "statuses", "words"), [
    ("begin; exit 7", {2: 7}, ""), ("begin; ask abort exitcode=5; sleep 1000", {2: 5}, "rank 2 aborted"),
    ("begin; exit 0", {2: 1}, "rank 2 ended without MPI_Finalize"), ("exit 0", None, "rank 2 ended without MPI_Init")])
def test_only_the_failed_rank_of_a_job_counts_as_failed(cluster, failure, statuses, words):
    script = f"if [ $PMI_RANK = 2 ]; then {failure}; fi; begin; ring; sleep 1000"
    assert ranks(cluster, "--job --wait --name failing -n 6", script).status
    tasks = json.loads(cluster.exec(1, "job show --json failing", HANG_S).text)["tasks"]
    assert not statuses or {task["rank"]: task["status"] for task in tasks if task["state"] == "failed"} == statuses, tasks
    assert words in cluster.exec(1, "job logs failing", HANG_S).text
    assert_all_ended(cluster)


def test_the_ranks_of_a_job_hold_no_keys_and_fail_without_their_agent(cluster):
    script = "begin; ring; put met$PMI_RANK $value; sleep 1000"
    assert ranks(cluster, "--job --name waiting -n 6", script).status == 0
    cluster.wait_until(lambda: cluster.exec(1, "keys met", HANG_S).text.count("met") == 6, "the ranks to meet", HANG_S)
    assert "mpi" not in cluster.exec(1, "keys .shoal-user/", HANG_S).text
    agents = re.findall(r"(?m)^ *(\d+\.\d+) .*step-agent", cluster.exec(1, "ps", HANG_S).text)
    assert len(agents) == 3 and cluster.exec(1, f"kill -9 {agents[1]}; job wait waiting", HANG_S).status
    said = cluster.exec(1, "job logs waiting", HANG_S).text
    assert f"node {agents[1].partition('.')[0]}: step-agent: killed by signal 9" in said
    assert_all_ended(cluster)


@pytest.mark.parametrize(("role", "permissions"), [
    ("account", "status read write locks sessions jobs"), ("user", "jobs"), ("admin", "status read jobs admin")])
def test_a_job_without_the_permission_nodes_has_agents(cluster, tmp_path, role, permissions):
    visitor = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, f"access add-key narrow-{role} --role {role}", visitor.public))
    script = f"{LIBRARY}begin; ring; echo rank $PMI_RANK $value $SHOAL_NODE $(id -u) $(allow | grep ^nodes); ask finalize"
    ok(visitor(f"cat >/tmp/{role}.sh <<'END'\n{script}\nEND\nallow {permissions} -- "
               f"run --job --name {role} --mpi -n 3 --per-node 1 --env SHOAL_STEP_BRANCHES=1 sh /tmp/{role}.sh"))
    text = visitor(f"job wait {role}; echo status $?; job logs {role}").stdout.decode()
    rows = sorted(re.findall(r"rank \d (\d) (\d) (\d+) nodes no", text))
    assert "status 0" in text and [row[0] for row in rows] == ["0", "1", "4"], text
    assert {row[1] for row in rows} == {"1", "2", "3"} and {row[2] for row in rows} == {ok(visitor("id -u")).strip()}, text
    assert_all_ended(cluster)


def test_no_rank_starts_unless_all_fit(cluster):
    done = ranks(cluster, "-n 4 --cpu 1", "echo running")
    assert done.status == 125 and "running" not in done.text and "all 4 ranks" in done.text, done.text


def test_a_job_restarts_all_ranks_together(cluster):
    done = ranks(cluster, "--job --wait --name ring -n 3 --restart on-failure", """begin; ring
        if get failed >/dev/null 2>&1; then echo $SHOAL_ATTEMPT $value; ask finalize; exit; fi
        ask barrier_in; [ $PMI_RANK != 1 ] || { put failed 1; exit 3; }; sleep 1000""")
    assert done.status == 0, done.text
    rows = [line.split() for line in cluster.exec(1, "job logs ring", HANG_S).text.splitlines()]
    assert sorted(row[1] for row in rows) == ["0", "1", "4"] and len({row[0] for row in rows}) == 1, rows


@pytest.fixture(scope="module")
def mpich(cluster):
    add_image(cluster, "mpich", debian_image((*SHELL, "netpipe-mpich2")))


@pytest.fixture(scope="module")
def primes(cluster, mpich, tmp_path_factory):
    """The command, without its argument."""
    source, program = Path(__file__).with_name("mpi_primes.c"), tmp_path_factory.mktemp("mpi") / "primes"
    subprocess.run(["gcc", "-O2", "-fPIE", "-pie", source, "-o", program], check=True)
    cluster.copy_in(1, program, "/data/primes")
    return """sh -c 'LD_PRELOAD="$LD_PRELOAD libmpich.so.12" exec /data/primes $0'"""


def test_mpich_gives_the_hosts_result_on_three_nodes(cluster, primes):
    count = sum(all(n % divisor for divisor in range(2, int(n ** 0.5) + 1)) for n in range(2, 20000))
    for _ in range(3):  # without the preloaded library, most runs hang in MPI_Finalize
        done = cluster.exec(1, f"run --mpi -n 6 --image mpich {primes} 20000", HANG_S)
        assert (done.status, done.text) == (0, f"6 ranks: {count} primes, {count} around the ring\n")


def test_mpich_runs_as_a_job_without_the_permission_nodes(cluster, primes):
    submit = f"allow status read jobs admin -- run --job --name primes --mpi -n 3 --per-node 1 --image mpich {primes} 100"
    done = cluster.exec(1, f"{submit} && job wait primes; job logs primes", HANG_S)
    assert "3 ranks: 25 primes, 25 around the ring" in done.text, done.text


def test_a_program_that_is_started_alone_is_one_rank(cluster, primes):
    done = cluster.exec(1, f"run --image mpich {primes} 100", HANG_S)
    assert (done.status, done.text) == (0, "1 ranks: 25 primes, 25 around the ring\n")


def test_netpipe_checks_messages_between_two_nodes(cluster, mpich):
    done = cluster.exec(1, "run --mpi -n 2 --image mpich NPmpich2 -i -n 3 -u 300000 -o /tmp/out", HANG_S)
    assert done.status == 0 and done.text.count("Integrity check passed") > 20 and "failed" not in done.text, done.text
