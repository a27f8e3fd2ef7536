"""Planned moves on three default nodes. The tests share one cluster."""
import random
import re

import pytest

from job_cluster import NODES, booted
from limits import HANG_S
from movable import (await_checkpoints, await_moves, await_output, finish, folder_of, move_on, reboot, row, start, stop_all,
                     waiting)


@pytest.fixture(scope="module")
def shared():
    with booted("test_moves") as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def test_a_process_tree_is_moved_drained_suspended_and_preempted(sh):
    start(sh, "tree", "traveller /data/tree.stop", "--movable --cpu 0.5")
    node = move_on(sh, "tree")
    sh(f"nodes drain --keep-data --wait {node}")
    assert sh.running("tree", 1) != [node]
    sh(f"nodes undrain {node}; job suspend tree")
    assert "suspended" in sh("job why tree") and sh("ps -a | grep -c '[t]raveller'", status=1) == "0\n"
    sh("job resume tree")
    sh(f"run --job --wait --priority 5 --cpu 1 --node {sh.running('tree', 1)[0]} true")
    await_moves(sh, "tree", 4)
    folder = folder_of(sh, "tree")
    assert finish(sh, "tree") == "ready\nintact\n"
    sh.until(lambda: sh(f"[ -e {folder} ] || echo gone"), "its checkpoints are removed")


def test_a_task_moves_while_new_children_lose_their_parents(sh):
    sh("run --job --name orphans --movable sh -c 'for w in a b c; do (while :; do (true &); done) & done; wait'")
    for _ in range(8):
        sh(f"job move orphans {sh.running('orphans', 1)[0] % 3 + 1}")
    assert row(sh, "orphans")["moves"] >= 8


def test_a_task_goes_straight_to_its_new_node(sh):
    """No node has room for it twice, and it keeps changing."""
    node = start(sh, "direct", "shuffler 48 /data/direct.stop", "--movable --mem 56M")
    assert "on that node already" in sh(f"job move direct {node}") and row(sh, "direct")["moves"] == 0
    node = move_on(sh, "direct")
    sh(f"nodes drain --keep-data --wait {node}; nodes undrain {node}")
    assert sh.running("direct", 1) != [node]
    assert (row(sh, "direct")["moves"], row(sh, "direct")["checkpoints"]) == (2, 0)
    assert finish(sh, "direct") == "ready\nintact\n"


def test_signals_and_datagrams_are_not_lost_silently_in_the_pause(sh):
    node = start(sh, "counter", "signal_count receive /data/counter.stop")
    pid = sh("job logs counter").split()[1]
    move = f"job move counter {node % 3 + 1} > /dev/null"
    accepted, refused = sh(f"signal_count send {pid} & {move}; wait", node).split()
    sh("job signal counter CONT")
    log = finish(sh, "counter").splitlines()
    assert int(refused) > 0 and accepted in log, (accepted, refused, log)
    assert sum("UDP datagrams" in line for line in log) == 1


def test_a_move_whose_copy_fails_goes_through_data(sh):
    node = start(sh, "detour", "shuffler 32 /data/detour.stop")
    target = node % 3 + 1
    kill = f"/bin/kill -9 $(ps | awk '/^ *{target}[.].*[m]over/ {{print $1}}') 2> /dev/null"
    sh("rm -f /tmp/shuffled", target)  # left by an earlier task
    sh(f"job move --no-wait detour {target}; until {kill}; do :; done", target)
    await_moves(sh, "detour", 1)
    assert sh.running("detour", 1) == [target] and row(sh, "detour")["checkpoints"] == 1
    assert "does not move directly" in sh("log", node)
    assert finish(sh, "detour") == "ready\nintact\n"


def test_a_task_that_outruns_its_copy_is_throttled(sh):
    """The second mover is killed while it throttles the task."""
    def throttled(node):
        return sh("log", node).count("mover: throttling")

    before = {node: throttled(node) for node in NODES}
    first = start(sh, "fast", "shuffler 8 /data/fast.stop fast", "--movable --directory scratch")
    second = move_on(sh, "fast")
    assert throttled(first) > before[first] and row(sh, "fast")["checkpoints"] == 0
    sh(f"job move --no-wait fast {first}; "
       f"until [ $(log | grep -c 'mover: [t]hrottling') -gt {before[second]} ]; do sleep 0.2; done; "
       f"/bin/kill -9 $(ps | awk '/^ *{second}[.].*[m]over/ && !/awk/ {{print $1}}')", second)
    await_moves(sh, "fast", 2)
    assert row(sh, "fast")["checkpoints"] == 1
    assert finish(sh, "fast") == "ready\nintact\n"


def test_a_drain_waits_for_an_obstacle_and_says_so(sh):
    for node in NODES:
        sh("touch /tmp/obstacle", node)
    command = f"exec 8< /tmp/obstacle 9> /data/guard; flock 9; echo ready; {waiting('close')}; exec 8<&-; {waiting('holder')}"
    node = start(sh, "holder", f"'{command}; echo done'")
    sh(f"{{ nodes drain --keep-data --wait {node} 2> /tmp/drain & }}; until grep -q 'holder: rank 0 cannot move yet: .*obstacle' "
       "/tmp/drain; do sleep 0.2; done")
    assert "has /tmp/obstacle open" in sh("job why holder") and sh.running("holder", 1) == [node]
    sh("touch /data/close.stop")
    await_moves(sh, "holder", 1)
    sh(f"nodes undrain {node}; ! flock -n /data/guard true")
    assert finish(sh, "holder") == "ready\ndone\n"


def test_a_reboot_saves_a_shell_whose_ids_stay_valid(sh):
    """Its sleep and its alarm end on a node whose clock has only just begun."""
    sh.write("/data/shell.sh", f"""
        self=$$
        sleep 9999 & child=$!
        (exit 3) & ended=$!
        trap 'echo signal' USR1
        echo ready
        {waiting('back')}
        sleep 2 & sleeper=$!
        timeout 2 sleep 9999 2> /dev/null & alarm=$!
        echo sleeping
        wait $sleeper; echo slept $?
        wait $alarm; echo alarm $?
        {waiting('shell')}
        for i in $(seq 150); do sh -c "[ \\$\\$ != $self -a \\$\\$ != $child -a \\$PPID = $self ]" || echo reused; done
        kill -USR1 $$
        kill $child; wait $child 2> /dev/null; echo child $?
        wait $ended; echo ended $?""")
    sh("nodes drain --keep-data 1; nodes drain --keep-data 3")
    assert start(sh, "shell", "sh /data/shell.sh") == 2
    sh("nodes undrain 1; nodes undrain 3")
    reboot(sh, 2)
    assert sh.running("shell", 1) != [2]
    sh("touch /data/back.stop; until job logs shell | grep -q sleeping; do sleep 0.05; done; job move shell 2")
    await_output(sh, "shell", "alarm")
    lines = [line for line in finish(sh, "shell").splitlines() if line != "Terminated"]
    assert lines == ["ready", "sleeping", "slept 0", "alarm 143", "signal", "child 143", "ended 3"]


def test_inputs_and_files_in_tmp_move_whole(sh):
    """The inputs are larger than the limit, in which they do not count."""
    for node in NODES:
        sh("echo old > /tmp/out; echo old > /tmp/foreign", node)
    sh("seq 600000 > /tmp/big; cd /tmp; for f in changed removed; do echo input > $f; done")
    before = "mv big renamed; echo more >> changed; rm removed; echo a > out; echo a > /tmp/out"
    after = "echo b >> out; echo b >> /tmp/out; ls; wc -l < renamed; cat changed out /tmp/out"
    node = start(sh, "files", f"'{before}; echo ready; {waiting('files')}; {after}'",
                 "--movable --mem 4M --file /tmp/big --file /tmp/changed --file /tmp/removed")
    sh("rm /tmp/out", node % 3 + 1)
    move_on(sh, "files")
    assert finish(sh, "files").split() == "ready changed out renamed 600000 input more a b a b".split()
    node = start(sh, "foreign", f"'echo a >> /tmp/foreign; echo ready; {waiting('foreign')}'")
    assert "has written to a file in /tmp" in sh(f"job move foreign {node % 3 + 1}", status=1)


def test_tcp_connections_within_a_task_move(sh):
    start(sh, "talker", "'talker /data/talker.stop 10.0.0.$SHOAL_NODE'", "--checkpoint 1s")
    await_checkpoints(sh, "talker", 1)
    for _ in range(2):
        move_on(sh, "talker")
    assert finish(sh, "talker") == "ready\nintact\n"


def test_a_service_keeps_writing_through_an_update(sh):
    loop = "echo ready; while :; do echo line >> /data/service || touch /data/service.failed; sleep 0.1; done"
    start(sh, "service", f"'{loop}'", "--restart always --checkpoint 1s")
    await_checkpoints(sh, "service", 1)
    assert "cannot overlap" in sh("job update service --overlap yes", status=1)
    sh("job update service --checkpoint 2s; ! job logs --all service | grep -v ready && [ ! -e /data/service.failed ]")


def test_a_pipeline_gives_the_same_result(sh):
    source = f"{{ seq 50000; {waiting('pipeline')}; seq 1000; }}"
    sums = "gzip | tee copy | gzip -d | sha256sum; gzip -d < copy | sha256sum"
    start(sh, "pipeline", f"'cd $SHOAL_SCRATCH; echo ready; {source} | {sums}'")
    for _ in NODES:
        move_on(sh, "pipeline")
    assert finish(sh, "pipeline") == "ready\n" + 2 * sh("{ seq 50000; seq 1000; } | sha256sum")


def test_a_busy_pipeline_moves(sh):
    """Its pipes have shared rings at each capture."""
    sh.write("/data/busy.sh", """
        echo ready
        seq 999999999 | cat | awk '$1 != NR { print "wrong", NR; exit }
            NR % 5000 == 0 && (getline line < "/data/busy.stop") >= 0 { print "intact"; exit }'
        """)
    start(sh, "busy", "sh /data/busy.sh")
    move_on(sh, "busy")
    move_on(sh, "busy")
    sh("job suspend busy; job resume busy")
    await_moves(sh, "busy", 3)
    assert finish(sh, "busy") == "ready\nintact\n"


def test_busy_non_blocking_pipes_and_sockets_move(sh):
    start(sh, "events", "test_process --converse /data/events.stop")
    for _ in range(3):
        move_on(sh, "events")
    assert finish(sh, "events") == "ready\nintact\n"


@pytest.mark.parametrize("name, command, reason", [
    ("locked", "lock moves -- sh -c \"echo ready; WAIT\"", "cluster"),
    ("remote", "run --node 3 sh -c \"echo ready; WAIT\"", "cannot be interrupted|cannot save it"),
])
def test_a_task_that_cannot_be_saved_runs_on(sh, name, command, reason):
    node = start(sh, name, f"'{command.replace('WAIT', waiting(name))}; echo done'")
    assert "stays where it is" in sh(f"job move {name} {node % 3 + 1}", status=1)
    assert re.search(reason, sh(f"job why {name}")) and sh.running(name, 1) == [node]
    assert finish(sh, name) == "ready\ndone\n"


def test_only_movable_jobs_move(sh):
    start(sh, "fixed", f"'echo ready; {waiting('fixed')}'", "")
    assert "without --movable" in sh("job move fixed 2", status=1)


def test_a_crowded_node_gives_a_task_to_an_idle_one(sh):
    sh("nodes drain --keep-data 1; nodes drain --keep-data 3")
    work = "i=0; while [ $i -lt 5000 ]; do i=$((i+1)); done"
    sh(f"run --job --name crowd --movable -n 2 'until [ -e /data/crowd.stop ]; do {work}; done'")
    assert sh.running("crowd", 2) == [2, 2]
    sh("nodes undrain 1; nodes undrain 3")
    sh.until(lambda: len(set(sh.running("crowd", 2))) == 2, "they run on two nodes")
    assert sum(row["moves"] for row in sh.json("job show crowd")["moves"]) == 1
    finish(sh, "crowd")


def test_force_resets_a_connection_that_has_a_ring(sh):
    reader = "{ head -c 4000000 > /dev/null; echo busy; cat > /dev/null; }"
    endless = "cd $SHOAL_SCRATCH; mkfifo input; exec <> input"
    node = start(sh, "sink", f"'{endless}; echo ready; nc -l 7001 | {reader}; echo ended; {waiting('sink')}'")
    send = f"cat /dev/zero | nc node{node} 7001"
    sh(f"run --job --name source --node {node % 3 + 1} 'until job logs sink | grep -q busy; do {send}; done'")
    await_output(sh, "sink", "busy")
    move_on(sh, "sink", "--force")
    assert finish(sh, "sink").endswith("ended\n")


def test_force_resets_a_connection(sh):
    endless = "cd $SHOAL_SCRATCH; mkfifo input; exec <> input"
    node = start(sh, "server", f"'{endless}; echo ready; while :; do nc -l 7000; echo ended; done'")

    def connect(word):
        until = f"until job logs server | grep -q {word}"
        sh(f"run --job --name {word} '{endless}; {until}; do echo {word} > input; nc node{node} 7000; sleep 0.2; done'")
        await_output(sh, "server", word)

    connect("first")
    assert "TCP connection" in sh(f"job move server {node % 3 + 1}", status=1)
    node = move_on(sh, "server", "--force")
    sh("job wait first")
    await_output(sh, "server", "ended")
    connect("second")


PROCESS_CASES = ("epoll*", "*signal*", "mapp*", "*exec*", "timer*", "*fork_[cw]*", "*wait*", "se[gm]*", "cancel*", "*calls*",
                 "busy*", "direct*")


@pytest.mark.parametrize("name", ["posix", "process"])
def test_guest_tests_pass_while_they_are_moved(sh, name):
    """A case may have an obstacle, so not every try moves. The cases that exhaust their node are left out."""
    programs = [f'test_process "{cases}"' for cases in PROCESS_CASES] if name == "process" else [f"test_{name}"]
    pass_while_moved(sh, name, programs)


def test_the_tests_of_libc_pass_while_they_are_moved():
    """Those of malloc use about 60 MiB, which is all that a node of the usual size has left."""
    with booted("test_moves_libc", mem=256) as sh:
        pass_while_moved(sh, "libc", ["test_libc"])


def test_a_timer_that_was_set_to_a_date_follows_the_clock_after_a_move():
    with booted("test_moves_date") as sh:
        start(sh, "timer", "wrong_values step")
        sh("date -s @$(($(date +%s) + 86400))", move_on(sh, "timer"))
        assert finish(sh, "timer") == "ready\nexpired cancelled\n"


def test_faults_on_two_cpus_race_with_moves():
    with booted("test_moves_races", smp="2") as sh:
        pass_while_moved(sh, "races", ['test_process "faults_race*"'])


def pass_while_moved(sh, name, programs):
    start(sh, name, f"'echo ready; while {' && '.join(programs)}; do [ -e /data/{name}.stop ] && exit; done; exit 1'")
    draw = random.Random(name)

    def move_again():
        sh(f"sleep {draw.uniform(0, 0.5):.2f}; job move {name} {draw.choice(NODES)}; true")
        assert not sh.json(f"job show {name}")["failed"], sh(f"job show {name}; job logs {name} | grep -v ^ok")
        return row(sh, name)["moves"] >= 10

    sh.until(move_again, "it has moved ten times")
    assert " passed" in finish(sh, name)


def test_a_log_is_complete_when_nothing_follows_the_move(sh):
    start(sh, "silent", f"'echo ready; {waiting('silent')}'")
    move_on(sh, "silent")
    assert finish(sh, "silent") == "ready\n"


def test_servers_refuse_to_save_and_load_for_other_programs(sh):
    sh("run --job --wait --name curious no_authority /dev/null /svc/net /svc/fs /svc/images /svc/process")
    assert sh("job logs curious") == "tried all\n"


@pytest.mark.parametrize("server", ["fs", "process", "net", "images", "jobs", "names"])
def test_a_restart_of_a_server_counts_as_a_loss(sh, server):
    """Comes last, because node 3 runs no more commands of the test once its logins have lost their name space."""
    name = f"without-{server}"  # the stop file of an earlier task named `process` is still there
    sh("seq 100 > /data/list")
    pause = f"{{ echo reading; {waiting(name)}; }}"
    count = f"n=0; while read l; do n=$((n+1)); [ $n != 10 ] || {pause}; done < /data/list; echo $n | tee $SHOAL_SCRATCH/{name}"
    start(sh, name, f"'echo ready; {waiting(name + '.first')}; {count}'", "--checkpoint 1h", 2)
    sh(f"job move {name} 3; touch /data/{name}.first.stop")
    await_output(sh, name, "reading")
    moves = row(sh, name)["moves"]
    sh.cluster.type(3, f"service stop {server}\n")
    await_moves(sh, name, moves + 1)
    assert finish(sh, name) == "ready\nreading\n100\n"
    sh.until(lambda: sh.cluster.exec(1, "run --job --wait --node 3 cat /data/list", HANG_S).status == 0, "node 3 runs jobs")
