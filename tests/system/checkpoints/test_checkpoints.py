"""Movable tasks when nodes are lost and checkpoints are damaged. The tests share one cluster."""
import re

import pytest

from job_cluster import NODES, booted
from movable import (await_boot, await_checkpoints, await_moves, await_output, finish, folder_of, move_on, reboot, row,
                     start, stop_all, waiting, without)

STAYS = "--placement pack"  # so that it does not leave a crowded node


@pytest.fixture(scope="module")
def shared():
    with booted("test_checkpoints") as shell:
        yield shell


@pytest.fixture
def sh(shared):
    yield shared
    stop_all(shared)


def start_counter(sh, name, node, interval="2s"):
    loop = f"i=0; until [ -e /data/{name}.stop ]; do i=$((i+1)); echo $i; echo $i >&3; echo $i >> /data/{name}.b; sleep 0.2; done"
    start(sh, name, f"'exec 3>> /data/{name}.a; {loop}'", f"--checkpoint {interval} {STAYS}", node)


def check_counter(sh, name):
    finish(sh, name)
    output = sh(f"job logs --stdout {name}")
    assert output.split() == [str(n + 1) for n in range(output.count("\n"))]
    assert sh(f"cat /data/{name}.a") == output and sh(f"cat /data/{name}.b") == output
    assert sh(f"job logs --all --stdout {name}") == output


def start_maker(sh):
    """After its checkpoint it creates a file that a consumer takes, and fails to create two names."""
    make = "cd /data/made; echo one > taken; echo two > kept; mkdir claim; mv none empty; mkdir own && echo made"
    start(sh, "maker", f"'echo ready; {waiting('make')}; {make}; {waiting('maker')}'", f"--checkpoint 1h {STAYS}", 1)
    sh("mkdir -p /data/made/claim; job move maker 3; touch /data/make.stop")
    await_output(sh, "maker", "made\n")
    sh("cd /data/made; mv taken inbox; touch empty; rm /data/make.stop")


def start_sharer(sh, name, flags="", has_checkpoint=True):
    """It appends to a file, and then another program does, so that its change cannot be taken back."""
    command = f"echo ready; {waiting(name + '.go')}; echo $SHOAL_ATTEMPT >> /data/{name}; echo written; {waiting(name)}"
    start(sh, name, f"'{command}'", f"--checkpoint 1h {STAYS} {flags}", 1 if has_checkpoint else None)
    sh(f"touch /data/{name}; " + (f"job move {name} 3; " if has_checkpoint else "") + f"touch /data/{name}.go.stop")
    await_output(sh, name, "written")
    sh(f"echo other >> /data/{name}")


def start_consumer(sh):
    """It moves its inputs into one output, which it empties when it starts."""
    gates = f"case $f in */3) echo ready >&2; {waiting('third')};; */5) {waiting('consumer')};; esac"
    sh("mkdir /data/in; for i in 1 2 3 4 5 6; do echo $i > /data/in/$i; done")
    start(sh, "consumer", f"'cd /data; for f in in/*; do {gates}; cat $f && sync && rm $f; done > all'",
          f"--checkpoint 1h {STAYS}", 1)
    sh("job move consumer 3; touch /data/third.stop; while [ -e /data/in/4 ]; do sleep 0.2; done")


def start_marker(sh):
    """It writes each result that is not marked as done, and then marks it in a key."""
    mark = "for i in 1 2 3; do get done/$i || { echo $i > /data/result$i && put done/$i y; }; done"
    start(sh, "marker", f"'echo ready; {waiting('mark')}; {mark}; echo marked; {waiting('marker')}'",
          f"--checkpoint 1h {STAYS}", 1)
    sh("job move marker 3; touch /data/mark.stop")
    await_output(sh, "marker", "marked")


def check_losses(sh):
    sh("touch /data/marker.stop; job wait marker", status=1)
    assert sh("cat /data/result?").split() == ["1", "2", "3"] and CHANGED in sh("job logs marker")
    sh("job wait never", status=1)
    assert "cannot continue from its checkpoint: " in sh("job logs never") and "cannot go back" in sh("job why never")
    assert sh("cat /data/never") == "1\nother\n"
    sh("touch /data/retried.stop /data/consumer.stop; job wait retried; job wait consumer; true")
    assert sh("cat /data/retried") == "1\nother\n2\n" and "earlier changes to /data in place" in sh("job logs retried")
    assert sh("cat /data/all /data/in/* 2> /dev/null; true").split() == list("123456")


@pytest.mark.gate
def test_a_lost_task_continues_exactly_unless_another_has_written_to_its_file(sh):
    start_sharer(sh, "overtaken")
    start_counter(sh, "exact", 3)
    await_checkpoints(sh, "exact", 2)
    moves = row(sh, "exact")["moves"]
    with without(sh, 3):
        await_moves(sh, "exact", moves + 1)
        check_counter(sh, "exact")
        sh("job wait overtaken", status=1)
        assert "cannot go back" in sh("job why overtaken") and sh("cat /data/overtaken") == "1\nother\n"


def test_tasks_of_a_lost_node_continue_or_say_why_not(sh):
    start_maker(sh)
    start_sharer(sh, "never")
    start_sharer(sh, "retried", "--restart on-failure")
    start_sharer(sh, "unsaved", "--node 3", has_checkpoint=False)
    start_consumer(sh)
    start_marker(sh)
    sh("echo older > /data/young")
    start(sh, "young", f"'echo once >> /data/young; mkdir /data/young.d && echo ready; {waiting('young')}'",
          "--checkpoint 1h --node 3")
    start_counter(sh, "early", 1, "1h")
    sh("job move early 3")
    start_counter(sh, "lost", 3)
    await_checkpoints(sh, "lost", 2)
    assert len(sh(f"ls {folder_of(sh, 'lost')} | grep image").split()) <= 4
    moves = {name: row(sh, name)["moves"] for name in ("lost", "early", "maker")}
    with without(sh, 3):
        for name, count in moves.items():
            await_moves(sh, name, count + 1)
        check_counter(sh, "lost")
        check_counter(sh, "early")
        assert sh("cd /data/made; ls; cat inbox").split() == ["claim", "empty", "inbox", "one"]
        check_losses(sh)
    await_output(sh, "young", "lost before its first checkpoint\nready")
    assert sh("cat /data/young") == "older\nonce\n"
    sh("job wait unsaved", status=1)
    assert "cannot go back to its start: " in sh("job logs unsaved") and sh("cat /data/unsaved") == "1\nother\n"


def test_a_move_leaves_the_files_that_others_use(sh):
    make = "echo task >> /tmp/shared; echo task > /tmp/read; echo task > /tmp/alone; echo task > /dev/shm/held"
    node = start(sh, "sharer", f"'{make}; echo ready; {waiting('sharer')}; cat /tmp/shared /tmp/read /tmp/alone'")
    sh("echo mine >> /tmp/shared; cat /tmp/read", node)
    assert "open for writing" in sh(f"job move sharer {node % 3 + 1} 3>> /dev/shm/held", node, status=1)
    move_on(sh, "sharer")
    sh.until(lambda: sh("[ -e /tmp/alone ] || echo gone", node), "its own file is removed")
    assert sh("cat /tmp/shared /tmp/read /dev/shm/held", node).split() == ["task", "mine", "task", "task"]
    assert finish(sh, "sharer").split() == ["ready", "task", "mine", "task", "task"]


def test_a_file_of_an_ended_task_gives_way_to_a_restore(sh):
    work = f"echo $SHOAL_NODE > /tmp/work; [ $SHOAL_NODE != 3 ] || {{ {waiting('ranks')}; cat /tmp/work; }}"
    sh(f"run --job --name ranks -n 3 --per-node 1 --checkpoint 1h '{work}'")
    sh.until(lambda: "2 succeeded" in sh("job why ranks") and sh("cat /tmp/work; true", 3) == "3\n", "one rank is left")
    rank = next(task["rank"] for task in sh.json("job show ranks")["tasks"] if task["node"] == 3)
    sh("run --job --wait --node 2 'echo plain > /tmp/work'")
    sh(f"job move --rank {rank} ranks 1; job move --rank {rank} ranks 2")
    output = finish(sh, "ranks")
    assert output.count("an ended task has left /tmp/work") == 2 and output.endswith("3\n")
    assert (sh("cat /tmp/work.~1~", 1), sh("cat /tmp/work.~1~ /tmp/work", 2)) == ("1\n", "plain\n3\n")


def test_what_a_failed_task_leaves_in_shared_memory_stops_no_later_job(sh):
    def large(name):
        return f"dd if=/dev/zero of=/dev/shm/{name} bs=1M count=5"

    sh(f"run --job --wait --node 3 '{large('result')}'")
    fill = "dd if=/dev/zero of=/dev/shm/buffer bs=64k"
    sh(f"run --job --name dead --node 3 '{large('used')}; echo why > /dev/shm/marker; echo ready; {waiting('dead')}; {fill}'")
    await_output(sh, "dead", "ready")
    sh("wc -c /dev/shm/used; touch /data/dead.stop", 3)
    sh("job wait dead", status=1)
    assert "had left in /dev/shm" in sh("job logs dead") and "had left in /dev/shm" in sh("log", 3)
    sh("run --job --wait --node 3 --mem 8M 'seq 1000 > $SHOAL_SCRATCH/x'")
    sh("cd /dev/shm; [ ! -e buffer ] && rm result used marker", 3)


def test_a_paused_node_leaves_no_second_copy(sh):
    start_counter(sh, "paused", 2)
    await_checkpoints(sh, "paused", 1)
    moves = row(sh, "paused")["moves"]
    sh.cluster.pause(2)
    try:
        await_moves(sh, "paused", moves + 1)
    finally:
        sh.cluster.resume(2)
    await_boot(sh, [2])
    check_counter(sh, "paused")


def test_a_damaged_checkpoint_gives_way_to_the_one_before(sh):
    start(sh, "damaged", "traveller /data/damaged.stop", "--checkpoint 1s")
    await_checkpoints(sh, "damaged", 2)
    sh("job suspend damaged")
    sh(f"echo damage > $(ls {folder_of(sh, 'damaged')}/*.image | tail -n 1)")
    sh("job resume damaged")
    await_moves(sh, "damaged", 1)
    assert finish(sh, "damaged") == "ready\nintact\n"


@pytest.mark.parametrize("name, damage", [("short", "echo damage > $f"),
                                          ("changed", "dd if=/dev/urandom of=$f bs=1k seek=20 count=1 conv=notrunc")])
def test_a_task_whose_only_checkpoint_is_damaged_fails(sh, name, damage):
    start(sh, name, f"'echo ready; {waiting(name)}'")
    sh(f"job suspend {name}; f=$(ls {folder_of(sh, name)}/*.pages); {damage}; job resume {name}")
    sh(f"job wait {name}", status=1)
    assert "cannot continue from its checkpoint" in sh(f"job logs {name}")


def test_a_checkpoint_takes_over_no_damaged_page(sh):
    def damage(name):
        file = sh(f"ls -S {folder_of(sh, name)}/*.pages | head -n 1").strip()
        sh(f"dd if=/dev/urandom of={file} bs=1k seek=20 count=16 conv=notrunc")
        return file

    start(sh, "once", f"'echo ready; {waiting('once')}; echo done'")
    start(sh, "often", f"'echo ready; {waiting('often')}'", "--checkpoint 1s")
    sh("job suspend once; job resume once")
    await_moves(sh, "once", 1)
    await_checkpoints(sh, "often", 1)
    damage("once")
    file = damage("often")
    sh("job suspend once; job resume once")
    assert finish(sh, "once") == "ready\ndone\n"
    sh.until(lambda: sh(f"[ -e {file} ] || echo gone"), "no checkpoint needs the damaged file")


def test_a_reboot_keeps_what_a_service_without_a_checkpoint_has_received(sh):
    serve = ("[ $SHOAL_ATTEMPT = 2 ] || exec 9< /tmp/foreign; echo ready $SHOAL_ATTEMPT; "
             "while :; do nc -l 7000 >> /data/received; done")
    sh("touch /tmp/foreign", 3)
    start(sh, "receiver", f"'{serve}'", "--node 3 --restart always --checkpoint 1h")
    sh("for n in 0 1 2; do echo $n > /tmp/n; until nc node3 7000 < /tmp/n; do sleep 0.2; done; done")
    sh("until grep -q 2 /data/received; do sleep 0.2; done")
    reboot(sh, 3, "--force")
    await_output(sh, "receiver", "ready 2")
    assert sh("cat /data/received").split() == ["0", "1", "2"] and SERVED in sh("job logs --all receiver 2>&1; true")


def test_a_preempted_task_that_cannot_be_saved_writes_once(sh):
    command = f"'exec 9< /tmp/foreign; echo $SHOAL_JOB_NAME >> /data/$SHOAL_JOB_NAME; echo ready; {waiting('preempted')}'"
    sh("touch /tmp/foreign", 2)
    start(sh, "undone", command, "--node 2 --cpu 0.5 --checkpoint 1h")
    start(sh, "failing", command, "--node 2 --cpu 0.5 --movable")
    sh("run --job --node 2 --cpu 1 --priority 5 --wait touch /data/preempted.stop; job wait undone")
    assert "it was preempted before its first checkpoint" in sh("job logs undone")
    sh("job wait failing", status=1)
    assert "cannot be saved: it has /tmp/foreign open" in sh("job logs failing")
    assert "was preempted and not saved: it has /tmp/foreign open" in sh("job why failing")
    assert sh("cat /data/undone /data/failing") == "undone\nfailing\n"


SERVED, CHANGED, STARTED = "served a client", "changed a key or other state of the cluster", "started work elsewhere"
# What a task on node 3 does after its checkpoint, and what it is then told may happen twice.
DEEDS = {
    "tcp": ("nc -l 7001; put reached yes; on 2 true", [SERVED, CHANGED, STARTED]),
    "submitter": ("run --job true", [STARTED]),
    "quiet": ("get reached; on 3 true; ps -a; job list; nc -l 7002 & for to in tcp:7001 127.0.0.1:7002; do "
              "until nc ${to%:*} ${to#*:}; do sleep 0.2; done; done; wait", []),
}


def start_deeds(sh):
    """Each does its deed only once, since nothing answers it the second time."""
    for name, (deed, _) in DEEDS.items():
        once = f"[ -e /data/deeds.done ] || {{ {deed}; }} < /dev/null > /dev/null 2>&1"
        start(sh, name, f"'put early yes > /dev/null; echo ready; {waiting('go')}; {once}; echo done; {waiting('deeds')}'",
              f"--checkpoint 1h {STAYS}", 1)
        sh(f"job move {name} 3")
    sh("touch /data/go.stop")
    for name in DEEDS:
        await_output(sh, name, "done")
    sh("touch /data/deeds.done")


def check_deeds(sh):
    sh("touch /data/deeds.stop")
    for name, (_, expected) in DEEDS.items():
        sh(f"job wait {name}")
        notes = re.findall("job: repeats a part in which it has (.*), so that may happen twice", sh(f"job logs {name}"))
        assert notes == expected, name


def test_tasks_continue_after_the_cluster_has_lost_power(sh):
    start(sh, "saved", "traveller /data/saved.stop", "--checkpoint 1s")
    start(sh, "asleep", f"'echo ready; {waiting('asleep')}; echo done'")
    sh("job suspend asleep")
    start_deeds(sh)
    await_checkpoints(sh, "saved", 1)
    for node in NODES:
        sh.cluster.kill(node)
    for node in NODES:
        sh.cluster.restart(node)
    await_boot(sh, NODES)
    await_moves(sh, "saved", 1)
    check_deeds(sh)
    sh("job resume asleep")
    assert (finish(sh, "saved"), finish(sh, "asleep")) == ("ready\nintact\n", "ready\ndone\n")
