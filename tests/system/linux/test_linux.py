"""Linux executables without an image: built here with glibc and musl, and added to the boot bundle."""
import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from access_clients import Visitor, ok
from clusters import booted
from images import add_image
from limits import HANG_S
from sdk_build import TOP, image_with

CALLS = [TOP / "tests/system/programs/linux" / name for name in ("calls.c", "processes.c", "proc.c", "mappings.c")]
GLIBC = ["ld-linux-x86-64.so.2", "libc.so.6", "libgcc_s.so.1"]
IN_BIN = ["-Wl,--dynamic-linker=/bin/ld-linux-x86-64.so.2,-rpath,/bin,--disable-new-dtags"]
BUILDS = {"glibc-static": ["gcc", "-static", *CALLS],
          "glibc-dynamic": ["gcc", *IN_BIN, *CALLS],
          "musl-static": ["musl-gcc", "-static", *CALLS],
          "musl-dynamic": ["musl-gcc", "-Wl,--dynamic-linker=/bin/ld-musl-x86_64.so.1", *CALLS],
          "extensions": ["gcc", "-static", *CALLS, CALLS[0].with_name("extensions.c")],
          "no-interpreter": ["gcc", *CALLS]}


@pytest.fixture(scope="module")
def programs():
    with tempfile.TemporaryDirectory(prefix="shoal-t") as name:
        folder = Path(name, "bin")
        folder.mkdir()
        for program, command in BUILDS.items():
            subprocess.run([*command, "-w", "-s", "-pthread", "-o", folder / program], check=True)
        for library in GLIBC:
            shutil.copy(Path("/lib/x86_64-linux-gnu", library), folder)
        shutil.copy("/lib/ld-musl-x86_64.so.1", folder)
        (folder / "truncated").write_bytes((folder / "musl-static").read_bytes()[:6000])
        (folder / "truncated").chmod(0o755)
        yield folder


@pytest.fixture(scope="module")
def cluster(programs):
    with booted("test_linux", 2, smp="2", build=image_with(programs.parent, list(programs.iterdir()))) as running:
        yield running


def sh(cluster, command, status=0):
    done = cluster.exec(1, command, HANG_S)
    assert done.status == status, f"{command}: {done.text}"
    return done.text


@pytest.mark.parametrize("program", ["glibc-static", "musl-static"])
def test_the_checks_pass_on_linux(programs, program):
    subprocess.run([programs / program], check=True, timeout=HANG_S)


@pytest.mark.parametrize("program", ["glibc-static", pytest.param("glibc-dynamic", marks=pytest.mark.gate),
                                     pytest.param("musl-static", marks=pytest.mark.gate), "musl-dynamic"])
def test_the_checks_pass_on_shoal(cluster, program):
    assert re.fullmatch(r"[1-9]\d+ tests, 0 failed\n", sh(cluster, program))


@pytest.mark.parametrize("way", ["{}", "{} | cat", "on 2 {}", "run {}", "run --mem 16M {}", "lock linux -- {}",
                                 "cp /bin/musl-static /data/m && on 2 /data/m clocks",
                                 "run --job --wait --name linux {} && job logs linux"])
def test_it_runs_wherever_an_sdk_program_does(cluster, way):
    assert "1 tests, 0 failed" in sh(cluster, way.format("glibc-dynamic clocks"))


def hold(cluster, kind, command=None):
    """Starts a movable task, and returns the node on which it does not run."""
    sh(cluster, f"run --job --name {kind} --movable " + (command or f"musl-static --hold {kind} /data/{kind}.stop"))
    cluster.wait_until(lambda: sh(cluster, f"job logs {kind}"), "the task to begin", HANG_S)
    return 3 - json.loads(sh(cluster, f"job show --json {kind}"))["tasks"][0]["node"]


def release(cluster, kind, output=""):
    assert sh(cluster, f"touch /data/{kind}.stop; job wait {kind} > /dev/null; job logs {kind}") == "ready\n" + output
    assert json.loads(sh(cluster, f"job show --json {kind}"))["state"] == "succeeded"


def test_pidfds_semaphores_queues_and_proc_files_move(cluster):
    other = hold(cluster, "own")
    sh(cluster, f"job move own {other} && job move own {3 - other}")
    release(cluster, "own")


def test_the_extensions_pass_on_linux(programs, tmp_path):
    subprocess.run([programs / "extensions"], check=True, timeout=HANG_S, env={"TMPDIR": str(tmp_path)})


@pytest.mark.parametrize("folder", ["/tmp", "/data"])
def test_the_extensions_pass_on_shoal(cluster, folder):
    assert re.fullmatch(r"[1-9]\d+ tests, 0 failed\n", sh(cluster, f"TMPDIR={folder} extensions"))


def test_the_extensions_pass_in_an_image(cluster, tmp_path):
    (tmp_path / "var").mkdir()
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\n")  # for foreign_positions
    (tmp_path / "bin").symlink_to("/shoal/bin")
    add_image(cluster, "box", tmp_path)
    assert re.fullmatch(r"[1-9]\d+ tests, 0 failed\n", sh(cluster, "image run box env TMPDIR=/var extensions"))


def test_the_state_of_extensions_moves(cluster):
    other = hold(cluster, "lasting", "env STOP=/data/lasting.stop extensions lasting_state")
    sh(cluster, f"job move lasting {other} && job suspend lasting && job resume lasting")
    release(cluster, "lasting", "1 tests, 0 failed\n")


def test_packets_senders_and_requeued_waiters_move(cluster):
    other = hold(cluster, "messages", "env STOP=/data/messages.stop extensions lasting_messages")
    sh(cluster, f"job move messages {other} && job suspend messages && job resume messages")
    release(cluster, "messages", "1 tests, 0 failed\n")


def test_a_user_does_not_pass_for_root_on_a_socket_of_the_admin(programs, tmp_path):
    with booted("test_linux_senders", 1, direct=True, build=image_with(tmp_path, [programs / "extensions"])) as alone:
        guest = Visitor(alone, tmp_path)
        ok(alone.ssh(1, "access add-key guest --role user", guest.public))
        sh(alone, "run --job --name server env SIDE=server extensions foreign_sender")
        alone.wait_until(lambda: sh(alone, "job logs server"), "the server to listen", HANG_S)
        release(alone, "server", ok(guest("SIDE=client extensions foreign_sender")))


def test_a_changed_root_moves(cluster):
    other = hold(cluster, "root")
    sh(cluster, f"job move root {other} && mv /data/jail /data/renamed && job move root {3 - other}")
    sh(cluster, "touch /data/renamed/data/root.stop")
    release(cluster, "root")


def test_descriptor_paths_and_roots_in_data(cluster):
    assert sh(cluster, "TMPDIR=/data musl-static reopening foreign_files mapped_names changed_root") == "4 tests, 0 failed\n"


@pytest.mark.parametrize("kind, reason", [("foreign-set", "that it has not created"), ("watched-pidfd", "watched a pidfd")])
def test_a_task_that_cannot_move_says_why(cluster, kind, reason):
    sh(cluster, "on all musl-static --hold new-set")
    assert reason in sh(cluster, f"job move {kind} {hold(cluster, kind)}", 1)
    release(cluster, kind)


def test_it_can_be_the_interpreter_of_a_script(cluster):
    assert sh(cluster, "echo '#!/bin/musl-dynamic clocks' > /tmp/s; chmod +x /tmp/s; /tmp/s") == "1 tests, 0 failed\n"


def test_a_program_that_cannot_start_says_why(cluster):
    assert "not found" in sh(cluster, "no-interpreter", 127)
    assert "another system" in sh(cluster, "on 2 truncated", 126)


@pytest.mark.parametrize("way", ["", "on 2", "run -n 2", "run --mpi", "run --job"])
def test_a_dynamic_program_without_an_image_is_told_to_use_one(cluster, way):
    assert "needs an image" in sh(cluster, f"cp /bin/no-interpreter /data/dynamic; {way} /data/dynamic", 127)


def test_trace_follows_children_and_shows_errors(cluster):
    lines = sh(cluster, "trace -o /tmp/trace sh -c 'musl-static spawning' && cat /tmp/trace")
    assert re.search(r'^\[\d+\] execve\(path="/no/such/program", .*\) = ENOENT$', lines, re.M)
    assert re.search(r"^\[\d+\] exit_group\(status=7\)$", lines, re.M)


def test_trace_shows_the_signal_that_ends_a_program(cluster):
    for way, number in (("--abort", 6), ("--fault", 11)):
        lines = cluster.exec(1, f"trace musl-static {way}; echo status $(kill -l $?)", HANG_S).text
        assert re.search(rf"^\[\d+\] killed by signal {number}, code", lines, re.M), lines
        assert lines.endswith("status ABRT\n" if number == 6 else "status SEGV\n"), lines


def test_trace_and_log_name_options(cluster):
    lines = sh(cluster, "trace -o /tmp/trace musl-static bad_pointers && grep option /tmp/trace")
    assert "level=6, option=20 (TCP_REPAIR_QUEUE), " in lines and "prctl(option=20 (PR_SET_ENDIAN), " in lines
    log = sh(cluster, "log")
    assert "option 0x60014 (TCP_REPAIR_QUEUE)" in log and "prctl: option 0x14 (PR_SET_ENDIAN)" in log


def test_an_unknown_call_is_logged_once(cluster):
    sh(cluster, "musl-static bad_pointers && glibc-static bad_pointers")
    assert sh(cluster, "log").count("not supported for Linux programs: unknown: system call 0x3e7") == 1
