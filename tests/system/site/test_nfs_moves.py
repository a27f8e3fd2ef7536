"""Tasks of an account whose home is on NFS: their moves, their checkpoints, and the loss of their node."""
import array
import itertools
import os
import shlex
from pathlib import Path

import movable
import pytest
from access_clients import Visitor, ok, run
from images import SHELL, add_image, debian_image
from nfs_site import HOST, SWITCH_PORT, cluster_with_server, needs_ganesha, with_each_server

UID, GID = 1001, 2000
NUMBERS = itertools.count()
# For tests in which the server makes no difference.
with_one_server = pytest.mark.parametrize("site", [pytest.param("ganesha", marks=needs_ganesha)], indirect=True)


@with_each_server
def site(request, tmp_path_factory):
    with cluster_with_server("test_nfs_moves", 3, request.param, mem=256) as (sh, server):
        sh.all_ready()
        home = server.folder / "home/carol"
        home.mkdir(0o700)
        os.chown(home, UID, GID)
        carol = Visitor(sh.cluster, tmp_path_factory.mktemp("carol"))
        ok(sh.cluster.ssh(1, "access add-key carol --role account", carol.public))
        sh(f"mount add home {HOST}:/home; printf 'carol:x:{UID}:{GID}::/home/carol:/bin/sh\\n# end\\n' |"
           "access import --passwd - --homes /net/home --apply")
        sh.until(lambda: all("/net/home" in sh("echo /net/*", node) for node in (2, 3)), "all nodes have the record")
        ok(run("musl-gcc", "-static", "-s", Path(__file__).with_name("home_user.c"), "-o", home / "home_user"))
        yield sh, carol, home, server


@pytest.fixture(scope="module")
def debian(site):
    add_image(site[0].cluster, "debian", debian_image(SHELL))
    return "--image debian"


class Work:
    """A directory in the home, and a job of the same name. `real` is the directory at the server."""

    def __init__(self, site, name):
        self.sh, self.carol, home, self.server = site
        self.name, self.real, self.path = name, home / name, f"/net/home/carol/{name}"
        self.waiting, self.stop = movable.waiting(name), f"/data/{name}.stop"
        self(f"mkdir {name}", "/net/home/carol")

    def __call__(self, script, directory=None):
        return ok(self.carol(f"cd {directory or self.path} && {script}"))

    def put(self, name, contents):
        (self.real / name).write_bytes(contents)
        os.chown(self.real / name, UID, GID)

    def put_inputs(self):
        """Those of home_user.c."""
        self.put("numbers", array.array("I", range(1 << 18)).tobytes())
        (self.real / "many").mkdir()
        for number in range(600):
            (self.real / "many" / f"{number}-{'long' * 30}").touch()

    def start(self, script, flags="--movable"):
        self(f"run --job --name {self.name} {flags} sh -c {shlex.quote(script)}")
        movable.await_output(self.sh, self.name, "ready")

    def node(self):
        return self.sh.running(self.name, 1)[0]

    def move(self):
        movable.move_on(self.sh, self.name)

    def refusal(self):
        return self.sh(f"job move {self.name} {self.node() % 3 + 1}", status=1)

    def suspend(self):
        self.sh(f"job suspend {self.name}")

    def resume(self):
        self.sh(f"job resume {self.name}")

    def finish(self):
        return movable.finish(self.sh, self.name)

    def await_checkpoint(self):
        """One that begins after now."""
        movable.await_checkpoints(self.sh, self.name, 2)

    def lose(self):
        """A task with checkpoints is lost when a server of its node restarts."""
        self.sh("service stop fs", self.node())

    def await_log(self, text):
        self.sh.until(lambda: text in self.sh(f"job logs --all {self.name}; true"), f"the log has {text!r}")


@pytest.fixture
def work(site):
    yield Work(site, f"work{next(NUMBERS)}")
    movable.stop_all(site[0])


# ---- moves ----

def test_a_program_from_the_home_keeps_its_offsets_listings_and_mappings(work):
    work.put_inputs()
    work.start(f"../home_user {work.stop} read")
    work.move()
    work.suspend()
    work.resume()
    work.move()
    assert work.finish() == "ready\nright\n"


def test_a_watch_in_the_home_continues(work):
    source = """#include <fcntl.h>\n#include <stdio.h>\n#include <sys/inotify.h>\n#include <unistd.h>
        int main(int c, char **v) {
            struct inotify_event e[4];
            const int queue = inotify_init();
            if (inotify_add_watch(queue, ".", IN_CREATE) < 0) return 1;
            puts("ready"); fflush(stdout);
            while (access(v[1], F_OK)) usleep(100000);
            if (creat("new", 0600) < 0 || read(queue, e, sizeof e) < 0) return 1;
            printf("%x %x %s\\n", e[0].mask, e[1].mask, e[1].name);
        }"""
    ok(run("musl-gcc", "-static", "-s", "-xc", "-", "-o", work.real / "watcher", stdin=source.encode()))
    work.start(f"./watcher {work.stop}")
    work.move()
    assert work.finish() == "ready\n4000 100 new\n"


def test_a_program_in_an_image_keeps_its_library_from_the_home(work, debian, tmp_path):
    (tmp_path / "table.c").write_text("const int table[1 << 16] = {[60000] = 42};")
    (tmp_path / "main.c").write_text('#include <stdio.h>\n#include <unistd.h>\nextern const int table[];\n'
                                     'int main(int c, char **v) { puts("ready"); fflush(stdout);'
                                     'while (access(v[1], F_OK)) usleep(100000); printf("%d\\n", table[60000]); }')
    ok(run("cc", "-shared", "-fPIC", tmp_path / "table.c", "-o", work.real / "libtable.so"))
    ok(run("cc", "-fPIC", tmp_path / "main.c", f"-L{work.real}", "-ltable", "-Wl,-rpath,$ORIGIN", "-o", work.real / "main"))
    work.start(f"./main {work.stop}; cat ../{work.name}/word", f"--movable {debian}")
    work.move()
    work.suspend()
    for name in "main", "libtable.so":
        (work.real / name).unlink()
    work.put("word", b"word\n")
    work.resume()
    assert work.finish() == "ready\n42\nword\n"


def test_a_writer_is_drained_and_preempted_and_has_each_line_once(work):
    work.start(f"exec 3>written 4>>appended; chmod 444 written; echo ready; n=0; until [ -e {work.stop} ]; do "
               "n=$((n + 1)); echo $n >&3; echo $n >&4; echo $n >>reopened; done; echo $n", "--movable --cpu 1")
    work.move()
    node = work.node()
    work.sh(f"nodes drain --wait {node}; nodes undrain {node}")
    work.sh(f"run --job --wait --priority 5 --cpu 1 --node {work.node()} true")
    movable.await_moves(work.sh, work.name, 3)
    count = int(work.finish().split()[-1])
    assert movable.row(work.sh, work.name)["moves"] == 3
    for name in "written", "appended", "reopened":
        assert (work.real / name).read_text().split() == [str(n + 1) for n in range(count)], name


def test_a_named_pipe_and_a_socket_move_with_their_names(work):
    work.start(f"mkfifo pipe; exec 3<>pipe; echo before >&3; ../home_user {work.stop} listen; echo after >pipe; head -n 2 <&3")
    work.move()
    work.suspend()
    work.resume()
    assert work.finish().split() == ["ready", "right", "before", "after"]


def test_the_new_node_shows_what_the_task_wrote_on_the_old_one(work):
    work("echo old >grown")
    work.start(f"echo ready; until [ -e {work.stop}.first ]; do sleep 0.1; done; echo new >>grown; echo written; "
               f"{work.waiting}; stat -c %s grown")
    if work.node() != 3:
        work.sh(f"job move {work.name} 3")
    work.sh(f"touch {work.stop}.first; until job logs {work.name} | grep -q written; do sleep 0.1; done")
    work.sh(f"job move {work.name} 1")  # whose client has cached the old size
    assert work.finish().split() == ["ready", "written", "8"]


def test_it_follows_renamed_and_changed_files(work):
    work("mkdir -p a/b c && printf 'one\\ntwo\\n' | tee a/b/changed >a/b/replaced && echo beside >c/beside")
    work.start("cd a/b; exec 3<changed 4<replaced; read x <&3; read x <&4; echo ready; "
               f"{work.waiting}; cat <&3; cat <&4; cat ../beside; /bin/pwd -P")
    work.suspend()
    work("mv a/b c/d && cd c/d && mv replaced ../old && echo new >replaced && printf 'ONE\\nTWO\\n3\\n' >changed")
    work.sh("nodes drain 1")  # whose client knows the new names
    work.resume()
    work.node()
    work.sh("nodes undrain 1")
    assert work.finish().split() == ["ready", "TWO", "3", "two", "beside", f"{work.path}/c/d"]


@pytest.mark.parametrize("change", ["replaced", "closed"])
def test_the_attempt_is_lost_if_an_input_is(work, change):
    work.put("input", b"old\n")
    work.start(f"exec 3<input; echo ready; {work.waiting}; cat <&3")
    work.suspend()
    if change == "replaced":
        work.put("new", b"new\n")
        (work.real / "new").rename(work.real / "input")
    else:
        os.chown(work.real / "input", UID + 1, GID + 1)
        (work.real / "input").chmod(0o600)
    work.resume()
    cause = "has been removed or replaced" if change == "replaced" else "is closed to its owner now"
    work.await_log(f"{work.path}/input, which it had open, {cause}")


@pytest.mark.parametrize("kind", ["lock", "removed", "stale", "mapping"])
def test_a_task_stays_with_the_obstacle(work, kind):
    work.put("numbers", bytes(1 << 20))
    waiting = f"echo ready; {work.waiting}; echo right"
    script, reason = {
        "lock": (f"exec 3<numbers; flock -s 3; {waiting}", "numbers open, on which it holds a lock"),
        "removed": (f"exec 3<numbers; rm numbers; {waiting}", "open, which has been removed"),
        "stale": (f"exec 3<numbers; {waiting}", "numbers open, which has been removed or replaced"),
        "mapping": (f"../home_user {work.stop} store", f"has a writable shared mapping of {work.path}/numbers")}[kind]
    work.start(script)
    if kind == "stale":
        (work.real / "numbers").unlink()
    assert reason in work.refusal()
    assert work.finish() == "ready\nright\n"


@with_one_server
def test_a_mapped_program_does_not_make_the_save_wait_for_a_silent_server(work):
    work.start(f"cd /tmp; exec {work.path}/../home_user {work.stop} listen")
    work.sh.cluster.cut(SWITCH_PORT)
    try:
        assert "it uses /net/home, whose server does not answer" in work.refusal()
    finally:
        work.sh.cluster.heal(SWITCH_PORT)
    assert work.finish() == "ready\nright\n"


@with_one_server
def test_a_task_does_not_leave_the_unsent_writes_of_a_killed_process_behind(work):
    writer = (f"exec >{work.path}/unsent; echo ready >&2; until [ -e {work.stop}.first ]; do sleep 0.1; done; "
              "echo sent; kill -9 $$")
    work.start(f"cd /tmp; sh -c '{writer}'; echo killed; {work.waiting}")
    work.sh.cluster.cut(SWITCH_PORT)
    try:
        work.sh(f"touch {work.stop}.first")
        work.await_log("killed")
        assert "whose server does not answer" in work.sh(f"job suspend --force {work.name}", status=1)
    finally:
        work.sh.cluster.heal(SWITCH_PORT)
    work.sh.until(lambda: work.sh.json(f"job show {work.name}")["state"] == "pending", "it is saved")
    assert (work.real / "unsent").read_text() == "sent\n"


@with_one_server
def test_a_silent_server_delays_the_save_and_the_restore(work):
    sh = work.sh
    work.put("input", b"one\ntwo\n")
    work.start(f"exec 3<input; read x <&3; echo ready; {work.waiting}; cat <&3")
    sh.cluster.cut(SWITCH_PORT)
    try:
        assert "it uses /net/home, whose server does not answer" in sh(f"job suspend {work.name}", status=1)
        sh(f"job suspend --force {work.name}")
        work.resume()
        sh.until(lambda: "whose server does not answer" in sh(f"job why {work.name}"), "the restore fails")
    finally:
        sh.cluster.heal(SWITCH_PORT)
    assert work.finish() == "ready\ntwo\n"


# ---- losses ----

@with_one_server
def test_a_reader_survives_a_power_cut(work):
    work.put_inputs()
    work.start(f"(while :; do cat numbers >/dev/null; ls many >/dev/null; mkdir -p many; : <>numbers; sleep 0.2; done) & "
               f"../home_user {work.stop} read; kill $!", "--checkpoint 1s")
    if work.node() == 1:
        work.move()
    work.await_checkpoint()
    with movable.without(work.sh, work.node()):
        assert work.finish() == "ready\nright\n"


@with_one_server
def test_a_writer_goes_back_to_a_checkpoint_after_its_last_change(work):
    work.start(f"exec 3>result; echo one >&3; echo ready; {work.waiting}; echo two >&3", "--checkpoint 1s")
    work.await_checkpoint()
    work.lose()
    movable.await_moves(work.sh, work.name, 1)
    assert work.finish() == "ready\n"
    assert (work.real / "result").read_text() == "one\ntwo\n"


CHANGES = {"write": "echo new >&3", "append": "echo new >>old", "truncate": ": >old", "create": ": >>new", "mkdir": "mkdir new",
           "remove": "rm other", "rename": "mv other new", "link": "ln old new", "chmod": "chmod 600 old"}


@with_one_server
@pytest.mark.parametrize("change", CHANGES)
def test_a_change_after_the_checkpoint_loses_the_attempt(work, change):
    work("echo old | tee old >other")
    work.start(f"exec 3<>old; echo ready; until [ -e {work.stop}.first ]; do sleep 0.1; done; {CHANGES[change]}; echo changed; "
               f"{work.waiting}", "--checkpoint 1h")
    work.suspend()
    work.resume()
    work.sh(f"touch {work.stop}.first")
    work.await_log("changed")
    work.lose()
    work.await_log("it has changed files on NFS since then")


@with_one_server
@pytest.mark.parametrize(("command", "state", "rows"), [("true", "COMPLETED", ""), ("echo row >>rows", "PREEMPTED", "row\n")])
def test_a_plain_script_is_repeated_only_if_it_has_just_printed(work, command, state, rows):
    work.put("rows", b"")
    script = shlex.quote(f"{command}; echo ready; {work.waiting}")
    job = int(work(f"sbatch --parsable -o out -w node2 --wrap {script} 2>/dev/null"))
    work("until grep -qs ready out; do sleep 0.2; done")
    work.sh(f"run --job --wait --node 2 --exclusive --priority 5 touch {work.stop}; job wait {job}; true")
    assert (work.sh(f"sacct -nXP -j {job} -o State"), (work.real / "rows").read_text()) == (f"{state}\n", rows)


# ---- the output file ----

def submit_counter(work, *options, checkpoint="1s"):
    """It prints numbers, and after the last one "end" and that number. Returns the warnings."""
    work.put("script", (f"#!/bin/sh\n#SHOAL --checkpoint {checkpoint}\nn=0\nuntil [ -e {work.stop} ]; do n=$((n + 1)); echo $n; "
                        "sleep 0.05; done\necho end $n >&2\n").encode())
    done = work.carol(f"cd {work.path} && sbatch -J {work.name} {' '.join(options)} script")
    ok(done)
    work.sh.until(lambda: (found := list(work.real.glob("*.out"))) and found[0].stat().st_size, "it has printed")
    if work.node() == 1:
        work.move()
    return done.stderr.decode()


def has_each_line_once(output):
    *numbers, end, last = output.read_text().split()
    return (numbers, end) == ([str(n + 1) for n in range(int(last))], "end")


def await_growth(work, output):
    size = output.stat().st_size
    work.sh.until(lambda: output.stat().st_size > size, "it has printed more")


def test_slurms_output_file_has_each_line_once_although_a_paused_node_wakes(work):
    sh = work.sh
    warnings = submit_counter(work)
    assert f"no undo covers {work.path}, which is on NFS" in warnings and "output file" not in warnings
    output, = work.real.glob("slurm-*.out")
    mode = output.stat().st_mode
    work.await_checkpoint()
    await_growth(work, output)
    node, moves = work.node(), movable.row(sh, work.name)["moves"]
    sh.cluster.pause(node)
    try:
        movable.await_moves(sh, work.name, moves + 1)
    finally:
        sh.cluster.resume(node)
    movable.await_boot(sh, [node])
    work.await_checkpoint()
    work.lose()
    movable.await_moves(sh, work.name, moves + 2)
    assert f"The later output is kept in {work.path}/{output.name}.~1~" in work.finish()
    assert has_each_line_once(output) and output.stat().st_mode == mode
    assert sorted(path.name for path in work.real.glob("slurm-*")) == [output.name + end for end in ("", ".~1~", ".~2~")]
    assert "COMPLETED" in work(f"sacct -X -n -o state --name {work.name}")


def test_the_output_file_of_an_image_goes_back_to_the_same_checkpoint_twice(work, debian):
    submit_counter(work, checkpoint=f"1h {debian}")
    output, = work.real.glob("*.out")
    work.suspend()
    work.resume()
    for _ in range(2):
        await_growth(work, output)
        moves = movable.row(work.sh, work.name)["moves"]
        work.lose()
        movable.await_moves(work.sh, work.name, moves + 1)
    work.finish()
    assert has_each_line_once(output)


@with_one_server
def test_the_output_file_goes_back_at_a_site_path(work):
    work.sh("mount at home /home")
    work.sh.until(lambda: all("/home" in work.sh("echo /*", node).split() for node in (2, 3)), "all nodes have the site path")
    work.path = work.path.removeprefix("/net")
    assert f"no undo covers {work.path}," in submit_counter(work)
    output, = work.real.glob("*.out")
    work.await_checkpoint()
    work.lose()
    work.await_log("The later output is kept")
    work.finish()
    assert has_each_line_once(output)


def test_the_output_file_goes_back_to_the_start(work):
    submit_counter(work, "--exclude=node1", checkpoint="1h")
    output, = work.real.glob("*.out")
    work.lose()
    work.await_log("starts from the beginning: it was lost before its first checkpoint")
    work.finish()
    assert has_each_line_once(output)


@pytest.mark.parametrize("site", ["linux"], indirect=True)
@pytest.mark.parametrize("is_saved", [False, True])
def test_the_new_output_file_admits_the_same_people(work, is_saved):
    """The group's bits of the mode are the ACL's mask here, and the group has no access."""
    submit_counter(work, "--exclude=node1 -o log.out", checkpoint="1h")
    at_server, log = work.server.shell, f"/home/carol/{work.name}/log.out"
    before = at_server(f"chmod 600 {log}; setfacl -m u:3000:r {log}; getfacl -cnp {log}")
    if is_saved:
        work.suspend()
        work.resume()
    work.lose()
    work.await_log("The later output is kept" if is_saved else "starts from the beginning")
    work.finish()
    assert "user:3000:r--" in before and at_server(f"getfacl -cnp {log}") == before
    assert has_each_line_once(work.real / "log.out")


@with_one_server
def test_two_paths_of_the_output_file_go_back_together(work):
    submit_counter(work, "--exclude=node1 -o log.out -e ./log.out", checkpoint="1h")
    work.lose()
    work.await_log("starts from the beginning")
    work.finish()
    assert has_each_line_once(work.real / "log.out")


@with_one_server
@pytest.mark.parametrize("sharing", ["appended", "foreign"])
def test_an_output_file_that_others_may_write_stays_as_it_is(work, sharing):
    warnings = submit_counter(work, "-o log.out", "--open-mode=append" * (sharing == "appended"), checkpoint="1h")
    assert ("give each task an output file of its own" in warnings) == (sharing == "appended")
    work("echo foreign >>log.out")
    work.suspend()
    work.resume()
    await_growth(work, work.real / "log.out")
    work.lose()
    work.await_log("it has changed files on NFS since then")
    assert not list(work.real.glob("log.out.*"))


@with_one_server
def test_only_a_job_with_checkpoints_on_nfs_is_warned(work):
    for options in "--movable", "--checkpoint 1m --directory /tmp":
        assert work.carol(f"cd {work.path} && run --job {options} true").stderr == b""
