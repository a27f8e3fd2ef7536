"""The same Linux programs on Shoal's NFS client and on Linux's, with Linux's server.
Their results may differ only as the table in docs/operations/mounts.md says."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from access_clients import TOP, Visitor, ok
from linux_nfs_client import linux_client
from linux_nfs_server import PACKAGES
from nfs_site import HOST, cluster_with_server, needs_linux_server
from shoalbench import linux_image

pytestmark = needs_linux_server

MANUAL = TOP / "docs/operations/mounts.md"
SEED, CALLS = os.environ.get("ORACLE_SEED", "1"), os.environ.get("ORACLE_CASES", "600")
POSIX_TESTS = ("empty_transfers positions_and_sizes attributes hard_links symbolic_links path_errors directories "
               "working_directory lock_ranges lock_deadlock lock_after_close renamed_directory detours_beside_renames "
               "forty_links long_paths rename_flags name_only set_id_bits regular_files named_pipes pipe_identity "
               "named_sockets appends_of_threads append_mode write_time")
# The primary group 100 is not imported. Nobody has the ids 3000 and 3001 in the cluster.
PASSWD = "alice:x:1001:100::/:/bin/sh\\nbob:x:1002:100::/:/bin/sh\\n"
GROUP = "lab:x:2000:alice,bob\\nother:x:2001:bob\\n"
FOREIGN_FILES = """
mkdir -m 2775 project; mkdir -m 1777 sticky; mkdir -m 755 closed; mkdir -m 770 with_default
touch foreign of_primary_group of_further_group by_acl writable project/foreign sticky/file closed/file
cp ../true only_executable; cp ../true only_readable; mknod -m 666 null c 1 3
chown -R 1002:2001 *; chgrp 100 of_primary_group; chgrp 2000 of_further_group project with_default; chmod 2775 project
chmod 600 foreign by_acl; chmod 640 of_primary_group; chmod 660 of_further_group; chmod 666 writable
chmod 711 only_executable; chmod 744 only_readable
setfacl -m u:1001:r,u:3000:rw,u:3001:r,g:3000:r by_acl; setfacl -d -m g:2000:rwx,g::r,o::- with_default"""


class Clients:
    def __init__(self, sh, server, alice, linux):
        self.sh, self.server, self.alice, self.linux = sh, server, alice, linux

    def install(self, name, *sources, text=None):
        """As /net/open/NAME."""
        built = self.server.folder / name
        subprocess.run(["gcc", "-O", "-w", "-static", "-s", "-pthread", "-xc", *sources, "-lm", "-o", built],
                       input=text, text=True, check=True)
        shutil.copy(built, self.server.folder / "open")

    def run(self, name, command, preparation=""):
        """Each client gets a new directory for the `{}` in the command. Returns alice's lines on Linux and on Shoal."""
        for client in "linux", "shoal":
            self.server.shell(f"cd /open; mkdir -m 777 {name}-{client}; cd {name}-{client}; {preparation}")
        theirs = self.linux(f"su alice -c '{command.format(f'/net/open/{name}-linux')}'")
        return theirs.strip().splitlines(), ok(self.alice(command.format(f"/net/open/{name}-shoal"))).splitlines()


@pytest.fixture(scope="module")
def clients(tmp_path_factory):
    with cluster_with_server("test_nfs_oracle", 1, "linux", mem=256) as (sh, server), linux_client(sh.cluster, 256) as linux:
        alice = Visitor(sh.cluster, tmp_path_factory.mktemp("alice"))
        ok(sh.cluster.ssh(1, "access add-key alice --role account", alice.public))
        sh(f"access site set root 0 0 --allow-root && mount add open {HOST}:/open && printf '{GROUP}' >/tmp/group &&"
           f"printf '{PASSWD}' | access import --passwd - --group /tmp/group --apply")
        linux(f"printf '{PASSWD}' >>/etc/passwd; printf '{GROUP}' >/etc/group")
        both = Clients(sh, server, alice, linux)
        both.install("true", "-", text="int main(void) { return 0; }")
        yield both


def listed_differences():
    section = MANUAL.read_text().split("## Differences from Linux\n")[1].split("\n## ")[0]
    rows = [line for line in section.replace("`", "").splitlines() if line.startswith("| ")]
    return sorted(rows[1:])


def test_the_manual_lists_exactly_the_differences(clients):
    clients.install("probes", *Path(__file__).with_name("probes").glob("*.c"))
    theirs, ours = (dict(line.split(": ", 1) for line in lines)
                    for lines in clients.run("probes", "/net/open/probes {}", FOREIGN_FILES))
    assert list(ours) == list(theirs)
    found = sorted(f"| {what} | {theirs[what]} | {ours[what]} |" for what in theirs if ours[what] != theirs[what])
    print(f"{len(theirs)} results, of which these differ:", *found, sep="\n")
    assert found == listed_differences()
    acls = [clients.server.shell(f"cd /open/probes-shoal; getfacl -cn {name}") for name in ("by_acl", "copied_acl")]
    assert "user:3001:r--" in acls[0] and acls[1] == acls[0]


def seeded_calls(clients, oracle):
    """ORACLE_SEED and ORACLE_CASES choose other and more calls. Those can meet a difference that the manual lists."""
    clients.install(oracle, TOP / f"tests/guest/{oracle}.c")
    theirs, ours = clients.run(oracle, f"/net/open/{oracle} {{}}/work {SEED} {CALLS}")
    assert len(theirs) == int(CALLS)
    return theirs, ours


def test_paths_give_the_same_results(clients):
    theirs, ours = seeded_calls(clients, "path_oracle")
    assert ours == theirs


def test_changes_give_the_same_events(clients):
    """Linux's releases differ in the order of the events of O_TRUNC. test_nfs_client.py checks those."""
    theirs, ours = ([line.split(" [")[0] if line.startswith("empty") else line for line in lines]
                    for lines in seeded_calls(clients, "event_oracle"))
    assert ours == theirs


def test_the_posix_tests_of_files_have_the_same_outcome(clients):
    """Some of their checks fail on NFS, also on Linux."""
    clients.install("test_posix", *(TOP / "tests/guest/test_posix").glob("*.c"))
    theirs, ours = ([line.split(" (errno: ")[0] for line in lines]
                    for lines in clients.run("posix", f"/net/open/test_posix {{}} {POSIX_TESTS} 2>&1; true"))
    assert " passed" in theirs[-1] and ours == theirs


def test_debians_tools_edit_show_and_copy_acls(clients):
    tree, tools = linux_image.unpack("nfs-server", PACKAGES), clients.server.folder / "open/tools"
    programs = [linux_image.program(tree, "getfacl"), linux_image.program(tree, "setfacl"), "/bin/cp", "/bin/ls"]
    tools.mkdir()
    for path in *programs, *linux_image.libraries_of(tree, *programs):
        shutil.copy(path, tools)
    script = ('cd {}; t="/net/open/tools/ld-linux-x86-64.so.2 --library-path /net/open/tools /net/open/tools"; mkdir d; set -e;'
              "bob=$(stat -c %u foreign); lab=$(stat -c %g project); $t/setfacl -m u:$bob:rx,d:g:$lab:rwx d; touch d/f;"
              "$t/cp -a d copy; $t/cp -p by_acl own; $t/setfacl -m u:$bob:r own;"
              "$t/getfacl -cnR copy | sed -e s/:$bob:/:bob:/ -e s/:$lab:/:lab:/;"
              "$t/ls -ld copy own foreign | cut -c -11; $t/getfacl -c own | wc -l")
    theirs, ours = clients.run("tools", script, FOREIGN_FILES)
    assert "default:group:lab:rwx" in theirs and ours == theirs


def test_the_shell_asks_the_server_who_may_read(clients):
    script = "cd {}; for name in foreign of_primary_group by_acl; do test -r $name; echo $?; done"
    assert clients.run("shell", script, FOREIGN_FILES)[1] == ["1", "0", "0"]


def test_a_primary_group_that_the_cluster_has_reads_back_as_it_was_set(clients):
    """A backup from /data sets the private group, and the next one compares it."""
    clients.sh("mkdir -m 777 /net/open/shared; access site set alice 1001 2000")
    try:
        clients.sh.until(lambda: not ok(clients.alice("cd /net/open/shared; rm -f new; touch new")) and
                         clients.server.shell("stat -c %g /open/shared/new") == "2000\n", "the new id applies")
        script = ("cd /net/open/shared; chgrp alice new; mkdir lab; chgrp lab lab; chmod g+s lab; touch lab/f;"
                  "touch ours; chmod 660 ours; stat -c %G new lab lab/f ours")
        assert ok(clients.alice(script)).split() == ["alice", "lab", "lab", "lab"]
        assert clients.sh("stat -c %G /net/open/shared/new") == "lab\n"
    finally:
        clients.sh("access site set alice 1001 100")


@pytest.mark.parametrize("top", ["/net/open", "/data", "/tmp"])
def test_only_an_elf_file_runs_without_read_permission(clients, top):
    clients.sh(f"mkdir -m 755 {top}/secret; cd {top}/secret; cp /bin/busybox echo; cp /net/open/true .;"
               "echo 'echo password' >script; cp true closed; chmod 711 echo true script; chmod 700 closed")
    done = clients.alice(f"cd {top}/secret; ./true && ./echo runs; ./script; ./closed; head -c 4 echo")
    assert done.stdout == b"runs\n" and done.stderr.count(b"Permission denied") == 3


@pytest.mark.parametrize("top", ["/net/open", "/data", "/tmp"])
def test_entering_a_directory_needs_the_permission_to_search(clients, top):
    clients.sh(f"mkdir -m 755 {top}/doors; cd {top}/doors; mkdir -m 744 listed; mkdir -m 711 searched")
    done = clients.alice(f"cd {top}/doors; (cd searched && pwd); (cd listed && pwd); cd {top}/doors/listed && pwd")
    assert done.stdout.decode() == f"{top}/doors/searched\n" and done.stderr.count(b"Permission denied") == 2
