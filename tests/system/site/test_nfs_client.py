"""The NFS client against each server: what programs see, and what the server has after its faults."""
import hashlib
import os
import random
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from access_clients import TOP, Visitor, ok
from limits import HANG_S
from nfs_site import HOST, cluster_with_server, with_each_server


@with_each_server
def site(request):
    with cluster_with_server("test_nfs_client", 2, request.param, mem=256) as (shell, server):
        shell(f"access site set root 0 0 --allow-root && mount add open {HOST}:/open")
        shell.until(lambda: "open" in shell("ls /net", 2), "both nodes have the mount")
        yield shell, server


@pytest.fixture
def sh(site):
    return site[0]


@pytest.fixture
def server(site):
    return site[1]


class Folder:
    """A new directory of the export: `real` at the server, and `path` on the nodes."""

    def __init__(self, sh, server, name):
        self.sh, self.real, self.path = sh, server.folder / "open" / name, f"/net/open/{name}"
        sh(f"mkdir -m 777 {self.path}")

    def __call__(self, script, node=1, status=0):
        return self.sh(f"cd {self.path} && {{ {script}\n}}", node, status)


@pytest.fixture
def here(sh, server, request):
    return Folder(sh, server, request.node.originalname[5:40])


def md5(data):
    return hashlib.md5(data).hexdigest()


def test_files_and_listings_are_the_servers(server, here):
    data = random.Random(1).randbytes(3_000_001)
    (here.real / "large").write_bytes(data)
    (here.real / "link").symlink_to("large")
    (here.real / "many").mkdir()
    names = [f"{number:0{1 + number % 200}}" for number in range(700)]
    for name in names:
        (here.real / "many" / name).touch()
    assert here("md5sum link").split()[0] == md5(data)
    assert here("ls many | md5sum").split()[0] == md5("".join(f"{name}\n" for name in sorted(names)).encode())
    real = server.shell(f"stat -c '%s %i %Y' {here.real}/large").split()
    assert here("stat -c '%s %i %Y' large; cd many; pwd -P").split() == [*real, f"{here.path}/many"]
    here("cp large copy && rm -r many && touch -d '2001-02-03 04:05:06Z' copy && chmod 640 copy && echo more >>large")
    assert (here.real / "copy").read_bytes() == data and (here.real / "large").read_bytes() == data + b"more\n"
    copy = (here.real / "copy").stat()
    assert (copy.st_mode & 0o777, copy.st_mtime) == (0o640, 981173106) and not (here.real / "many").exists()


def test_an_open_sees_what_another_node_has_closed(here):
    assert here("for i in 1 22 3; do on 2 sh -c \"echo $i >new; mv new renamed; echo $i >same; echo $i >>log\";"
                "cat renamed same; echo . >>log; done; cat log").split() == "1 1 22 22 3 3 1 . 22 . 3 .".split()
    assert "exists" in here("on 2 sh -C -c ': >once' && sh -C -c ': >once'; true")


def test_paths_give_linuxs_results(here, tmp_path):
    calls = [os.environ.get("ORACLE_SEED", "1"), os.environ.get("ORACLE_CASES", "1200"), "nfs"]
    subprocess.run(["gcc", TOP / "tests/guest/path_oracle.c", "-o", tmp_path / "oracle"], check=True)
    expected = subprocess.check_output([tmp_path / "oracle", tmp_path / "work", *calls], text=True, timeout=HANG_S)
    assert here(f"path_oracle {here.path}/oracle {' '.join(calls)}").splitlines() == expected.splitlines()


def test_changes_give_linuxs_events(here, tmp_path):
    calls = [os.environ.get("ORACLE_SEED", "1"), os.environ.get("ORACLE_CASES", "600")]
    subprocess.run(["gcc", TOP / "tests/guest/event_oracle.c", "-o", tmp_path / "oracle"], check=True)
    expected = subprocess.check_output([tmp_path / "oracle", tmp_path / "work", *calls], text=True, timeout=HANG_S)
    assert here(f"event_oracle {here.path}/oracle {' '.join(calls)}").splitlines() == expected.splitlines()


def test_the_server_decides_who_may_read(sh, here, tmp_path):
    visitors = {}
    for name, uid in ("alice", 1001), ("bob", 1002):
        (tmp_path / name).mkdir()
        visitors[name] = Visitor(sh.cluster, tmp_path / name)
        ok(sh.cluster.ssh(1, f"access add-key {name} --role account", visitors[name].public))
        sh(f"access site set {name} {uid} 100")
    alice, bob = visitors.values()
    script = "mkdir -m 700 own; echo a >own/file; echo b >secret; chmod 600 secret; cat own/file secret; stat -c %U secret"
    assert ok(alice(f"cd {here.path}; {script}")).split() == ["a", "b", "alice"]
    assert ((here.real / "secret").stat().st_uid, (here.real / "secret").stat().st_gid) == (1001, 100)
    refused = bob(f"cd {here.path}; cat own/file secret; stat own/file; chmod 666 secret; test -r secret")
    assert refused.returncode and not refused.stdout and refused.stderr.count(b"Permission denied") >= 3
    (server_home := here.real.parents[1] / "home").chmod(0o755)
    sh(f"mount add home {HOST}:/home")
    assert "Permission denied" in sh("touch /net/home/squashed", status=1)
    assert not list(server_home.iterdir())
    sh("mount remove home")


def test_programs_and_mappings(here):
    assert here("cp /bin/busybox echo && on 2 ./echo runs && ./echo too && rm echo && ls -A") == "runs\ntoo\n"
    here("paged_file store mapped 12 && paged_file read mapped 12 && on 2 paged_file scan mapped 12")
    here("PRIVATE=1 paged_file scan mapped 12 && paged_file write written 12")
    assert (here.real / "mapped").read_bytes() == (here.real / "written").read_bytes()
    here("head -c 2097152 /dev/zero >killed; mapped_file fill killed 'kill -9 $PPID'; true")
    here.sh.until(lambda: (here.real / "killed").read_bytes() == b"x" * (2 << 20), "a killed program's stores arrive")


def test_a_linux_program_loads_its_libraries_from_the_mount(here):
    shutil.copy("/lib/ld-musl-x86_64.so.1", here.real / "loader")
    for source, options in (("int answer(void) { return 42; }", ["-shared", "-fPIC", "-o", "libanswer.so"]),
                            ("int answer(void); int main(void) { return answer(); }",
                             ["-L.", "-lanswer", f"-Wl,-rpath,{here.path},-dynamic-linker,{here.path}/loader", "-o", "program"])):
        subprocess.run(["musl-gcc", "-xc", "-", *options], input=source, text=True, cwd=here.real, check=True)
    here("./program", status=42)


def test_a_removed_file_stays_open_here_and_is_stale_elsewhere(here):
    text = here("mkdir d; echo kept >d/f; { rm d/f; ls -A d | cut -c1-4; cat; } <d/f; rmdir d")
    assert text.split() == [".nfs", "kept"]
    (here.real / "f").write_text("gone\n")  # Linux's server keeps a file open for some seconds after a WRITE
    assert "Stale" in here("{ on 2 rm f </dev/null; cat; } <f", status=1)


def test_locks_exclude_other_nodes(here):
    assert here(": >lock; flock lock on 2 sh -c 'flock -n lock echo wrong || echo busy'; on 2 flock -n lock echo free"
                ).split() == ["busy", "free"]
    count = "for i in 1 2 3 4 5; do sqlite3 -cmd '.timeout 100000' db 'update t set n = n + 1'; done"
    here(f"sqlite3 db 'create table t(n); insert into t values(0)'; on 2 sh -c \"{count}\" & {count}; wait")
    assert here("sqlite3 db 'select n from t'") == "10\n"
    assert " 0 failed" in here("test_posix . open_file_locks lock_after_close renamed_directory long_paths")


def test_named_pipes_and_sockets_are_local_to_a_node(here: Folder) -> None:
    assert " 0 failed" in here("test_posix . named_pipes pipe_identity named_sockets")
    assert here("mkfifo p; { on 2 sh -c 'echo there 1<>p'; echo here >p; head -n 1 <&3; } 3<>p") == "here\n"


def test_a_write_that_fails_later_fails_the_program(here):
    script = "{ until on 2 rm f 2>/dev/null; do sleep 0.1; done </dev/null; echo lost; } | cat >f"
    assert "Stale" in here(script, status=1)


def test_no_write_is_lost_when_the_server_is_killed(sh, server, here):
    data, copy = random.Random(2).randbytes(1 << 20) * 4, here.real / "copy"
    (here.real / "source").write_bytes(data)
    copy.touch()
    script = ("cp source /tmp; while [ ! -e enough ]; do cat /tmp/source; done >copy || exit; rm /tmp/source;"
              "i=0; while [ ! -e done ]; do echo $((i += 1)) >new && mv new $i || exit; done; echo $i")
    with ThreadPoolExecutor(1) as pool:
        program = pool.submit(here, script)
        for begun, end in (lambda: copy.stat().st_size > len(data), "enough"), ((here.real / "5").exists, "done"):
            sh.until(begun, "it is writing")
            with server.stalled():
                sh.until(server.has_unread_calls, "calls are in flight")
                server.kill()
            (here.real / end).touch()
            server.start()
        numbers = range(1, int(program.result()) + 1)
    assert md5(copy.read_bytes()) == md5(data * (copy.stat().st_size // len(data)))
    assert [(here.real / str(number)).read_text() for number in numbers] == [f"{number}\n" for number in numbers]


def test_a_lock_is_kept_or_its_holder_fails_when_the_server_restarts(sh, server, here):
    script = ("exec 3>>lock; flock 3; touch held; until [ -e restarted ]; do sleep 0.2; done;"
              "flock -n lock echo taken; echo data >&3 && echo written; true")
    with ThreadPoolExecutor(1) as pool:
        program = pool.submit(here, f"sh -c '{script}' || echo Killed")
        sh.until((here.real / "held").exists, "the lock is held")
        server.kill()
        server.start()
        (here.real / "restarted").touch()
        words = program.result().split()
    assert words == ["written"] or ("Killed" in words and "written" not in words)


def test_a_program_that_waits_for_a_dead_server_can_be_killed(sh, server, here):
    (here.real / "file").write_text("there\n")
    server.kill()
    try:
        assert sh(f"timeout 1 cat {here.path}/file; echo $?; timeout -s KILL 1 mkdir {here.path}/never; echo $?"
                  ).split()[-1] == "137"
        sh.until(lambda: sh.json("mount list")[0]["state"] == "unreachable", "the state shows it")
    finally:
        server.start()
    assert here("cat file") == "there\n"
