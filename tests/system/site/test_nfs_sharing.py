"""One export for several nodes and users: appends, renamed directories, a full disk, and the loss of a node or a mount."""
import os
from pathlib import Path

import pytest
from access_clients import Api, Visitor, ok, run
from clusters import booted
from job_cluster import Shell
from movable import move_on
from nfs_site import HOST, cluster_with_server, with_each_server


@with_each_server
def site(request):
    with cluster_with_server("test_nfs_sharing", 3, request.param, mem=256) as (shell, server):
        server.kill()
        server.shell(f"mount -t tmpfs -o size=1m none {server.folder}/home")
        server.start()
        (server.folder / "open").chmod(0o777)
        shell.all_ready()
        shell(f"mount add open {HOST}:/open && mount add small {HOST}:/home")
        shell.until(lambda: all("small" in shell("ls /net", node) for node in (2, 3)), "all nodes have the mounts")
        yield shell, server


@pytest.fixture(scope="module")
def sh(site):
    return site[0]


@pytest.fixture(scope="module")
def files(site):
    return site[1].folder / "open"


@pytest.fixture(scope="module")
def alice(sh, tmp_path_factory):
    visitor = Visitor(sh.cluster, tmp_path_factory.mktemp("alice"))
    ok(sh.cluster.ssh(1, "access add-key alice --role account", visitor.public))
    sh("access site set alice 1001 100")
    return visitor


def test_programs_that_read_by_themselves_see_each_change_on_their_node(sh):
    assert sh("borrower local /net/open/lent") == "intact\n"


def test_a_task_that_reads_by_itself_moves_and_sees_a_change_at_the_server(sh, files):
    (files / "lines").write_text("old\n" * 1000)
    sh("run --job --name reads --movable borrower follow /net/open/lines /net/open/reads.stop")
    sh.until(lambda: sh("job logs reads"), "the task to begin")
    for _ in range(3):
        move_on(sh, "reads")
    with (files / "lines").open("r+") as lines:
        lines.write("new\n")
    sh.until(lambda: sh("job logs reads") != "old\n", "the task sees the change")
    (files / "reads.stop").touch()
    assert sh("job wait reads > /dev/null; job logs reads") == "old\nnew\n"


def test_tasks_on_three_nodes_share_an_output_file(alice, files):
    script = ("touch at$SHOAL_RANK; until [ -e at0 -a -e at1 -a -e at2 ]; do sleep 0.1; done;"
              "seq 2000 | while read n; do echo $SHOAL_RANK.$n; done")
    options = "--name shared --count 3 --per-node 1 --directory . --output out"
    ok(alice(f"cd /net/open; run --job {options} sh -c '{script}'; job wait shared"))
    lines = (files / "out").read_text().split()
    assert len(lines) == 6000
    for rank in "012":
        assert [line for line in lines if line[0] == rank] == [f"{rank}.{number}" for number in range(1, 2001)]


def test_short_appends_from_three_nodes_all_stay(alice, files):
    script = "for i in $(seq 30); do echo $0.$i >>results || exit; done"
    ok(alice(f"cd /net/open; for node in 1 2 3; do on $node sh -c '{script}' $node & done; wait"))
    assert sorted((files / "results").read_text().split()) == sorted(f"{node}.{i}" for node in "123" for i in range(1, 31))


def test_a_run_does_not_overwrite_the_results_that_were_moved_away(alice, files):
    ok(alice("cd /net/open; for i in 1 2 3; do mkdir run; sleep 0.1; on 2 sh -c \"echo $i >run/result\"; mv run run$i; done"))
    assert [(files / f"run{i}/result").read_text() for i in "123"] == ["1\n", "2\n", "3\n"]


def test_the_server_decides_who_may_open_a_named_pipe(site, alice: Visitor, files: Path) -> None:
    """The cluster knows neither the pipes' owner nor their group, which is alice's at the site."""
    for name, mode in ("shared", 0o660), ("readable", 0o640):
        site[1].shell(f"mkfifo {files / name}")
        os.chown(files / name, 4242, 100)
        (files / name).chmod(mode)
    assert ok(alice("cd /net/open; echo through >shared & cat shared; wait")) == "through\n"
    assert b"Permission denied" in alice("true <>/net/open/readable").stderr


def test_a_login_without_its_home_says_so_and_leaves_nothing(sh: Shell, tmp_path: Path) -> None:
    dora = Visitor(sh.cluster, tmp_path)
    sh("echo dora:x:1004:100::/home/dora:/bin/sh | access import --passwd - --homes /net/open --apply")
    ok(sh.cluster.ssh(1, "access add-key dora --role account", dora.public))
    notice = b"Could not chdir to home directory /net/open/dora: No such file or directory"
    login = dora("pwd; echo $HOME")
    assert (ok(login).split(), login.stderr) == (["/data/home", "/net/open/dora"], notice + b"\n")
    assert run(*dora.ssh[:-1], "-tt", dora.ssh[-1], "true").stdout.startswith(notice + b"\r\n")
    assert ok(run(*dora.ssh[:-1], "-ldora+rescue", dora.ssh[-1], "touch left || pwd")) == "/\n"
    (tmp_path / "thesis").write_text("private\n")
    for target in "", "~/", "tmp/thesis":
        upload = dora.copy(tmp_path / "thesis", target)
        assert upload.returncode and notice in upload.stderr
    api = Api(sh.cluster, token=sh("access add-token dora --role account").strip())
    output = api("POST", "/v1/commands", {"command": ["pwd"]})
    assert "/net/open/dora" in output and "/data/home" in output

    sh("mkdir -m 700 /net/open/dora")
    closed = dora("pwd")
    assert ok(closed) == "/data/home\n" and b"/net/open/dora: Permission denied" in closed.stderr


def test_a_full_export_fails_each_writer(sh, alice):
    ok(alice("cd /net/small; head -c 500000 /dev/zero >mapped; truncate -s 2M sparse; : >log"))
    for command in ("head -c 2000000 /dev/zero >large", "echo x >new", "echo x >>log", "seq 9 | tee -a log", "cp mapped copy",
                    "dd if=mapped of=copy conv=fsync", "on 2 seq 9 >remote", "tar -cf archive mapped",
                    "mapped_file fill sparse true"):
        failed = alice(f"cd /net/small; {command}")
        assert failed.returncode and b"No space" in failed.stderr, command
    assert ok(alice("cd /net/small; rm large; echo x >>log; cat log")) == "x\n"


def test_removing_a_mount_keeps_earlier_writes_and_fails_later_ones(sh, files):
    sh(f"mount add gone {HOST}:/open")
    # tee writes to /tmp/copied last. A look at the other two files could flush them.
    text = sh("{ echo first; until [ -s /tmp/copied ]; do sleep 0.2; done; mount remove gone;"
              "while service | grep -q nfs-gone; do sleep 0.2; done; echo second; } |"
              "tee -a /net/gone/appended /tmp/copied >/net/gone/written", status=1)
    assert "rror" in text and (files / "appended").read_text() == (files / "written").read_text() == "first\n"


def test_a_backup_has_the_mounts_the_site_ids_and_the_relay(sh, alice, logs):
    settings = "mount list | awk '{ print $1, $2, $3 }'; access site list; access mail status"
    sh(f"access mail relay {HOST} --domain site.test --security none")
    whole = sh.cluster.ssh(1, "backup --all --quiet")
    with booted(logs, 1) as new:
        ok(new.ssh(1, "restore -", whole.stdout))
        restored = ok(new.ssh(1, settings))
    assert restored == ok(sh.cluster.ssh(1, settings))
    assert all(word in restored for word in ("/net/small", "1001", "site.test"))


def test_the_lock_of_a_crashed_node_ends_when_the_node_returns(sh, files):
    sh.cluster.type(3, "flock /net/open/lock sh -c 'touch /net/open/held; sleep 1000' &\r")
    sh.until((files / "held").exists, "the lock is held")
    sh("flock -n /net/open/lock true", status=1)
    sh.cluster.kill(3)
    sh("flock -n /net/open/lock true", status=1)
    sh.cluster.restart(3)
    sh.until(lambda: "free" in sh("flock -n /net/open/lock echo free; true"), "the lock is released")
