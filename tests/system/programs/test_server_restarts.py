"""What programs notice when the process server or the file server restarts, or a server spins."""
import os
import pathlib
import subprocess

import mkimage
import pytest

from access_clients import HANG_S, Visitor, ok, run, shell
from clusters import booted
from shoalcluster import paths

FORKS = "touch /data/began$$; until [ -e /data/enough ]; do sh -c \"exit 3\"; [ $? = 3 ] || exit 9; done"


@pytest.fixture(scope="module")
def cluster():
    with booted("test_server_restarts", 2) as started:
        yield started


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("alice"))
    ok(cluster.ssh(1, "access add-key alice --role account", visitor.public))
    return visitor


def test_no_task_fails_for_a_restart_of_the_process_server(cluster, alice):
    ok(alice(f"run --job --name forks --node 2 --cpu 0.3 sh -c '{FORKS}'"))
    script = f"#!/bin/sh\n#SHOAL --cpu 0.3\nsrun sh -c '{FORKS}'\n"
    ok(run(*alice.ssh, "cat >steps.sh; sbatch -J steps -N2 steps.sh", stdin=script.encode()))
    ok(alice("run --job --name many --node 2 --cpu 0.2 -n 60 true"))
    cluster.wait_until(lambda: len(shell(cluster, "find /data -maxdepth 1 -name 'began*'").split()) == 3, "all fork", HANG_S)
    for _ in range(4):
        shell(cluster, "service stop process; sleep 1", 2)
    shell(cluster, "touch /data/enough")
    ok(alice("job wait forks && job wait many && job wait steps || { cat slurm-*.out >&2; false; }"))
    assert ok(alice("job attempts forks")).count("\n") == 2


def test_an_uncollected_status_outlives_the_process_server(cluster, alice):
    script = "sh -c 'kill -STOP $PPID; exit 7' & wait $!; echo $? >status"
    ok(run(*alice.ssh, "cat >stopped.sh; sh stopped.sh >/dev/null 2>&1 & echo $! >pid", stdin=script.encode()))
    cluster.wait_until(lambda: "stopped" in shell(cluster, "ps"), "the parent stops", HANG_S)
    shell(cluster, "sleep 1; service stop process; sleep 1; kill -CONT $(cat /data/home/alice/pid)")
    cluster.wait_until(lambda: alice("cat status").stdout, "the parent has waited", HANG_S)
    assert ok(alice("cat status")) == "7\n"


def test_an_upload_outlasts_the_process_server(cluster, alice):
    command = [*map(str, alice.ssh), "exec >upload 2>&1; cat; exit 6"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as ssh:
        ssh.stdin.write(b"first\n")
        cluster.wait_until(lambda: alice("cat upload").stdout, "the upload begins", HANG_S)
        shell(cluster, "service stop process; sleep 4")
        ssh.communicate(b"second\n", HANG_S)
    assert (ssh.returncode, ok(alice("cat upload"))) == (6, "first\nsecond\n")


def test_a_far_program_still_ends_with_its_starter(cluster):
    ok(cluster.ssh(1, "on 2 sleep 999 </dev/null >/dev/null 2>&1 & echo $! >/tmp/starter"))
    cluster.wait_until(lambda: "sleep" in shell(cluster, "ps", 2), "it runs", HANG_S)
    shell(cluster, "service stop process; sleep 1", 2)
    shell(cluster, "on 2 sleep 1; kill -9 $(cat /tmp/starter)")
    cluster.wait_until(lambda: "sleep" not in shell(cluster, "ps", 2), "it ends", HANG_S)


def test_a_busy_server_is_not_reported(cluster):
    assert "takes all CPU time" not in shell(cluster, "timeout 10 dd if=/dev/urandom of=/dev/null bs=1M; log")


@pytest.mark.parametrize("before", ["true", "service stop process; sleep 1"])
def test_a_script_ends_with_its_flock(cluster, before):
    restart = f"{before}; service stop fs; until ls /data; do sleep 0.1; done >/dev/null 2>&1; sleep 999"
    assert shell(cluster, f"sh -c 'exec 9>/data/lock; flock 9; {restart}' 2>/dev/null; echo $?", 2).endswith("137\n")
    assert "since the file server has ended with its flock" in shell(cluster, "log", 2)
    cluster.wait_until(lambda: cluster.exec(2, "ls /data").status == 0, "the server is back", HANG_S)


@pytest.mark.parametrize("release", ["flock -u 9", "exec 9>&-"])
def test_a_script_that_has_released_its_flock_runs_on(cluster, release):
    restart = "service stop fs; until ls /data; do sleep 0.1; done >/dev/null 2>&1"
    assert shell(cluster, f"sh -c 'exec 9</data; flock 9; {release}; {restart}; echo on'", 2) == "on\n"


@pytest.mark.parametrize("kind, contents, status", [("exclusive", "pid", 137), ("shared", "", 137), ("shared", "input", 0)])
def test_the_taker_ends_with_its_flock_unless_it_has_locked_its_input(cluster, kind, contents, status):
    restart = "(service stop fs; sleep 1; until ls /data; do sleep 0.1; done) >/dev/null 2>&1"
    said = shell(cluster, f"printf '{contents}' >/data/taken; flock_taker {kind} /data/taken '{restart}'; echo $?", 2)
    assert said.split()[-1] == str(status)
    cluster.wait_until(lambda: cluster.exec(2, "ls /data").status == 0, "the server is back", HANG_S)


def test_a_script_ends_with_its_flock_in_tmp(logs):
    with booted(logs, 2) as cluster:
        script = "exec 9>/tmp/lock; flock 9; touch /data/held; exec sleep 999"
        cluster.type(2, f"sh -c '{script}' </dev/null >/dev/null 2>&1 &\n")
        cluster.wait_until(lambda: cluster.exec(1, "ls /data/held").status == 0, "the lock is held", HANG_S)
        cluster.type(2, "service stop names\n")
        cluster.wait_until(lambda: "has ended with its flock" in cluster.exec(1, "log --node 2").text, "it is killed", HANG_S)


def test_a_flock_that_cannot_be_guarded_is_refused(logs):
    with booted(logs, 1, mem=128) as cluster:
        said = shell(cluster, "flock_hoard /tmp/hoard 'flock /data/late echo unguarded 2>&1; true'")
        assert said.startswith("flock: can't lock the file: No locks available")


def test_a_server_that_spins_leaves_time_for_programs(tmp_path, logs):
    built = pathlib.Path(paths.build_folder())
    manifest = b"level 5\nprogram bin/wrong_values\nargs spin\nmemory 4M\npriority 22\nrestart never\n"
    parts = [mkimage.Part(part.name, mkimage.KIND_FILE, 0o444, manifest) if part.name == "svc/example" else part
             for part in mkimage.parse((built / "testing/shoal.img").read_bytes())]
    (tmp_path / "shoal.img").write_bytes(mkimage.build(parts))
    os.symlink(built / "kernel.elf", tmp_path / "kernel.elf")
    with booted(logs, 1, build=str(tmp_path)) as cluster:
        cluster.wait_until(lambda: "example takes all CPU time" in shell(cluster, "events"), "the report", HANG_S)
        shell(cluster, "service stop example")
