"""Unmodified programs from Debian's packages do real work, each in an image. The scripts are in scripts/."""
import os
import re
import select
import shlex
import subprocess
import time

import pytest

from access_clients import Visitor, ok
from images import PYTHON, SHELL, add_image, debian_image
from clusters import booted
from limits import HANG_S
from sdk_build import TOP

SCRIPTS = TOP / "tests/system/linux/scripts"
MONITORS = (*SHELL, "procps", "time", "tini", "util-linux", "sysvinit-utils", "ncurses-base", "htop", "lsof", "psmisc",
            "iproute2", "hostname", "tmux")


@pytest.fixture(scope="module")
def cluster():
    with booted("test_linux_workloads", 1, mem=1024, smp="2", direct=True, disk_size=4 << 30) as running:
        yield running


def tool(cluster, *words):
    return subprocess.run([TOP / "tools/cluster", "--dir", cluster.folder, *words], check=True, timeout=HANG_S,
                          stdout=subprocess.PIPE, text=True).stdout


def image_of(cluster, packages):
    name = packages[-1]
    if name not in cluster.exec(1, "image list", HANG_S).text:
        add_image(cluster, name, debian_image(packages))
    return name


@pytest.mark.parametrize("command, packages", [
    ("bash shell.sh", PYTHON),
    ("python3 science.py", PYTHON),
    ("bash monitors.sh", MONITORS),
    ("bash open_files.sh", MONITORS),
    ("bash compile.sh", (*SHELL, "make", "libc6-dev", "gcc")),
    ("bash etcd.sh", (*SHELL, "etcd-client", "etcd-server")),
    ("bash nginx.sh", (*SHELL, "nginx")),
    ("bash postgresql.sh", (*SHELL, "postgresql")),
    ("bash dropped_ids.sh", (*SHELL, "postgresql")),
    ("node server.js", (*SHELL, "nodejs")),
    ("java Work.java", (*SHELL, "default-jdk-headless")),
], ids=lambda value: value.split()[1] if isinstance(value, str) else "image")
def test_workload(cluster, command, packages):
    program, script = command.split()
    user = "--user 65534" if script == "postgresql.sh" else ""
    tool(cluster, "cp", SCRIPTS / script, f"1:/data/{script}")
    done = cluster.exec(1, f"image run {user} {image_of(cluster, packages)} {program} /data/{script}", 3 * HANG_S)
    assert (done.status, done.text.splitlines()[-1:]) == (0, ["all done"]), done.text + cluster.exec(1, "log | grep Linux").text


def test_proc_shows_a_file_that_a_program_reads_from_its_image_by_itself(cluster):
    holder = "import os, time; os.dup2(os.open(os.__file__, 0), 9); f = open(os.__file__); "
    holder += "print(os.getpid(), f.fileno(), flush=True); time.sleep(999)"
    script = (f"coproc python3 -c {shlex.quote(holder)}; read pid n <&${{COPROC[0]}}; p=/proc/$pid/fd; "
              "basename $(readlink -v $p/$n); md5sum $p/$n $p/9 | uniq -w 32 | wc -l; "
              "f=$(readlink $p/9); echo new >$f.new; mv $f.new $f; grep -sx new $p/$n; kill $pid")
    done = cluster.exec(1, f"image run {image_of(cluster, PYTHON)} bash -c {shlex.quote(script)}", HANG_S)
    assert done.text.split() == ["os.py", "1"], done.text


def test_java_sees_its_cpu_limit(cluster):
    image = image_of(cluster, (*SHELL, "default-jdk-headless"))
    done = cluster.exec(1, f"run --cpu 1 --mem 300M --image {image} java -Xlog:gc+init -version", HANG_S)
    assert "CPUs: 2 total, 1 available" in done.text and "Memory: 300M" in done.text, done.text


def test_an_account_runs_postgresql_in_data(cluster, tmp_path):
    alice = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key alice --role account", alice.public))
    tool(cluster, "cp", TOP / "tests/system/storage/database.sh", "1:/data/database.sh")
    program = f"{image_of(cluster, (*SHELL, 'postgresql'))} bash /data/database.sh"

    def is_ready():
        log = ok(alice("job logs --all db"))
        assert "FATAL" not in log and "error" not in log, log
        return "ready to accept connections" in log

    for user, query, answer in (("", "create table kept as select 42 as n", "SELECT 1\n"),
                                ("--user nobody", "select n from kept", "42\n")):
        ok(alice(f"run --job --name db image run {user} {program}"))
        cluster.wait_until(is_ready, "PostgreSQL to start", 4 * HANG_S, pause_s=5)
        assert ok(alice(f"image run {user} {program} -c '{query}'")) == answer
        alice("job stop db; job wait db")
    assert cluster.exec(1, "stat -c %U /data/database /data/database/PG_VERSION", HANG_S).text.split() == ["alice"] * 2


def read_until(session, pattern):
    seen, deadline = b"", time.monotonic() + HANG_S
    while not re.search(pattern, seen, re.S):
        assert select.select([session.stdout], [], [], max(deadline - time.monotonic(), 0))[0], seen
        piece = os.read(session.stdout.fileno(), 65536)
        assert piece, seen
        seen += piece


def test_an_account_leaves_htop_in_tmux_and_attaches_again(cluster, tmp_path):
    bob = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key bob --role account", bob.public))
    inside = f"image run {image_of(cluster, MONITORS)}"

    def attach(command):
        line = f"{inside} env LANG=C.UTF-8 TERM=xterm SHELL=/bin/sh tmux -S /dev/shm/bob {command}"
        return subprocess.Popen([bob.ssh[0], "-tt", *map(str, bob.ssh[1:]), line],
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0)

    with attach("new-session htop") as first:
        try:
            read_until(first, rb"Load average.*PID")
            pid = ok(bob(f"{inside} pgrep -x htop"))
        finally:
            first.kill()
    with attach("attach-session -d") as second:
        try:
            read_until(second, rb"Load average.*PID")
            assert ok(bob(f"{inside} ps -o pid=,tty= -C htop")).split()[0] == pid.strip()
            second.stdin.write(b"q")
            read_until(second, rb"\[exited\]")
            assert second.wait(HANG_S) == 0
        finally:
            second.kill()


def test_an_account_finds_its_open_files(cluster, tmp_path):
    dave = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key dave --role account", dave.public))
    tool(cluster, "cp", SCRIPTS / "open_files.sh", "1:/data/open_files.sh")
    inside = f"image run {image_of(cluster, MONITORS)}"
    assert "all done" in ok(dave(f"{inside} bash /data/open_files.sh $HOME"))
    for path in ("/data/admins", "/dev/shm/admins"):
        ok(cluster.ssh(1, f"echo kept > {path}"))
        assert ok(dave(f"{inside} sh -c 'echo lost > /proc/self/fd/0; cat /dev/stdin' < {path} 2> /dev/null")) == "kept\n"


def test_an_account_sees_no_arguments_of_other_owners(cluster, tmp_path):
    carol = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key carol --role account", carol.public))
    inside = f"image run {image_of(cluster, MONITORS)}"
    with subprocess.Popen([*cluster.openssh("ssh", 1), "node1", f"{inside} dash -c 'echo $$; read secret'"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as admin:
        pid = int(admin.stdout.readline())
        assert ok(carol(f"{inside} ps -o uid=,args= -p {pid}")).split() == ["0", "dash"]
        assert carol(f"{inside} cat /proc/{pid}/environ").returncode == 1
        for name in ("fd/0", "fdinfo/0", "maps", "cwd/x", "root/etc/passwd"):
            refused = carol(f"{inside} cat /proc/{pid}/{name}")
            assert refused.returncode == 1 and "Permission denied" in str(refused.stdout) + str(refused.stderr)
        listed = ok(cluster.ssh(1, f"{inside} lsof -p {pid}"))  # from another layer
        assert re.search(r"cwd +DIR .* rtd +DIR .* txt +REG .*/dash\n", listed, re.S), listed
        assert carol(f"{inside} prlimit --pid {pid}").returncode == 1
        assert "read secret" in cluster.exec(1, f"{inside} ps -o args= -p {pid}", HANG_S).text


def test_rsync_from_the_host(cluster, tmp_path):
    source, back = tmp_path / "source", tmp_path / "back"
    (source / "folder").mkdir(parents=True)
    (source / "folder/numbers").write_text("".join(f"{n}\n" for n in range(50000)))
    (source / "old").write_text("old")
    (source / "link").symlink_to("folder/numbers")
    rsync = ["rsync", "--archive", "--delete", "--stats", "--no-human-readable", f"--rsh={shlex.join(cluster.openssh('ssh', 1))}",
             f"--rsync-path=image run {image_of(cluster, (*SHELL, 'rsync'))} rsync"]
    subprocess.run([*rsync, f"{source}/", "node1:/data/copy"], check=True, timeout=HANG_S)
    (source / "old").unlink()
    with (source / "folder/numbers").open("a") as numbers:
        numbers.write("one more\n")
    changes = subprocess.check_output([*rsync, f"{source}/", "node1:/data/copy"], timeout=HANG_S, text=True)
    assert int(re.search(r"Literal data: (\d+)", changes)[1]) < 2000, changes
    subprocess.run([*rsync, "node1:/data/copy/", back], check=True, timeout=HANG_S)
    subprocess.run(["diff", "--recursive", "--no-dereference", source, back], check=True)


def test_the_posix_checks_pass_as_a_linux_program(cluster, tmp_path):
    sources = (TOP / "tests/guest/test_posix").glob("*.c")
    subprocess.run(["gcc", "-w", "-pthread", *sources, "-lm", "-o", tmp_path / "posix"], check=True)
    tool(cluster, "cp", tmp_path / "posix", "1:/tmp/posix")
    done = cluster.exec(1, f"chmod +x /tmp/posix; image run {image_of(cluster, PYTHON)} /shoal/tmp/posix /tmp", HANG_S)
    assert ", 0 failed" in done.text, done.text
