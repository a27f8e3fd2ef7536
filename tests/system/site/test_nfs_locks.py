"""Locks on NFS after the faults of nodes, connections and the server. tests/host/nfs/test_locks.c has the rules."""
import pytest
from linux_nfs_server import LOCK_PORT
from nfs_server import Lock
from nfs_site import HOST, cluster_with_server, with_servers

WHOLE = (0, None)
KILLED = "status 137"


@with_servers("ganesha", "nat")
def site(request):
    with cluster_with_server("test_nfs_locks", 3, request.param, mem=256) as (shell, server):
        shell.all_ready()
        shell(f"access site set root 0 0 --allow-root && mount add open {HOST}:/open &&"
              f"mount add own {HOST}:/open --cluster-locks")
        shell.until(lambda: all("own" in shell("ls /net", node) for node in (2, 3)), "all nodes have the mounts")
        yield shell, server


@pytest.fixture
def sh(site):
    return site[0]


@pytest.fixture
def server(site):
    return site[1]


@pytest.fixture
def linux(server):
    if not hasattr(server, "end_grace"):
        pytest.skip("only Linux's server can be made to do this")
    return server


class Holder:
    """A shell that has a lock. Once told to finish, it writes through its descriptor and reports the outcome.
    With `guarded`, it writes that file instead."""

    def __init__(self, sh, node, path, option="-x", guarded="&3"):
        self.sh, self.node, self.mark = sh, node, f"/tmp/{path.replace('/', '-')}"
        script = (f"exec 3<>{path}; flock {option} 3; touch {self.mark}.held; until [ -e {self.mark}.end ]; do sleep 0.1; done;"
                  f"if echo data >{guarded}; then r=kept; else r=failed; fi; exec 3>&-; echo $r >{self.mark}.result")
        sh.cluster.type(node, f"(sh -c '{script}' || echo status $? >{self.mark}.result) &\r")
        sh.until(lambda: "held" in sh(f"ls {self.mark}.held 2>/dev/null; true", node), "the lock is held")

    def finish(self):
        self.sh(f"touch {self.mark}.end", self.node)
        return self.sh.until(lambda: self.sh(f"cat {self.mark}.result 2>/dev/null; true", self.node).strip(), "it has ended")


def is_free(sh, path, node=1):
    text = sh(f"flock -n {path} echo free; true", node)
    assert text in ("", "free\n")
    return bool(text)


def await_no_locks(sh, server):
    sh.until(lambda: not server.locks(), "the server has no locks")


def test_a_node_that_returns_releases_its_locks_unasked(sh, server):
    Holder(sh, 3, "/net/open/crashed")
    survivor = Holder(sh, 2, "/net/open/survived")
    sh.cluster.kill(3)
    assert not is_free(sh, "/net/open/crashed")
    assert server.locks() == [Lock("open/crashed", True, *WHOLE), Lock("open/survived", True, *WHOLE)]
    sh.cluster.restart(3)
    sh.until(lambda: server.locks() == [Lock("open/survived", True, *WHOLE)], "the crashed node's lock is released")
    assert is_free(sh, "/net/open/crashed") and survivor.finish() == "kept"
    sh.until(lambda: "locked/" not in sh("get --prefix .shoal/nfs/; true"), "no note is left")


def test_a_new_connection_keeps_the_locks(sh, linux):
    holders = [Holder(sh, 2, "/net/open/written"), Holder(sh, 2, "/net/open/read", "-s")]
    linux.break_lock_connections()
    assert not is_free(sh, "/net/open/written") and not is_free(sh, "/net/open/read")
    assert [holder.finish() for holder in holders] == ["kept", "kept"]
    await_no_locks(sh, linux)


def test_locks_are_reclaimed_after_the_server_has_lost_its_power(sh, linux):
    holders = [Holder(sh, 2, "/net/open/first"), Holder(sh, 3, "/net/open/second", "-s")]
    before = linux.locks()
    linux.cut_power()
    linux.power_on()
    linux.start(in_grace=True)
    sh.until(lambda: linux.locks() == before, "both are reclaimed")
    assert len(before) == 2 and holders[1].finish() == "kept"
    linux.end_grace()
    assert not is_free(sh, "/net/open/first") and holders[0].finish() == "kept"
    await_no_locks(sh, linux)


def test_sqlite_writers_lose_no_update_when_the_server_loses_its_power(sh, linux):
    update = "sqlite3 -cmd '.timeout 1000000' db 'update t set n = n + 1'"
    writer = f"until [ -e /data/enough ]; do {update} && echo done || echo failed; done"
    sh("mkdir /net/open/sqlite; cd /net/open/sqlite; sqlite3 db 'create table t(n); insert into t values(0)'")
    sh(f"run --job --name writers --count 6 --directory /net/open/sqlite sh -c \"{writer}\"")

    def await_updates():
        count = len(sh("job logs --all writers; true").split())
        sh.until(lambda: len(sh("job logs --all writers; true").split()) > count + 10, "they update the table")
    await_updates()
    linux.break_lock_connections()
    await_updates()
    holders = [Holder(sh, node, f"/net/open/later{node}") for node in (1, 2, 3)]  # a client reclaims its oldest files first
    linux.cut_power()
    linux.power_on()
    linux.start(in_grace=True)
    sh.until(lambda: sum("later" in lock.path for lock in linux.locks()) == 3, "each node has reclaimed all its locks")
    linux.end_grace()
    await_updates()
    sh("touch /data/enough; job wait writers")
    log = sh("job logs --all writers")
    assert "failed" not in log and [holder.finish() for holder in holders] == ["kept"] * 3
    assert int(sh("sqlite3 /net/open/sqlite/db 'select n from t'")) == log.count("done")
    await_no_locks(sh, linux)


def test_a_holder_that_misses_the_grace_period_fails(sh, linux):
    holders = [Holder(sh, 2, "/net/open/missed"), Holder(sh, 2, "/net/open/missed-shared", "-s")]
    with linux.hiding_lock_manager():
        linux.kill()
        linux.start()
    successor = Holder(sh, 3, "/net/open/missed")
    assert [holder.finish() for holder in (*holders, successor)] == [KILLED, KILLED, "kept"]
    await_no_locks(sh, linux)


def test_a_lock_manager_behind_a_firewall_is_named_and_hangs_no_request(sh, linux):
    assert is_free(sh, "/net/open/hidden")
    with linux.hiding_lock_manager():
        assert "No lock" in sh("flock -n /net/open/hidden true", status=1)
        problem = f"the server's lock manager does not answer on TCP port {LOCK_PORT}"
        assert [(row["state"], row["lock_problem"]) for row in sh.json("mount list")] == [("up", problem), ("up", None)]
        assert f"up, but {problem}" in sh("mount list")
        assert "--cluster-locks" in sh(f"mount add third {HOST}:/home && mount remove third")
        assert is_free(sh, "/net/own/hidden")
    assert is_free(sh, "/net/open/hidden")
    await_no_locks(sh, linux)


def test_cluster_locks_exclude_all_nodes(sh, server):
    holder = Holder(sh, 2, "/net/own/shared", "-s")
    assert not is_free(sh, "/net/own/shared", 3) and sh("flock -n -s /net/own/shared echo too", 3) == "too\n"
    assert not server.locks() and holder.finish() == "kept"
    count = "for i in 1 2 3 4 5 6 7 8 9 10; do sqlite3 -cmd '.timeout 100000' db 'update t set n = n + 1'; done"
    assert sh("cd /net/own; sqlite3 db 'create table t(n); insert into t values(0)';"
              f"for node in 1 2 3; do on $node sh -c \"{count}\" & done; wait; sqlite3 db 'select n from t'") == "30\n"
    assert " 0 failed" in sh("mkdir /net/own/posix; test_posix /net/own/posix open_file_locks lock_after_close")
    sh.until(lambda: "ranges/" not in sh("get --prefix .shoal/nfs/; true"), "no key is left")


def test_cluster_locks_end_with_their_node(sh):
    Holder(sh, 3, "/net/own/lost")
    assert not is_free(sh, "/net/own/lost")
    sh.cluster.kill(3)
    sh("flock /net/own/lost true")
    sh.cluster.restart(3)
    sh.all_ready()


def test_a_paused_node_does_not_write_under_a_cluster_lock_that_it_has_lost(sh, server):
    holders = [Holder(sh, 2, "/net/own/paused"), Holder(sh, 2, "/net/own/mutex", guarded="/net/own/guarded")]
    sh.cluster.pause(2)
    sh("cd /net/own; flock paused flock mutex sh -c 'echo successor >paused; echo successor >guarded'")
    sh.cluster.resume(2)
    assert [holder.finish() for holder in holders] == [KILLED, KILLED]
    assert [(server.folder / "open" / name).read_text() for name in ("paused", "guarded")] == ["successor\n"] * 2
    assert "since its flock is lost" in sh("log", 2)
    assert is_free(sh, "/net/own/paused", 2)


def test_a_script_ends_with_the_client_that_has_its_lock(sh, server):
    holder, other = Holder(sh, 2, "/net/own/ended", guarded="/dev/null"), Holder(sh, 2, "/net/open/other")
    sh("service stop nfs-own", 2)
    sh.until(lambda: is_free(sh, "/net/own/ended"), "the lock has ended")
    assert [holder.finish(), other.finish()] == [KILLED, "kept"]
    await_no_locks(sh, server)
