"""Jobs and foreground programs on three default nodes. The tests share one cluster."""
import collections
import json
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile

import pytest

from shoalcluster import paths
from shoalcluster.client import Cluster

TOP = pathlib.Path(__file__).resolve().parents[2]
HANG_S = 300.0  # limits only detect hangs
NODES = (1, 2, 3)


class Shell:
    def __init__(self, cluster):
        self.cluster = cluster

    def __call__(self, command, node=1, status=0):
        result = self.cluster.exec(node, command, limit=HANG_S)
        assert result.status == status, (command, result)
        return result.text

    def json(self, command, node=1):
        return json.loads(self(f"{command} --json", node))

    def until(self, condition, what):
        return self.cluster.wait_until(condition, what, HANG_S)

    def write(self, path, text, node=1):
        self(f"echo {shlex.quote(text)} > {path}", node)

    def running(self, job, count, node=1):
        """Waits until exactly `count` tasks run, and returns their nodes."""
        def nodes():
            tasks = self.json(f"job show {job}", node)["tasks"]
            return [t["state"] for t in tasks] == ["running"] * count and sorted(t["node"] for t in tasks)
        return self.until(nodes, f"{count} tasks of {job} run")

    def all_ready(self):
        self.cluster.wait_quorum(NODES, HANG_S)
        self.until(lambda: [n["state"] for n in self.json("job nodes")] == ["ready"] * 3, "all nodes take tasks")


@pytest.fixture(scope="module")
def sh():
    logs = pathlib.Path(paths.build_folder(), "test", "system", "test_jobs")
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, logs=str(logs), nodes=3, boot="pvh", accel="tcg")
        try:
            for node in NODES:
                cluster.wait_shell(node, HANG_S)
            cluster.wait_quorum(NODES, HANG_S)
            shell = Shell(cluster)
            assert shell.json("job list") == []
            shell.all_ready()
            yield shell
        finally:
            cluster.down()


def test_foreground_output_is_whole_lines(sh):
    assert collections.Counter(sh("run -n 6 seq 3000").split()) == {str(n): 6 for n in range(1, 3001)}
    assert sorted(sh("on --label all uname -n").splitlines()) == [f"node{n}: node{n}" for n in NODES]
    assert sorted(sh("on node2,3 echo -n x").split()) == ["x", "x"]
    assert sorted(sh("run -n 2 --label --node node3 sh -c 'echo $SHOAL_COUNT $SHOAL_NODE'").splitlines()) == ["0: 2 3", "1: 2 3"]
    sh("run -n 3 false", status=1)


def test_foreground_bursts_spread_and_all_start(sh):
    assert len(set(re.findall(r"node\d", sh("run uname -n & " * 6 + "wait", node=2)))) == 3
    assert sh("run -n 50 barrier everyone 50") == ""


def test_bad_input_submits_nothing(sh):
    before = len(sh.json("job list"))
    sh.write("/tmp/bad.job", "command = true\nmem = lots")
    for command, status, message in [
        ("job submit /tmp/bad.job", 2, "/tmp/bad.job: line 2: invalid mem 'lots'"),
        ("run --job --restart sometimes true", 2, "never, on-failure or always"),
        ("run --job --file /tmp/missing true", 2, "/tmp/missing: No such file"),
        ("run --job --after nothing true", 3, "nothing: no such job"),
        ("run --job nothing", 127, "nothing: no such program"),
        ("run --job --mem 1G true", 1, "needs 1024M"),
        ("run --job --require gpu true", 1, "no node meets"),
        ("run --name a true", 2, "--name needs `run --job`"),
        ("allow read -- run --job true", 1, "permission denied"),
        ("job plan -n 5 --mem 60M true", 0, "3 of 5 tasks fit"),
    ]:
        assert message in sh(command, status=status)
    assert len(sh.json("job list")) == before


def test_work_that_does_not_fit_queues(sh):
    sh("run --job --name gate -n 3 --mem 60M barrier gate 4")
    sh("run --job --name large --mem 60M true; run --job --name array -n 100 --after gate true")
    assert sh.json("job why large", 2)["reason"] == "not enough free memory (3 nodes)"
    assert "waiting for job" in sh("job why array", 3)
    assert "100 succeeded" in sh("barrier gate 4; job wait gate large array", 2)


def test_failures_retries_and_timeouts(sh):
    assert "exit status 3" in sh("run --job --wait --name bad --restart on-failure --retries 1 sh -c 'exit 3'", status=1)
    assert [(t["attempt"], t["status"]) for t in sh.json("job show bad")["tasks"]] == [(2, 3)]
    assert "did not succeed" in sh("run --job --wait --after bad true", status=1)
    assert "timed out" in sh("run --job --wait --timeout 100ms sleep 1000", status=1)


def test_services_scale_drain_and_yield(sh):
    sh("run --job --name web --restart always --cpu 0.5 sleep 1000; job scale web 3")
    assert sh.running("web", 3) == [1, 2, 3]
    assert "permission denied" in sh("allow read -- job stop web", status=1)
    sh("nodes drain 3; job wait --node node3")
    assert 3 not in sh.running("web", 3) and "node3" not in sh("run -n 3 uname -n")
    sh("job label node2 disk=ssd; run --job --wait --name urgent --priority 5 --cpu 1 --require disk=ssd true")
    assert sh.json("job show urgent")["tasks"][0]["node"] == 2
    sh("nodes undrain 3; job scale web 1")
    sh.running("web", 1)
    assert sh.json("job stop web", 3)["state"] == "stopped"
    sh.all_ready()


def test_a_memory_limit_covers_descendants(sh):
    hog = """sh -c "lua -e 'local s = string.rep(1, 12e6)' || exit 9" """
    assert re.search("exit status 9|out of memory", sh(f"run --job --wait --mem 8M {hog}", status=1))
    sh(f"run --job --wait --mem 60M {hog}")


def test_scripts_and_inputs_travel(sh):
    sh.write("/tmp/w.lua", "print(os.getenv('SHOAL_RANK'), os.getenv('SHOAL_COUNT'), os.getenv('SHOAL_ATTEMPT'))")
    sh("run -n 3 --job --wait lua /tmp/w.lua")
    assert sh("job logs lua", 2) == "0\t3\t1\n1\t3\t1\n2\t3\t1\n"
    sh.write("/tmp/show", "#!/usr/bin/env lua\nprint(io.open('input'):read())")
    sh.write("/tmp/input", "hello")
    sh.write("/tmp/show.job", "count = 2\r\nfile = input\r\ncommand = ./show\r")
    sh("job submit /tmp/show.job && rm /tmp/show /tmp/input && job wait show")
    assert sh("job logs --label show", 3) == "0: hello\n1: hello\n"


def test_logs_follow_and_are_bounded(sh):
    sh("run --job --name talk --node 2 'echo first; barrier talk 2; echo second'")
    sh.until(lambda: sh("job logs talk") == "first\n", "a running task's output is visible")
    assert sh("job logs -f talk | { read line; echo $line; barrier talk 2; cat; }") == "first\nsecond\n"
    sh("""run --job --wait --name loud lua -e 'for i = 1, 1500 do print(("x"):rep(999)) end print("last")'""")
    assert "bytes were dropped" in sh("job logs loud > /tmp/loud")
    size, last = sh("wc -c < /tmp/loud; tail -n 1 /tmp/loud; rm /tmp/loud").split()
    assert 1 << 19 < int(size) <= 1 << 20 and last == "last"


def test_an_isolated_node_stops_everything_under_its_lease(sh):
    """The isolated node is the scheduler. Descendants of a task, a lock holder and a key's owner append to its files."""
    lost = int(re.search(r"\((\d)\.", sh("elect .shoal/jobs/scheduler"))[1])
    other = lost % 3 + 1
    sh.write("/tmp/writer", "sh -c \"while true; do echo x >> /tmp/$1.out; sleep 0.3; done\" & wait", lost)
    sh("run --job --name moves -n 3 --restart on-failure sh /tmp/writer task; run --job --name once -n 3 sleep 1000", lost)
    assert sh.running("moves", 3) == sh.running("once", 3) == [1, 2, 3]
    sh.cluster.type(lost, "lock B -- sh /tmp/writer lock 2> /tmp/l.err & "
                          "put --ephemeral e x -- sh /tmp/writer key 2> /tmp/k.err &\n")
    sizes = "wc -c /tmp/task.out /tmp/lock.out /tmp/key.out"
    sh.until(lambda: sh.cluster.exec(lost, sizes).status == 0, "all three write")
    try:
        for node in set(NODES) - {lost}:
            sh.cluster.cut(lost, node)
        sh.until(lambda: sh.cluster.exec(other, "lock B -- true").status == 0, "another node gets the lock")
        frozen = sh(sizes, lost)
        assert lost not in sh.running("moves", 3, other)
        assert "2 killed, 0 had ended, 1 lost" in sh("kill --job once", other)
        assert [t["status"] for t in sh.json("job show once", other)["tasks"] if t["state"] == "lost"] == [None]
        assert sh("run -n 2 uname -n", lost) == f"node{lost}\n" * 2
        sh("job stop moves", other)
    finally:
        sh.cluster.heal()
    sh.until(lambda: sh("cat /tmp/l.err /tmp/k.err", lost).count("lease") >= 2, "both commands name the cause")
    sh.all_ready()
    assert sh(sizes, lost) == frozen and "sleep" not in sh("ps")


def test_a_word_count_survives_the_loss_of_its_submitter(sh, tmp_path):
    """The README's example."""
    subprocess.run(["make", "-s", "sdk"], cwd=TOP, check=True, stdout=subprocess.DEVNULL)
    program, book = tmp_path / "wordcount", tmp_path / "book.txt"
    compiler = f"{paths.build_folder()}/sdk/bin/shoal-cc"
    subprocess.run([compiler, "-O2", TOP / "user/sdk/examples/wordcount.c", "-o", program], check=True)
    patterns = ("docs/**/*.md", "lib/**/*.c", "kernel/**/*.c", "user/**/*.c")
    book.write_bytes(b"".join(path.read_bytes() for pattern in patterns for path in sorted(TOP.glob(pattern))))
    assert book.stat().st_size > 2e6
    for file in (program, book):
        sh.cluster.copy_in(1, str(file), f"/tmp/{file.name}")
    sh("run --job --name words -n 200 --cpu 1 --restart on-failure --file /tmp/book.txt /tmp/wordcount /tmp/book.txt")
    done = sh.cluster.wait_until(lambda: (n := sh.json("job show words", 2)["succeeded"]) >= 10 and n,
                                 "tasks finish", HANG_S, 0.05)
    sh.cluster.kill(1)
    try:
        assert done < 200
        assert "200 succeeded" in sh("job wait words", 2)
        assert int(sh("job logs words | awk '{ sum += $1 } END { print sum }'", 2)) == len(book.read_bytes().split())
    finally:
        sh.cluster.restart(1)


@pytest.mark.long
def test_jobs_survive_a_power_cut_of_all_nodes(sh):
    sh.all_ready()
    sh("run --job --name kept -n 3 --restart always sleep 1000")
    sh.running("kept", 3)
    for action in (sh.cluster.kill, sh.cluster.restart):
        for node in NODES:
            action(node)
    sh.all_ready()
    sh.running("kept", 3)
    assert all(task["attempt"] > 1 for task in sh.json("job show kept")["tasks"])
    sh("job stop kept")


@pytest.mark.long
def test_500_remote_programs_lose_no_output(sh):
    sh.all_ready()
    assert sorted(map(int, sh("run -n 500 --require node!=1 sh -c 'echo $SHOAL_RANK'").split())) == list(range(500))
