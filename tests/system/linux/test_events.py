"""inotify on every file system, and named pipes and sockets in /data."""
import os
import shlex
import subprocess
import tempfile

import pytest

import movable
from images import SHELL, add_image, debian_image
from job_cluster import booted
from limits import HANG_S
from sdk_build import TOP

CHECK = "--image tools python3 /data/events.py"
USER = "allow status read nodes -- on 1"


@pytest.fixture(scope="module")
def sh():
    with booted("test_events", mem=256) as shell:
        add_image(shell.cluster, "tools", debian_image([*SHELL, "python3", "inotify-tools"]))
        shell.write("/data/events.py", (TOP / "tests/system/linux/scripts/events.py").read_text())
        yield shell


def inside(sh, script, where="on 1"):
    return sh(f"{where} --image tools bash -ec {shlex.quote(script)}")


@pytest.mark.parametrize("top", ["/shoal/tmp", "/data", "/usr", "volume"])
def test_every_file_system_gives_the_events_of_linux(sh, tmp_path, top):
    """ORACLE_SEED and ORACLE_CASES choose other and more calls."""
    top, enter = ("/data", "mkdir /data/volume; SHOAL_VOLUME=/data/volume on 2 ") if top == "volume" else (top, "")
    calls = [os.environ.get("ORACLE_SEED", "1"), os.environ.get("ORACLE_CASES", "600")]
    subprocess.run(["gcc", TOP / "tests/guest/event_oracle.c", "-o", tmp_path / "oracle"], check=True)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        expected = subprocess.check_output([tmp_path / "oracle", f"{folder}/work", *calls], text=True, timeout=HANG_S)
    assert inside(sh, f"{enter}event_oracle {top}/oracle {' '.join(calls)}").splitlines() == expected.splitlines()


@pytest.mark.parametrize("check", ["overflow", "image_file", "other_calls", "other_node", "sockets"])
def test_a_linux_program(sh, check):
    assert sh(f"on 1 {CHECK} {check}") == "ok\n"


@pytest.mark.parametrize("top", ["/dev/shm/shared", "/data/shared"])
def test_a_user_learns_nothing_of_what_it_cannot_read(sh, top):
    sh(f"mkdir {top}; (cd {top}; mkdir -m 700 closed; touch open write-only; "
       "chmod 666 open; chmod 622 write-only; mkfifo -m 600 pipe)")
    assert sh(f"{USER} {CHECK} permissions {top}") == "ok\n"
    assert "Permission denied" in sh(f"! {USER} cat {top}/pipe 2>&1")


@pytest.mark.parametrize("top", ["/tmp", "/data"])
def test_inotifywait_and_a_pipeline_over_a_named_pipe(sh, top):
    assert inside(sh, f"""cd $(mktemp -d -p {top}); mkfifo said
        inotifywait -e close_write --exclude said . 2>said &
        head -2 said | wc -l; : >new; wait $!""", USER) == "2\n./ CLOSE_WRITE,CLOSE new\n"


@pytest.mark.parametrize("path, writer", [("/data/followed", "on 2"), ("/tmp/followed", "")])
def test_tail_follows_a_file(sh, path, writer):
    assert inside(sh, f"""echo one >{path}; exec < <(exec tail -f {path}); read first
        {writer} bash -c 'echo two >>{path}' </dev/null; read second; kill $!; echo $first $second""") == "one two\n"


def test_tail_polls_in_the_tmp_of_another_node(sh):
    assert inside(sh, """cd /shoal/tmp; echo one >far; exec < <(exec tail -f far 2>&1); read first; read why; read polling
        echo two >>far; read second; kill $!; echo $first $second""", "on 2") == "one two\n"


def test_a_named_pipe_is_local_to_a_node_and_is_kept(sh):
    sh("mkdir /data/pipes /data/copy; mkfifo -m 640 /data/pipes/p; fs snapshot create pipes")
    assert sh("""(exec 3<>/data/pipes/p; echo here >&3
        on 2 sh -c 'exec 4<>/data/pipes/p; echo there >&4; head -1 <&4'; head -1 /data/pipes/p)""") == "there\nhere\n"
    sh("rm /data/pipes/p; tar cC /data/.snapshots/pipes/pipes p | tar xC /data/copy")
    assert sh("stat -c %A /data/copy/p") == "prw-r-----\n"


def test_watches_pipes_and_sockets_move_with_their_task(sh):
    movable.start(sh, "move", f"{CHECK} move")
    movable.move_on(sh, "move")
    sh("job suspend move; job resume move")
    sh.running("move", 1)
    assert movable.finish(sh, "move") == "ready\nok\n"


def test_a_job_watches_its_working_directory(sh):
    assert sh(f"run --job --wait --name here {CHECK} working_directory >/dev/null 2>&1; job logs here") == "ok\n"


def test_a_watch_ends_if_the_new_node_lacks_its_file(sh):
    sh("for node in 1 2 3; do on $node touch /dev/shm/left; done")
    target = movable.start(sh, "left", f"{CHECK} left_behind") % 3 + 1
    sh(f"on {target} rm /dev/shm/left; job move left {target}")
    assert movable.finish(sh, "left") == "ready\nok\n"


def test_an_undo_takes_back_changes_of_named_pipes(sh):
    sh("mkdir /data/undone; mkfifo /data/undone/old")
    script = f"cd /data/undone; echo ready; {movable.waiting('go')}; mkfifo new; rm old; echo made; {movable.waiting('undone')}"
    movable.start(sh, "undone", f"sh -ec '{script}'", "--checkpoint 1h")
    sh("job suspend undone; job resume undone; touch /data/go.stop")
    movable.await_output(sh, "undone", "made")
    first, moves = sh("stat -c %i /data/undone/new"), movable.row(sh, "undone")["moves"]
    sh("service stop fs", sh.running("undone", 1)[0])
    movable.await_moves(sh, "undone", moves + 1)
    movable.finish(sh, "undone")
    assert sh("ls /data/undone") == "new\n" and sh("stat -c %i /data/undone/new") != first


def test_a_watch_outlasts_the_server_of_data(sh):
    assert sh(f"on 1 {CHECK} restart | {{ read ready; service stop fs >/dev/null; cat; }}") == "ok\n"
