"""What a release stored opens whole after `upgrade finalize`. tests/upgrade/record_release.py records it."""
import json
import pathlib
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import pytest
from access_clients import TOP, Api, ok, run, shell
from further_disks import attach
from limits import HANG_S
from sdk_build import make
from shoalcluster import paths
from shoalcluster.client import Cluster
from shoalpxe import protocol
from shoalpxe.registry import Registry
from shoalpxe.state import State
from ssh_options import QUICK_EXCHANGE

NODES = (1, 2, 3)
LEVELS = {"0.2": 3, "0.3": 4, "0.4": 5, "0.5": 6, "0.6": 7, "0.7": 8, "0.8": 9}
FROM_LEVEL_6 = [release for release, level in LEVELS.items() if level >= 6]
FROM_LEVEL_7 = [release for release, level in LEVELS.items() if level >= 7]
FROM_LEVEL_8 = [release for release, level in LEVELS.items() if level >= 8]
FROM_LEVEL_9 = [release for release, level in LEVELS.items() if level >= 9]
# The recorded mail relay is port 2525 of node 1. This answers there, and appends what it is sent to /tmp/mail.
RELAY = r"""mkfifo /tmp/replies
answer() {
    printf '220 ready\r\n'
    while read -r line; do
        echo "$line" >> /tmp/mail
        case $line in
        DATA?) printf '354 go on\r\n'; is_text=yes;;
        .?) printf '250 queued\r\n'; is_text=;;
        QUIT?) printf '221 bye\r\n'; return;;
        *) [ $is_text ] || printf '250 ok\r\n';;
        esac
    done
}
while :; do nc -l 2525 < /tmp/replies | answer > /tmp/replies; done
"""


@pytest.fixture(params=LEVELS)
def release(request):
    return request.param


@pytest.fixture
def recorded(release):
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        subprocess.run(["tar", "-xf", TOP / f"tests/upgrade/fixtures/{release}-cluster.tar.xz", "--no-same-owner", "-C", folder],
                       check=True)
        yield pathlib.Path(folder)


@pytest.fixture
def answers(recorded):
    return json.loads((recorded / "answers.json").read_text())


@pytest.fixture
def clocks(answers):
    """Settings that put every node's clock one day after the recording, so that its jobs never grow too old to be kept."""
    day_after = time.gmtime(json.loads(answers["printed"]["job show done --json"])["finished"] + 24 * 3600)
    return {str(node): {"extra": ["-rtc", time.strftime("base=%Y-%m-%dT%H:%M:%S", day_after)]} for node in NODES}


@pytest.fixture
def machines(recorded, answers, clocks):
    """The clocks, and the further disks that the nodes had."""
    settings = {node: {"extra": list(own["extra"])} for node, own in clocks.items()}
    for name, node in answers.get("disks", {}).items():
        settings[str(node)]["extra"] += attach(recorded / "disks", name)
    return settings


def released_part(now, then):
    """A JSON value without the fields that were added since the release."""
    if isinstance(now, dict) and isinstance(then, dict):
        return {name: released_part(value, then[name]) for name, value in now.items() if name in then}
    if isinstance(now, list) and isinstance(then, list) and len(now) == len(then):
        return list(map(released_part, now, then))
    return now


def identity(certificate):
    """The subject and the key."""
    return ok(run("openssl", "x509", "-noout", "-subject", "-pubkey", stdin=certificate.encode()))


def check_answers(cluster, node, printed):
    for question, then in printed.items():
        now = shell(cluster, question, node)
        if question == "access site list --json":  # up to 0.8, the admin's home was /tmp; it is not stored
            then = re.sub(r'("home": ?)"/tmp"', r'\1"/data/home/root"', then)
        if question.endswith("--json"):
            assert released_part(json.loads(now), json.loads(then)) == json.loads(then), question
        elif question == "access certificate":
            assert identity(now) == identity(then)
        else:
            assert now == then, question


def ssh_with(key, cluster, answers):
    hosts = key.with_name("known_hosts")
    hosts.write_text(f"node {answers['host_key']}\n")
    return ["ssh", "-F", "none", "-p", cluster.forward(1, 22), "-i", key, "-oIdentitiesOnly=yes", "-oBatchMode=yes",
            "-oHostKeyAlias=node", f"-oUserKnownHostsFile={hosts}", "-oStrictHostKeyChecking=yes",
            f"-o{QUICK_EXCHANGE}", "127.0.0.1"]


def api_with(token: str, cluster: Cluster, answers: Any) -> Api:
    return Api(cluster, token=token, authority=answers["printed"]["access certificate"])


def check_credentials(cluster, recorded, answers):
    """The clients trust only the recorded host key and authority, and present the recorded key and token."""
    assert shell(cluster, "access host-key").split()[:2] == answers["host_key"].split()
    assert identity(shell(cluster, "access certificate")) == identity(answers["printed"]["access certificate"])
    ssh = ssh_with(recorded / "user_key", cluster, answers)
    login = run(*ssh, "get colour")
    assert (ok(login), login.stderr) == ("blue\n", b"")
    assert run(*ssh, "key show").returncode == 1
    assert api_with(answers["token"], cluster, answers)("GET", "/v1/keys/colour")["value"] == "blue"
    return ssh


def check_account_and_events(cluster, recorded, answers):
    if "events" not in answers:  # release 0.2 has neither
        return
    ssh = ssh_with(recorded / "account_key", cluster, answers)
    assert ok(run(*ssh, "cat mine; job logs private")) == "account\nfor alice\n"
    assert run(*ssh, "job logs done").returncode != 0
    events = json.loads(shell(cluster, "events --json"))[:len(answers["events"])]
    assert released_part(events, answers["events"]) == answers["events"]


def check_tasks_continue(cluster, answers, prefix):
    """The tasks run tests/upgrade/ledger.c. A lost one had written its second part since its checkpoint."""
    tasks = {name: first_line for name, first_line in answers.get("tasks", {}).items() if name.startswith(prefix)}
    for name in tasks:
        shell(cluster, f"touch /data/ledgers/{name}.2 /data/ledgers/{name}.3")
        if name == "late-lost":  # it has waited for a node, with its second part still in the file
            assert shell(cluster, f"stat -c %s /data/ledgers/{name}.copy") == "10000\n"
            shell(cluster, "job label 2 late=yes")
        elif name != "early-lost":
            shell(cluster, f"job resume {name}")
    for name, first_line in tasks.items():
        assert cluster.exec(1, f"job wait {name}", HANG_S).status == 0, shell(cluster, f"job logs --all {name}")
        assert shell(cluster, f"job logs --stdout {name}") == f"{first_line}second part\n{first_line}", name
        assert shell(cluster, f"cd /data/ledgers && cmp input {name}.copy && cat {name}.made") == "made\n", name


def check_program_starts_or_is_refused(cluster, release, answers):
    """Without arguments, the release's build of ledger.c fails its first assertion."""
    if "tasks" not in answers:
        return
    result = cluster.exec(1, "/data/ledgers/ledger", HANG_S)
    if LEVELS[release] >= LEVELS["0.7"]:
        assert "argc == 3" in result.text
    else:
        assert (result.status, result.text) == (126, "/data/ledgers/ledger: built for Shoal 0.6 or earlier; rebuild it\n")


def check_members_continue(cluster: Cluster, answers: Any) -> None:
    """The jobs run tests/upgrade/pair.c on two nodes. The lost one had written its second part since its checkpoint."""
    if "members" not in answers:  # before release 0.8
        return
    shell(cluster, "cd /data/ledgers && touch pair-suspended.2 pair-suspended.3 pair-lost.3 && job resume pair-suspended")
    for name, first_lines in answers["members"].items():
        assert cluster.exec(1, f"job wait {name}", HANG_S).status == 0, shell(cluster, f"job why {name}")
        for rank in 0, 1:
            written = shell(cluster, f"cat /data/ledgers/{name}.rank{rank}").splitlines()
            assert written == [first_lines[rank], "second part", first_lines[1 - rank], "goodbye"], name


def check_own_keys(cluster: Cluster, recorded: pathlib.Path, answers: Any, is_restored: bool = False) -> None:
    """Two accounts and the user role each read the keys that they have written. A restore gives them new revisions."""
    for key, asked in answers.get("own_keys", {}).items():
        printed = {question: then for question, then in asked.items() if not is_restored or question.startswith("get ")}
        assert ok(run(*ssh_with(recorded / key, cluster, answers), " && ".join(printed))) == "".join(printed.values()), key


def check_user_role(cluster: Cluster, recorded: pathlib.Path, answers: Any) -> None:
    if "own_keys" not in answers:  # before release 0.8
        return
    said = ok(run(*ssh_with(recorded / "user_key", cluster, answers), "cat /data/closed && job logs built"))
    assert said == "closed\nfor builder\n"


def check_saved_job(cluster: Cluster, answers: Any) -> None:
    if "saved_job" not in answers:  # before release 0.6
        return
    then = {name: answers["saved_job"][name] for name in ("id", "state", "reason", "started", "tasks")}
    assert released_part(json.loads(shell(cluster, f"job show {then['id']} --json")), then) == then


def check_limits_and_usage(cluster, answers):
    if "usage" not in answers:  # before release 0.4
        return
    then = answers["usage"]
    now = next(row for row in json.loads(shell(cluster, "job usage --json")) if row["owner"] == then["owner"])
    assert released_part(now["limits"], then["limits"]) == then["limits"]
    assert now["reserved_cpu_ms"] >= then["reserved_cpu_ms"] > 0 and now["recent_ppm"] > 0


def check_batch_job_runs(cluster, answers):
    """`sbatch` has queued it behind late-linux, in a partition without node 1."""
    if "usage" not in answers:  # before release 0.4
        return
    assert shell(cluster, "job wait batch > /dev/null; cat /data/home/alice/batch.out") == "batch pair hello argument\n0\n1\n"
    job = json.loads(shell(cluster, "job show batch --json"))
    assert job["state"] == "succeeded" and {task["node"] for task in job["tasks"]} in ({2}, {3}, {2, 3})


def check_usage_row(cluster: Cluster, command: str, then: Any) -> None:
    counted = cluster.wait_until(lambda: (result := cluster.exec(1, command, HANG_S)).status == 0 and result,
                                 "the stores have counted", HANG_S)
    assert then in [released_part(row, then) for row in json.loads(counted.text)]


def check_quota(cluster, recorded, answers):
    if "quota" not in answers:  # before release 0.5
        return
    check_usage_row(cluster, "fs usage --json", answers["quota"])
    assert b"quota" in run(*ssh_with(recorded / "quota_key", cluster, answers), "cp counted copy").stderr.lower()


def check_group(cluster: Cluster, recorded: pathlib.Path, answers: Any) -> None:
    """alice has made the files and the image. bob is the other member."""
    check_usage_row(cluster, "fs usage --groups --json", answers["group_quota"])
    alice, bob, outsider = (ssh_with(recorded / key, cluster, answers) for key in ("account_key", "quota_key", "user_key"))
    said = ok(run(*bob, "cat /data/groups/lab/notes && image run tools@lab /shoal/bin/cat /etc/motd"))
    assert said == "for the lab\nbuilt by alice\n"
    refused = run(*outsider, "cat /data/groups/lab/notes; image run tools@lab /shoal/bin/cat /etc/motd")
    assert refused.stdout == b"" and b"denied" in refused.stderr and b"no such image" in refused.stderr
    assert b"quota" in run(*alice, "cp /data/groups/lab/bulk /data/groups/lab/copy").stderr.lower()


def check_self_service(cluster: Cluster, recorded: pathlib.Path, answers: Any) -> None:
    """The link of the dashboard has expired, because a day has passed."""
    ssh = ssh_with(recorded / "own_key", cluster, answers)
    assert ok(run(*ssh, "-lalice", "whoami")) == "alice\n"
    assert run(*ssh, "-lbob", "true").returncode == 255
    tokens = answers["own_tokens"]
    assert {row["name"] for row in api_with(tokens["kept"], cluster, answers)("GET", "/v1/credentials")} == {"alice"}
    for name in "revoked", "link":
        api_with(tokens[name], cluster, answers)("GET", "/v1/status", expect=401)


def check_samples(cluster: Cluster, answers: Any) -> None:
    for path, answer in answers["samples"].items():
        then = {name: value for name, value in answer.items() if name != "node_name"}  # a restored cluster lacks the node
        assert released_part(api_with(answers["token"], cluster, answers)("GET", path), then) == then


def check_waiting_jobs_run(cluster: Cluster) -> None:
    """The maintenance window keeps a task without a time limit off node 1. The service holds two of three licenses."""
    assert "reserved for maintenance" in shell(cluster, "job plan --node 1 true")
    shell(cluster, "job window --remove firmware")
    cluster.wait_until(lambda: shell(cluster, "squeue -h -n licensed -o %r") == "Licenses\n", "a job lacks licenses", HANG_S)
    shell(cluster, "job license solver count=4 && job release large && job release ranged")
    said = shell(cluster, "for name in licensed large ranged; do job wait $name > /dev/null && job logs $name; done")
    assert said == "licensed\n2999 5000\n1\n100\nranged\n"


def check_level_7(cluster: Cluster, recorded: pathlib.Path, answers: Any) -> None:
    """This changes the cluster, so the recorded answers no longer hold afterwards."""
    if "group_quota" not in answers:  # before release 0.6
        return
    check_group(cluster, recorded, answers)
    check_self_service(cluster, recorded, answers)
    check_samples(cluster, answers)
    check_waiting_jobs_run(cluster)


def check_further_disks(cluster, answers):
    """The other replicas would hide a store that does not open."""
    def serving():
        stores = json.loads(shell(cluster, "fs status --json"))["stores"]
        return {(store["disk"], store["node"]) for store in stores if store["state"] == "up"}

    if "disks" not in answers:  # before release 0.5
        return
    cluster.wait_until(lambda: serving() >= set(answers["disks"].items()), "each disk's store is up", HANG_S)
    shell(cluster, "fs check /data/shapes")


def check_index_is_kept(cluster: Cluster, answers: Any) -> None:
    """Searches work without an index, and a writer replaces one that it cannot read. So the next job must extend this one."""
    if "index_build" not in answers["mirror"]:  # before release 0.7
        return
    digest = "md5sum /data/.jobs/history/index/root"
    before = shell(cluster, digest)
    shell(cluster, "run --job --wait --name indexed true")
    cluster.wait_until(lambda: shell(cluster, digest) != before, "the index has the job", HANG_S)
    check_answers(cluster, 1, answers["mirror"]["index_build"])


def wait_healthy(cluster: Cluster) -> Any:
    """Returns the status of /data."""
    def healthy() -> Any:
        status = json.loads(shell(cluster, "fs status --json"))
        return status["health"] == "healthy" and status
    return cluster.wait_until(healthy, "/data is healthy", HANG_S)


def wait_ready(cluster, nodes=NODES):
    for node in nodes:
        cluster.wait_shell(node, HANG_S)
    cluster.wait_quorum(nodes, HANG_S)


def wait_service(cluster, after_attempt):
    """Returns the highest attempt, once both tasks have started again."""
    def attempts():
        tasks = json.loads(shell(cluster, "job show service --json"))["tasks"]
        again = [task["attempt"] for task in tasks if task["state"] == "running" and task["attempt"] > after_attempt]
        return len(again) == 2 and min(again)
    return cluster.wait_until(attempts, "the service runs again", HANG_S)


def level(cluster):
    return json.loads(shell(cluster, "upgrade status --json"))["level"]


def finalize(cluster: Cluster) -> None:
    cluster.wait_until(lambda: cluster.exec(1, "upgrade finalize", limit=HANG_S).status == 0, "finalized", HANG_S)


def wait_reason(cluster: Cluster, node: int, reason: str) -> None:
    cluster.wait_until(lambda: f"reason      {reason}." in cluster.exec(node, "status", HANG_S).text, reason, HANG_S)


def check_servers_wait(cluster: Cluster, recorded: pathlib.Path, answers: Any) -> None:
    """Logins and the tables work, and all else says why it does not."""
    wait_reason(cluster, 1, "not_finalized")
    for command in "cat /data/mine", "job list", "run --job true", "fs status":
        assert "upgrade finalize" in shell(cluster, f"! {command}"), command
    check_credentials(cluster, recorded, answers)


@pytest.fixture
def stopped(recorded: pathlib.Path, answers: Any, machines: Any, logs: pathlib.Path) -> Iterator[Cluster]:
    """The release's cluster, after a stop of all nodes and a boot into this build."""
    cluster = Cluster.up(folder=str(recorded / "cluster"), attached=True, accel="tcg", logs=str(logs), node_settings=machines,
                         cpu=answers.get("cpu", "max"))
    try:
        wait_ready(cluster)
        yield cluster
    finally:
        cluster.down()


def rebuild_attributes(cluster: Cluster, release: str, folder: pathlib.Path) -> None:
    """The questions use this program, which the release's SDK has built. Those of 0.7 and later still run."""
    if release not in ("0.5", "0.6"):
        return
    assert "rebuild it" in shell(cluster, "! /data/attributes /data")
    make("build/sdk.stamp")
    ok(run(TOP / "build/sdk/bin/shoal-cc", "-s", TOP / "tests/upgrade/attributes.c", "-o", folder / "attributes"))
    cluster.copy_in(1, folder / "attributes", "/tmp/attributes")
    shell(cluster, "cat /tmp/attributes > /data/attributes")


def check_files(cluster: Cluster, answers: Any) -> None:
    check_answers(cluster, 1, {question: then for question, then in answers["printed"].items() if "/data/tree" in question})


@pytest.mark.parametrize("release", ["0.8"], indirect=True)
def test_an_mpi_job_without_a_secret_has_agents(stopped):
    """Before the upgrade is finalized, a job without the permission `nodes` is stored as those of release 0.7 were."""
    stopped.wait_until(lambda: stopped.exec(1, "job list", HANG_S).status == 0, "a scheduler runs", HANG_S)
    task = ('ask() { echo cmd=$* >&$PMI_FD; read -r answer <&$PMI_FD; }; ask init pmi_version=1; ask barrier_in; '
            'echo met on $SHOAL_NODE with [$SHOAL_MPI_SECRET]; ask finalize')
    shell(stopped, f"allow status read jobs -- run --job --name plain --mpi -n 2 --per-node 1 --cpu 0.1 sh -c '{task}'")
    text = shell(stopped, "job wait plain && job logs plain")
    assert len(set(re.findall(r"met on (\d+) with \[\]", text))) == 2, text


@pytest.mark.parametrize("release", ["0.2", "0.7"], indirect=True)
def test_a_dead_member_is_removed_before_the_upgrade_is_finalized(stopped, answers):
    stopped.kill(3)
    refuse = "upgrade status | grep '^ *3 .*not ready' && upgrade finalize"
    stopped.wait_until(lambda: "node 3 " in stopped.exec(1, refuse, HANG_S).text, "the dead member is named", HANG_S)
    assert "upgrade finalize" in shell(stopped, "! nodes remove 2")
    stopped.wait_until(lambda: stopped.exec(1, "nodes remove 3", HANG_S).status == 0, "it is removed", HANG_S)
    finalize(stopped)
    check_files(stopped, answers)
    shell(stopped, "echo new > /data/new && run --job --wait true")


@pytest.mark.parametrize("release", ["0.7"], indirect=True)
def test_a_lost_majority_is_recovered_before_the_upgrade_is_finalized(stopped, answers):
    for node in 2, 3:
        stopped.kill(node)
    recover = f"raft recover --yes-lose-data {stopped.status()['name']}"
    said = stopped.wait_until(lambda: (result := stopped.exec(1, recover, HANG_S)).status == 0 and result.text,
                              "recovery", HANG_S)
    assert "upgrade finalize" in said
    wait_reason(stopped, 1, "not_finalized")
    for node in 2, 3:
        stopped.wait_until(lambda node=node: stopped.exec(1, f"nodes remove {node}", HANG_S).status == 0, "it is removed", HANG_S)
    finalize(stopped)
    shell(stopped, "fs abandon 2 --accept-data-loss && fs abandon 3 --accept-data-loss")
    check_files(stopped, answers)


@pytest.mark.parametrize("release", ["0.2"], indirect=True)
def test_a_full_store_of_format_1_stays_whole(stopped, answers):
    """The stores convert under a lock, which the test holds until they are full."""
    def has_tried(node):
        return re.search("now has format 2|keeps format 1 for now", shell(stopped, "log", node))

    stopped.type(1, "lock .shoal/fs/convert -- sh -c 'touch /tmp/held; until [ -e /tmp/full ]; do sleep 1; done' &\n")
    shell(stopped, "until [ -e /tmp/held ]; do sleep 0.2; done")
    finalize(stopped)
    fill = "head -c 1000000 /dev/urandom > /tmp/part; n=0; while cp /tmp/part /data/part$n; do n=$((n + 1)); done; echo $n"
    said = shell(stopped, fill)
    assert "space" in said.lower() and not any(map(has_tried, NODES))
    shell(stopped, "touch /tmp/full")
    stopped.wait_until(lambda: all(map(has_tried, NODES)), "each store has tried to convert", HANG_S)
    check_files(stopped, answers)
    shell(stopped, f"(for n in $(seq 0 {int(said.split()[-1]) - 1}); do cmp /tmp/part /data/part$n || exit; done)")
    shell(stopped, "rm /data/part*")
    stopped.wait_until(lambda: all("now has format 2" in shell(stopped, "log", node) for node in NODES), "conversion", HANG_S)
    check_files(stopped, answers)


@pytest.mark.parametrize("cuts_power", [pytest.param(False, marks=pytest.mark.gate, id="running"), pytest.param(True, id="cut")])
def test_the_disks_open(release, recorded, answers, machines, logs, cuts_power):
    cluster = Cluster.up(folder=str(recorded / "cluster"), attached=True, accel="tcg", logs=str(logs), node_settings=machines,
                         cpu=answers.get("cpu", "max"))
    try:
        wait_ready(cluster)
        assert level(cluster) == LEVELS[release]
        if LEVELS[release] < 9:
            check_servers_wait(cluster, recorded, answers)
        finalize(cluster)
        check_further_disks(cluster, answers)
        rebuild_attributes(cluster, release, recorded)
        attempt = wait_service(cluster, 1)
        check_limits_and_usage(cluster, answers)
        check_answers(cluster, 2, answers["printed"])
        ssh = check_credentials(cluster, recorded, answers)
        assert ok(run(*ssh, "cat /data/mine")) == "user\n" and b"denied" in run(*ssh, "cat /data/tree/secret").stderr
        check_account_and_events(cluster, recorded, answers)
        check_saved_job(cluster, answers)
        check_tasks_continue(cluster, answers, "early")
        check_program_starts_or_is_refused(cluster, release, answers)

        shell(cluster, "seq 5000 > /data/new")
        if cuts_power:
            for action in (cluster.kill, cluster.power_on):
                for node in NODES:
                    action(node)
            wait_ready(cluster)
            wait_service(cluster, attempt)
        assert level(cluster) == json.loads(shell(cluster, "upgrade status --json"))["nodes"][0]["level"]
        check_answers(cluster, 3, answers["printed"])
        check_credentials(cluster, recorded, answers)
        check_account_and_events(cluster, recorded, answers)
        check_tasks_continue(cluster, answers, "late")
        check_members_continue(cluster, answers)
        check_own_keys(cluster, recorded, answers)
        check_user_role(cluster, recorded, answers)
        check_batch_job_runs(cluster, answers)
        check_quota(cluster, recorded, answers)
        shell(cluster, "seq 5000 | cmp - /data/new")
        assert shell(cluster, "barrier gate 2; job wait queued > /dev/null; job logs queued") == "rank 0\ncarried\n"
        check_level_7(cluster, recorded, answers)
    finally:
        cluster.down(keep=True)


@pytest.mark.parametrize("release", [release for release in LEVELS if release != "0.2"], indirect=True)  # it keeps no history
def test_the_history_alone_has_the_finished_jobs(recorded, answers, machines, logs):
    printed = {question: then for question, then in answers["printed"].items()
               if question.startswith("job ") and {"done", "failed", "private"} & set(question.split())}
    for question in "job show done --json", "job show failed --json":  # an ended task's process is only in the tables
        job = json.loads(printed[question])
        job["tasks"] = [{name: value for name, value in task.items() if name != "process"} for task in job["tasks"]]
        printed[question] = json.dumps(job)
    cluster = Cluster.up(folder=str(recorded / "cluster"), attached=True, accel="tcg", logs=str(logs), node_settings=machines,
                         cpu=answers.get("cpu", "max"))
    try:
        wait_ready(cluster)
        finalize(cluster)
        shell(cluster, "job list; del --prefix .shoal/jobs/j/")
        for node in NODES:
            shell(cluster, "service stop jobs", node)
        cluster.wait_until(lambda: cluster.exec(1, "job list --state active --json", HANG_S).text.strip() == "[]",
                           "the tables have no jobs", HANG_S)
        check_answers(cluster, 1, printed)
        shell(cluster, "until [ -e /data/.jobs/history/index/leaf-0 ]; do sleep 0.2; done")
        check_answers(cluster, 2, printed)
    finally:
        cluster.down()


@pytest.mark.gate
def test_the_backup_restores(recorded, answers, clocks, node):
    cluster = node(node_settings={"1": clocks["1"]})
    wait_ready(cluster, (1,))
    cluster.copy_in(1, recorded / "tables.bak", "/tmp/tables.bak")
    shell(cluster, "restore /tmp/tables.bak")
    check_answers(cluster, 1, {question: printed for question, printed in answers["printed"].items()
                               if question.startswith(("get ", "access "))})
    wait_service(cluster, 1)
    check_limits_and_usage(cluster, answers)
    jobs = {job["name"]: job["state"] for job in json.loads(shell(cluster, "job list --json"))}
    assert (jobs["done"], jobs["failed"], jobs["queued"]) == ("succeeded", "failed", "pending")
    check_credentials(cluster, recorded, answers)
    check_own_keys(cluster, recorded, answers, is_restored=True)
    if "archives" in answers:  # from release 0.5 on
        ok(cluster.ssh(1, "tar -C /data -xz", (recorded / "shapes.tar.gz").read_bytes()))
        check_answers(cluster, 1, answers["archives"]["shapes.tar.gz"])


def complete_large_values(cluster: Cluster, answers: Any) -> None:
    """`backup --all` of release 0.8 left out the first two bytes of an account's large value, and wrote the user id behind
    the next 3,798. The rest must be whole."""
    whole = "".join(f"{number}\n" for number in range(1, 2001)).encode()
    for name in answers["own_keys"]:
        stored = bytes.fromhex(shell(cluster, f"get {name}/large | od -An -v -tx1"))[:len(whole)]
        assert stored[:3798] + stored[3800:] == whole[2:], name
        ok(cluster.ssh(1, f"put {name}/large -", whole))


@pytest.mark.parametrize("release", FROM_LEVEL_6, indirect=True)
@pytest.mark.parametrize("chain", [pytest.param(["full.tar"], id="full"),
                                   pytest.param(["full.tar", "incremental.tar"], marks=pytest.mark.gate, id="incremental")])
def test_the_whole_backup_restores(release, recorded, answers, clocks, node, chain):
    cluster = node(node_settings={"1": clocks["1"]}, cpu=answers["cpu"])
    wait_ready(cluster, (1,))
    ok(cluster.ssh(1, "restore -", b"".join((recorded / name).read_bytes() for name in chain)))
    wait_service(cluster, 1)
    rebuild_attributes(cluster, release, recorded)
    if release == "0.8":
        complete_large_values(cluster, answers)
    check_answers(cluster, 1, answers["archives"][chain[-1]])
    check_quota(cluster, recorded, answers)
    check_user_role(cluster, recorded, answers)
    if "incremental.tar" in chain:
        check_tasks_continue(cluster, answers, "early")
    check_level_7(cluster, recorded, answers)


@pytest.mark.parametrize("release", FROM_LEVEL_7, indirect=True)
@pytest.mark.parametrize("loses_log_disk", [pytest.param(False, marks=pytest.mark.gate, id="both"), pytest.param(True, id="one")])
def test_the_mirrored_disks_open(recorded: pathlib.Path, answers: Any, clocks: Any, logs: pathlib.Path,
                                 loses_log_disk: bool) -> None:
    """The jobs that the questions name have left the tables, so their answers come from the files of the history."""
    printed, disk = answers["mirror"]["printed"], attach(recorded / "disks", answers["mirror"]["disk"])
    cluster = Cluster.up(folder=str(recorded / "mirror"), attached=True, accel="tcg", logs=str(logs), cpu=answers["cpu"], nodes=1,
                         conf=[(0, "genesis = yes")], node_settings={"1": {"extra": clocks["1"]["extra"] + disk}})
    try:
        wait_ready(cluster, (1,))
        finalize(cluster)
        if loses_log_disk:
            cluster.restart(1, blank_disk=True)
            wait_ready(cluster, (1,))
            cluster.wait_until(lambda: cluster.exec(1, "test -d /data/after", HANG_S).status == 0, "the files return", HANG_S)
            printed = {question: then for question, then in printed.items() if not question.startswith(("job ", "sacct "))}
        status = wait_healthy(cluster)
        assert status["replicas"] == 2 and [store["state"] for store in status["stores"]] == ["up", "up"]
        check_answers(cluster, 1, printed)
        shell(cluster, "fs check")
        if not loses_log_disk:
            check_index_is_kept(cluster, answers)
    finally:
        cluster.down()


def check_partition_admits_its_group(carol: list[Any], dave: list[Any]) -> None:
    """Only carol is in the group."""
    submit = "cd /tmp && srun -Q -p ours hostname"
    assert ok(run(*carol, submit)) in ("node65\n", "node1000\n")
    refused = run(*dave, submit)
    assert refused.returncode != 0 and b"partition" in refused.stderr


def check_share_of_the_tables(carol: list[Any], dave: list[Any]) -> None:
    """carol's keys fill her share. She would not be refused if they had lost their owner."""
    put = "head -c 30000 /dev/zero | put more -"
    assert b"share" in run(*carol, put).stderr
    ok(run(*dave, f"{put} && del more"))


def check_wider_share_of_the_tables(carol: list[Any], dave: list[Any]) -> None:
    """From level 9 on she gets more, and still leaves some for him."""
    refused = run(*carol, "n=0; while head -c 60000 /dev/zero | put hoard/more$n -; do n=$((n + 1)); done; echo $n")
    assert b"share" in refused.stderr and int(refused.stdout) > 0
    ok(run(*dave, "head -c 30000 /dev/zero | put more - && del more"))


def check_writes_keep_their_order(cluster: Cluster, numbers: list[int]) -> None:
    """Each node is the recorded arbiter of one file. The first write is still buffered when another node makes the second."""
    for number in numbers:
        file = f"/data/shared/of{number}"
        said = shell(cluster, f"(exec 3<>{file}; printf older >&3; on 1000 sh -c 'printf new 1<>{file}'); head -c5 {file}", 2)
        assert said == "newer", file


def check_moving_task_arrives(cluster: Cluster, site: Any) -> None:
    """It runs tests/upgrade/ledger.c, and was saved on its way from node 65 to node 1000."""
    assert json.loads(shell(cluster, "job show moving --json"))["state"] == "pending"
    shell(cluster, "touch /data/ledgers/moving.2 /data/ledgers/moving.3 && job label 1000 far=yes && job wait moving")
    assert shell(cluster, "job logs --stdout moving") == f"{site['first_line']}second part\n{site['first_line']}"
    assert json.loads(shell(cluster, "job show moving --json"))["tasks"][0]["node"] == 1000
    shell(cluster, "cmp /data/ledgers/input /data/ledgers/moving.copy")


def check_mail_arrives(cluster: Cluster, site: Any) -> None:
    """The array's mail also reports the element that failed under the release."""
    shell(cluster, f"scontrol release {site['array']}_1")
    cluster.wait_until(lambda: cluster.exec(1, "cat /tmp/mail").text.count("\nSubject:") == 2
                       and json.loads(shell(cluster, "access mail queue --json")) == [], "both mails are sent", HANG_S)
    received = " ".join(shell(cluster, "cat /tmp/mail").split())
    assert received.count("RCPT TO:<carol@site.test>") == 2
    assert "Name=mailed Ended" in received and "Mixed, ExitCode [0-3]" in received


@pytest.mark.gate
@pytest.mark.parametrize("release", FROM_LEVEL_8, indirect=True)
def test_the_site_opens(release: str, recorded: pathlib.Path, answers: Any, clocks: Any, logs: pathlib.Path,
                        tmp_path: pathlib.Path) -> None:
    site = answers["site"]
    cluster = Cluster.up(folder=str(recorded / "site"), attached=True, accel="tcg", logs=str(logs), cpu=answers["cpu"],
                         numbers=site["numbers"], node_settings=clocks)
    try:
        wait_ready(cluster)
        assert level(cluster) == LEVELS[release]
        carol, dave = ([*ssh_with(recorded / f"site_keys/{name}_key", cluster, site), f"-l{name}"] for name in ("carol", "dave"))
        check_share_of_the_tables(carol, dave)

        finalize(cluster)
        check_answers(cluster, 2, site["printed"])
        (tmp_path / "relay.sh").write_text(RELAY)
        cluster.copy_in(1, tmp_path / "relay.sh", "/tmp/relay.sh")
        cluster.type(1, "sh /tmp/relay.sh\n")
        if LEVELS[release] < 9:
            check_wider_share_of_the_tables(carol, dave)
        shell(cluster, "del --prefix hoard/")
        check_partition_admits_its_group(carol, dave)
        check_writes_keep_their_order(cluster, site["numbers"])
        check_moving_task_arrives(cluster, site)
        check_mail_arrives(cluster, site)
        # She has no quota. Without shares of /data, the error would be ENOSPC.
        assert b"quota" in run(*carol, "dd if=/dev/zero of=/data/home/carol/endless bs=64k").stderr.lower()
    finally:
        cluster.down()


@pytest.mark.gate
@pytest.mark.parametrize("release", FROM_LEVEL_8, indirect=True)
def test_the_backup_of_the_site_restores(recorded: pathlib.Path, answers: Any, clocks: Any, node: Any) -> None:
    cluster = node(node_settings={"1": clocks["1"]}, cpu=answers["cpu"])
    wait_ready(cluster, (1,))
    ok(cluster.ssh(1, "restore -", (recorded / "site.tar").read_bytes()))
    printed = answers["site"]["backed_up"]
    job = json.loads(printed["job show steps --json"])
    for task in job["tasks"]:
        del task["node_name"]  # a restored cluster lacks the nodes
    check_answers(cluster, 1, printed | {"job show steps --json": json.dumps(job)})
    relay = json.loads(shell(cluster, "access mail status --json"))
    assert (relay["host"], relay["port"], relay["domain"]) == ("10.0.0.1", 2525, "site.test")


@pytest.mark.gate
@pytest.mark.parametrize("release", FROM_LEVEL_9, indirect=True)
def test_the_encrypted_disks_open(recorded: pathlib.Path, answers: Any, clocks: Any, logs: pathlib.Path) -> None:
    """Node 2 boots with the first key. Node 3 boots with the new one, which its disk lacks. No NFS server answers, so the
    notes of the locks there must stay, while the cluster's own locks end with their holders."""
    then = answers["encrypted"]
    cluster = Cluster.up(folder=str(recorded / "encrypted"), attached=True, accel="tcg", logs=str(logs), cpu=then["cpu"],
                         conf=[(0, "encrypt = on")], node_settings=clocks)
    try:
        wait_ready(cluster, (1, 2))
        check_answers(cluster, 2, then["printed"])
        cluster.wait_until(lambda: [store["state"] for store in wait_healthy(cluster)["stores"]] == ["up"] * 3,
                           "node 3 has opened its disk", HANG_S)
        wait_ready(cluster)
        finalize(cluster)
        check_answers(cluster, 3, then["printed"])
        for node in NODES:
            assert json.loads(shell(cluster, "disk list --json", node))[0]["encryption"] == "encrypted"
        shell(cluster, "fs check && job resume reader")
        cluster.wait_until(lambda: "/net/open, whose server does not answer" in shell(cluster, "job why reader"),
                           "the saved task waits for its file", HANG_S)
        assert "ranges/" not in shell(cluster, "keys .shoal/nfs/")
    finally:
        cluster.down()


@pytest.mark.gate
def test_the_pxe_state_opens(recorded, answers):
    state = State(recorded / "pxe", pathlib.Path(paths.build_folder()))
    assert state.cluster_key.hex() == answers["pxe_cluster_key"]
    assert protocol.public_bytes(state.identity).hex() == answers["pxe_identity"]
    machines = [bytes([number] * 6).hex(":") for number in range(1, 5)]
    assert state.formed and state.voters == machines[:3]
    assert state.settings == answers.get("pxe_settings", {})
    rows = Registry(state, dict, print).table()
    assert [row.split()[:2] for row in rows] == [[f"node{number}", mac] for number, mac in enumerate(machines, 1)]
