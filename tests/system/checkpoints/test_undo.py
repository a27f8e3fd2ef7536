"""What a task with checkpoints does to /data, through a loss, a suspension and a restored backup."""
import re
import shlex

import pytest

from access_clients import Visitor, ok, shell
from clusters import booted as booted_alone
from job_cluster import booted
from limits import HANG_S
from movable import await_output, stop_all, without

GATE = "gate() { echo at $1; until [ -e /data/$1.open ]; do sleep 1; done; }; "
# A transaction is open at the checkpoint, and committed after it.
SQLITE = """
gate() {{ echo ".shell echo at $1 >&2; until [ -e /data/$1.open ]; do sleep 1; done"; }}
{{ echo 'pragma journal_mode={mode}; create table r(v); insert into r values(1); begin; insert into r values(2);'
  gate first
  echo 'commit; insert into r values(3); update r set v = v * 10;'
  gate last
  echo 'insert into r values(4);'; }} | sqlite3 -bail db
"""
READER = "n=0; while read l; do n=$((n+1)); [ $n != 10 ] || gate {gate}; done < list; echo $n lines"


@pytest.fixture(scope="module")
def shared():
    with booted("test_undo") as started:
        yield started


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def submit(sh, name, script, flags):
    """It works in /data/NAME."""
    sh(f"mkdir -p /data/{name}; run --job --name {name} {flags} {shlex.quote(f'{GATE}cd /data/{name}; {script}')}")


def output(sh, name):
    return [line for line in sh(f"job logs {name}").splitlines() if not line.startswith(("at ", "job: "))]


def test_a_loss_takes_back_only_what_the_task_alone_did(sh):
    continuing = {
        "state": "for g in first last; do echo $g >> out; echo $g > new; mv new state; gate $g; done",
        "header": "echo 0 rows > f; gate first; grep -c ^0 f; echo row >> f; printf 1 | dd of=f conv=notrunc 2>&-; gate last",
        "inputs": "echo 1 > a; echo 2 > b; gate first; for f in a b; do cat $f >> all && rm $f; done; gate last",
        "mutex": "gate first; mkdir lock 2>&- && rmdir lock; gate last",
        "rollback": SQLITE.format(mode="delete"),
        "wal": SQLITE.format(mode="wal"),
    }
    failing = {
        "rows": "gate first; sqlite3 db 'create table r(v); insert into r values(1)'; gate last",
        "guard": "exec 9> lock; flock 9; gate first; flock -u 9; gate last",
        "opened": "gate first; echo own >> log; gate last",
        "writing": "sqlite3 db 'create table r(v)'; gate first; sqlite3 db 'insert into r values(1)'; gate last",
    }
    tasks = continuing | failing
    sh("run --job --name magnet --node 3 sleep 1000")
    sh.running("magnet", 1)
    for name, script in tasks.items():
        submit(sh, name, script, "--checkpoint 1h --placement pack")

    def await_gate(gate):
        sh(f"for j in {' '.join(tasks)}; do until job logs $j 2>&1 | grep -q 'at {gate}'; do sleep 1; done; done")

    await_gate("first")
    for name in tasks:
        sh(f"job suspend {name} && job resume {name}")
    assert all(sh.running(name, 1) == [3] for name in tasks)
    sh("touch /data/first.open")
    await_gate("last")
    sh("cd /data; mkdir mutex/lock; sqlite3 rows/db 'insert into r values(42)'; flock guard/lock true")
    writer = ("exec 3>> /data/opened/log; sqlite3 /data/writing/db 'begin immediate' 'insert into r values(42)' "
              "'.shell echo at other; until [ -e /data/other.open ]; do sleep 1; done' commit && echo theirs >&3")
    submit(sh, "other", writer, "--node 1")
    await_output(sh, "other", "at other")
    with without(sh, 3):
        sh(f"touch /data/last.open; job wait {' '.join(continuing)}")
        for name in failing:
            sh(f"job wait {name}", status=1)
        sh("touch /data/other.open; job wait other")

    assert sh("cd /data/state; cat out state; ls").split() == ["first", "last", "last", "out", "state"]
    assert sh("cat /data/header/f") == "1 rows\nrow\n" and output(sh, "header") == ["1"]
    assert sh("cd /data/inputs; cat all; ls").split() == ["1", "2", "all"] and not output(sh, "inputs")
    sh("[ -d /data/mutex/lock ]")
    for name in ("rollback", "wal"):
        assert sh(f"sqlite3 /data/{name}/db 'select v from r' 'pragma integrity_check'").split() == ["10", "20", "30", "4", "ok"]
    assert sh("sqlite3 /data/rows/db 'select v from r'") == "1\n42\n"
    assert "another program has changed /data/rows/db too" in sh("job logs rows")
    assert "/data/guard/lock, which it had open, has been locked by another program" in sh("job logs guard")
    assert sh("cat /data/opened/log") == "own\ntheirs\n" and "has /data/opened/log open" in sh("job logs opened")
    assert sh("sqlite3 /data/writing/db 'select v from r' 'pragma integrity_check'").split() == ["1", "42", "ok"]
    assert "another program has /data/writing/db locked" in sh("job logs writing")

    kept = re.search(r"what it had written is in (\S+)", sh("job logs state"))[1]
    assert sh(f"cat {kept}/state/out.appended {kept}/state/state") == "last\nlast\n"
    sh("job remove state")
    sh.until(lambda: sh(f"[ -e {kept} ] || echo gone"), "what was kept goes with the job")


@pytest.mark.gate
def test_a_suspended_task_keeps_its_open_files_and_locks(sh):
    script = "seq 100 > list; exec 8<> gone 9> lock; rm gone; echo kept >&8; flock 9; "
    submit(sh, "reader", script + READER.format(gate="resumed") + "; echo more >&8; gate end", "--movable")
    await_output(sh, "reader", "at resumed")
    sh("job suspend reader; cd /data/reader; ! flock -n lock true")
    assert sh("stat -c %h /data/reader/list") == "1\n"
    sh("cd /data/reader; sed -i /0/d list; fs scrub > /dev/null; job resume reader; touch /data/resumed.open")
    await_output(sh, "reader", "at end")
    sh("! flock -n /data/reader/lock true && touch /data/end.open && job wait reader && flock /data/reader/lock true")
    assert output(sh, "reader") == ["100 lines"]


def test_a_suspended_sqlite_reader_outlasts_a_refused_writer(sh):
    wait = "'.shell echo at read; until [ -e /data/read.open ]; do sleep 1; done'"
    read = f"sqlite3 db 'create table r(v)' 'insert into r values(1)' begin 'select v from r' {wait} 'select v from r' commit"
    submit(sh, "select", read, "--movable")
    await_output(sh, "select", "at read")
    assert "locked" in sh("job suspend select && ! sqlite3 /data/select/db 'insert into r values(2)' 2>&1")
    sh("job resume select; touch /data/read.open; job wait select")
    assert output(sh, "select") == ["1", "1"]


def test_a_restored_task_writes_to_its_own_files(tmp_path, logs):
    precious = "umask 077; mkdir -p /data/admin; for i in $(seq {}); do echo precious > /data/admin/$i; done"
    script = GATE + "cd; exec 3> NAME.a 4>> NAME.b; echo before >&3; gate restored; echo RESULT >&3; echo RESULT >&4"
    with booted_alone(logs / "old", 1) as old:
        alice = Visitor(old, tmp_path)
        ok(old.ssh(1, "access add-key alice --role account", alice.public))
        shell(old, precious.format("1 20"))
        for name in ("same", "changed"):
            ok(alice(f"run --job --name {name} --movable {shlex.quote(script.replace('NAME', name))}"))
            old.wait_until(lambda: "at restored" in shell(old, f"job logs {name}"), "it has opened its files", HANG_S)
            shell(old, f"job suspend {name}")
        shell(old, precious.format("21 40") + "; echo other > /data/home/alice/changed.a")
        tables, files = old.ssh(1, "backup").stdout, old.ssh(1, "tar -C /data -cz .").stdout
    with booted_alone(logs, 1) as new:
        ok(new.ssh(1, "tar -C /data -xz", files))
        ok(new.ssh(1, "restore -", tables))
        new.wait_until(lambda: not new.exec(1, "job resume same && job resume changed", HANG_S).status, "they resume", HANG_S)
        shell(new, "touch /data/restored.open; job wait same && ! job wait changed")
        assert shell(new, "cd /data; grep -rl RESULT admin home | sort").split() == ["home/alice/same.a", "home/alice/same.b"]
        assert shell(new, "cat /data/home/alice/same.a") == "before\nRESULT\n"
        assert "/data/home/alice/changed.a, which it had open, is not as it was saved" in shell(new, "job logs changed")
