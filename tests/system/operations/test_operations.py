"""A cluster's life: its time, events and logs, and nodes that are added, renamed, rebooted and powered off.
The tests that share the cluster run in order."""
import contextlib
import json
import re
import shlex
import socket
import time

import pytest

from access_clients import HANG_S, Api, Visitor, ok, runner, shell
from clusters import booted

ALL = (1, 2, 3)
HOST = "10.0.0.253"


def hardware_clock(date):
    return {"extra": ["-rtc", f"base={date}T00:00:00"]}


@pytest.fixture(scope="module")
def syslog():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        server.bind(("127.0.0.1", 0))
        server.settimeout(HANG_S)
        yield server


@pytest.fixture(scope="module")
def cluster(syslog):
    conf = [(1, f"syslog = {HOST}:{syslog.getsockname()[1]}"), (2, "labels = gpu=yes, rack=b")]
    with booted("test_operations", 3, outbound=True, conf=conf,
                node_settings={"1": hardware_clock("2009-01-01"), "3": hardware_clock("2040-01-01")}) as started:
        yield started


def await_text(cluster, command, pattern, node=1):
    return cluster.wait_until(lambda: re.search(pattern, cluster.exec(node, command, limit=HANG_S).text, re.S),
                              f"`{command}` prints {pattern}", HANG_S)


def events(cluster, node=1):
    return json.loads(shell(cluster, "events --json", node))


def await_time(cluster, nodes, offset_s):
    def is_near(node):
        before = time.time()
        return before - 3 <= int(shell(cluster, "date +%s", node)) - offset_s <= time.time() + 3
    for node in nodes:
        cluster.wait_until(lambda n=node: is_near(n), f"node {node} has the time", HANG_S)


def await_time_of(cluster, source, nodes):
    def is_near(node):
        before, own, after = (int(shell(cluster, "date +%s", n)) for n in (source, node, source))
        return before - 3 <= own <= after + 3
    for node in nodes:
        cluster.wait_until(lambda n=node: is_near(n), f"node {node} has the time of node {source}", HANG_S)


def offset_metric(api):
    return float(re.search(r"^shoal_clock_offset_seconds (.*)", api("GET", "/metrics"), re.M)[1])


def row_of(cluster, node):
    return cluster.status()["nodes"][node - 1]


def test_clocks_that_start_years_apart_take_the_median(cluster):
    await_time(cluster, ALL, 0)
    await_text(cluster, "events --node 1", r"clock .* set forward by \d{9} s")
    assert "shoal_clock_synchronized 1" in Api(cluster, 3)("GET", "/metrics")


def test_an_admin_sets_the_date(cluster, tmp_path):
    user = Visitor(cluster, tmp_path)
    ok(cluster.ssh(1, "access add-key ann", user.public))
    for command in ("date -s 2031-01-01", "reboot 2", "poweroff --all", "nodes rename 2 mine"):
        refused = user(command)
        assert refused.returncode == 1 and re.search(b"admin|permi", refused.stderr), refused
    ok(cluster.ssh(2, "lock held -- sleep 600 >/dev/null 2>&1 &"))
    await_text(cluster, "lock --list", "held")
    for offset_s in (400 * 86400, 0):
        began = time.time()
        ok(cluster.ssh(3, f"date -s @{int(began) + offset_s}"))
        assert "held" in shell(cluster, "lock --list")
        await_time_of(cluster, 3, (1, 2))
        assert began - 3 <= int(shell(cluster, "date +%s", 3)) - offset_s <= time.time() + 3
    for api in (Api(cluster, node) for node in ALL):
        cluster.wait_until(lambda a=api: abs(offset_metric(a)) < 5, "the step leaves the metric", HANG_S)
    actions = [(event["actor"], event["text"]) for event in events(cluster, 2) if event["kind"] == "admin"]
    assert actions[0] == (f"shoal.conf@{HOST}", "access add-key ann") and "set the date to" in actions[1][1]


def test_syslog_gets_the_log_and_the_events(cluster, syslog, tmp_path):
    """The number in front is 24 plus the severity. The kernel's test program faults when a shell starts it."""
    shell(cluster, "log_line '*** cannot fail <2>'")
    ok(cluster.ssh(1, "log_line naïve"))
    stranger = Visitor(cluster, tmp_path)
    assert stranger("true").returncode == 255
    ok(cluster.ssh(1, "access add-key bea", stranger.public))
    assert "fault" in cluster.exec(1, "/test/test_basic").text
    wanted = {r"<30>1 20[23]\d-\S+Z \S+ shoal - log - clock: TSC", r"<29>1 \S+ node1 shoal - event - kind=admin .*add-key bea",
              r"<30>1 \S+ \S+ shoal - count - messages=[1-9]\d*$",
              r"<29>1 .* log - log_line: \*\*\* cannot fail <2>$", r"<28>1 .* log - ssh: refused key",
              r"<29>1 .* log - \ufefflog_line: naïve$",
              r"<27>1 .* log - process \d+ 'test_basic'", r"<30>1 .* log - logstore: "}
    while wanted:
        message = syslog.recv(2000).decode()
        wanted = {pattern for pattern in wanted if not re.match(pattern, message)}


def test_labels_and_a_new_name(cluster):
    await_text(cluster, "job nodes", "gpu=yes rack=b")
    for name, cause in (("node1", "stands for node 1"), ("all", "every node"), ("a b", "letters")):
        assert cause in cluster.exec(1, f"nodes rename 2 '{name}'").text
    shell(cluster, "nodes rename node2 web")
    assert "another node is named web" in cluster.exec(1, "nodes rename 3 web").text
    assert shell(cluster, "on web uname -n") == "web\n"
    assert "nodes rename node2 web" in shell(cluster, "events --node web")


def test_a_reboot_stops_work_cleanly(cluster):
    script = "trap 'echo stopping; echo task >>/data/stopped; exit 1' TERM; echo running; while :; do sleep 1; done"
    shell(cluster, f"""touch /data/stopped; run --job --name long --restart always --node 2 sh -c "{script}" """)
    lingering = script.replace("task", "program").replace("exit 1", "until get released; do sleep 0.1; done; exit 1")
    ok(cluster.ssh(2, f"""sh -c "{lingering}" >/tmp/out 2>&1 &"""))
    await_text(cluster, "cat /tmp/out", "running", 2)
    await_text(cluster, "job logs long", "running")
    await_text(cluster, "fs status", "healthy")
    shell(cluster, "run --job --name brief --node 2 --grace 40s 'echo running; until get finish; do sleep 0.2; done 2>&-'")
    await_text(cluster, "job logs brief", "running")
    both = cluster.ssh(1, "reboot web && reboot 3")
    assert b"node 2: rebooting" in both.stdout and b"only 1 of 3 voters" in both.stderr, both
    assert "node 2 is rebooting" in cluster.exec(3, "reboot", limit=HANG_S).text
    await_text(cluster, "job nodes", r"web +down")
    shell(cluster, "put finish yes && job wait brief")
    shell(cluster, "run --job --name later --node 2 true && put released yes")
    cluster.wait_until(lambda: row_of(cluster, 2)["restarts"], "it restarts", HANG_S)
    await_text(cluster, "job logs --all long", "running.*stopping.*running")
    assert sorted(shell(cluster, "cat /data/stopped").split()) == ["program", "task"]
    shell(cluster, "job wait later")
    await_text(cluster, "events --node 2", "reboot web.*stopped its work.*web has booted")
    await_text(cluster, "log --last --node web", "stopping all work for a reboot")


def test_of_two_reboots_at_once_one_is_refused(cluster):
    """The lock stands for a third request, so that both are in flight when it ends."""
    shell(cluster, "touch /data/used")
    await_text(cluster, "fs status", "healthy")
    before = {node: row_of(cluster, node)["restarts"] for node in (2, 3)}
    ok(cluster.ssh(1, "lock .shoal/node/power -- sh -c 'put turn taken; until get go; do sleep 0.2; done' >/dev/null 2>&1 &"))
    await_text(cluster, "get turn", "^taken")
    ok(cluster.ssh(1, "for n in 2 3; do { reboot $n; echo status $?; } >/tmp/reboot$n 2>&1 & done"))
    await_text(cluster, "cat /tmp/reboot2 /tmp/reboot3", "waiting for another.*waiting for another")
    shell(cluster, "put go yes")
    text = await_text(cluster, "cat /tmp/reboot2 /tmp/reboot3", r".*status \d.*status \d")[0]
    assert sorted(re.findall(r"status (\d)", text)) == ["0", "1"] and "only 1 of 3 voters" in text, text
    node = int(re.search(r"node (\d): rebooting", text)[1])
    cluster.wait_until(lambda: row_of(cluster, node)["restarts"] > before[node], "it restarts", HANG_S)
    cluster.wait_quorum(ALL, HANG_S)
    assert row_of(cluster, 5 - node)["restarts"] == before[5 - node]
    await_text(cluster, "fs status", "healthy")


def test_a_wrong_year_deletes_no_results(cluster):
    shell(cluster, "run --job --name dated --wait echo result")
    shell(cluster, "date -s @$(($(date +%s) + 365 * 86400))")
    await_time_of(cluster, 1, (2, 3))
    shell(cluster, "mkdir -p /data/.jobs/blobs && echo unused >/data/.jobs/blobs/0123")
    for node in ALL:
        cluster.exec(node, "service stop jobs", limit=HANG_S)
    await_text(cluster, "ls /data/.jobs/blobs/0123", "No such file")  # the new scheduler has swept
    shell(cluster, "date -s @$(($(date +%s) - 365 * 86400))")
    assert shell(cluster, "job logs dated") == "result\n"


def test_a_lost_node_leaves_its_last_lines(cluster):
    ok(cluster.ssh(3, "true"))
    cluster.wait_until(lambda: cluster.exec(1, "sleep 1; on 3 true").status == 0, "its lines are sent", HANG_S)
    cluster.kill(3)
    await_text(cluster, "events -n 5", "loss +3 ")
    assert re.search("the node is down.*ssh: accepted", shell(cluster, "log --node 3"), re.S)
    assert "only 1 of 3 voters" in cluster.exec(1, "poweroff 2").text
    reboots = shell(cluster, "events").count("reboot 3")
    assert "is down" in cluster.exec(1, "reboot 3").text and shell(cluster, "events").count("reboot 3") == reboots
    cluster.power_on(3)
    cluster.wait_quorum(ALL, HANG_S)
    await_time_of(cluster, 1, [3])


@pytest.fixture
def renamed_and_rebooted(cluster):
    """The next tests use the results of two others, which a selection may leave out."""
    if "nodes rename node2 web" not in shell(cluster, "events"):
        test_labels_and_a_new_name(cluster)
        test_a_reboot_stops_work_cleanly(cluster)


def test_the_rack_is_shut_down_and_started(cluster, renamed_and_rebooted):
    before = events(cluster)
    ok(cluster.ssh(3, "poweroff --all"))
    cluster.wait_until(lambda: all(row_of(cluster, n)["why"] == "powered itself off" for n in ALL), "all are off", HANG_S)
    for node in ALL:
        cluster.power_on(node)
    cluster.wait_quorum(ALL, HANG_S)
    after = events(cluster, 2)
    assert after[:len(before)] == before
    assert {event["node"] for event in after[len(before):] if event["kind"] == "power"} == set(ALL)
    await_text(cluster, "job show long", r"web +running")
    assert shell(cluster, "on web uname -n") == "web\n"


def test_a_new_machine_takes_a_removed_nodes_number(cluster, renamed_and_rebooted):
    assert b"not a number of CPUs" in runner(cluster, "add", "--smp", "two").stderr
    assert "node 4 is up" in ok(runner(cluster, "add", "--conf", "node = web"))
    await_text(cluster, "nodes", "4  node4 .* refused a duplicate name: web")
    shell(cluster, "nodes remove web")
    cluster.wait_quorum([cluster.add(conf=["node = web"])], HANG_S)
    await_text(cluster, "events --node 2", "web joined from 10.0.0.5 and took the number")
    assert "reboot web" not in shell(cluster, "events --node 2") and re.search(r"\(2\) .* reboot web", shell(cluster, "events"))
    removal = next(event for event in events(cluster) if event["text"] == "nodes remove web")
    assert (removal["node"], removal["former_node"]) == (None, 2)
    assert "10.0.0.5" in shell(cluster, "on 2 ifconfig") and "gpu" not in shell(cluster, "job nodes")
    assert "no earlier lines" in cluster.exec(1, "log --last --node 2").text
    await_text(cluster, "status", "removed", 2)
    await_text(cluster, "fs status", "healthy")
    assert "program" in shell(cluster, "cat /data/stopped", 5)


def test_the_power_button_stops_work_and_commits_its_writes(start):
    single = start(nodes=1)
    single.wait_quorum([1], HANG_S)
    script = ("text=$(seq 30000); exec >/data/last; trap 'echo $text; kill -9 $$' TERM; touch /tmp/ready;"
              "while :; do sleep 0.1; done")
    ok(single.ssh(1, f"sh -c {shlex.quote(script)} >/dev/null 2>&1 &"))
    await_text(single, "ls /tmp", "ready")
    single.disk("slow", 1, ms=150)
    single.qmp(1, "system_powerdown")
    single.wait_until(lambda: row_of(single, 1)["why"] == "powered itself off", "it is off", HANG_S)
    single.disk("heal", 1)
    single.power_on(1)
    single.wait_quorum([1], HANG_S)
    assert shell(single, "wc -w </data/last").strip() == "30000"
    await_text(single, "events", "power button was pressed.*stopped its work and powers off")
    assert "stopping all work for a power-off" in shell(single, "log --last")

    shell(single, "backup /tmp/b && job label 1 a=b && restore --force /tmp/b")
    await_text(single, "events", "backup /tmp/b.*job label 1 a=b.*restore")


def test_a_reboot_is_refused_if_data_needs_the_node(start):
    four = start(nodes=4, ntp_offset_s=0, conf=[(4, "ntp = off")])
    four.wait_quorum(range(1, 5), HANG_S)
    await_text(four, "clock", r"(ntp 10.*){3}")
    assert "NTP" in four.exec(4, "date -s 2031-01-01").text
    shell(four, "touch /data/a")
    four.wait_until(lambda: [store["state"] for store in json.loads(shell(four, "fs status --json"))["stores"]] == ["up"] * 4,
                    "four stores", HANG_S)
    await_text(four, "nodes promote 4 && nodes demote 3 && echo changed", "changed")
    await_text(four, "nodes", r"node3 +up +learner.*node4 +up +voter")
    four.kill(3)
    await_text(four, "fs status", "degraded")
    assert "the store of node 3 is away" in four.exec(1, "reboot 2", limit=HANG_S).text
    shell(four, "fs abandon 3 --accept-data-loss")
    four.restart(3, blank_disk=True)
    await_text(four, "events --node 3", "nodes demote 3.*fs abandon 3.*has a new log")

    script = "trap 'until get released; do sleep 0.1; done; exit' TERM; put ready 1; sleep 600 & wait"
    ok(four.ssh(4, f"sh -c {shlex.quote(script)} >/dev/null 2>&1 &"))
    await_text(four, "get ready", "^1")
    shell(four, "reboot --force 4 && poweroff --force 4 && put released yes")
    four.wait_until(lambda: row_of(four, 4)["why"] == "powered itself off", "the power-off wins", HANG_S)


def test_the_events_keep_their_newest_pages(start):
    single = start(nodes=1)
    single.wait_quorum([1], HANG_S)
    ok(single.ssh(1, "events -f --json >/tmp/followed 2>&1 &"))
    shell(single, f"for i in $(seq 900); do backup /tmp/{'x' * 200}$i && rm /tmp/x*; done >/dev/null")
    texts = [event["text"] for event in events(single) if event["text"].startswith("backup")]
    assert texts == [f"backup /tmp/{'x' * 200}{i}" for i in range(901 - len(texts), 901)] and 700 < len(texts) < 900
    await_text(single, "grep -c backup /tmp/followed", "^900")
    assert [index for index, event in enumerate(events(single)) if event.get("earlier_expired")] == [0]
    assert "earlier events have expired" in shell(single, "events -n 2000 >/dev/null")
    assert "expired" not in shell(single, "events -n 5; events -n 5 --json; head -n 1 /tmp/followed")


def test_losses_without_a_quorum_are_reported(start):
    three = start(nodes=3)
    three.wait_quorum(ALL, HANG_S)
    shell(three, "touch /data/last; service stop node")
    await_text(three, "events --node 1", "the node server restarted")
    script = "exec >/data/last; echo first; trap 'echo last; kill -9 $$' TERM; touch /tmp/ready; while :; do sleep 0.1; done"
    ok(three.ssh(1, f"sh -c {shlex.quote(script)} >/dev/null 2>&1 &"))
    await_text(three, "ls /tmp", "ready")
    three.kill(2)
    three.kill(3)
    three.wait_until(lambda: not three.has_quorum(1)[0], "the quorum is lost", HANG_S)
    said = shell(three, "poweroff 1; log")
    assert "unsynced writes to /data may be lost" in said and re.search("uncommitted event: kind=admin .* poweroff 1", said)
    three.wait_until(lambda: row_of(three, 1)["why"] == "powered itself off", "it is off", HANG_S)
    assert "warning: the last writes to /data could not be committed" in three.console_text(1)


def test_an_unsynchronized_ntp_server_is_ignored(start):
    single = start(nodes=1, ntp_offset_s=100 * 86400, ntp_synchronized=False, conf=[(0, "syslog = logs.invalid")])
    single.wait_shell(1, HANG_S)
    await_text(single, "log", "ntp: ignoring a server")
    await_text(single, "log", "syslog: cannot resolve logs.invalid")
    assert "ntp" not in shell(single, "clock")
    await_time(single, [1], 0)


def test_ntp_from_dhcp_and_no_way_out_by_default(start):
    offset_s = -3 * 365 * 86400
    single = start(nodes=1, ntp_offset_s=offset_s)
    single.wait_shell(1, HANG_S)
    await_time(single, [1], offset_s)
    assert "ntp 10.0.0.254" in shell(single, "clock")
    refused = single.exec(1, "date -s 2031-01-01")
    assert refused.status == 1 and "NTP" in refused.text
    with socket.create_server(("127.0.0.1", 0)) as server:
        single.forward(1, 22)
        server.setblocking(False)
        assert single.exec(1, f"timeout 1 nc {HOST} {server.getsockname()[1]}").status != 0
        with contextlib.suppress(BlockingIOError):
            assert not server.accept()
