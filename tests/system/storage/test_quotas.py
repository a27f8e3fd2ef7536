"""The space of accounts in /data."""
import json

import pytest

from access_clients import HANG_S, Api, Visitor, ok, shell
from clusters import booted
from node_numbers import NUMBER


@pytest.fixture(scope="module")
def cluster():
    with booted("test_quotas", 3, disk_size=64 << 20) as started:
        yield started


def invite(cluster, folders, name):
    visitor = Visitor(cluster, folders.mktemp(name))
    ok(cluster.ssh(1, f"access add-key {name} --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "alice")


@pytest.fixture(scope="module")
def bob(cluster, alice, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "bob")


def usage(cluster, account):
    return next(row for row in json.loads(shell(cluster, "fs usage --json")) if row["account"] == account)


def over_quota(done):
    return done.returncode != 0 and b"quota" in done.stderr.lower()


@pytest.mark.gate
def test_an_account_starts_no_scrub(alice):
    done = alice("fs scrub --no-wait")
    assert done.returncode == 1 and b"only an admin" in done.stderr
    ok(alice("fs check ."))


@pytest.mark.gate
def test_a_quota_limits_one_account_on_every_node(cluster, alice, bob):
    ok(alice("dd if=/dev/zero of=before bs=64k count=8"))
    assert shell(cluster, "fs quota alice --bytes 1.5M") == "bytes: 1.5M\nfiles: none\n"
    assert over_quota(alice("dd if=/dev/zero of=big bs=64k"))
    assert usage(cluster, "alice") == {"user": 40000, "role": "account", "account": "alice", "bytes": 3 << 19, "files": 3,
                                       "quota_bytes": 3 << 19, "quota_files": None}
    assert "alice 1.5M 1.5M 3 none" in " ".join(ok(alice("fs usage")).split())
    assert over_quota(alice(f"on {NUMBER[2]} dd if=/dev/zero of=/data/home/alice/more count=1"))
    api = Api(cluster, 3, shell(cluster, "access add-token alice --role account").strip())
    api("PUT", "/v1/files/data/home/alice/more", b"more", expect=507)
    assert [row["bytes"] for row in api("GET", "/v1/fs/usage") if row["account"] == "alice"] == [3 << 19]
    assert 'shoal_fs_quota_bytes{account="alice",uid="40000"} 1572864\n' in api("GET", "/metrics")
    ok(bob("dd if=/dev/zero of=big bs=64k count=32"))
    shell(cluster, "chown 40001 /data/home/alice/before")
    assert [usage(cluster, name)["bytes"] for name in ("alice", "bob")] == [1 << 20, 5 << 19]
    ok(alice("rm -f big before && dd if=/dev/zero of=more bs=64k count=24 && rm more"))
    shell(cluster, "fs quota alice --bytes default")


def test_the_default_holds_for_accounts_without_a_limit_of_their_own(cluster, alice, bob):
    shell(cluster, "fs quota --default --files 1 && fs quota alice --files none")
    assert over_quota(bob("mkdir d"))
    ok(alice("mkdir d"))
    assert b"permission `admin`" in bob("fs quota bob --files none").stderr
    for words, cause in [("carol --files 1", b"no account"), ("bob --bytes 1X", b"not a size"), ("bob --bytes -1", b"not a size"),
                         ("bob --bytes 9999P", b"too large"),
                         ("bob --bytes 1 --files 1.5", b"not a number"), ("--files 1", b"usage")]:
        assert cause in cluster.ssh(1, f"fs quota {words}").stderr
    assert ok(bob("fs quota bob")) == "bytes: none\nfiles: 1\n"
    shell(cluster, "fs quota --default --files none")
    ok(bob("mkdir d"))


def test_a_log_over_the_quota_waits_and_holds_up_nobody_else(cluster, alice, bob):
    shell(cluster, "fs quota alice --bytes 100K")
    ok(alice("run --job --name talks seq 100000"))
    cluster.wait_until(lambda: "`fs usage` for quotas" in ok(alice("job why talks")), "its output waits", HANG_S)
    ok(bob("run --job --count 3 --wait seq 1000"))
    shell(cluster, "fs quota alice --bytes none")
    assert ok(alice("job wait talks >/dev/null; job logs talks")).split() == [str(n + 1) for n in range(100000)]
    assert usage(cluster, "alice")["bytes"] > 588895
    ok(alice("job remove talks"))
    cluster.wait_until(lambda: usage(cluster, "alice")["bytes"] < 10000, "the log is gone", HANG_S)


def test_a_checkpoint_counts(cluster, alice):
    ok(alice("run --job --name saved --movable 'echo begun; sleep 999'"))
    cluster.wait_until(lambda: ok(alice("job logs saved")), "the task has begun", HANG_S)
    before = usage(cluster, "alice")["bytes"]
    shell(cluster, "fs quota alice --bytes 0")
    cluster.wait_until(lambda: all(over_quota(alice(f"on {node} ln -sf x /data/home/alice/link")) for node in (1, 2, 3)),
                       "it holds", HANG_S)
    assert over_quota(alice("timeout 20 job suspend saved"))
    ok(alice("run --job --name often --checkpoint 1s sleep 999"))
    assert "is not saved" in ok(alice("job wait often 2>&1 | { grep -m1 quota; job stop often; }"))
    shell(cluster, "fs quota alice --bytes none")
    ok(alice("job suspend saved"))
    pages = int(shell(cluster, "cat /data/.jobs/checkpoints/*/*.pages | wc -c"))
    assert usage(cluster, "alice")["bytes"] >= before + pages > before
    ok(alice("job stop saved"))


def test_one_accounts_file_locks_spare_a_colleague_and_the_admin(cluster, alice, bob):
    hoard = """(mkdir locks; cd locks; i=20; while eval "exec $i>$i" && flock $i; do i=$((i + 1)); done 2> /tmp/refusal
                touch /tmp/full; until [ -e /tmp/done ]; do sleep 0.2; done) >/dev/null 2>&1 &"""
    ok(alice(f"{hoard} until [ -e /tmp/full ]; do sleep 0.2; done"))
    assert ok(alice("cat /tmp/refusal")).startswith("flock: can't lock the file: No locks available")
    ok(bob("flock mine true"))
    shell(cluster, "flock /data/admins true")
    cluster.wait_until(lambda: "alice has used up its share of file locks" in shell(cluster, "events"), "the event", HANG_S)
    shell(cluster, "touch /tmp/done; rm -r /data/admins /data/home/alice/locks /data/home/bob/mine")


def test_endless_output_leaves_space_for_a_colleague(cluster, alice, bob):
    shell(cluster, "fs quota alice --bytes default; fs quota bob --bytes default; fs quota --default --bytes default")
    ok(alice("run --job --name endless yes"))
    cluster.wait_until(lambda: "alice has used up its share of the space" in shell(cluster, "events"), "the event", HANG_S)
    assert over_quota(alice("dd if=/dev/zero of=big bs=64k"))
    ok(bob("dd if=/dev/zero of=big bs=64k count=32 && rm big"))
    ok(alice("job stop endless; rm -f big; job remove endless"))


def test_shares_replace_the_default_limit(cluster):
    assert b"only for `fs quota --default --bytes`" in cluster.ssh(1, "fs quota alice --bytes share").stderr
    shell(cluster, "fs quota --default --bytes 1T")
    assert "bytes: none" in shell(cluster, "fs quota --default --bytes share")


def test_neither_files_nor_logs_of_others_take_the_admins_space(cluster, alice, tmp_path):
    user = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key guest --role user", user.public))
    shell(cluster, "fs quota --default --bytes none")
    assert b"No space left" in alice("dd if=/dev/zero of=big bs=64k").stderr
    assert ok(alice("df -P /data")).split()[-3] == "0"
    ok(alice("run --job --name loud yes"))
    ok(user("run --job --name louder yes"))
    cluster.wait_until(lambda: "waits for /data" in ok(alice("job why loud")), "its output waits", HANG_S)
    cluster.wait_until(lambda: "waits for /data" in ok(user("job why louder")), "its output waits", HANG_S)
    assert shell(cluster, "run --job --name admins --wait seq 20000 >/dev/null; job logs admins").split()[-1] == "20000"
    ok(alice("job stop loud"))
    ok(user("job stop louder"))
    ok(alice("rm big && seq 20000 > small && rm small && job remove loud"))


def test_a_full_disk_pauses_the_schedule_with_an_event_and_keeps_its_snapshots(cluster, alice):
    shell(cluster, "fs snapshot create kept; fs snapshot schedule --daily 1")
    cluster.wait_until(lambda: "daily" in shell(cluster, "ls /data/.snapshots"), "a daily snapshot", HANG_S)
    assert b"No space left" in alice("dd if=/dev/zero of=big bs=64k").stderr
    before = shell(cluster, "ls /data/.snapshots; fs snapshot schedule --daily 1 --hourly 1 >/dev/null")
    cluster.wait_until(lambda: "are not taken" in shell(cluster, "events"), "the event", HANG_S)
    assert "daily" in before and shell(cluster, "ls /data/.snapshots") == before
    shell(cluster, "fs snapshot schedule --daily 0 --hourly 0; fs snapshot remove $(ls /data/.snapshots)")
    shell(cluster, "rm /data/home/alice/big")
