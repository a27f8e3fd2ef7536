"""Jobs and foreground programs on three default nodes. The tests share one cluster."""
import collections
import pathlib
import re
import subprocess

import pytest

from shoalcluster import paths
from job_cluster import NODES, booted
from limits import HANG_S
from node_numbers import NUMBER

TOP = pathlib.Path(__file__).resolve().parents[3]


@pytest.fixture(scope="module")
def sh():
    with booted("test_jobs") as shell:
        yield shell


@pytest.mark.gate
def test_foreground_output_is_whole_lines(sh):
    assert collections.Counter(sh("run -n 6 seq 3000").split()) == {str(n): 6 for n in range(1, 3001)}
    second, third = NUMBER[2], NUMBER[3]
    assert sorted(sh("on --label all uname -n").splitlines()) == sorted(f"node{NUMBER[n]}: node{NUMBER[n]}" for n in NODES)
    assert sorted(sh(f"on node{second},{third} echo -n x").split()) == ["x", "x"]
    labelled = sh(f"run -n 2 --label --node node{third} sh -c 'echo $SHOAL_COUNT $SHOAL_NODE'")
    assert sorted(labelled.splitlines()) == [f"0: 2 {third}", f"1: 2 {third}"]
    sh("run -n 3 false", status=1)
    assert sh(f"on {second} 'uname -n | cat'; run --node {third} 'uname -n'") == f"node{second}\nnode{third}\n"
    assert "10.0.0.2" in sh(f"on {second} ifconfig") and "10.0.0.1" in sh(f"on --net caller {second} ifconfig")
    full = sh("cat /dev/zero > /tmp/full; run -n 2 seq 9999 > /tmp/y; echo $?; rm /tmp/full /tmp/y")
    assert full.endswith("run: cannot write the output: No space left on device\n1\n")


def test_a_task_reads_from_dev_null(sh):
    sh("run --job --name no-input sh -c 'test -c /dev/stdin && test /dev/stdin -ef /dev/null && cat && echo empty'")
    sh("job wait no-input")
    assert sh("job logs no-input") == "empty\n"


def test_foreground_bursts_spread_and_all_start(sh):
    assert len(set(re.findall(r"node\d", sh("run uname -n & " * 6 + "wait", node=2)))) == 3
    assert sh("run -n 50 barrier everyone 50") == ""


@pytest.mark.gate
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


def test_a_slurm_script_runs_steps_on_two_nodes(sh):
    """test_slurm.py has the rest."""
    sh.write("/data/two.sh", "#!/bin/sh\n#SBATCH -N2 -o /data/%x.out\nsrun sh -c 'echo $WORD $SLURM_PROCID' | sort; exit 3")
    job = sh("WORD=inherited sbatch --parsable --wait /data/two.sh", status=3).strip()
    assert sh(f"cat /data/two.sh.out; sacct -nXP -j {job} -o State,ExitCode") == "inherited 0\ninherited 1\nFAILED|3:0\n"


def test_job_options_in_every_spelling(sh):
    sh("run --job --name=spelled -n2 --MEM 8M --priority -5 --timeout 01:00:00 --mpi=no --wait -- echo --json -n")
    assert [job["name"] for job in sh.json("job list --name=spelled --last=1 --since=1h")] == ["spelled"]
    assert sh("job logs spelled --rank=1 -f") == "--json -n\n"
    assert sh("on --env=A=1 2 --env B=2 sh -c 'echo $A$B'") == "12\n"
    for command, message in [
        ("job list --rank=1", "unknown option --rank; expected: job list"),
        ("job list --name", "--name needs a value"),
        ("job logs --rank=x spelled", "--rank: 'x' is not a number"),
        ("run --job=yes true", "--job takes no value"),
        ("run --no-wait true", "unknown option 'no-wait'"),
        ("reboot --all", "unknown option --all"),
        ("poweroff 2 3", "unexpected argument '3'"),
        ("job", "|move|suspend|"),
    ]:
        assert message in sh(command, status=2)


def test_every_command_takes_the_same_spellings(sh):
    sh("events --node=1 -n5 && lock --wait=300 a -- true && sem --wait=300 s 1 -- true && barrier b 1 --wait=300")
    sh("elect --publish --wait=300 e v -- true && allow --under=a/ read -- true && log --node=2 && ping -c1 -s8 -W60 2")
    sh("backup /tmp/b --local && restore --fence-above=1 --check /tmp/b && ps -ef && df -Ph && fs --json && disk --json list")
    sh("access add-token spelled --role=admin")
    assert sh("access list | grep -c 'spelled *admin'; access remove spelled") == "1\n"
    assert sh("uname -ns") == sh("uname").strip() + " node1\n"
    for command in ("nodes", "nodes drain 2", "raft", "raft wipe", "key", "status", "ps", "kill", "top", "allow", "lock", "sem",
                    "barrier a", "elect", "watch", "put", "get a", "del a", "keys a", "log a", "upgrade", "backup", "restore",
                    "events", "clock", "service", "uname", "placements", "help", "fs", "fs scrub", "df", "hw", "disk", "image",
                    "image run", "access list", "nc", "ping", "trace"):
        assert "unknown option --bogus" in sh(f"{command} --bogus", status=2), command


def test_operands_may_begin_with_a_dash(sh):
    assert sh("put -k -5; get -k; put -k --json; get --raw -k") == "-5\n--json"
    assert sh("put -- --raw 1; txn then put -- 2 and put --x 3 > /dev/null; get --raw; get --; get --x") == "1\n2\n3\n"
    assert sh.json("get --raw")["key"] == "--raw"
    assert [row.split()[-1] for row in sh("keys --").splitlines()[1:]] == ["--", "--raw", "--x"]
    assert sh("del --x; del --prefix -") == "3\n"
    sh("barrier --wait 300 -b 1 && lock -- -l -- true && echo > /data/-f && cd /data && fs where -f && rm ./-f")
    for signal in ("-9", "-sigkill", "-sys", "-s KILL", "-sKILL"):
        assert "no such process" in sh(f"/bin/kill {signal} 1.99999", status=1)


def test_nc_sends_a_pipe_after_the_peer_has_half_closed(sh):
    """The sender's input begins only when its output has ended."""
    sh("mkfifo /tmp/ended")
    send = "(cat /tmp/ended; seq 50000) | nc 127.0.0.1 7050 > /tmp/ended"
    assert sh(f"nc -l 7050 < /dev/null | wc -l & until {send}; do :; done 2> /dev/null; wait; rm /tmp/ended") == "50000\n"


def test_nc_that_only_receives_ends_beside_an_idle_pipe(sh):
    send = "until echo text | nc 127.0.0.1 7051; do :; done 2> /dev/null"
    assert sh(f"mkfifo /tmp/idle; exec 7<> /tmp/idle; nc -l 7051 <&7 & {send}; wait $!; exec 7>&-; rm /tmp/idle") == "text\n"


@pytest.mark.gate
def test_work_that_does_not_fit_queues(sh):
    sh("run --job --name gate -n 3 --mem 60M barrier gate 4")
    sh("run --job --name large --mem 60M true; run --job --name array -n 100 --after gate true")
    assert sh.json("job why large", 2)["reason"] == "not enough free memory (3 nodes)"
    assert "waiting for job" in sh("job why array", 3)
    assert "100 succeeded" in sh("barrier gate 4; job wait gate large array", 2)


@pytest.mark.gate
def test_failures_retries_and_timeouts(sh):
    assert "exit status 3" in sh("run --job --wait --name bad --restart on-failure --retries 1 exit 3", status=1)
    assert [(t["attempt"], t["status"]) for t in sh.json("job show bad")["tasks"]] == [(2, 3)]
    assert "did not succeed" in sh("run --job --wait --after bad true", status=1)
    assert "timed out" in sh("run --job --wait --timeout 100ms sleep 1000", status=1)


def test_a_drain_in_a_script_outlasts_a_long_task(sh):
    """The task runs for longer than the 20 s after which release 0.8 returns."""
    sh("run --job --name long --node 3 'sleep 25; touch /data/long.ended'")
    sh.running("long", 1)
    sh("nodes drain --keep-data 3 && rm /data/long.ended && nodes undrain 3")
    sh.all_ready()


def test_services_scale_drain_and_yield(sh):
    sh("run --job --name web --restart always --cpu 0.5 sleep 1000; job scale web 3")
    assert sh.running("web", 3) == [1, 2, 3]
    assert "permission denied" in sh("allow read -- job stop web", status=1)
    sh("run --job --name batch --node 3 barrier batch 2")
    sh.running("batch", 1)
    sh("nodes drain --no-wait 3")
    assert sh("nodes drain 3 2>&1 | { grep -m 1 -c waiting; barrier batch 2; cat; }").startswith("1\n")
    assert sh.json("job nodes")[2]["state"] == "drained" and sh.json("job show batch")["state"] == "succeeded"
    sh("nodes drain --wait 3; job wait --node node3")
    assert 3 not in sh.running("web", 3) and "node3" not in sh("run -n 3 uname -n")
    sh("job label node2 disk=ssd; run --job --wait --name urgent --priority 5 --cpu 1 --require disk=ssd true")
    assert sh.json("job show urgent")["tasks"][0]["node"] == 2
    sh("nodes undrain 3; job scale web 1")
    sh.running("web", 1)
    assert sh.json("job stop web", 3)["state"] == "stopped"
    sh.all_ready()


@pytest.mark.gate
def test_a_memory_limit_covers_descendants(sh):
    hog = """sh -c "lua -e 'local s = string.rep(1, 12e6)' || exit 9" """
    assert re.search("exit status 9|out of memory", sh(f"run --job --wait --mem 8M {hog}", status=1))
    sh(f"run --job --wait --mem 60M {hog}")


@pytest.mark.gate
def test_scripts_and_inputs_travel(sh):
    sh.write("/tmp/w.lua", "print(os.getenv('SHOAL_RANK'), os.getenv('SHOAL_COUNT'), os.getenv('SHOAL_ATTEMPT'))")
    sh("run -n 3 --job --wait lua /tmp/w.lua")
    assert sh("job logs lua", 2) == "0\t3\t1\n1\t3\t1\n2\t3\t1\n"
    sh.write("/tmp/show", "#!/usr/bin/env lua\nprint(io.open('input'):read())")
    sh.write("/tmp/input", "hello")
    sh.write("/tmp/show.job", "count = 2\r\nfile = input\r\ncommand = ./show\r")
    sh("job submit /tmp/show.job && rm /tmp/show /tmp/input && job wait show")
    assert sh("job logs --label show", 3) == "0: hello\n1: hello\n"
    sh("cp /tmp/w.lua /tmp/in; run -n 3 --job --wait --name line --file /tmp/in 'lua /tmp/w.lua 2>&1 | cut -f2; wc -l < /tmp/in'")
    assert sh("job logs line") == "3\n1\n" * 3
    assert "/tmp/w.lua exists only on this node" in sh("job plan -n 2 wc /tmp/w.lua")
    utf16 = "".join(f"\\{byte:03o}" for byte in "count = 2\r\ncommand = true\r\n".encode("utf-16"))
    assert "2 of 2 tasks fit" in sh(f"printf '{utf16}' | job plan -")


@pytest.mark.gate
def test_the_sdk_submits_and_reads_a_job(sh):
    output = "".join(f"hello from {rank}\n" for rank in range(4))
    assert sh("/example/jobs") == output + "rank 2 failed with status 1\n3 of 4 succeeded\n"
    assert "permission denied" in sh("allow read -- /example/jobs", status=1)


@pytest.mark.gate
def test_logs_follow(sh):
    sh(f"run --job --name talk --node {NUMBER[2]} 'echo first; barrier talk 2; echo second'")
    sh.until(lambda: sh("job logs talk") == "first\n", "a running task's output is visible")
    assert sh("job logs -f talk | { read line; echo $line; barrier talk 2; cat; }") == "first\nsecond\n"


def test_an_isolated_node_stops_everything_under_its_lease(sh):
    """The isolated node is the scheduler. Descendants of a task, a lock holder and a key's owner append to its files."""
    lost = int(re.search(r"\((\d)\.", sh("elect .shoal/jobs/scheduler"))[1])
    other = lost % 3 + 1
    sh("put .shoal/jobs/stray x && put .shoal/jobs/j/1 $(seq -s , 2000)")  # the next scheduler skips them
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


def test_500_remote_programs_lose_no_output(sh):
    sh.all_ready()
    assert sorted(map(int, sh("run -n 500 --require node!=1 sh -c 'echo $SHOAL_RANK'").split())) == list(range(500))


def test_old_jobs_stay_in_the_history_and_their_inputs_are_collected(logs):
    """Not on the shared cluster, whose failed jobs keep their inputs."""
    with booted(logs) as sh:
        sh.write("/tmp/old.sh", "echo old")
        sh("run --job --wait --name old sh /tmp/old.sh; run --job --name hold barrier hold 2")
        sh("run --job --name new --after hold sh /tmp/old.sh")
        sh("echo 'echo other' > /tmp/other.sh; run --job --wait sh /tmp/other.sh")
        sh("for i in $(seq 1010); do run --job true; done > /dev/null")
        sh.until(lambda: " old " not in sh("placements") and len(sh.json("job list --state active")) == 2,
                 "the jobs have finished")
        assert len(sh.json("job list --name true")) >= 1010 and sh("job logs old") == "old\n"
        needed = sh("sha256sum < /tmp/old.sh").split()[0]
        sh.until(lambda: sh("find /data/.jobs/blobs -type f") == f"/data/.jobs/blobs/{needed}\n",
                 "only the pending job's input remains")
        assert sh("barrier hold 2; job wait new > /dev/null; job logs new") == "old\n"


def test_a_diskless_cluster_keeps_a_job_when_a_node_is_lost(logs):
    with booted(logs, diskless=list(NODES)) as sh:
        sh.write("/tmp/rank.sh", "sleep 0.2; echo $SHOAL_RANK")
        sh("run --job --name ranks -n 40 --cpu 1 --restart on-failure sh /tmp/rank.sh")
        sh.until(lambda: sh.json("job show ranks", 2)["succeeded"], "a task finishes")
        sh.cluster.kill(1)
        assert "40 succeeded" in sh("job wait ranks", 2)
        assert sh("job logs ranks", 3).split() == [str(rank) for rank in range(40)]
