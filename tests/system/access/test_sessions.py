"""What an SSH session in a default image has in common with one of OpenSSH's server, and an account's self-service."""
import json
import os
import re
import subprocess

import pytest

from access_clients import HANG_S, Api, Visitor, ok, run, shell
from clusters import booted
from images import SHELL, add_image, debian_image
from shoalimages.imagefile import Config
from ssh_library import connected, ending


def with_profile(root):
    (root / "etc/profile.d").mkdir(exist_ok=True)
    (root / "etc/profile").write_text('PATH=/usr/bin:/bin\nfor part in /etc/profile.d/*.sh; do . "$part"; done\n')
    return Config(environment=["PATH=/opt/ann's conda/bin:/usr/bin:/bin"])


@pytest.fixture(scope="module")
def cluster():
    image = debian_image((*SHELL, "openssh-client", "tmux"), with_profile)
    with booted("test_sessions", 2) as started:
        add_image(started, "login", image)
        shell(started, "image default --all login")
        yield started


def invite(cluster, folder, name):
    visitor = Visitor(cluster, folder)
    shell(cluster, f"access add-key {name} --role account {visitor.public.decode().strip()}")
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory.mktemp("alice"), "alice")


@pytest.fixture(scope="module")
def bob(cluster, tmp_path_factory):
    return invite(cluster, tmp_path_factory.mktemp("bob"), "bob")


def start(visitor, *words):
    return subprocess.Popen(list(map(str, [*visitor.ssh, *words])), stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def test_login_reads_bashrc(bob):
    ok(bob("echo 'export MARK=read' >>.bashrc; echo 'export TOOL=added' >>.profile"))
    assert "read,added." in ok(run(*bob.ssh, "-tt", stdin=b"echo $MARK,$TOOL.; exit\n"))
    assert ok(bob("echo $MARK; echo TOOL=own >.profile")) == "read\n"
    assert ok(run(*bob.ssh, "-T", stdin=b"echo $MARK,$TOOL.\n")) == ",own.\n"


def test_command_knows_ssh(alice):
    seen = ok(alice("echo $SSH_CLIENT,$SSH_CONNECTION,$SSH_TTY,$SSH_AUTH_SOCK"))
    assert re.fullmatch(r"([\d.]+ \d+) 22,\1 [\d.]+ 22,,\n", seen)
    assert re.fullmatch(r"(/dev/pts/\d+\r\n)\1", ok(run(*alice.ssh, "-tt", "echo $SSH_TTY; tty")))


def test_language_arrives(alice):
    sent = "-oSetEnv=LANG=C.UTF-8 LC_TIME=C SHOAL_ROLE=admin"
    assert ok(run(*alice.ssh, sent, "echo $LANG $LC_TIME $SHOAL_ROLE")) == "C.UTF-8 C account\n"


def test_login_keeps_image_path(alice):
    for path in ok(alice("echo $PATH")), ok(run(*alice.ssh, "-T", stdin=b"echo $PATH\n")):
        folders = path.strip().split(":")
        assert folders.index("/opt/ann's conda/bin") < folders.index("/usr/bin") < folders.index("/shoal/bin")


def test_output_through_filter(alice):
    done = alice("exec > >(while kill -0 $$ 2>&-; do :; done; tee log); echo result; exit 3")
    assert (done.returncode, done.stdout) == (3, b"result\n")


def test_session_lasts_while_a_background_program_holds_its_output(alice):
    ok(alice("mkfifo /tmp/go"))
    with start(alice, "(read word </tmp/go; echo $word) & echo $$") as session:
        command = int(session.stdout.readline())
        ok(alice(f"while kill -0 {command} 2>&-; do sleep 0.1; done; sleep 6; echo late >/tmp/go"))
        assert session.stdout.read() == b"late\n"
    assert session.returncode == 0


def test_command_returns_if_its_server_has_another_output(alice):
    ok(alice(f"kill {ok(alice('sleep 9999 >/dev/null 2>&1 & echo $!'))}"))


def test_lost_connection_is_no_end_of_input(cluster, alice):
    with start(alice, "(trap '' HUP; echo ready; cat >part; echo $? >status) 2>&-; exit") as upload:
        assert upload.stdout.readline() == b"ready\n"
        upload.kill()
    cluster.wait_until(lambda: "cat" not in shell(cluster, "ps").split(), "the reader ends", HANG_S)
    cluster.wait_until(lambda: cluster.exec(1, "cat /data/home/alice/status").text == "1\n", "the reader fails", HANG_S)


def test_lost_connection_hangs_up(cluster, alice):
    with start(alice, "-tt", "trap 'sleep 1; echo >hung-up; exit' HUP; echo ready; while :; do sleep 1; done") as login:
        ready = login.stdout.readline()
        login.kill()
    assert ready == b"ready\r\n"
    cluster.wait_until(lambda: cluster.exec(1, "ls /data/home/alice/hung-up").status == 0, "the trap ends", HANG_S)


def test_signals_keep_their_names_in_a_linux_program(alice):
    @connected(alice)
    async def _(connection):
        process = await connection.create_process("trap 'kill -USR2 $$' USR1; echo ready; while :; do sleep 0.1; done")
        await process.stdout.readline()
        process.send_signal("USR1")
        assert (await ending(process))[1] == "USR2"


def test_colleagues_have_names(cluster, alice):
    assert ok(alice("echo ~carol")) == "~carol\n"
    shell(cluster, "access add-token carol --role account")
    ok(cluster.ssh(1, "mkdir /data/lab && chown carol:alice /data/lab"))
    assert ok(alice("echo ~carol; grep -c ^alice: /etc/passwd; on 2 stat -c %U:%G /data/lab")).split() == [
        "/data/home/carol", "1", "carol:alice"]


def test_forward_to_service(cluster, alice):
    ok(alice("run --job --name web --restart always sleep 9999"))
    cluster.wait_until(lambda: run(*alice.ssh, "-W", "web:22").stdout.startswith(b"SSH-2.0"), "the name resolves", HANG_S)
    ok(alice("job stop web"))


def test_remote_terminal_has_name(alice):
    here, there = ok(run(*alice.ssh, "-tt", "tty; srun -Q -w node2 --pty sh -c 'tty >$(tty)'")).split()
    assert here != there and there.startswith("/dev/pts/")


@pytest.fixture
def agent(tmp_path_factory):
    """The socket of an agent on the host, with one key."""
    folder = tmp_path_factory.mktemp("agent")
    ok(run("ssh-keygen", "-t", "ed25519", "-N", "", "-C", "forwarded", "-f", folder / "key"))
    with subprocess.Popen(["ssh-agent", "-D", "-a", folder / "socket"], stdout=subprocess.PIPE) as process:
        try:
            process.stdout.readline()
            ok(run("ssh-add", folder / "key", env={**os.environ, "SSH_AUTH_SOCK": str(folder / "socket")}))
            yield folder / "socket"
        finally:
            process.terminate()


def test_forwarded_agent_serves_only_its_account(cluster, alice, bob, agent):
    command = "ssh-add -L >agent.pub && ssh-add -T agent.pub && echo $SSH_AUTH_SOCK && read && ! ssh-add -l && echo refused"
    with start(alice, "-A", f"-oIdentityAgent={agent}", command) as session:
        path = session.stdout.readline().decode().strip()
        assert "forwarded" in ok(alice(f"SSH_AUTH_SOCK={path} ssh-add -l"))
        assert b"Permission denied" in bob(f"SSH_AUTH_SOCK={path} ssh-add -l").stderr
        agent.unlink()
        assert session.communicate(b"\n", HANG_S)[0] == b"refused\n"
    cluster.wait_until(lambda: "ssh-" not in shell(cluster, "echo /dev/shm/*"), "the socket is removed", HANG_S)


def test_rc_runs_in_the_image_with_the_sessions_variables(cluster, agent, tmp_path):
    frank = invite(cluster, tmp_path, "frank")
    rc = b'ln -sf "$SSH_AUTH_SOCK" .ssh/agent; test -x /bin/bash && echo "rc $(cat)."; exit 9\n'
    ok(run(*frank.ssh, "mkdir .ssh; cat >.ssh/rc", stdin=rc))
    seen = ok(run(*frank.ssh, "-A", f"-oIdentityAgent={agent}", "cat; SSH_AUTH_SOCK=~/.ssh/agent ssh-add -l", stdin=b"input\n"))
    assert seen.startswith("rc .\ninput\n") and "forwarded" in seen
    assert "rc .\r\n" in ok(run(*frank.ssh, "-tt", stdin=b"exit\n"))
    assert ok(frank("image login login 'echo inner'")) == "rc .\ninner\n"
    assert ok(run(*frank.ssh, "-lfrank+rescue", "echo command")) == "command\n"


def test_tmux_in_a_job_leaves_the_logins_reachable(alice):
    def sessions(command):
        return ok(alice(f"export LANG=C.UTF-8; {command}")).split()

    sessions("tmux new -d -s work sleep 999")
    inside = "export TMUX=$(tmux display -p '#{socket_path},#{pid},0');"
    for login in inside, "":
        assert sessions(f"{login} srun -w node2 sh -c 'tmux new -d -s far && tmux ls -F \\#S && tmux kill-server'") == ["far"]
    assert sessions("on 2 sh -c 'tmux new -d && tmux kill-server'; tmux ls -F '#S'") == ["work"]
    shared = "TMUX_TMPDIR=/shoal/tmp tmux"
    sessions(f"{shared} new -d -s outside sleep 999")
    assert b"No route to host" in alice(f"srun -w node2 env LANG=C.UTF-8 {shared} new -d").stderr
    assert sessions(f"{shared} ls -F '#S' && {shared} kill-server && tmux kill-server") == ["outside"]


def test_a_job_inherits_only_the_sockets_that_it_can_use(alice, agent):
    show = "printenv SSH_AUTH_SOCK SLURM_SUBMIT_SOCKETS | wc -l"
    script = f"""srun -w node1 ssh-add -l | grep -c forwarded
                 srun -w node2 sh -c '{show}'; salloc -Q -w node2 srun sh -c '{show}'
                 sbatch -QW -w node2 -o seen --wrap '{show}'; cat seen
                 srun -w node2 --export=ALL,SSH_AUTH_SOCK sh -c '{show}'"""
    assert ok(run(*alice.ssh, "-A", f"-oIdentityAgent={agent}", script)).split() == ["1", "0", "0", "0", "1"]


def test_a_job_gets_a_temporary_directory_that_exists(alice):
    script = "mkdir /tmp/mine; export TMPDIR=/tmp/mine; srun -w node2 mktemp; sbatch -QW -o seen --wrap mktemp; cat seen"
    assert re.fullmatch(r"(/tmp/mine/tmp\.\w+\n){2}", ok(alice(script)))
    done = alice("TMPDIR=/no/such srun printenv TMPDIR")
    assert done.stdout == b"/tmp\n" and b"/no/such cannot be created" in done.stderr
    done = alice("mkdir -m 500 closed; TMPDIR=$PWD/closed srun printenv TMPDIR")
    assert done.stdout == b"/tmp\n" and b"closed cannot be written" in done.stderr


def test_account_replaces_its_own_key(cluster, alice, tmp_path_factory):
    old, new = invite(cluster, tmp_path_factory.mktemp("old"), "dora"), Visitor(cluster, tmp_path_factory.mktemp("new"))
    [first] = json.loads(ok(old("access list --json")))
    assert b"last SSH key" in old(f"access revoke {first['credential']}").stderr
    ok(run(*old.ssh, f"access add-key && on 2 access add-key {new.public.decode()}", stdin=new.public))
    assert b"no such credential" in alice(f"access revoke {first['credential']}").stderr
    assert ok(run(*new.ssh, "-ldora", f"access revoke {first['credential']} && whoami")) == "dora\n"
    assert old("true").returncode == run(*new.ssh, "-lalice", "true").returncode == 255
    assert "dora added its credential SHA256:" in shell(cluster, "log access")
    assert f"dora revoked its credential {first['credential']}" in shell(cluster, "events")


def test_a_claimed_key_diverts_no_login(cluster, bob, tmp_path_factory):
    colleague = Visitor(cluster, tmp_path_factory.mktemp("colleague"))
    ok(run(*bob.ssh, "access add-key", stdin=colleague.public))
    for name in "root", "rescue":
        assert run(*colleague.ssh, f"-l{name}", "true").returncode == 255
    assert ok(run(*colleague.ssh, "-lbob+rescue", "test ! -e /bin/bash && echo $USER")) == "bob\n"
    ok(cluster.ssh(1, "access add-key erin --role account", colleague.public))
    assert ok(colleague("whoami")) == "erin\n"


def test_account_gains_nothing_by_a_token(cluster, alice):
    assert b"admin role" in alice("access add-token --role admin").stderr
    assert b"all of the account's permissions" in alice("allow read -- access add-token").stderr
    api = Api(cluster, 2, ok(alice("access add-token")).strip())
    _, token = api("GET", "/v1/credentials")
    assert (token["name"], token["role"]) == ("alice", "account")
    api("DELETE", f"/v1/credentials?credential={token['credential']}")
    api("GET", "/v1/status", expect=401)


def test_dashboard_link_signs_in(cluster, bob):
    links = {"account": ok(bob("access dashboard")), "admin": ok(cluster.ssh(1, "access dashboard 127.0.0.1:8443"))}
    for role, link in links.items():
        api = Api(cluster, 2, re.fullmatch(r"https://[\d.:]+/#token=(\S+)\n", link)[1])
        assert api("GET", "/v1/status")["token_role"] == role
        for view in "nodes", "disks", "fs", "fs/usage", "locks", "jobs", "capacity", "images":
            api("GET", f"/v1/{view}")
        api("POST", "/v1/credentials", {"name": "bob"}, expect=403)
