"""Volumes, ports, `job exec`, and an image's stop signal and health check."""
import json
import os
import re
import select
import shlex
import signal
import subprocess
import termios

import pytest
from access_clients import Api, Visitor, ok
from archives import Layout, tar_of
from clusters import booted
from images import SHELL, add_image, debian_image
from limits import HANG_S
from shoalimages.imagefile import Config, HealthCheck

SECOND_NS = 10**9
# Says which signal it gets. Its child says so too.
TRAPS = """serve() { for s in INT TERM USR1; do trap "echo $1 got $s; exit" $s; done
touch /tmp/$1; while :; do sleep 0.2; done; }
serve child & until [ -e /tmp/child ]; do sleep 0.1; done; serve first"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    layer = tar_of({"etc/app.conf": b"default\n", "run/lock": b"", "var/run": "/run", "var/lib/db/hidden": b""})
    check = {"Test": ["CMD", "test", "-e", "/tmp/first"], "Interval": SECOND_NS, "Retries": 2}
    images = {"box": {"Env": ["COLOUR=red"], "WorkingDir": "/var", "Cmd": ["sleep", "9999"]},
              "app": {"Cmd": ["sh", "-c", TRAPS], "StopSignal": "SIGINT", "Healthcheck": check, "Volumes": {"/var/lib/db": {}}}}
    images["tool"] = {"Entrypoint": ["sleep"], "Cmd": ["9999"], "Healthcheck": check}
    add_row = "echo row >>/var/lib/db/t; echo $(ls /var/lib/db) $(wc -l </var/lib/db/t); sleep $PAUSE"
    images["store"] = {"Cmd": ["sh", "-c", add_row],
                       "Env": ["PAUSE=0"], "Volumes": {"/var/lib/db": {}, "/var/lib/db/inner": {}, "/var/run": {}}}
    with booted("test_containers", 2) as running:
        for name, settings in images.items():
            layout = Layout(tmp_path_factory.mktemp(name) / "layout")
            add_image(running, name, layout.finish(layout.image([layer], settings)))
        yield running


def account(cluster, folder, name):
    visitor = Visitor(cluster, folder)
    ok(cluster.ssh(1, f"access add-key {name} --role account", visitor.public))
    return visitor


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    return account(cluster, tmp_path_factory.mktemp("alice"), "alice")


def sh(cluster, command, status=0):
    done = cluster.ssh(1, f"exec 2>&1; {command}", limit=HANG_S)
    assert done.returncode == status, done.stdout.decode()
    return done.stdout.decode().strip()


def inside(cluster, volumes, script):
    return sh(cluster, f"on 2 --image box {' '.join(f'--volume {v}' for v in volumes.split())} sh -ec {shlex.quote(script)}")


def shown(cluster, job):
    return json.loads(sh(cluster, f"job show --json {job}"))


def await_healthy(cluster, job, attempt=1):
    def is_ready(task):
        return task["healthy"] and task["attempt"] >= attempt and task["state"] == "running"

    cluster.wait_until(lambda: any(map(is_ready, shown(cluster, job)["tasks"])), f"{job} to be healthy", HANG_S)


# ---- volumes ----

@pytest.mark.gate
def test_a_volume_is_reached_by_every_kind_of_path(cluster):
    assert inside(cluster, "/data/v/db:/var/lib/db /data/v/db:/twice /data/v/run:/var/run/app", """
        ls /var/lib /var/lib/db/; mkdir /var/lib/db/sub; echo one >/var/lib/db/sub/f; cat /data/v/db/sub/f
        cd /var; cat lib/db/sub/f; cd -P lib/db/sub; pwd -P; ls ../..; cd -P /twice/sub; pwd -P; cat ../../etc/app.conf
        cd -P /data/v/db; pwd -P; ls ..; ln -s /etc/app.conf /twice/out; cat /twice/out; find /var -name f
        echo two >/run/app/f; cat /var/run/app/f; realpath /var/run/app/f
        cd /twice; on 1 cat sub/f; env -i /shoal/bin/cat /run/app/f""").split() == """
        /var/lib: db /var/lib/db/: one one /var/lib/db/sub db /twice/sub default /data/v/db db run default /var/lib/db/sub/f
        two /run/app/f one two""".split()


def test_single_files_nested_volumes_and_those_below_data(cluster):
    sh(cluster, "mkdir -p /data/n/inner; echo mine >/data/n/my.conf; echo deep >/data/n/inner/f")
    volumes = "/data/n/my.conf:/etc/app.conf /data/n/inner:/app/conf:ro /data/n/outer:/app /data/n/mongo:/data/db /data/n/t:/tmp"
    assert inside(cluster, volumes, """
        cd /etc; cat app.conf; rm -f app.conf 2>/dev/null || echo busy; cd /app; cat conf/f; cd -P conf; ls ..
        ls /data; cd /data; touch db/new /tmp/new; ls db/..; cd /shoal/data/n; echo */new""").split() == (
        "mine busy deep conf db db mongo/new t/new".split())


@pytest.mark.gate
def test_nothing_changes_through_a_read_only_volume(cluster):
    sh(cluster, "mkdir -p /data/r/sub; cd /data/r; echo kept >sub/f; ln -s sub in; ln -s /tmp out")
    before = sh(cluster, "ls -lR /data/r")
    changes = ["echo >f", "echo >>/ro/in/f", "touch new", "touch f", "mkdir d", "rm -f f", "mv f g", "chmod 0 f", "chown 7 .",
               "ln -s f l", "mkfifo p", "echo >../in/../new", "ln /rw/sub/f twin", "on 1 touch /ro/new"]
    script = "cd /ro/in; mkdir -p /ro/sub; touch /ro/out/fine; " + "".join(f"({change}) || :; " for change in changes)
    *refusals, linked, content = inside(cluster, "/data/r:/ro:ro /data/r:/rw", script + "ln f /rw/twin || cat f").splitlines()
    assert len(refusals) == len(changes) and all("Read-only file system" in line for line in refusals), refusals
    assert "ross-device" in linked and content == "kept" and sh(cluster, "ls -lR /data/r") == before


def test_a_volume_gives_an_account_no_rights(cluster, alice):
    sh(cluster, "mkdir -p /data/closed/sub /data/open; chmod 700 /data/closed")
    for volume, command in (("closed", "ls /v"), ("closed/sub", "true"), ("open", "touch /v/f"), ("open/new", "true")):
        assert b"Permission denied" in alice(f"run --image box --volume /data/{volume}:/v {command}").stderr
    assert ok(alice("run --image box --volume $HOME/a/b:/v touch /v/f; stat -c %u a/b/f")) == "40000\n"


def test_a_script_in_a_volume_is_not_taken_for_the_submitters(cluster):
    sh(cluster, "mkdir /data/s; echo echo wrong >/data/go.sh; echo echo right >/data/s/go.sh")
    sh(cluster, "run --job --wait --name go --image box --volume /data/s:/data sh /data/go.sh")
    assert sh(cluster, "job logs go") == "right"


def test_volumes_outlast_a_restart_of_the_file_server(cluster):
    script = "cd /b; : >/a/f; echo; until [ -e /shoal/tmp/again ]; do sleep 0.1; done; echo /a/* *; touch g 2>&1"
    restart = "read ready; service stop fs >/dev/null; until ls /data >/dev/null 2>&1; do :; done; : >/tmp/again; cat"
    command = f"image run --volume /data/again:/a --volume /data/again:/b:ro box sh -c '{script}' | ({restart})"
    listed, refusal = cluster.exec(1, command, HANG_S).text.splitlines()
    assert listed == "/a/f f" and "Read-only file system" in refusal


def test_a_folder_above_a_volume_keeps_its_name(cluster):
    assert "busy" in inside(cluster, "/data/v/db:/var/lib/db", "mv /etc /etc2; mv /run /run2; ! mv /var /moved")


@pytest.mark.parametrize("target", ["/work", "/data", "/var/lib/db"])
def test_mv_does_not_empty_a_volume(cluster, target):
    sh(cluster, "mkdir -p /data/kept; echo kept >/data/kept/f")
    script = f"cd /; for top in {target} {target}/ {target[1:]} /shoal/data; do ! mv $top /moved; done; ! test -e /moved"
    assert inside(cluster, f"/data/kept:{target}", script).count("busy") == 4
    assert sh(cluster, "cat /data/kept/f") == "kept"


def test_mv_does_not_empty_data(cluster):
    assert "busy" in sh(cluster, "image run box mv /data /moved", 1) and "busy" in sh(cluster, "mv /data/ /tmp/moved", 1)


def test_bad_volumes_are_named(cluster):
    assert "/data/absent: No such file" in sh(cluster, "run --image box --volume /data/absent:/v:ro true", 126)
    assert "the image has a file" in sh(cluster, "run --image box --volume /data:/etc/app.conf true", 126)
    assert "a link leads out" in sh(cluster, "ln -s /etc /data/away; run --image box --volume /data/away:/v true", 126)
    assert "needs an image" in sh(cluster, "run --job --volume /data/a:/a true", 2)
    assert "needs --image" in sh(cluster, "run --volume /data/a:/a true", 125)


def test_a_malformed_volume_link_is_an_error(cluster):
    for text in "file\n/v\n2", "\n/v\n2", "/data/a\nv\n4", "/data/a\n/v\n":
        sh(cluster, f"image run box bad_volume '{text}'")


def test_volumes_and_commands_follow_a_move(cluster):
    script = "cd /ro; touch /tmp/up; until [ -e /rw/go ]; do sleep 0.2; done; touch f; pwd -P; cat /tmp/left; exec sleep 9999"
    sh(cluster, "mkdir /data/m; run --job --name mover --restart always --movable --image box --volume /data/m:/ro:ro "
                f"--volume /data/m:/rw --health 'test -e /tmp/up' sh -c '{script}'")
    await_healthy(cluster, "mover")
    other = 3 - shown(cluster, "mover")["tasks"][0]["node"]
    assert "killed" in sh(cluster, f"job exec mover 'echo note >/tmp/left; echo; sleep 9999' | (read _; job move mover {other})")
    assert sh(cluster, "job exec mover 'touch /rw/go; echo $SHOAL_NODE'") == str(other)
    cluster.wait_until(lambda: "note" in sh(cluster, "job logs mover"), "the task to go on", HANG_S)
    assert "f: Read-only file system\n/ro\nnote" in sh(cluster, "job logs mover; job stop mover")


def test_a_declared_volume_outlasts_its_task(cluster, alice):
    ok(alice("run --job --name rows --restart always --node 1 --env PAUSE=9999 --health 'test -s /var/lib/db/t' --image store"))
    await_healthy(cluster, "rows")
    ok(alice("job update rows --node 2"))
    await_healthy(cluster, "rows")
    assert ok(alice("job exec rows cat /var/lib/db/t && job stop rows >/dev/null")) == "row\nrow\n"
    assert ok(alice("run --job --wait --name rows --image store >/dev/null && job logs --stdout rows")) == "hidden t 3\n"
    assert ok(alice("find volumes/job-rows* -type f -user alice | sort")).split() == [
        "volumes/job-rows+volumes/var/lib/db/hidden", "volumes/job-rows+volumes/var/lib/db/t"]


def test_instances_without_a_name_share_no_declared_volume(cluster):
    for _ in range(2):
        assert sh(cluster, "run --job --wait --image store >/dev/null && job logs --stdout store") == "hidden t 1"
        said = sh(cluster, "run --image store")
        assert said.endswith("hidden t 1") and sh(cluster, f"cat {re.search(r'gets (.*) there', said)[1]}/t") == "row"


# ---- the image's settings ----

@pytest.mark.parametrize("option, lines", [("", ["first got INT"]), ("--stop-signal usr1", ["first got USR1"]),
                                           ("--stop-signal TERM", ["child got TERM", "first got TERM"])])
def test_stop_signal(cluster, option, lines):
    sh(cluster, f"run --job --name db --grace 1h {option} --image app")
    sh(cluster, "job exec db 'until [ -e /tmp/first ]; do sleep 0.1; done' && job stop db")
    assert sorted(sh(cluster, "job logs --stdout db").splitlines()) == lines


def test_an_update_takes_the_images_settings_anew_and_keeps_those_given(cluster):
    def settings(change):
        sh(cluster, f"job update web {change}")
        job = shown(cluster, "web")
        return [job[key] for key in ("stop_signal", "health", "health_interval_ms", "health_retries", "volume", "port")]

    api = Api(cluster)
    body = {"name": "web", "image": "box", "restart": "always", "volume": ["/data/w:/var/lib"], "port": 80}
    assert not api("POST", "/v1/jobs", body, 201)["warnings"] and not api("GET", "/v1/jobs/web")["overlap"]
    assert settings("--image app --health-retries 9") == ["INT", "test -e /tmp/first", 1000, 9, ["/data/w:/var/lib"], ["80"]]
    assert settings("--health none --volume /data/x:/x --port 81") == [
        "INT", None, 2000, 3, ["/data/x:/x", "/data/w:/var/lib"], ["81"]]
    assert settings("--volume none --port none") == ["INT", None, 2000, 3, [], []]
    assert settings("--image box")[0] == "TERM"
    sh(cluster, "job stop web")


def test_an_images_check_that_never_passes_spares_only_a_job_with_arguments(cluster):
    for name, words in (("worker", "8888"), ("default", ""), ("strict", "--health-wait 1s 8888")):
        sh(cluster, f"run --job --name {name} --restart always --image tool {words}")
    cluster.wait_until(lambda: "health" in sh(cluster, "job attempts strict"), "a restart", HANG_S)
    sh(cluster, "job stop strict")
    cluster.wait_until(lambda: "health" in sh(cluster, "sleep 2; job attempts default"), "a restart", 60 + HANG_S)
    await_healthy(cluster, "worker")
    assert shown(cluster, "worker")["tasks"][0]["attempt"] == 1
    assert "is ignored until it does" in sh(cluster, "job logs worker; job stop worker default")


def test_a_task_says_which_port_it_waits_for(cluster):
    sh(cluster, r"printf 'name = both\ncount = 2\nport = 53/udp\ncommand = sleep 9999' | job submit -")
    assert "holds port 53 on node 1" in sh(cluster, "run --job --name third --port 53/udp true; job why third")
    sh(cluster, "job stop both && job wait third")


# ---- job exec ----

def test_a_command_runs_as_its_task_does(cluster, alice, tmp_path):
    ok(alice("run --job --name hers -n 2 --mem 32M --image box --env A=b --volume $HOME/v:/v"))
    ok(alice("job exec hers --rank 1 'echo layer >/tmp/f; touch /v/f'"))
    job = json.loads(ok(alice("job show --json hers")))["id"]
    script = "cat /tmp/f; ls /v; echo $A $COLOUR $SHOAL_RANK $PWD $OUTSIDE; touch /v/g; stat -c %u /v/g; exit 7"
    assert sh(cluster, f"OUTSIDE=1 job exec --rank 1 {job} '{script}'", 7).split() == "layer f b red 1 /var 40000".split()
    data = os.urandom(300_000)
    for rank in (0, 1):
        done = cluster.ssh(1, f"job exec {job} --rank {rank} 'cat; echo apart >&2'", data, HANG_S)
        assert (done.stdout, done.stderr) == (data, b"apart\n")
    assert sh(cluster, f"job exec {job} yes | head -1") == "y"
    assert "no such program" in sh(cluster, f"job exec {job} absent", 127)
    assert "rank 2 is not running" in sh(cluster, f"job exec {job} --rank 2 true", 125)
    assert b"only its owner" in account(cluster, tmp_path, "bob")(f"job exec {job} true").stderr
    assert "only its owner" in sh(cluster, f"allow read jobs -- job exec {job} true", 125)
    lines = Api(cluster)("POST", f"/v1/jobs/{job}/exec?rank=1", {"command": ["cat", "/tmp/f"]}).splitlines()
    assert list(map(json.loads, lines)) == [{"stream": "stdout", "text": "layer\n"}, {"status": 0}]
    assert "killed" in sh(cluster, f"job exec {job} 'echo; exec sleep 9999' | (read line; job stop {job})")
    assert "has finished" in sh(cluster, f"job exec {job} true", 125)


def test_checkpoints_go_on_beside_a_command(cluster):
    sh(cluster, "run --job --name saved --checkpoint 2s --image box")
    script = """echo kept >/tmp/f; last=; for _ in 1 2 3; do
        while now=$(job show --json saved | grep -o '"checkpoints"[^,]*'); [ "$now" = "$last" ]; do sleep 0.5; done
        last=$now; done"""
    sh(cluster, f"job exec saved {shlex.quote(script)} && job stop saved")


def test_input_that_cannot_be_read_is_an_error(cluster):
    sh(cluster, "run --job --name reader sleep 9999")
    assert "input is incomplete: Is a directory" in sh(cluster, "job exec reader cat </data", 125)
    assert sh(cluster, "job exec reader 'cat; echo empty' <&-") == "empty"
    sh(cluster, "job stop reader")


def test_a_command_gets_a_terminal_and_ends_with_its_caller(cluster):
    def converse(typed, expected):
        os.write(master, typed)
        seen = b""
        while expected not in seen:
            assert select.select([master], [], [], HANG_S)[0], seen
            seen += os.read(master, 1)

    sh(cluster, "run --job --name plain --node 2 sleep 9999")
    master, slave = os.openpty()
    termios.tcsetwinsize(master, (31, 101))
    with subprocess.Popen([*cluster.openssh("ssh", 1), "node1"], stdin=slave, stdout=slave) as client:
        try:
            converse(b"", b"node1$ ")
            converse(b"job exec plain sh -c 'stty size; trap \"stty size\" WINCH; echo $SHOAL_JOB_NAME.; "
                     b"while :; do sleep 0.1; done'\r", b"31 101\r\nplain.")
            termios.tcsetwinsize(master, (40, 120))
            client.send_signal(signal.SIGWINCH)
            converse(b"", b"40 120")
            converse(b"\x03", b"node1$ ")
            converse(b"echo $?; job exec plain 'tty; exec yes'\r", b"130\r\n/dev/pts/")
        finally:
            client.kill()
            os.close(master)
            os.close(slave)
    cluster.wait_until(lambda: "yes" not in sh(cluster, "ps"), "the command to end", HANG_S)
    assert shown(cluster, "plain")["state"] == "running"


# ---- all of it together ----

def as_official_redis(root):
    for name, line in (("passwd", "redis:x:999:999::/home/redis:/bin/sh\n"), ("group", "redis:x:999:\n")):
        with (root / f"usr/share/base-passwd/{name}.master").open("a") as file:
            file.write(line)
    script = root / "usr/bin/entry-point"
    script.write_text("""#!/bin/sh -e
        case $1 in -*) set -- redis-server "$@" ;; esac
        if [ "$1 $(id -u)" = "redis-server 0" ]; then
            find . ! -user redis -exec chown redis {} +
            exec setpriv --reuid redis --regid redis --clear-groups "$0" "$@"
        fi
        umask 077
        exec "$@"
        """)
    script.chmod(0o755)
    return Config(entry_point=["entry-point"], command=["redis-server"], directory="/data", volumes=["/data"],
                  health_check=HealthCheck("redis-cli ping | grep PONG", 1000, 30000, 2, 120000))


def test_redis_as_a_service():
    image = debian_image((*SHELL, "util-linux", "redis-server"), as_official_redis)
    with booted("test_containers_redis", 1, mem=512) as cluster:
        add_image(cluster, "redis", image)
        assert "warning" not in sh(cluster, "run --job --name redis --restart always --image redis --port 6379 "
                                            "--volume /data/redis:/data -- --appendonly yes --appendfsync always")
        await_healthy(cluster, "redis")
        assert sh(cluster, "job exec redis redis-cli set first 1") == "OK"
        assert sh(cluster, "job exec redis stat -c %U . appendonlydir").split() == ["redis", "redis"]
        writable = "setpriv --reuid redis find /ro /rw -maxdepth 0 -writable"
        assert sh(cluster, f"image run --entrypoint= --volume /data/redis:/ro:ro --volume /data/w:/rw redis {writable}") == "/rw"
        script = ("grep ^data /proc/mounts; mountpoint /tmp; stat -f /dev/shm >/dev/null; "
                  "stat -fc %b /data/a* /tmp /shoal/data | uniq | wc -l")
        volumes = "--volume '/data/redis:/data/a b:ro' --volume /data/w:/tmp"
        assert sh(cluster, f"image run --entrypoint= {volumes} redis sh -c '{script}'").splitlines() == [
            r"data /data/a\040b shoal ro 0 0", "data /tmp shoal rw 0 0", "/tmp is a mountpoint", "1"]
        crash = r"""ulimit -c unlimited; setpriv --reuid redis sh -c "kill -SEGV \$\$"; stat -c %U core.*"""
        assert sh(cluster, f"job exec redis '{crash}'").endswith("(core dumped)\nredis")
        assert sh(cluster, "job exec redis redis-cli config set requirepass secret") == "OK"
        await_healthy(cluster, "redis", 2)
        assert "health" in sh(cluster, "job attempts redis")
        assert sh(cluster, "seq 100 | sed 's/.*/set key& &/' | job exec redis redis-cli").split() == ["OK"] * 100
        cluster.kill(1)
        cluster.restart(1)
        cluster.wait_quorum([1], HANG_S)
        cluster.wait_until(lambda: cluster.ssh(1, "job show redis").returncode == 0, "the scheduler", HANG_S)
        await_healthy(cluster, "redis", 3)
        assert sh(cluster, "job exec redis 'redis-cli dbsize; redis-cli mget first key100'").split() == ["101", "1", "100"]
