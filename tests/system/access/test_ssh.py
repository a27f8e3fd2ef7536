"""SSH, scp and sftp with the stock OpenSSH clients, and the runner's commands that use them."""
import contextlib
import json
import os
import random
import select
import signal
import socket
import struct
import subprocess
import termios

import asyncssh
import pytest

from access_clients import HANG_S, Api, Visitor, ok, run, runner, shell
from clusters import booted
from ssh_library import connected, ending

DATA = random.Random(1).randbytes(3_000_000)  # more than an SSH window


@pytest.fixture(scope="module")
def cluster():
    with booted("test_ssh", 1) as started:
        yield started


@pytest.fixture(scope="module")
def user(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("user"))
    ok(cluster.ssh(1, "access add-key user", visitor.public))
    return visitor


@pytest.mark.gate
def test_command_has_stdin_stderr_and_status(cluster):
    done = runner(cluster, "exec", "-i", 1, "cat; cat /missing; exit 7", stdin=DATA)
    assert (done.returncode, done.stdout == DATA) == (7, True)
    assert b"/missing" in done.stderr


def test_command_ends_when_its_output_is_closed(cluster):
    with subprocess.Popen([*cluster.openssh("ssh", 1), "node1", "yes"], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE) as client:
        try:
            assert client.stdout.readline() == b"y\n"
            client.stdout.close()
            assert client.wait(HANG_S) == 128 + signal.SIGPIPE
        finally:
            client.kill()


@pytest.mark.gate
def test_home_is_writable(cluster, user, tmp_path):
    (tmp_path / "sent").write_text("text\n")
    ok(user.copy(tmp_path / "sent", "~/"))
    assert ok(user("cat ~/sent; rm $HOME/sent")) == "text\n"
    ok(cluster.ssh(1, "mkdir -p ~/.ansible/tmp && rmdir ~root/.ansible/tmp"))


@pytest.mark.gate
def test_interactive_shell(cluster):
    def converse(keys, expected):
        os.write(master, keys)
        seen = b""
        while expected not in seen:
            assert select.select([master], [], [], HANG_S)[0], seen
            seen += os.read(master, 1)

    master, slave = os.openpty()
    termios.tcsetwinsize(master, (31, 101))
    with subprocess.Popen([*cluster.openssh("ssh", 1), "node1"], stdin=slave, stdout=slave) as client:
        try:
            os.close(slave)
            converse(b"", b"node1$ ")
            converse(b"stty size\r", b"31 101")
            termios.tcsetwinsize(master, (40, 120))
            client.send_signal(signal.SIGWINCH)
            converse(b"until stty size | grep 120; do :; done\r", b"40 120")
            converse(b"(echo $((6000 * 7)); exec sleep 999)\r", b"42000")
            converse(b"\x03", b"node1$ ")
            os.write(master, b"exit $?\r")
            assert client.wait(HANG_S) == 128 + signal.SIGINT
        finally:
            client.kill()
            os.close(master)


def test_unread_input_does_not_block(cluster):
    assert ok(cluster.ssh(1, "echo done", DATA)) == "done\n"


@pytest.mark.gate
def test_directory_round_trip(cluster, tmp_path):
    files = {"data": DATA, "empty": b"", "a b/naïve $(x)'.txt": b"\r\n"}
    for name, content in files.items():
        (tmp_path / "tree" / name).parent.mkdir(exist_ok=True)
        (tmp_path / "tree" / name).write_bytes(content)
    (tmp_path / "tree/data").chmod(0o755)
    ok(runner(cluster, "cp", "-r", "tree", "1:/tmp/copy", cwd=tmp_path))
    ok(runner(cluster, "cp", "-r", "node1:/tmp/copy", "back:up", cwd=tmp_path))
    assert all((tmp_path / "back:up" / name).read_bytes() == content for name, content in files.items())
    assert (tmp_path / "back:up/data").stat().st_mode & 0o100


@pytest.mark.parametrize("arguments, cause", [
    (["1:/tmp/missing", "."], "No such file"), ([".", "1:/tmp"], "use -r"), (["a", "b"], "NODE:PATH"),
    ([__file__, "9:/tmp"], "no node 9"), ([__file__, "1:/tmp/missing/"], "No such file"), (["absent", "1:/tmp"], "no such file"),
    ([__file__, "1:/bin/"], "Permission denied")])
def test_copy_errors_name_the_cause(cluster, tmp_path, arguments, cause):
    done = runner(cluster, "cp", *arguments, cwd=tmp_path)
    assert done.returncode and cause in done.stderr.decode()


def test_copy_that_does_not_fit_leaves_nothing(cluster, tmp_path):
    (tmp_path / "data").write_bytes(DATA)
    shell(cluster, "head -c 1000000 /dev/zero >/tmp/room; cat /dev/zero >/tmp/filler; rm /tmp/room")
    done = runner(cluster, "cp", tmp_path / "data", "1:/tmp/large")
    shell(cluster, "rm /tmp/filler")
    assert done.returncode and b"No space left" in done.stderr
    shell(cluster, "test ! -e /tmp/large")


@pytest.mark.gate
def test_sftp_with_the_printed_configuration(cluster, tmp_path):
    (tmp_path / "config").write_text(ok(runner(cluster, "ssh-config")))
    (tmp_path / "a").write_text("12345")
    batch = b"mkdir d\nput a d/a\nrename d/a d/b\nchmod 600 d/b\nls -l d\nget d/b\nrm d/b\nrmdir d\n"
    assert "-rw-------" in ok(run("sftp", "-F", "config", "-b", "-", "node1", stdin=batch, cwd=tmp_path))
    assert (tmp_path / "b").read_text() == "12345"


@pytest.mark.gate
@pytest.mark.parametrize("kind", ["ed25519", "ecdsa", "rsa"])
def test_only_listed_keys_log_in(cluster, tmp_path, kind):
    visitor = Visitor(cluster, tmp_path, kind)
    assert b"Permission denied (publickey)" in visitor("true").stderr
    fingerprint = ok(run("ssh-keygen", "-lf", tmp_path / "key")).split()[1]
    assert f"refused key {fingerprint}" in shell(cluster, "log ssh")
    as_windows_saves = visitor.public.decode().replace("\n", "\r\n").encode("utf-16" if kind == "rsa" else "utf-8-sig")
    ok(cluster.ssh(1, "access add-key visitor", as_windows_saves))
    assert b"belongs to visitor (user)" in cluster.ssh(1, "access add-key other --role admin", visitor.public).stderr
    assert fingerprint in shell(cluster, "access list")
    assert {"name": "visitor", "role": "user", "credential": fingerprint} in json.loads(shell(cluster, "access list --json"))
    assert ok(visitor("echo $SHOAL_ROLE")) == "user\n"
    shell(cluster, "access remove visitor")
    assert visitor("true").returncode == 255


@pytest.mark.gate
def test_user_role_works_but_cannot_administer(cluster, user):
    assert "blue" in ok(user("put colour blue && lock l -- run get colour"))
    for command in ["poweroff", "on 1 reboot", "service stop net", "nodes drain 1", "key show", "access add-token x",
                    "get .shoal/access/host-key", "del .shoal/access/host-key", "put .shoal/access/credentials/token/0 x"]:
        assert user(command).returncode in (1, 2, 125, 126), command
    assert shell(cluster, "access certificate") == ok(user("access certificate"))
    assert "access" not in ok(user("keys .shoal/"))
    assert "access" in shell(cluster, "keys .shoal/")


@pytest.mark.gate
@pytest.mark.parametrize("top", ["/tmp", "/data"])
def test_user_role_cannot_change_an_admins_files(cluster, user, top, tmp_path):
    shell(cluster, f"cd {top}; mkdir -m 700 vault; mkdir bin; mkdir -m 777 open; echo kept | tee tool open/tool vault/x; "
                   "backup saved")
    attempts = ["echo x >>tool", "echo x >open/tool", "rm -f tool", "rm -f open/tool", "mv tool gone", "mv bin gone",
                "mv mine tool", "chmod 666 tool", "chown 65534 tool", "ln tool alias", "echo x >bin/new", "ln -s mine bin/new",
                "cat vault/x", "cat saved", "mkdir .jobs/x || ln -s mine .jobs", "on 1 sh -c 'echo x >tool'",
                "ln -s tool via; echo x >via", f"run --job --wait sh -c 'echo x >{top}/tool'"]
    tried = "; ".join(f"({attempt}) >/dev/null 2>&1 && echo {number}" for number, attempt in enumerate(attempts))
    assert [attempts[int(number)] for number in ok(user(f"cd {top}; echo x >mine; {tried}; true")).split()] == []
    (tmp_path / "tool").write_text("changed")
    assert b"Permission denied" in user.copy(tmp_path / "tool", f"{top}/tool").stderr
    assert shell(cluster, f"cat {top}/tool {top}/open/tool") == "kept\nkept\n"

    ok(user.copy(tmp_path / "tool", f"{top}/open/copied"))
    own = "mkdir -p d/e && mv mine d/e/f && chmod 600 d/e/f && chown 0 d/e/f && cat tool open/copied >>d/e/f && cat d/e/f"
    assert ok(user(f"cd {top} && {own} && rm -r d open/copied && : >planted")) == "x\nkept\nchanged"
    assert "Permission denied" in cluster.exec(1, f"echo secret >{top}/planted").text
    shell(cluster, f"cd {top} && rm planted && echo secret >planted")


def test_user_role_cannot_disturb_an_admins_work(cluster, user):
    shell(cluster, "printf 'echo $$ >/tmp/pid; exec sleep 999' >/tmp/s.sh; run --job --name kept --file /tmp/s.sh sh /tmp/s.sh")
    pid = cluster.wait_until(lambda: cluster.exec(1, "cat /tmp/pid 2>/dev/null").text.strip(), "the job runs", HANG_S)
    staged = shell(cluster, "ls /tmp/.jobs/*/s.sh").split()
    for command in [f"kill -9 {pid}", f"on 1 sh -c 'kill {pid}'", "job stop kept", "job scale kept 2",
                    *(f"echo x >{path}" for path in staged), "echo x >/tmp/.sqliterc", ": </dev/tty0", ": </dev/tty1"]:
        assert b"denied" in user(command).stderr or b"not permitted" in user(command).stderr, command
    user("kill -9 -1")
    ok(user("echo text >/tmp/in; run --job --wait --file /tmp/in sh -c 'cat in >out; echo more >>in'"))
    assert user("sleep 999 & kill $!; wait $!").returncode == 128 + signal.SIGTERM
    shell(cluster, f"kill -0 {pid} && job stop kept")


def test_only_an_admin_writes_to_the_kernel_log(cluster, user):
    shell(cluster, "log_line from-the-admin")
    assert b"from-the-user" in user("log_line from-the-user").stderr
    log = ok(user("log"))
    assert "from-the-admin" in log and "log_line: from-the-user" not in log


def test_user_role_opens_only_its_own_terminal(cluster, user):
    with subprocess.Popen([*cluster.openssh("ssh", 1), "-tt", "node1", "tty; read line"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as admin:
        assert b"Permission denied" in user(f": <{admin.stdout.readline().decode().strip()}").stderr
        admin.communicate(b"\n", HANG_S)
    assert ok(run(user.ssh[0], "-tt", *user.ssh[1:], "echo own >$(tty)")) == "own\r\n"


def test_roles_survive_a_restart_of_the_process_server(cluster, user):
    background = "sleep 999 >/dev/null 2>&1 & echo $!"
    users, admins = ok(user(background)), ok(cluster.ssh(1, background))
    cluster.exec(1, "service stop process")
    cluster.wait_until(lambda: user(f"kill {users}").returncode == 0, "the user ends its own process", HANG_S)
    assert user(f"kill {admins}").returncode == 1
    shell(cluster, f"kill {admins}")


def test_kernel_log_holds_no_secret(cluster, user):
    secrets = shell(cluster, "key show; access add-token logged; get .shoal/access/host-key").split() + [cluster.token()]
    log = ok(user("log; env"))
    assert "accepted the key" in log and [secret for secret in secrets if len(secret) > 20 and secret in log] == []


def test_idle_session_sleeps_and_disconnect_ends_its_command(cluster):
    def servers():
        return [row for row in json.loads(shell(cluster, "ps --json")) if row["command"].startswith("access")]

    with subprocess.Popen([*cluster.openssh("ssh", 1), "node1", "sleep 987; true"], stdin=subprocess.DEVNULL) as client:
        try:
            cluster.wait_until(lambda: "sleep" in shell(cluster, "ps"), "the command runs", HANG_S)
            cluster.wait_until(lambda: (first := servers()) and first == servers(), "the server uses no more CPU time", HANG_S)
        finally:
            client.terminate()
    cluster.wait_until(lambda: "sleep" not in shell(cluster, "ps"), "the command ends", HANG_S)


def test_background_program_outlives_the_session(cluster):
    ok(cluster.ssh(1, "cd /tmp; mkfifo go; (read word <go; put survivor $word) >/dev/null 2>&1 &"))
    cluster.wait_until(lambda: "access" not in shell(cluster, "ps"), "the connection's server ends", HANG_S)
    shell(cluster, "echo alive >/tmp/go")
    cluster.wait_until(lambda: "alive" in cluster.exec(1, "get survivor").text, "the program continues", HANG_S)


def test_command_has_its_own_process_group(cluster):
    assert cluster.ssh(1, "kill 0; sleep 999").returncode == 128 + signal.SIGTERM


@pytest.mark.parametrize("terminal", [None, "xterm"])
def test_signal_reaches_the_commands_process_group(user, terminal):
    @connected(user)
    async def _(connection):
        other = await connection.create_process("read word; exit 5")
        child = "trap 'echo child; exit 3' USR1; echo ready; while :; do sleep 0.1; done"
        process = await connection.create_process(f'trap : USR1; sh -c "{child}"; exit $?', term_type=terminal)
        await process.stdout.readline()
        for name in "NONSENSE", "STOP", "kill", "", "USR1":
            process.send_signal(name)
        assert "child" in await process.stdout.read()
        assert await ending(process) == (3, None)
        other.stdin.write_eof()
        assert await ending(other) == (5, None)


def test_client_gets_the_status_and_the_signal(user):
    @connected(user)
    async def _(connection):
        for name in "TERM", "KILL":
            process = await connection.create_process("sleep 999")
            process.send_signal(name)
            assert await ending(process) == (128 + signal.Signals[f"SIG{name}"], name)
        for command, wanted in {"exit 143": (143, None), "kill -XCPU $$": (152, "XCPU@shoal"),
                                "exec /test/test_basic": (139, "SEGV")}.items():
            assert await ending(await connection.create_process(command)) == wanted


def test_rc_runs_before_the_command(cluster, user, tmp_path):
    shell(cluster, "mkdir /tmp/planted; chmod 777 /tmp/planted")
    for attempt in "mkdir ~/.ssh", "ln -s planted ~/.ssh", "mkdir ~/own && mv ~/own ~/.ssh":  # all its people share that home
        assert b"Permission denied" in user(attempt).stderr
    ok(cluster.ssh(1, "mkdir ~/.ssh /tmp/.ssh; tee /tmp/.ssh/rc >~/.ssh/rc",
                   b'echo "rc $SHOAL_ROLE $(cat)."; echo noise >&2; export KEPT=1; exit 9\n'))
    try:
        done = cluster.ssh(1, "cat; echo $KEPT; exit 3", b"input")
        assert (done.returncode, done.stdout, done.stderr) == (3, b"rc admin .\ninput\n", b"noise\n")
        assert ok(run(*user.ssh, "-tt", "echo command")) == "rc user .\r\nnoise\r\ncommand\r\n"
        assert ok(run(*user.ssh, "-lrescue", "echo command")) == "command\n"
        (tmp_path / "sent").write_text("text\n")
        ok(user.copy(tmp_path / "sent", "/tmp/own/"))
    finally:
        shell(cluster, "rm -r /data/home/root/.ssh /tmp/.ssh /tmp/own /tmp/planted")


def test_login_works_after_the_network_server_restarts(cluster):
    shell(cluster, "service stop net")
    cluster.wait_until(lambda: cluster.ssh(1, "true").returncode == 0, "a login succeeds", HANG_S)


def test_host_key_and_user_keys_survive_a_power_cut(cluster, tmp_path):
    visitor = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key admin --role admin", visitor.public))
    cluster.restart(1)
    cluster.wait_quorum([1])
    assert "admin" in ok(visitor("access list"))


def test_nobody_gets_in_without_a_configured_key(tmp_path, logs):
    with booted(logs, 1, credentials=False) as closed:
        assert "shoal.conf" not in shell(closed, "access list")
        visitor = Visitor(closed, tmp_path)
        assert b"Permission denied (publickey)" in visitor("true").stderr
        for token in ("", closed.token()):
            Api(closed)("GET", "/v1/status", expect=401, Authorization=f"Bearer {token}")
        shell(closed, "access add-key first --role admin " + " ".join(visitor.public.decode().split()[:2]))
        assert ok(visitor("echo $SHOAL_ROLE")) == "admin\n"


def test_silent_client_is_disconnected(cluster):
    with socket.create_connection(("127.0.0.1", cluster.forward(1, 22)), HANG_S) as silent:
        assert silent.makefile("rb").read().startswith(b"SSH-2.0")
    assert "no login within" in shell(cluster, "log ssh")


def test_direct_network(logs):
    with booted(logs, 1, direct=True) as direct:
        assert direct.ssh(1, "cat", DATA).stdout == DATA


def test_a_slow_reader_holds_back_its_client_after_one_window(user):
    """A node admits one connection for each 4 MiB of its memory."""
    sent, read, window = 8 << 20, 500_000, 2 << 20

    @connected(user)
    async def _(connection):
        async def count_accepted():
            unsent = None
            while unsent != process.channel.get_write_buffer_size():
                unsent = process.channel.get_write_buffer_size()
                await connection.run("true")
            return sent - unsent

        await connection.run("mkfifo gate", check=True)
        process = await connection.create_process(f"read go <gate; head -c {read} | wc -c; sleep 999", encoding=None)
        process.stdin.write(bytes(sent))
        await count_accepted()
        await connection.run("echo >gate", check=True)
        assert int(await process.stdout.readline()) == read
        assert await count_accepted() < read + window + (256 << 10)


def test_stalled_sftp_channels_hold_up_no_other(user):
    """One client reads none of its replies, and another has sent half a request."""
    def packet(kind, body):
        return struct.pack(">IB", len(body) + 1, kind) + body

    ok(user("head -c 300000 /dev/zero >/tmp/zeros"))

    @connected(user)
    async def _(connection):
        download, upload = [await connection.create_process(subsystem="sftp", encoding=None, window=1 << 16) for _ in range(2)]
        download.channel.pause_reading()
        start, opening = packet(1, struct.pack(">I", 3)), packet(3, struct.pack(">II10sII", 1, 10, b"/tmp/zeros", 1, 0))
        download.stdin.write(start + opening + packet(5, struct.pack(">IIIQI", 2, 4, 0, 0, 200000)) * 10)
        download.stdin.write_eof()
        upload.stdin.write(start + opening[:9])
        assert (await connection.run("echo here")).stdout == "here\n"
        download.channel.resume_reading()
        assert (await download.stdout.read()).count(bytes(200000)) == 10


def test_lost_connection_resets_a_forwarded_one(user):
    @connected(user)
    async def _(connection):
        receiver = await connection.create_process("nc -l 7001")
        sender = await asyncssh.connect("127.0.0.1", user.ssh[user.ssh.index("-p") + 1], known_hosts=None, config=None,
                                        client_keys=[str(user.ssh[user.ssh.index("-i") + 1])], agent_path=None)
        writer = None
        while not writer:
            with contextlib.suppress(asyncssh.ChannelOpenError):
                _, writer = await sender.open_connection("127.0.0.1", 7001)
        writer.write(b"part\n")
        assert await receiver.stdout.readline() == "part\n"
        sender.abort()
        assert "reset" in (await receiver.wait()).stderr
