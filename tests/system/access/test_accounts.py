"""Accounts: user ids, homes, and what one account cannot do to another."""
import json
import subprocess

import pytest

from access_clients import HANG_S, TOP, Api, Visitor, ok, run, shell
from clusters import booted


@pytest.fixture(scope="module")
def cluster():
    with booted("test_accounts", 2) as started:
        yield started


def invite(cluster, folders, name, role):
    visitor = Visitor(cluster, folders.mktemp(name))
    ok(cluster.ssh(1, f"access add-key {name} --role {role}", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "alice", "account")


@pytest.fixture(scope="module")
def bob(cluster, alice, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "bob", "account")


@pytest.fixture(scope="module")
def user(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory, "anyone", "user")


def refused(done):
    return done.returncode != 0 and any(word in done.stderr.lower() for word in (b"denied", b"not permitted"))


@pytest.mark.gate
def test_an_account_has_an_id_and_a_home_on_every_node(cluster, alice, bob, user, tmp_path):
    (tmp_path / "sent").write_text("text\n")
    ok(alice.copy(tmp_path / "sent", "~/"))
    assert ok(alice("whoami; pwd; id -u; on 2 id -u; cat ~/sent; mkdir ~/.config; echo ~bob")).split() == [
        "alice", "/data/home/alice", "40000", "40000", "text", "/data/home/bob"]
    assert shell(cluster, "stat -c '%U %a' /data/home/alice /data/home/bob").split() == ["alice", "700", "bob", "700"]
    assert shell(cluster, "stat -c %u /data/home/alice/sent", 2) == "40000\n"
    for command in ("cat /data/home/alice/sent", "on 2 cat /data/home/alice/sent", "allow status -- ls /data/home/alice"):
        assert refused(bob(command)), command
    assert refused(user("cat /data/home/alice/sent"))
    ok(alice("echo mine >/tmp/alices"))
    assert refused(bob("rm /tmp/alices"))


@pytest.mark.gate
def test_the_owners_bits_bind_an_account_but_not_the_user_role(alice, user):
    for top in ("/data", "/tmp"):
        make = "mkdir {0} && cd {0} && echo one >f && chmod 400 f && chmod 500 ."
        ok(alice(make.format(f"{top}/bits")))
        for command in ("echo two >f", "echo two >g", "rm -f f"):
            assert refused(alice(f"cd {top}/bits; {command}")), command
        assert ok(alice(f"cd {top}/bits && touch f && cat f && chmod 700 . && rm -f f")) == "one\n"
        ok(user(make.format(f"{top}/role-bits") + " && echo two >f && rm -f f"))


@pytest.mark.gate
def test_a_token_acts_as_its_account(cluster, alice, bob):
    api = Api(cluster, 2, shell(cluster, "access add-token bob --role account").strip())
    assert [api("GET", "/v1/status")[field] for field in ("token_role", "token_name")] == ["account", "bob"]
    assert api("PUT", "/v1/files/data/home/bob/note", b"note", expect=201)["user"] == 40001
    assert ok(bob("cat note")) == "note"
    api("GET", "/v1/files/data/home/alice", expect=403)


@pytest.mark.gate
def test_only_its_owner_signals_a_process(cluster, alice, bob, user):
    ok(alice("(trap '' HUP; exec sleep 999) >/dev/null 2>&1 & echo $! >/data/alices.pid"))
    ok(user("(trap '' HUP; exec sleep 999) >/dev/null 2>&1 & echo $! >/data/users.pid"))
    for _ in ("before", "after a restart of the process server"):
        for other in (bob, user):
            assert refused(other("kill -0 $(cat /data/alices.pid)"))
            assert refused(other("on 2 sh -c 'kill -0 $(cat /data/alices.pid)'"))
        assert refused(alice("on 2 sh -c 'kill -0 $(cat /data/users.pid)'"))
        ok(alice("on 2 sh -c 'kill -0 $(cat /data/alices.pid)'"))
        shell(cluster, "service stop process")
        cluster.wait_until(lambda: alice("on 2 on 1 true").returncode == 0, "the process server is back", HANG_S)
    ok(alice("kill $(cat /data/alices.pid)"))


def test_a_session_ends_after_a_restart_of_the_process_server(cluster, alice):
    assert cluster.ssh(1, "service stop process; exit 7").returncode == 7
    cluster.wait_until(lambda: alice("on 2 on 1 true").returncode == 0, "the process server is back", HANG_S)


@pytest.fixture(scope="module")
def ports(cluster, tmp_path_factory):
    program = tmp_path_factory.mktemp("ports") / "ports"
    ok(run("musl-gcc", "-static", "-s", TOP / "tests/system/access/ports.c", "-o", program))
    cluster.copy_in(1, program, "/data/ports")
    shell(cluster, "chmod 755 /data/ports")
    return "/data/ports"


def test_only_an_admin_binds_the_ports_of_shoals_servers(cluster, alice, user, ports):
    addresses = ("127.0.0.1", "0.0.0.0", "::", "::ffff:127.0.0.1")
    resolver = [f"{kind} {address} 53" for kind in ("udp", "listen") for address in addresses]
    wanted = " ".join([*resolver, "listen ::1 22", "listen ::1 443", "listen ::1 7402"])
    for other in (alice, user):
        for where in ("", "on 2", "on 2 --net caller"):
            assert ok(other(f"{where} {ports} {wanted} listen 0.0.0.0 80")).split() == ["denied"] * 11 + ["ok"]
    assert ok(alice(f"{ports} udp $(hostname -i) 53 forge $(hostname -i) 53")).split() == ["ok", "denied"]
    assert shell(cluster, f"{ports} udp 127.0.0.1 53 </dev/null") == "ok\n"


def test_a_port_is_shared_only_within_an_account(cluster, alice, bob, ports):
    held = "udp 127.0.0.1 7001 udp 0.0.0.0 7002 tcp 0.0.0.0 7003 listen 0.0.0.0 7004"
    pause = "until [ -e /tmp/release ]; do sleep 0.1; done"
    ok(alice(f"(trap '' HUP; {pause} | on 2 --net caller {ports} {held}) >/tmp/held 2>&1 &"))
    cluster.wait_until(lambda: cluster.exec(1, "cat /tmp/held").text == "ok\n" * 4, "the ports are bound", HANG_S)
    wanted = f"{held} udp :: 7001 udp 127.0.0.1 7002 listen 127.0.0.1 7003 forge 127.0.0.2 7001"
    try:
        for where in ("", "on 2 --net caller"):
            assert ok(bob(f"{where} {ports} {wanted} udp 127.0.0.2 7001")).split() == ["in-use"] * 8 + ["ok"]
        assert ok(alice(f"{ports} udp 127.0.0.1 7001 udp 127.0.0.1 7002")).split() == ["ok", "ok"]
    finally:
        shell(cluster, "touch /tmp/release")


def test_a_background_program_keeps_its_cluster_handle(cluster, alice):
    ok(alice("(until [ -e /tmp/go ]; do sleep 0.1; done; put left behind) >/dev/null 2>&1 &"))
    shell(cluster, "touch /tmp/go")
    cluster.wait_until(lambda: cluster.exec(1, "get left").text == "behind\n", "the key is written", HANG_S)


@pytest.mark.gate
def test_jobs_belong_to_their_account(cluster, alice, bob, user):
    ok(alice("run --job --name hers --env SECRET=swordfish -n 2 'echo $SECRET $(id -u) $HOME; sleep 999'"))
    cluster.wait_until(lambda: alice("job logs hers").stdout == b"swordfish 40000 /data/home/alice\n" * 2, "both run", HANG_S)
    assert [job["owner"] for job in json.loads(ok(bob("job list --json"))) if job["name"] == "hers"] == ["alice"]
    assert "SECRET=swordfish" in ok(alice("job show hers"))
    for other in (bob, user):
        assert refused(other("job stop hers"))
        assert refused(other("job scale hers 1"))
        assert refused(other("job logs hers"))
    ok(alice("job stop hers; echo ': swordfish' >script; cd /tmp; run --job --wait sh ~/script; job attempts hers"))
    for other in (bob, user):
        assert refused(other("job logs hers"))
        assert refused(other("ls /data/.jobs/blobs"))
        seen = other("job show hers; job show --json hers; get --prefix .shoal/; "
                     "grep -ars sword /data; on all grep -ars sword /tmp")
        assert b"sword" not in seen.stdout
    assert refused(alice("for file in /data/.jobs/history/specs/*.40000; do echo >>$file; done"))
    assert "swordfish" in ok(alice("job logs hers"))
    ok(user("run --job --name shared --wait echo private"))
    assert refused(bob("job logs shared"))
    assert ok(user("job logs shared")) == "private\n"


@pytest.mark.gate
def test_only_an_admin_sets_limits_and_partitions(cluster, alice, bob):
    shell(cluster, "job limit alice time=1h; job partition hers accounts=alice")
    assert b"only an admin" in alice("job limit alice time=none").stderr
    assert b"only an admin" in bob("job partition hers accounts=bob").stderr
    for command in ("job license a count=1", "job window w nodes=all start=now duration=1h", "scontrol delete partition=hers"):
        assert b"only an admin" in bob(command).stderr
    assert b"not open to you" in bob("run --job --partition hers true").stderr
    assert b"above that of its owner" in alice("run --job --timeout 2h true").stderr
    ok(alice("run --job --partition hers --wait true"))
    assert "alice" in shell(cluster, "job limit alice time=default >/dev/null; job partition --remove hers; job usage")


@pytest.mark.gate
def test_an_account_cannot_spoil_anothers_input(cluster, alice, bob):
    ok(alice("echo 'echo same' >same.sh; run --job --wait sh same.sh; run --job --name later --cron @yearly sh same.sh"))
    ok(alice("echo spoiled >/data/.jobs/blobs/$(sha256sum <same.sh | cut -c1-64)"))
    assert ok(bob("echo 'echo same' >same.sh; run --job --wait sh same.sh >&2; job logs sh")) == "same\n"
    ok(alice("job stop later"))


def test_one_account_leaves_the_api_to_the_others(cluster, alice, bob):
    hers, his = (shell(cluster, f"access add-token {name} --role account").strip() for name in ("alice", "bob"))
    ok(alice("run --job --name idle sleep 999"))
    followers = [Api(cluster, 1, hers).connection for _ in range(9)]
    responses = []
    for follower in followers:
        follower.request("GET", "/v1/jobs/idle/logs?follow=true", headers={"Authorization": f"Bearer {hers}"})
        responses.append(follower.getresponse())
    assert [response.status for response in responses] == [200] * 8 + [429]
    Api(cluster, 1, his)("GET", "/v1/jobs")
    Api(cluster)("GET", "/v1/credentials")
    ok(alice("job stop idle"))


def test_one_account_leaves_space_for_keys_to_the_others(cluster, alice, bob):
    assert b"full" in alice("capacity_load put hoard/ 100000 100000 60000").stderr
    refusal = b"no space for keys: your share of space in the cluster's tables is full"
    assert refusal in alice("head -c 61000 /dev/zero | put hoard/more -").stderr
    ok(bob("head -c 61000 /dev/zero | put hoard/bob - && lock bobs -- true"))
    shell(cluster, "put hoard/admin value")
    event = "account alice has used up its share of space in the cluster's tables"
    cluster.wait_until(lambda: event in shell(cluster, "events"), event, HANG_S)
    shell(cluster, "del --prefix hoard/")
    ok(alice("put kept value"))
    shell(cluster, "backup /tmp/tables && restore --check /tmp/tables && rm /tmp/tables && del kept")


@pytest.mark.gate
def test_links_in_a_tasks_directories_lead_the_job_server_nowhere(cluster, alice):
    shell(cluster, "mkdir /tmp/kept; seq 7 9 >/tmp/kept/secret; chmod 600 /tmp/kept/secret")
    task = "echo $SHOAL_ITEM; mkdir -p a/b; ln -s /tmp/kept a/b/link; ln -sf /tmp/kept/secret $SHOAL_FILES/list.lines"
    ok(alice(f"cd /tmp; seq 3 >list; run --job --wait --name links --node 1 --each list --max-running 1 '{task}'"))
    assert ok(alice("job logs --stdout links")) == "1\n2\n3\n"
    cluster.wait_until(lambda: shell(cluster, "cd /tmp/.jobs; echo *") == "*\n", "the directories are removed", HANG_S)
    assert shell(cluster, "cat /tmp/kept/secret") == "7\n8\n9\n"


def test_two_accounts_get_half_of_the_cluster_each(cluster, alice, bob):
    def active():
        return json.loads(shell(cluster, "job list --json --state active"))

    def done():
        jobs = active()
        return [sum(job["succeeded"] for job in jobs if job["owner"] == owner) for owner in ("alice", "bob")]

    ok(alice("run --job -n 100000 sleep 0.3"))
    cluster.wait_until(lambda: done()[0], "the first array has the whole cluster", HANG_S)
    ok(bob("for i in 1 2 3; do run --job -n 100000 --priority 9 sleep 0.3; done"))
    before = cluster.wait_until(lambda: (now := done())[1] and now, "the second account's tasks run", HANG_S)
    after = cluster.wait_until(lambda: sum(now := done()) >= sum(before) + 320 and now, "ten rounds of tasks have run", HANG_S)
    shell(cluster, "job stop " + " ".join(str(job["id"]) for job in active()))
    assert 0.42 < (after[0] - before[0]) / (sum(after) - sum(before)) < 0.58


def test_a_name_keeps_its_id_and_bad_names_are_refused(cluster, alice, bob, user):
    shell(cluster, "access add-token carol --role account && access remove carol && access add-token dave --role account")
    shell(cluster, "access add-token carol --role account")
    assert shell(cluster, "id -u carol; id -u dave").split() == ["40002", "40003"]
    for name in ("root", "..", "123"):
        assert cluster.exec(1, f"access add-token {name} --role account").status == 2
    assert "admin role" in alice("access add-token eve --role account").stderr.decode()


@pytest.mark.gate
def test_a_checkpoint_is_only_for_its_owner(cluster, alice, bob):
    task = "id -u; mkdir d; echo own > d/f; chmod 500 d; until [ -e ~/stop ]; do sleep 0.2; done; id -u; cat input d/f ~bob/*"
    ok(alice(f"echo given > ~/input; run --job --name hers --movable --file ~/input '{task}'"))
    cluster.wait_until(lambda: ok(alice("job logs hers")), "the task has begun", HANG_S)
    assert bob("job suspend hers").returncode != 0
    ok(alice("job suspend hers"))
    files = "/data/.jobs/checkpoints/*/*.pages"
    ok(alice(f"cat {files} > /dev/null"))
    assert refused(bob(f"cat {files}")) and refused(alice(f"for f in {files}; do echo >> $f; done"))
    assert b"only the job server" in alice("mover").stderr
    alice("touch ~/stop; job resume hers; job wait hers")
    assert ok(alice("job logs --stdout hers")) == "40000\n40000\ngiven\nown\n" and "cat:" in ok(alice("job logs --stderr hers"))


def test_a_name_never_means_another_accounts_job_without_a_word(cluster, alice, bob):
    first = json.loads(ok(alice("run --job --json --name prep sleep 999")))["id"]
    for flag in ("--after", "--after-any"):
        done = bob(f"run --job {flag} prep true")
        assert done.returncode == 3 and f"that of alice, give its id, {first}" in done.stderr.decode()
    ok(bob(f"run --job --name follower --after-any {first} true"))
    assert bob("job show prep").stderr.decode().strip().endswith(f"prep is job {first} of alice")
    assert Api(cluster, 1, cluster.token())("GET", "/v1/jobs/prep")["owner"] == "alice"
    ok(bob("run --job --name prep sleep 999"))
    done = cluster.exec(1, "job stop prep")
    assert done.status == 2 and "different owners" in done.text
    ok(alice("job stop prep"))
    assert not bob("job stop prep; job wait follower").stderr


def test_nothing_of_a_removed_account_keeps_running(cluster, alice, tmp_path_factory):
    def active():
        return sorted(job["name"] for job in json.loads(shell(cluster, "job list --json --state active --owner erin")))

    def programs():
        return shell(cluster, "ps -a | grep -c '[s]leep'; true")

    ok(alice("run --job --name stays --cron @yearly true"))
    before = programs()
    erin = invite(cluster, tmp_path_factory, "erin", "account")
    again = "trap 'run --job --name revived sleep 999; exit' TERM; echo ready; while :; do sleep 0.2; done"
    ok(erin(f'run --job --name nightly --cron @yearly true; run --job --name served --restart always --grace 20s "{again}"; '
            "on 2 'setsid sleep 999 >/dev/null 2>&1 &'; setsid sleep 999 >/dev/null 2>&1 &"))
    cluster.wait_until(lambda: ok(erin("job logs served")), "the service runs", HANG_S)
    with subprocess.Popen([*map(str, erin.ssh), "echo in; sleep 999"], stdout=subprocess.PIPE) as session, \
            subprocess.Popen([*map(str, erin.ssh[:-1]), "-W", "localhost:443", erin.ssh[-1]], stdin=subprocess.PIPE) as tunnel:
        assert session.stdout.readline() == b"in\n"
        cluster.wait_until(lambda: shell(cluster, "log ssh | grep -c 'key of erin'; true") >= "4", "the tunnel's login", HANG_S)
        assert "erin has 2 unfinished jobs" in shell(cluster, "access remove erin")
        assert "its account was removed" in shell(cluster, "job why nightly") and session.poll() is None
        assert active() == ["nightly", "served"] and erin("true").returncode == 255
        said = shell(cluster, "access remove --stop erin")
        assert "(nightly)" in said and "(served)" in said and "programs of erin on node 1" in said
        session.wait(HANG_S)
        tunnel.wait(HANG_S)
    assert active() == [] and "account has been removed" in shell(cluster, "job logs served")
    cluster.wait_until(lambda: programs() == before, "the programs have ended", HANG_S)
    assert cluster.exec(1, "access remove erin").status == 1
    assert refused(alice("put .shoal/accounts/removed/40001 x"))
    assert json.loads(ok(alice("job show --json stays")))["state"] == "pending"
    ok(invite(cluster, tmp_path_factory, "erin", "account")("run --job --name back --cron @yearly true"))
    assert "(back)" in Api(cluster, 2, cluster.token())("DELETE", "/v1/credentials/erin?stop=1")["warnings"][0]
    ok(alice("job stop stays"))
