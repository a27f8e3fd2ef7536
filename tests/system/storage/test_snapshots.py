"""Snapshots of /data, as admins and users meet them. The simulator has the faults."""
import json

import pytest

from access_clients import shell
from clusters import booted
from limits import HANG_S
from node_numbers import NUMBER

USER = f"allow status read nodes -- on {NUMBER[2]}"


@pytest.fixture(scope="module")
def cluster():
    with booted("test_snapshots", 3, mem=256) as started:
        yield started


def refusal(cluster, command):
    result = cluster.exec(1, command, limit=HANG_S)
    assert result.status != 0, (command, result)
    return result.text


def listed(cluster):
    return {row["name"]: row for row in json.loads(shell(cluster, "fs snapshot list --json"))}


@pytest.mark.gate
def test_a_user_gets_a_removed_folder_back(cluster):
    old = "/data/.snapshots/monday"
    shell(cluster, f"(umask 077; echo secret > /data/admins); {USER} sh -c 'mkdir -p /data/u/d; seq 100000 > /data/u/d/f'")
    assert "`admin`" in refusal(cluster, f"{USER} fs snapshot create mine")
    assert "Permission denied" in refusal(cluster, f"{USER} mkdir /data/.snapshots")
    assert shell(cluster, "fs snapshot create monday") == old + "\n"
    shell(cluster, f"{USER} rm -r /data/u/d")
    cluster.wait_until(lambda: listed(cluster)["monday"]["held_bytes"] > 588895, "the snapshot holds the file", HANG_S)
    shell(cluster, f"{USER} cp -a {old}/u/d /data/u/ && seq 100000 | cmp - /data/u/d/f")
    assert "Permission denied" in refusal(cluster, f"{USER} cat {old}/admins")
    assert "Read-only" in refusal(cluster, f"rm -f {old}/admins")
    assert "`admin`" in refusal(cluster, f"{USER} fs snapshot remove monday")
    assert "snapshots" not in shell(cluster, "find /data; tar -C /data -c . | tar -t")
    assert shell(cluster, f"(cd {old}/u/d; pwd -P; cd -P ../../..; ls)") == f"{old}/u/d\nmonday\n"
    shell(cluster, "fs snapshot remove monday")
    assert "No such file" in refusal(cluster, f"on {NUMBER[3]} ls {old}")


def test_programs_and_databases_work_in_a_snapshot(cluster):
    old = "/data/.snapshots/s"
    shell(cluster, "cp /bin/lua /data/lua; sqlite3 /data/db 'create table t(n); insert into t values (1)'; fs snapshot create s")
    shell(cluster, "rm /data/lua; sqlite3 /data/db 'update t set n = 2'")
    assert shell(cluster, f"on {NUMBER[3]} sqlite3 {old}/db 'select n from t'; {old}/lua -e 'print(7)'") == "1\n7\n"
    assert "differ" in refusal(cluster, f"cmp {old}/db /data/db")
    assert " 0 damaged" in shell(cluster, f"fs check {old}")
    assert "exists already" in refusal(cluster, "fs snapshot create s")
    assert "not a name" in refusal(cluster, "fs snapshot create 'a b'")
    assert "no snapshot 'other'" in refusal(cluster, "fs snapshot remove other s")
    assert not listed(cluster)


def test_a_task_resumes_with_a_file_of_a_snapshot_open(cluster):
    script = "cd /data/.snapshots/m; exec 3<lines; : >/data/open; until [ -e /data/go ]; do sleep 0.2; done; cat - lines <&3"
    shell(cluster, "echo old > /data/lines; fs snapshot create m; echo new > /data/lines")
    shell(cluster, f"run --job --name reader --movable sh -c '{script}'; until [ -e /data/open ]; do sleep 0.2; done")
    shell(cluster, "job suspend reader && job resume reader && touch /data/go && job wait reader")
    assert shell(cluster, "job logs reader").split() == ["old", "old"]


def test_many_snapshots_and_their_schedule_outlast_a_power_cut(cluster):
    cluster.kill(3)
    cluster.wait_quorum((1, 2), HANG_S)
    shell(cluster, "for i in $(seq 50); do echo $i > /data/count; fs snapshot create n$i; done; fs snapshot schedule --daily 2")
    cluster.kill(1)
    cluster.kill(2)
    for node in (1, 3):
        cluster.power_on(node)
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum((1, 3), HANG_S)
    assert shell(cluster, "cat /data/.snapshots/n*/count | sort -n").split() == [str(i) for i in range(1, 51)]
    cluster.wait_until(lambda: any(row["kind"] == "daily" for row in listed(cluster).values()), "a daily snapshot", HANG_S)
