"""An account's commands, logins and SFTP share one environment in the default image."""
import contextlib
import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from access_clients import Visitor, ok, run, shell
from clusters import booted
from images import add_image, debian_image
from limits import HANG_S
from shoalcluster import paths
from shoalcluster.client import Cluster

PLAY = """
- hosts: all
  gather_facts: false
  vars: {ansible_python_interpreter: /usr/bin/python3, colour: red}
  tasks:
    - copy: {content: "plain\\n", dest: /tmp/copied}
    - template: {src: settings.j2, dest: ~/settings}
    - command: {cmd: cp /tmp/copied /run/made, creates: /run/made}
"""
SERVER = """
import os, socket
server = socket.socket(socket.AF_UNIX)
server.bind("/run/served")
server.listen()
if not os.fork():
    os.setsid()
    server.accept()[0].send(b"detached")
"""
CLIENT = 'import socket; s = socket.socket(socket.AF_UNIX); s.connect("/run/served"); print(s.recv(99).decode())'


def add_version(cluster, name, root):
    for folder in "bin", "etc", "root", "tmp":
        (root / folder).mkdir()
    shutil.copy(Path(paths.build_folder(), "root/bin/busybox"), root / "bin/sh")
    (root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
    for path in "etc/version", "root/settings", "tmp/shipped":
        (root / path).write_text(f"{name}\n")
    add_image(cluster, name, root)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with booted("test_environment", 1, mem=512, disk_size=1 << 30) as running:
        add_version(running, "one", tmp_path_factory.mktemp("one"))
        yield running


@pytest.fixture(scope="module")
def people(cluster, tmp_path_factory):
    roles = {"alice": "account", "bob": "account", "boss": "admin", "guest": "user"}
    visitors = {name: Visitor(cluster, tmp_path_factory.mktemp(name)) for name in roles}
    for name, role in roles.items():
        ok(cluster.ssh(1, f"access add-key {name} --role {role}", visitors[name].public))
    return visitors


@pytest.fixture
def alice(people):
    return people["alice"]


@pytest.fixture(autouse=True)
def fresh(cluster, people, tmp_path, monkeypatch):
    shell(cluster, "image default --all one && image reset && image reset alice && image reset bob && rm -rf /tmp/*")
    monkeypatch.chdir(tmp_path)
    Path("sent").write_text("sent\n")


def sftp(visitor, *commands, options=()):
    words = ["-P" if word == "-p" else word for word in visitor.ssh[1:]]
    return run("sftp", "-b", "-", *options, *words, stdin="".join(f"@{command}\n" for command in commands).encode())


def fetch(visitor, path):
    ok(sftp(visitor, f"get {path} fetched"))
    return Path("fetched").read_text()


@contextlib.contextmanager
def session(visitor):
    """Yields a function that runs a command in one lasting shell, and returns its one line."""
    with subprocess.Popen([*map(str, visitor.ssh), "sh"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def ask(command):
            print(f"echo $({command})", file=process.stdin, flush=True)
            return process.stdout.readline().strip()
        yield ask


def test_the_owner_learns_of_an_admins_reset(cluster, alice):
    ok(alice("echo mine >/tmp/own"))
    shell(cluster, "image reset alice")
    assert b"an admin has reset your environment" in alice("true").stderr
    assert alice("true").stderr == b""


def test_an_admin_keeps_its_home(people):
    ok(people["boss"]("echo kept >~/notes"))
    assert ok(people["boss"]("cat ~/notes")) == fetch(people["boss"], "/data/home/root/notes") == "kept\n"


@pytest.mark.parametrize("name", ["alice", "boss", "guest"])
def test_commands_and_sftp_see_the_same_files(people, name):
    visitor = people[name]
    targets = ["/tmp/sent", f"/tmp/.{name}", "/tmp/shipped", "/run/sent", "/etc/version", "/tmp/made", "/tmp/folder/sent"]
    ok(visitor.copy("sent", targets[0]))
    ok(visitor("echo made >/tmp/made; mkdir /tmp/folder"))
    assert fetch(visitor, "/tmp/made") == "made\n"
    ok(sftp(visitor, *(f"put sent {target}" for target in targets[1:])))
    assert ok(visitor(f"cat {' '.join(targets)}")) == "sent\n" * len(targets)
    ok(sftp(visitor, "put sent /tmp/part", "rename /tmp/part /tmp/folder/whole", "rename /tmp/made /tmp/moved"))
    assert ok(sftp(visitor, "cd /tmp", "ls -1")).split() == ["folder", "moved", "sent", "shipped"]
    assert ok(visitor("ls /tmp; cat /tmp/folder/whole")).split() == ["folder", "moved", "sent", "shipped", "sent"]


def test_sftp_follows_a_link_out_of_data(alice):
    ok(alice("ln -s /run near"))
    ok(sftp(alice, "put sent near/sent", "put sent plain"))
    assert ok(alice("cat /run/sent plain")) == "sent\nsent\n"


def test_paths_of_released_scripts(cluster, people, alice):
    ok(alice.copy("sent", "/tmp/x"))
    assert ok(alice("cat /shoal/tmp/x")) == "sent\n" and shell(cluster, "cat /tmp/x").strip() == "sent"
    ok(alice("run --job --wait --image none grep -q sent /tmp/x && run --job --wait grep -q sent /shoal/tmp/x"))
    ok(alice("echo draft >/tmp/out; sed s/draft/final/ /tmp/out >/shoal/tmp/out"))
    assert fetch(alice, "/tmp/out") == "final\n"
    shell(cluster, "echo console >/tmp/y")
    assert fetch(alice, "/tmp/y*") == "console\n" and "openapi" in fetch(alice, "/share/web/openapi.yaml")
    ok(people["boss"].copy("sent", ""))
    assert ok(people["boss"]("cat sent")) == "sent\n"
    assert sftp(alice, "get /etc/version", options=["-oUser=rescue"]).returncode == 1


def test_a_released_script_filters_an_upload_into_tmp(alice):
    uploads = [["put sent /tmp/x"]] * 3 + [["put sent /tmp/part", "rename /tmp/part /tmp/x"]]
    for turn, upload in enumerate(uploads):
        Path("sent").write_text(f"sent{turn}\n")
        ok(sftp(alice, *upload))
        seen = ok(alice("cat /tmp/x; sed s/sent/new/ /shoal/tmp/x >/tmp/x; cat /tmp/x /shoal/tmp/x"))
        assert seen.split() == [f"sent{turn}", f"new{turn}", f"sent{turn}"]
        assert fetch(alice, "/tmp/x") == f"new{turn}\n"
        if turn == 1:
            ok(alice("rm /shoal/tmp/x"))
    assert ok(alice("rm /tmp/x; ls /tmp; cat /shoal/tmp/x")).split() == ["shipped", "sent3"]
    ok(alice.copy("sent", "/tmp/x"))
    assert ok(alice("ls /tmp; cat /tmp/x")).split() == ["shipped", "x", "sent3"]


def test_moving_an_upload_to_its_other_path_keeps_it(alice):
    ok(sftp(alice, "put sent /tmp/x", "mkdir /tmp/tree", "put sent /tmp/tree/a"))
    assert ok(alice("mv /shoal/tmp/x /shoal/tmp/tree /tmp && cat /tmp/x /tmp/tree/a")) == "sent\nsent\n"
    ok(alice.copy("sent", "/tmp/y"))
    assert ok(alice("mv /tmp/y /shoal/tmp && cat /shoal/tmp/y")) == "sent\n"


def test_an_upload_replaces_both_files_of_a_name(alice):
    ok(alice("echo own >/tmp/x; echo outside >/shoal/tmp/x"))
    ok(alice.copy("sent", "/tmp/x"))
    assert ok(alice("cat /tmp/x /shoal/tmp/x")) == "sent\nsent\n"


def test_an_upload_and_its_copy_are_independent(cluster, alice):
    ok(sftp(alice, "put sent /tmp/x", "mkdir /tmp/tree", "put sent /tmp/tree/a", "put sent /tmp/gone"))
    ok(alice("echo more >>/tmp/x && rm /tmp/gone && test ! -e /tmp/gone && cd /tmp/tree && mkdir d && mv a d/b"))
    assert shell(cluster, "cat /tmp/x /tmp/tree/a /tmp/gone && rm -r /tmp/x /tmp/tree").split() == ["sent"] * 3
    assert ok(alice("cat /tmp/x /tmp/tree/d/b")).split() == ["sent", "more", "sent"]


def test_an_unused_upload_leaves_no_copy(alice):
    ok(sftp(alice, "put sent /tmp/x", "mkdir /tmp/tree", "put sent /tmp/tree/a"))
    assert ok(alice("ls -l /tmp >/dev/null; stat -c %s /tmp/x; rm -r /shoal/tmp/*; ls /tmp")).split() == ["5", "shipped"]


def test_sftp_changes_both_copies(alice):
    ok(sftp(alice, "mkdir /tmp/tree", *(f"put sent /tmp/tree/{name}" for name in "abc")))
    ok(alice("cd /tmp/tree && echo edited | tee a b own && chmod 700 b"))
    ok(sftp(alice, "cd /tmp/tree", "chmod 600 a", "rename a d", "put sent b", "rm c", "mkdir e", "put sent e/f",
            "rename -l /tmp/tree /tmp/new"))
    assert ok(sftp(alice, "cd /tmp/new", "ls -1")).split() == ["b", "d", "e", "own"]
    assert fetch(alice, "/tmp/new/d") == "edited\n"
    assert ok(alice("cd /tmp/new; cat b d e/f; stat -c %a b d")).split() == ["sent", "edited", "sent", "700", "600"]
    assert ok(alice("cd /shoal/tmp/new; ls; cat e/f")).split() == ["b", "d", "e", "sent"]


def test_a_failed_upload_keeps_the_environments_file(alice):
    ok(alice("echo own >/tmp/x; echo outside >/shoal/tmp/x; chmod 400 /shoal/tmp/x"))
    assert alice.copy("sent", "/tmp/x").returncode == 1
    assert ok(alice("cat /tmp/x /shoal/tmp/x")) == "own\noutside\n"


def test_an_uploaded_folder_follows_posix(alice):
    ok(sftp(alice, "mkdir /tmp/tree"))
    assert ", 0 failed" in ok(alice("test_posix /tmp/tree"))


def test_sbatch_refuses_a_directory_that_jobs_cannot_see(alice):
    done = alice("mkdir /tmp/src; cd /tmp/src; sbatch --wrap true")
    assert done.returncode == 1 and b"cannot see the directory /tmp/src" in done.stderr
    ok(alice("cd /tmp/src && sbatch --wait --chdir ~ --wrap true && cd /tmp && sbatch --wait -o ~/out --wrap true"))


def test_accounts_and_tasks_are_apart(people, alice):
    ok(alice.copy("sent", "/tmp/x"))
    ok(alice("echo alice >/tmp/own"))
    for name in "bob", "boss":
        assert ok(people[name](f"ls /tmp; echo {name} >/tmp/own; echo {name} >/tmp/x")) == "shipped\n"
        assert fetch(people[name], "/tmp/x") == f"{name}\n"
    ok(alice("run --job --wait test ! -e /tmp/own && run --job --wait image login one 'test ! -e /tmp/own'"))
    assert b"needs the admin role" in people["bob"]("image reset alice").stderr
    assert ok(alice("cat /tmp/own /tmp/x")) == "alice\nsent\n"


def test_a_build_says_that_it_cannot_see_the_logins_directory(alice):
    assert b"cannot see your directory /tmp/src" in alice("mkdir /tmp/src; cd /tmp/src; image build x --from one false").stderr
    assert b"cannot see" not in alice("image build x --from one false").stderr


def test_first_logins_at_once(alice):
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: ok(alice(f"echo {number} >>/tmp/all")), range(8)))
    assert ok(alice("sort /tmp/all; grep -c ^alice: /etc/passwd")).split() == [*"01234567", "1"]


def test_files_spill_beyond_the_memory_for_tmp(cluster, alice):
    mib = int(shell(cluster, "df -Pk /tmp").strip().splitlines()[-1].split()[1]) // 1024 + 1
    ok(alice(f"dd if=/dev/zero of=/tmp/large bs=1048576 count={mib}"))
    assert int(ok(alice("stat -c %s /tmp/large"))) == mib << 20


def test_files_follow_a_new_default_image(cluster, people, tmp_path):
    boss = people["boss"]
    add_version(cluster, "two", tmp_path)
    with session(boss) as old:
        old("mkdir -p /tmp/a/b; echo mine | tee /tmp/a/b/c /run/d ~/settings /etc/version")
        shell(cluster, "image default --all two")
        first = boss("cat /etc/version /tmp/a/b/c /run/d ~/settings /lost+found/*/etc/version; "
                     "echo more >>/run/d; echo new >/tmp/both")
        assert ok(first).split() == ["two", *["mine"] * 4] and b"/lost+found" in first.stderr
        assert old("cat /tmp/shipped /run/d; echo late >/tmp/late; echo old >/tmp/both") == "one mine more"
    assert fetch(boss, "/tmp/late") == "late\n"
    assert ok(boss("cat /tmp/both /lost+found/*/tmp/both")).split() == ["new", "old"]
    assert boss("true").stderr == b""
    shell(cluster, "image default --all --unset && image remove two")
    cluster.wait_until(lambda: "(removed)" not in shell(cluster, "image prune; image list"), "the image to go", HANG_S)
    shell(cluster, "image default --all one")
    assert ok(boss("cat /etc/version /tmp/late")).split() == ["one", "late"]


def test_an_upload_to_a_missing_home_does_not_land_in_the_environment(cluster: Cluster, tmp_path: Path) -> None:
    dora = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key dora --role account", dora.public))
    shell(cluster, "rm -r /data/home/dora")
    for attempt in dora("echo private >thesis"), sftp(dora, "put sent"), dora.copy("sent", ""):
        assert attempt.returncode and b"Could not chdir to home directory /data/home/dora" in attempt.stderr


def test_a_reset_repairs_an_environment(alice):
    ok(alice("rm /bin/sh; mkdir /bin/sh"))
    assert alice("true").returncode == 126
    ok(run(*alice.ssh[:-1], "-lrescue", alice.ssh[-1], "image reset"))
    assert alice("true").stderr == b""


def test_a_removed_account_keeps_its_files_until_a_reset(cluster, people):
    ok(people["bob"]("echo left-by-bob >/tmp/f"))
    shell(cluster, "access remove --stop bob && grep -rq left-by-bob /tmp/.layers && image reset bob")
    cluster.wait_until(lambda: not shell(cluster, "grep -rls left-by-bob /tmp/.layers; true").strip(), "the files to go", HANG_S)
    ok(cluster.ssh(1, "access add-key bob --role account", people["bob"].public))


@pytest.fixture(scope="module")
def python(cluster):
    add_image(cluster, "py", debian_image())
    return "py"


def test_a_released_script_copies_and_moves_uploads_with_gnu_tools(cluster, alice, python):
    shell(cluster, f"image default --all {python}")
    for turn in range(2):
        Path("sent").write_text(text := f"sent{turn}\n" * 2000)
        ok(sftp(alice, *(f"put sent /tmp/{name}" for name in "xyz"), "mkdir /tmp/tree", "put sent /tmp/tree/a"))
        seen = alice("cp --version | grep -q GNU && cp /shoal/tmp/x /tmp/x && mv /shoal/tmp/y /shoal/tmp/tree /tmp && "
                     "cp /tmp/z /run/z && cat /tmp/x /tmp/y /run/z /tmp/tree/a && rm -r /tmp/x /tmp/tree && cat /shoal/tmp/x")
        assert ok(seen) == text * 5


def test_generated_files_are_set_aside_only_if_they_were_edited(cluster, alice, python):
    shell(cluster, f"image default --all {python}")
    ok(alice("true"))
    shell(cluster, "image default --all one")
    first = alice("! find /lost+found 2>/dev/null && echo '# mine' | tee -a /etc/hosts /etc/passwd")
    assert (first.returncode, first.stderr) == (0, b""), first
    ok(alice("true"))
    shell(cluster, f"image default --all {python}")
    assert ok(alice("ls /lost+found/*/etc")).split() == ["hosts", "passwd"]


def test_a_detached_programs_socket_stays_through_other_images(cluster, alice, python):
    shell(cluster, f"image default --all {python}")
    ok(alice(f"python3 -c '{SERVER}' >/dev/null 2>&1"))
    assert ok(alice("image default one; image login one 'cat /etc/version'; image default --unset")) == "one\n"
    assert ok(alice(f"python3 -c '{CLIENT}'")) == "detached\n"


@pytest.mark.parametrize("name", ["alice", "boss"])
def test_ansible_changes_nothing_the_second_time(cluster, people, python, name):
    shell(cluster, f"image default --all {python}")
    visitor = people[name]
    Path("play.yml").write_text(PLAY)
    Path("settings.j2").write_text("colour={{ colour }}\n")
    options = " ".join(map(str, visitor.ssh[1:-1])).replace(" -p ", " -oPort=")
    variables = json.dumps({"ansible_ssh_args": options, "ansible_ssh_transfer_method": "sftp", "ansible_timeout": 120})
    for changes in 3, 0:
        done = run("ansible-playbook", "-i", "127.0.0.1,", "-c", "ssh", "-e", variables, "play.yml",
                   env={**os.environ, "HOME": os.getcwd(), "ANSIBLE_HOME": os.getcwd(), "LC_ALL": "C.UTF-8"})
        assert re.search(rf"ok=3 +changed={changes} +unreachable=0 +failed=0", done.stdout.decode()), done
    assert ok(visitor("cat ~/settings /run/made")).split() == ["colour=red", "plain"]
    assert ok(visitor("ls /shoal/tmp; find /shoal/tmp -maxdepth 1 -name '*ansible*'")) == ""


def test_restarts(cluster, alice):
    """This is the last test, because the console ends with its name space."""
    def await_login():
        told = []
        cluster.wait_until(lambda: told.append(alice("test ! -e /tmp/own")) or told[-1].returncode == 0, "a new layer", HANG_S)
        return b"".join(done.stderr for done in told)

    ok(alice.copy("sent", "/tmp/x"))
    ok(alice("touch /tmp/own"))
    shell(cluster, "service stop access")
    cluster.wait_until(lambda: alice("test -e /tmp/own").returncode == 0, "the same environment", HANG_S)
    shell(cluster, "service stop images")
    assert b"are lost" in await_login()
    again = alice("cat /tmp/x; touch /tmp/own")
    assert (again.stdout, again.stderr) == (b"sent\n", b"")
    cluster.type(1, "service stop names\n")
    assert b"are lost" in await_login()
