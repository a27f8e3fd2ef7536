"""An account uses Debian's gdb and strace over SSH."""
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from access_clients import Visitor, ok
from clusters import booted
from images import SHELL, add_image, debian_image
from limits import HANG_S

PROGRAM = "/data/debugged"
RELEASE = "set var 'debugged.c'::busy = 0"
IN_IMAGE = "image run debug"
SCRIPT = Path(__file__).with_name("job_files.sh")
SEEN = """links / {0} {0}/inner/note {0}/inner\x20
notes noted noted noted noted noted
exe same fd same
mapped {0}/libc.so.6 ELF
mapped {0}/napper ELF
tree inner inner/note libc.so.6 link napper
mounts Linux character special file
new
No such file
"""


@pytest.fixture(scope="module")
def cluster():
    with booted("test_debuggers", 2, smp="2", mem=768, direct=True) as running:
        add_image(running, "debug", debian_image((*SHELL, "strace", "gdb")))
        yield running


def account(cluster, folder, name):
    visitor = Visitor(cluster, folder)
    ok(cluster.ssh(1, f"access add-key {name} --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("alice")
    subprocess.run(["gcc", "-g", "-pthread", Path(__file__).with_name("debugged.c"), "-o", folder / "debugged"], check=True)
    visitor = account(cluster, folder, "alice")
    ok(visitor.copy(folder / "debugged", PROGRAM))
    return visitor


@pytest.fixture(scope="module")
def bob(cluster, tmp_path_factory):
    return account(cluster, tmp_path_factory.mktemp("bob"), "bob")


def said(person, command):
    text = person(f"{command} 2>&1").stdout.decode()
    print(text)
    return text


def gdb(target, *commands):
    return f"gdb -q -batch {shlex.join(f'-ex={command}' for command in commands)} {target}"


def has_in_order(text, *parts):
    return re.search(".*".join(map(re.escape, parts)), text, re.S)


def test_gdb_runs_a_program_with_breakpoints_and_steps(alice):
    commands = ["break scale", "run", "bt", "info threads", "p own_number", "set can-use-hw-watchpoints 0", "watch doubled",
                "continue", "p doubled", "delete", "p scale(4)", "set var doubled = 7", "stepi", "finish", "next", "break execve",
                "continue"]
    text = said(alice, f"{IN_IMAGE} {gdb(PROGRAM, *commands)}")
    assert has_in_order(text, "hit Breakpoint 1, scale (value=1.25)", "in worker (", '"reader"', "$1 = 17", "$2 = 2.5", "$3 = 8",
                        "Value returned is $4 = 7", "scaled 7", "read 1", "from a child", "exited normally")


def test_gdb_watches_a_variable_of_all_threads(alice):
    commands = ["break main", "run", "hbreak scale", "continue", "delete", "rwatch 'debugged.c'::channel[1]", "continue",
                "delete", "continue"]
    text = said(alice, f"{IN_IMAGE} {gdb(PROGRAM, *commands)}")
    assert has_in_order(text, "Hardware assisted breakpoint 2", "hit Breakpoint 2, scale (", "hit Hardware read watchpoint 3",
                        "in worker (", "exited normally")


def test_a_job_has_the_right_result_after_gdb_is_killed_at_work(cluster, alice):
    """A conditional breakpoint keeps gdb passing breakpoints, so each kill meets another stage of that."""
    ok(alice(f"run --job --name summing --mem 256M --image debug {PROGRAM} sum"))
    pid = int(cluster.wait_until(lambda: ok(alice("job logs summing")), "the job to begin", HANG_S))
    for passes in range(3, 7):
        debugger = gdb(f"-p {pid}", 'dprintf add,"passed\\n"', "continue")
        killer = f"read id; grep -m{passes} ^passed; kill -9 $id; cat > /dev/null"
        script = f"(sh -c 'echo $$; exec \"$@\"' - {debugger}) | ({killer})"
        assert said(alice, f"job exec summing sh -c {shlex.quote(script)}").count("passed\n") == passes
    said(alice, "job exec summing " + gdb(f"-p {pid}", RELEASE))
    assert "right sum\n" in ok(alice("job wait summing > /dev/null && job logs summing"))


@pytest.mark.parametrize("ending", ["kill", "restart"])
def test_a_job_survives_the_end_of_gdb_during_a_call(cluster, alice, ending):
    """The called function waits for a file. The breakpoint is met only after gdb has ended."""
    script = f"echo $$; until [ -e /data/{ending}.stop ]; do sleep 0.1; done; cd /; echo survived"
    ok(alice(f"mkfifo /data/{ending}.pipe"))
    ok(alice(f"run --job --name {ending} --node 1 --mem 256M --image debug dash -c {shlex.quote(script)}"))
    pid = int(cluster.wait_until(lambda: ok(alice(f"job logs {ending}")), "the job to begin", HANG_S))
    debugger = gdb(f"-p {pid}", "set breakpoint always-inserted on", "break chdir", "shell echo debugger $PPID",
                   f'print (int)system("echo >/data/{ending}.called; cat /data/{ending}.pipe")')
    with subprocess.Popen([*map(str, alice.ssh), f"job exec {ending} {debugger}"], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True) as ssh:
        gdb_pid = next(line for line in ssh.stdout if line.startswith("debugger")).split()[1]
        cluster.wait_until(lambda: alice(f"ls /data/{ending}.called").returncode == 0, "the call", HANG_S)
        if ending == "restart":
            cluster.exec(1, "service stop process; sleep 1", HANG_S)
        cluster.exec(1, f"kill -9 {gdb_pid}", HANG_S)
        ssh.terminate()
    ok(alice(f"echo >/data/{ending}.pipe"))
    assert "survived" in said(alice, f"touch /data/{ending}.stop; job wait {ending}; job logs {ending}")


def test_strace_follows_threads_and_children(alice):
    text = said(alice, f"{IN_IMAGE} strace -f {PROGRAM} > /dev/null 2> calls; cat calls")
    assert has_in_order(text, f'execve("{PROGRAM}"', "CLONE_THREAD", r'write(1, "scaled 2.5\n", 11', 'execve("/bin/echo"',
                        "--- SIGCHLD")
    assert text.count("+++ exited with 0 +++") == text.count(" attached") + 1 >= 4


def test_strace_counts_the_time_of_calls(alice):
    text = said(alice, f"{IN_IMAGE} strace -c dd if=/dev/zero of=/dev/null bs=64k count=200")
    seconds = {name: float(time) for time, name in re.findall(r"^ *[\d.]+ +([\d.]+) .* (\w+)$", text, re.M)}
    assert seconds["total"] > seconds["read"] > seconds["close"] > 0


def test_the_owner_attaches_to_a_job_on_another_node(cluster, alice, bob):
    ok(alice(f"run --job --name busy --require node!=1 --mem 256M --image debug {PROGRAM} busy"))
    cluster.wait_until(lambda: ok(alice("job logs busy")), "the job to begin", HANG_S)
    pid = int(ok(alice("job logs busy")))
    assert "Operation not permitted" in said(bob, f"on 2 {IN_IMAGE} {gdb(f'-p {pid}')}")
    assert "Operation not permitted" in said(bob, f"on 2 {IN_IMAGE} strace -p {pid}")

    script = f"strace -f -o /tmp/seen -p {pid} & until grep -s 'read(3' /tmp/seen; do sleep 0.2; done; kill $!; wait"
    text = said(alice, f"job exec busy sh -c {shlex.quote(script)}")
    assert has_in_order(text, "attached with 3 threads", "read(3") and text.count("detached") == 3

    stacks, functions = "thread apply all -ascending bt", [" main (", " reader (", " worker ("]
    into_vdso = ["break *'time@plt'", "continue", "stepi 8"]
    text = said(alice, f"on 2 {IN_IMAGE} " + gdb(f"-p {pid}", *into_vdso, stacks, "gcore /data/core"))
    assert has_in_order(text, "in __vdso_time", *functions, "Saved corefile", "detached") and "read failed" not in text
    text = said(alice, "job exec busy " + gdb(f"-p {pid}", "bt", RELEASE))
    assert " main (" in text
    assert ok(alice("job wait busy > /dev/null && job logs busy")) == f"{pid}\nscaled 2.5\nread 1\nfrom a child\n"
    text = said(alice, f"on 2 {IN_IMAGE} " + gdb(f"{PROGRAM} /data/core", stacks, "p 'debugged.c'::busy"))
    assert all(function in text for function in functions) and "$1 = 1" in text


def test_proc_leads_to_the_files_of_a_process_on_linux(tmp_path):
    folder = tmp_path / "work"
    with subprocess.Popen(["bash", SCRIPT, "hold", folder], stdout=subprocess.PIPE, text=True) as holder:
        try:
            pid = holder.stdout.readline().strip()
            seen = subprocess.check_output(["bash", SCRIPT, "look", folder, pid], text=True, timeout=HANG_S)
            assert seen == SEEN.format(folder)
        finally:
            holder.kill()


@pytest.mark.parametrize(("node", "folder", "flags"), [(1, "/work", ""), (2, "/tmp/work", ""),
                                                       (2, "/in/work", "--volume /data/home/alice:/in")])
def test_proc_leads_only_the_owner_to_the_files_of_a_job(cluster, alice, bob, node, folder, flags):
    ok(alice.copy(SCRIPT, "/data/job_files.sh"))
    ok(alice("chmod 644 /data/job_files.sh"))
    ok(alice(f"run --job --name files --node {node} --image debug {flags} bash /shoal/data/job_files.sh hold {folder}"))
    pid = int(cluster.wait_until(lambda: ok(alice("job logs files")), "the job to begin", HANG_S))
    script = f"on {node} {IN_IMAGE} bash /data/job_files.sh"
    try:
        assert said(alice, f"{script} look {folder} {pid}") == SEEN.format(folder)
        assert len(said(alice, f"{script} try {folder} {pid}").split()) == 9
        assert said(bob, f"{script} try {folder} {pid}") == ""
        its = f"/proc/{pid}/root/etc"
        own, by_path, by_descriptor = said(alice, f"on {node} {IN_IMAGE} sh -c 'stat -c %d:%i /etc {its} - <{its}'").split()
        assert own != by_path == by_descriptor  # diff -r does not enter two directories that are the same
    finally:
        ok(alice("job stop files; job remove files"))


def test_gdb_finds_the_libraries_of_a_job_below_its_root(cluster, alice):
    script = f"mkdir /own; cp {PROGRAM} /lib/x86_64-linux-gnu/libc.so.6 /own; LD_LIBRARY_PATH=/own exec /own/debugged busy"
    ok(alice(f"run --job --name own --node 1 --image debug sh -c {shlex.quote(script)}"))
    pid = int(cluster.wait_until(lambda: ok(alice("job logs own")), "the job to begin", HANG_S))
    target = f"-iex 'set sysroot /proc/{pid}/root' /proc/{pid}/exe -p {pid}"
    text = said(alice, f"{IN_IMAGE} " + gdb(target, "thread apply all bt", RELEASE))
    assert " main (" in text and f"from /proc/{pid}/root/own/libc.so.6" in text
    ok(alice("job wait own"))


@pytest.mark.parametrize("cause", ["hangup", "move"])
def test_a_job_survives_the_breakpoints_of_a_killed_debugger(cluster, alice, cause):
    script = f"echo $$; until [ -e /data/{cause}.stop ]; do :; done; cd /; echo survived"
    ok(alice(f"run --job --name {cause} --movable --mem 256M --image debug dash -c {shlex.quote(script)}"))
    pid = int(cluster.wait_until(lambda: ok(alice(f"job logs {cause}")), "the job to begin", HANG_S))
    node = pid // 10_000_000
    debugger = gdb(f"-p {pid}", "set breakpoint always-inserted on", "break chdir", "info breakpoints", "continue")
    words = ["timeout", str(HANG_S), *map(str, alice.ssh), "-tt", f"job exec {cause} {debugger}"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as ssh:
        assert any("keep y" in line for line in ssh.stdout)
        if cause == "move":
            cluster.wait_until(lambda: alice(f"job move {cause} {3 - node}").returncode == 0, "the move", HANG_S)
        ssh.terminate()
    # A restarted process server still lists the end of an earlier test's gdb, in case its starter asks.
    cluster.wait_until(lambda: not re.search(r"\bgdb +(?! |killed)", ok(alice(f"on {node} ps"))), "gdb to end", HANG_S)
    assert "survived" in said(alice, f"touch /data/{cause}.stop; job wait {cause}; job logs {cause}")


def test_ctrl_c_interrupts_the_program_on_a_terminal(alice):
    command = f"{IN_IMAGE} " + gdb(PROGRAM, "run busy", RELEASE, "continue")
    words = ["timeout", str(HANG_S), *map(str, alice.ssh), "-tt", command]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as ssh:
        assert any(line.strip().isdigit() for line in ssh.stdout)
        text = ssh.communicate("\x03")[0]
    assert has_in_order(text, "received signal SIGINT", "read 1", "exited normally"), text
