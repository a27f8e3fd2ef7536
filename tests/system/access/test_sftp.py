"""SFTP. Each scenario sends the same requests to a node and to OpenSSH's server, and what it yields must be equal."""
import random
import re
import time
import zlib

import pytest

from access_clients import Visitor, ok, run, runner, shell
from clusters import booted
from limits import HANG_S
from sftp_client import (APPENDS, CLOSE, CREATES, EXCLUSIVE, EXTENDED, FSETSTAT, FSTAT, LSTAT, MKDIR, MODE, OPEN, OPENDIR, READ,
                         READDIR, READLINK, READS, REALPATH, REMOVE, RENAME, RMDIR, SETSTAT, SIZE, STAT, SYMLINK, TIMES,
                         TRUNCATES, WRITE, WRITES, Long, pack, session)

BLOCK = random.Random(1).randbytes(255 << 10)
START = Long(0)
LAST_WEEK = int(time.time()) - 7 * 86400


@pytest.fixture(scope="module")
def cluster():
    with booted("test_sftp", 1) as started:
        yield started


@pytest.fixture(scope="module")
def command(cluster):
    return [*cluster.openssh("ssh", 1), "-s", "node1", "sftp"]


def modes(ask, top):
    for mode in (0o1777, 0o2775, 0o4755, 0o7700):
        file, folder = f"{top}/f{mode}", f"{top}/d{mode}"
        handle = ask(OPEN, file, WRITES | CREATES, MODE, mode)
        yield ask(FSTAT, handle)["mode"], ask(FSETSTAT, handle, MODE, mode), ask(STAT, file)["mode"]
        yield ask(MKDIR, folder, MODE, mode), ask(STAT, folder)["mode"]
        yield ask(SETSTAT, folder, MODE, mode), ask(STAT, folder)["mode"]
    yield ask(FSTAT, ask.open(f"{top}/f"))["mode"], ask(MKDIR, f"{top}/d", 0), ask(STAT, f"{top}/d")["mode"]
    yield ask(SETSTAT, f"{top}/d", SIZE | MODE, START, 0o700), ask(STAT, f"{top}/d")["mode"]


def sizes(ask, top):
    yield ask.extensions, ask("limits@openssh.com")[:24]
    handle = ask.open(f"{top}/f")
    yield [ask(WRITE, handle, Long(at), BLOCK) for at in (0, 300_000)], ask("fsync@openssh.com", handle)
    for at, count in ((0, len(BLOCK)), (1, 1 << 20), (500_000, len(BLOCK)), (5, 0)):
        data = ask(READ, handle, Long(at), count)
        yield len(data), zlib.crc32(data)
    yield ask(READ, handle, Long(1 << 33), 1), ask(FSETSTAT, handle, SIZE, Long(2))
    yield ask(WRITE, ask.open(f"{top}/f", WRITES | APPENDS), START, "end"), ask(READ, handle, START, 9)
    yield ask(FSTAT, ask.open(f"{top}/f", WRITES | TRUNCATES))["size"]
    yield len(ask("fstatvfs@openssh.com", handle)), len(ask("statvfs@openssh.com", top))
    yield len({ask.open(f"{top}/f", READS) for _ in range(300)})


def copies(ask, top):
    source, target = ask.open(f"{top}/a"), ask.open(f"{top}/b")
    yield ask(WRITE, source, Long(9000), BLOCK)
    for at, count, to in ((9001, 5, 3), (0, 0, 0), (7, 262_000, 50_000), (200_000, 1 << 20, 0), (1 << 20, 0, 0)):
        yield ask("copy-data", source, Long(at), Long(count), target, Long(to)), ask(FSTAT, target)["size"]
        yield zlib.crc32(ask(READ, target, START, len(BLOCK)))
    for other in (source, ask.open(f"{top}/a"), ask.open(f"{top}/b", READS), "none"):
        yield ask("copy-data", source, START, START, other, START)


def links(ask, top):
    file, link = f"{top}/file", f"{top}/link"
    yield ask(FSETSTAT, ask.open(file), TIMES, 1, 2), ask(SYMLINK, "file", link), ask(READLINK, link)[0][0]
    yield ask("lsetstat@openssh.com", link, TIMES, 3, 4), ask(LSTAT, link)["modified"], ask(STAT, link)["modified"]
    for path in (link, file):
        yield ask("lsetstat@openssh.com", path, MODE, 0o600), ask(STAT, file)["mode"]
        yield ask("lsetstat@openssh.com", path, SIZE, START)
    yield ask("hardlink@openssh.com", file, f"{top}/hard"), ask("hardlink@openssh.com", file, link)
    yield ask(RENAME, file, link), ask(RENAME, file, f"{top}/moved")
    for request in (REALPATH, "expand-path@openssh.com"):
        yield [ask(request, f"{top}/{name}")[0][0].removeprefix(top) for name in ("link", "./moved", "new", "")]
    yield ask("posix-rename@openssh.com", f"{top}/moved", link), sorted(ask.listing(top))
    home = ask(REALPATH, "")[0][0]
    yield [ask("expand-path@openssh.com", path)[0][0].removeprefix(home) for path in ("~", "~/", "~/new")]
    yield ask("expand-path@openssh.com", "~no-one/x"), ask("home-directory", "no-one")


def listings(ask, top):
    files = {"old": (0o7654, 1_000_000_000), "recent é": (0o7101, LAST_WEEK), "future": (0o644, LAST_WEEK + 30 * 86400)}
    for name, (mode, modified) in files.items():
        yield ask(FSETSTAT, ask.open(f"{top}/{name}"), SIZE | MODE | TIMES, Long(5), mode, modified, modified)
        yield re.sub(r"(?<=^.{16})\S+ +\S+ +", "", ask.listing(top)[name])  # without the owners
    yield ask(SYMLINK, "old", f"{top}/link"), {name: line[0] for name, line in ask.listing(top).items()}
    yield ask("users-groups-by-id@openssh.com", pack(0, 987654), pack(0)), ask("users-groups-by-id@openssh.com", "", "")


def errors(ask, top):
    file = f"{top}/file"
    handle = ask.open(file, WRITES | CREATES)
    yield ask(SYMLINK, "loop", f"{top}/loop"), ask("unknown@example.org")
    for name in ("missing/x", "file/x", "loop/x", "x" * 300):
        yield [ask(request, f"{top}/{name}")
               for request in (STAT, OPENDIR, REMOVE, RMDIR, READLINK, REALPATH, "statvfs@openssh.com")]
    yield ask(OPEN, file, WRITES | CREATES | EXCLUSIVE, 0), ask(OPEN, top, WRITES, 0), ask(MKDIR, top, 0)
    yield ask(RMDIR, top), ask(REMOVE, top), ask(READLINK, file), ask(OPENDIR, file)
    yield ask(READ, handle, START, 1), ask(READDIR, handle), ask(WRITE, ask.open(file, READS), START, "x"), ask(CLOSE, handle)
    for bad in (handle, "", "none"):
        yield [ask(request, bad) for request in (CLOSE, FSTAT, READDIR, "fsync@openssh.com", "fstatvfs@openssh.com")]
        yield ask(READ, bad, START, 1), ask(WRITE, bad, START, "x")
    yield ask("fsync@openssh.com", ask.open("/dev/null", WRITES))  # only a real call of fsync fails here


@pytest.mark.parametrize("place", ["/tmp", "/data"])
@pytest.mark.parametrize("scenario", [modes, sizes, copies, links, listings, errors])
def test_replies_are_those_of_openssh(command, tmp_path, scenario, place):
    def replies(top, *server, **options):
        with session(*server, **options) as ask:
            assert ask(MKDIR, top, 0) == "ok"
            return list(scenario(ask, top))

    expected = replies(f"{tmp_path}/top", "/usr/lib/openssh/sftp-server", cwd=tmp_path, env={"TZ": "UTC"}, umask=0o22)
    seen = replies(f"{place}/{scenario.__name__}", *command)
    assert [(step, *pair) for step, pair in enumerate(zip(seen, expected, strict=True)) if pair[0] != pair[1]] == []


def test_commands_of_the_stock_client(cluster, tmp_path):
    (tmp_path / "config").write_text(ok(runner(cluster, "ssh-config")))
    (tmp_path / "a").write_bytes(BLOCK * 40)
    batch = b"cd /data\nmkdir c\nmkdir d\nchmod 1777 c\nchmod 2775 d\nput -f a\ncp a b\nchmod -h 4700 b\nget b\n"
    ok(run("sftp", "-F", "config", "-b", "-", "node1", stdin=batch, cwd=tmp_path))
    assert shell(cluster, "stat -c %a /data/c /data/d /data/b").split() == ["1777", "2775", "4700"]
    assert (tmp_path / "b").read_bytes() == BLOCK * 40


def test_a_connection_serves_other_sessions_during_a_copy(cluster, tmp_path):
    """Only the second session can end this copy in time. The CLOSE behind the copy has to wait for it."""
    ssh = [*cluster.openssh("ssh", 1), "-S", str(tmp_path / "s")]
    shell(cluster, "truncate -s 1000G /data/endless")
    with session(*ssh, "-M", "-s", "node1", "sftp") as ask:
        source, target = ask.open("/data/endless", READS), ask.open("/dev/null", WRITES)
        ask.send(EXTENDED, 100, "copy-data", source, START, Long(0), target, START)
        ask.send(CLOSE, 101, source)
        ok(run(*ssh, "node1", "truncate -s 0 /data/endless"))
        assert [ask.receive()[1].take(8) for _ in range(2)] == [pack(100, 0), pack(101, 0)]


def test_an_account_sees_names_and_homes_and_gains_no_rights(cluster, tmp_path):
    alice = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key alice --role account", alice.public))
    shell(cluster, "touch /data/admins")
    with session(*map(str, alice.ssh), "-s", "sftp") as ask:
        user = ask(FSTAT, ask.open("mine"))["user"]
        assert ask.listing(".")["mine"].split()[2:4] == ["alice", "alice"]
        assert ask("users-groups-by-id@openssh.com", pack(user), pack(0)) == pack(pack("alice"), pack("root"))
        assert [ask("home-directory", name)[0][0] for name in ("", "alice", "root")] == [
            "/data/home/alice", "/data/home/alice", "/data/home/root"]
        assert ask("expand-path@openssh.com", "~alice/mine")[0][0] == "/data/home/alice/mine"
        assert ask("lsetstat@openssh.com", "/data/admins", MODE, 0o666) == "denied"


def test_a_full_file_system_removes_only_an_unsynced_part(cluster, command):
    with session(*command) as ask:
        handles = [ask.open(f"/tmp/{name}") for name in ("synced", "replaced", "part")]
        assert ask(WRITE, handles[0], START, "kept\n") == ask("fsync@openssh.com", handles[0]) == "ok"
        shell(cluster, "rm /tmp/replaced; echo other >/tmp/replaced; cat /dev/zero >/tmp/filler; true")
        results = [(ask(WRITE, handle, Long(5), BLOCK), ask("fsync@openssh.com", handle)) for handle in handles]
        for handle in handles:
            ask(CLOSE, handle)
    assert shell(cluster, "rm /tmp/filler; head -qn1 /tmp/synced /tmp/replaced; test ! -e /tmp/part").split() == ["kept", "other"]
    assert results == [("failure", "failure")] * 3


@pytest.mark.gate
def test_synced_data_outlasts_a_power_cut(cluster, command):
    with session(*command) as ask:
        handle = ask.open("/data/journal")
        assert ask(WRITE, handle, START, "entry\n") == ask("fsync@openssh.com", handle) == "ok"
        cluster.kill(1)
    cluster.power_on(1)
    cluster.wait_shell(1, HANG_S)
    cluster.wait_until(lambda: cluster.exec(1, "ls /data/", HANG_S).status == 0, "/data", HANG_S)
    assert shell(cluster, "cat /data/journal") == "entry\n"
