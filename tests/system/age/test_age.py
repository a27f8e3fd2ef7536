"""A cluster with the state of a year works, and everyday work makes no server grow. year.py generates that state.

AGE_JOBS and AGE_ROUNDS in the environment make a smaller trial. The tests share one cluster, and run in this order."""
import json
import os
import pathlib
import tempfile

import pytest
import year
from access_clients import Api, Visitor, ok, run
from shoalcluster import paths
from year import HISTORY, JOBS, NODES

HERE = pathlib.Path(__file__).parent
BUILD = pathlib.Path(paths.build_folder())
LOGS = BUILD / "test/system/test_age"
ROUNDS = int(os.environ.get("AGE_ROUNDS", 1000))
EXPIRED = 2 * year.GROUP
FINISHED_IN_TABLES = 1000  # SCHED_HISTORY_MAX
MORE_HANDLES = 8
# The file server keeps its workers and their buffers, up to a limit, so these follow its busiest moment.
POOLED_HANDLES = {"fs thread": 16, "fs memory": 16}
# It also keeps a cache for each file that it has lent. In each round, one node reads a new file. These caches do not reach
# their limit here, so the simulator's `lending` checks that.
LENT_HANDLES = {"fs cache": ROUNDS // len(NODES)}
MORE_BYTES = 256 << 10
# What some servers may hold beside that.
BOUNDED_BYTES = {
    "jobs": 1 << 20,  # the filters of a sweep, which may or may not run at any moment
    "names": 127 * 4096,  # the newest files /tmp/job-ID.RANK
    "fs": ROUNDS * 8192,  # Its caches do not fill here. The simulator's `everyday-work` looks for leaks with full ones.
}


@pytest.fixture(scope="module")
def sockets():
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        yield {node: f"{folder}/gdb{node}" for node in NODES}


@pytest.fixture(scope="module")
def aged(sockets):
    for log in LOGS.glob("node*.log"):
        log.unlink()
    extra = {node: ["-gdb", f"unix:{path},server=on,wait=off"] for node, path in sockets.items()}
    with year.booted(extra, logs=str(LOGS)) as aged:
        aged.add_accounts()
        aged.start_scheduler(EXPIRED)
        yield aged


def ids(jobs):
    return [job["id"] for job in jobs]


def test_the_year_is_there(aged):
    assert ids(aged.json("job list --last 20")) == list(range(JOBS - 19, JOBS + 1))
    former = aged.json("job list --owner user0 --last 1", 2)[0]
    assert former["owner"] == "user0" and JOBS // 2 - year.SERIES * year.ACCOUNTS < former["id"] <= JOBS // 2
    assert ids(aged.json("job list --name series-10", 3)) == list(range(2000, 2200))
    assert aged(f"sacct -n -X -P -o jobid,state -j {JOBS // 30 * 10}") == f"{JOBS // 30 * 10}|FAILED\n"
    today = range(JOBS - JOBS // 730, JOBS + 1)  # it is noon
    assert aged("sacct -n -X -P -u user5 -o jobid").split() == [str(job) for job in today if year.late_owner(job) == "user5"]
    assert aged("cat /data/.snapshots/month-2/diary /data/diary") == "month-2month-12"


def test_a_node_is_replaced(aged):
    """The generator has replaced the stores. This node has none, because a repair of the year takes too long under emulation."""
    for name in ("old", "new"):
        machine = aged.cluster.add(diskless=True, conf=[f"node = {name}"], mem=128, extra=year.clock(aged.end_s))
        aged.cluster.wait_shell(machine)
        aged.cluster.wait_quorum([machine])
        assert ids(aged.json("job list --last 1", machine)) == [JOBS]
        aged(f"nodes remove {name}")
        aged.cluster.kill(machine)


def test_the_oldest_jobs_expire_and_a_failed_one_runs_again(aged):
    aged.until(f"[ ! -e {HISTORY}/jobs/1 ] && ! job show {EXPIRED}")
    assert aged.json(f"job show {EXPIRED + 1}")["state"] == "succeeded"
    assert aged(f"job retry {JOBS} > /dev/null && job wait {JOBS} > /dev/null && job logs {JOBS}") == "revision 999\n"


class Users:
    def __init__(self, aged, folder):
        self.aged, self.visitor = aged, Visitor(aged.cluster, folder)
        self.authority = aged("access certificate")
        aged(f"echo {self.visitor.public.decode().strip()} | access add-key user5 --role account; mkdir /data/desk")
        aged.cluster.copy_in(1, HERE / "rounds.sh", "/data/rounds.sh")

    def ten_rounds(self, first):
        node = NODES[first // 10 % len(NODES)]
        self.aged(f"sh /data/rounds.sh {first} {first + 9} {node % len(NODES) + 1}", node)
        failed = ok(self.visitor(f"! sbatch --parsable --wait --wrap 'exit {first % 100}'")).strip()
        assert self.aged(f"sacct -n -X -P -o state -j {failed}; job list --last 20 > /dev/null", node) == "FAILED\n"
        api = Api(self.aged.cluster, node, authority=self.authority)
        assert api.request("GET", "/v1/jobs?state=finished&last=20")[1][-1]["id"] == int(failed)
        api.connection.close()

    def administer(self, number):
        self.aged(f"fs snapshot create round-{number} && access add-token guest{number} --role account && "
                  f"access remove guest{number} && fs snapshot remove round-{number}")

    def work(self, done, rounds):
        for first in range(done + 1, rounds, 10):
            if first % 100 == 1:
                self.administer(first)
            self.ten_rounds(first)


def handles(sockets):
    found = {}
    for node, socket in sockets.items():
        said = ok(run("gdb", "-batch", "-nx", BUILD / "kernel.elf", "-ex", f"target remote {socket}", "-x", HERE / "handles.py",
                      "-ex", "detach"))
        held = json.loads(next(line for line in said.splitlines() if line.startswith("{")))
        assert held["access endpoint"] > 0, held
        found |= {f"{name} on node {node}": count for name, count in held.items()}
    return found


def memory(aged):
    found = {}
    for node in NODES:
        for service in aged.json("service", node):
            assert service["restarts"] == 0, service
            found[f"{service['name']} on node {node}"] = service["memory_bytes"]
    return found


def fill_tables(aged):
    """After a year, each new job displaces a finished one."""
    first = int(aged("sbatch --parsable -H --wrap true"))
    aged(f"for n in $(seq {FINISHED_IN_TABLES}); do run --job --hold true > /dev/null || exit; done; "
         f"job stop $(seq {first} {first + FINISHED_IN_TABLES}) > /dev/null")


def grown(series, allowed):
    return {name: (early, late) for name, late in series[-1].items()
            if late > (early := series[0].get(name, 0)) + allowed(name)}


def more_handles(name):
    return (POOLED_HANDLES | LENT_HANDLES).get(name.partition(" on ")[0], MORE_HANDLES)


def more_bytes(name):
    return MORE_BYTES + BOUNDED_BYTES.get(name.split()[0], 0)


def test_no_server_grows(aged, sockets, tmp_path):
    if ROUNDS >= FINISHED_IN_TABLES:  # a short trial spares the time
        fill_tables(aged)
    users, step = Users(aged, tmp_path), max(ROUNDS // 100, len(NODES)) * 10  # a step works on every node
    sizes, counts = [], []
    for done in range(0, ROUNDS, step):
        users.work(done, done + step)
        sizes.append(memory(aged))
        if done == 0 or done + step >= ROUNDS:
            counts.append(handles(sockets))
        course = {title: {name: [at.get(name) for at in series] for name in series[0]}
                  for title, series in (("memory", sizes), ("handles", counts))}
        (LOGS / "growth.json").write_text(json.dumps(course))
    assert len(counts) == 2 and not grown(counts, more_handles), LOGS / "growth.json"
    assert not grown(sizes, more_bytes), LOGS / "growth.json"
