"""What a release stored opens whole, before and after `upgrade finalize`. tests/upgrade/record_release.py records it."""
import json
import pathlib
import subprocess
import tempfile
import time

import pytest
from access_clients import TOP, Api, ok, run, shell
from limits import HANG_S
from sdk_build import image_with
from shoalcluster import paths
from shoalcluster.client import Cluster
from shoalpxe import protocol
from shoalpxe.registry import Registry
from shoalpxe.state import State

NODES = (1, 2, 3)
LEVELS = {"0.2": 3, "0.3": 4, "0.4": 5, "0.5": 6}
BELOW_LEVEL_6 = [release for release, level in LEVELS.items() if level < 6]
FROM_LEVEL_6 = [release for release, level in LEVELS.items() if level >= 6]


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
        settings[str(node)]["extra"] += ["-drive", f"if=none,id={name},format=raw,cache=unsafe,file={recorded / 'disks' / name}",
                                         "-device", f"virtio-blk-pci,drive={name},serial={name}"]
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
            "-oHostKeyAlias=node", f"-oUserKnownHostsFile={hosts}", "127.0.0.1"]


def check_credentials(cluster, recorded, answers):
    ssh = ssh_with(recorded / "user_key", cluster, answers)
    assert ok(run(*ssh, "get colour")) == "blue\n"
    assert run(*ssh, "key show").returncode == 1
    api = Api(cluster, token=answers["token"], authority=answers["printed"]["access certificate"])
    assert api("GET", "/v1/keys/colour")["value"] == "blue"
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


def check_quota(cluster, recorded, answers):
    if "quota" not in answers:  # before release 0.5
        return
    then = answers["quota"]
    counted = cluster.wait_until(lambda: (result := cluster.exec(1, "fs usage --json", HANG_S)).status == 0 and result,
                                 "the stores have counted", HANG_S)
    assert then in [released_part(row, then) for row in json.loads(counted.text)]
    assert b"quota" in run(*ssh_with(recorded / "quota_key", cluster, answers), "cp counted copy").stderr.lower()


def check_further_disks(cluster, answers):
    """The other replicas would hide a store that does not open."""
    def serving():
        stores = json.loads(shell(cluster, "fs status --json"))["stores"]
        return {(store["disk"], store["node"]) for store in stores if store["state"] == "up"}

    if "disks" not in answers:  # before release 0.5
        return
    cluster.wait_until(lambda: serving() >= set(answers["disks"].items()), "each disk's store is up", HANG_S)
    shell(cluster, "fs check /data/shapes")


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


@pytest.mark.parametrize("release", BELOW_LEVEL_6, indirect=True)
def test_named_pipes_and_saved_watches_wait_for_their_level(recorded, answers, machines, logs):
    cluster = Cluster.up(folder=str(recorded / "cluster"), attached=True, accel="tcg", logs=str(logs), node_settings=machines,
                         cpu=answers.get("cpu", "max"))
    try:
        wait_ready(cluster)
        assert "not supported" in shell(cluster, "! mkfifo /data/pipe").lower()
        shell(cluster, "event_oracle /data/watched 1 0")
        if level(cluster) >= 4:
            shell(cluster, "! run --job --wait --movable --name watcher event_oracle /tmp/watched 1 0")
            assert "not implemented" in shell(cluster, "job logs --stderr watcher")
    finally:
        cluster.down()


@pytest.mark.parametrize("release", ["0.5"], indirect=True)
def test_a_task_that_tries_new_linux_calls_stays_movable(recorded, answers, machines, logs, tmp_path):
    sources = [TOP / f"tests/system/programs/linux/{name}.c" for name in ("calls", "processes", "proc", "mappings", "extensions")]
    subprocess.run(["gcc", "-static", "-w", "-s", "-pthread", *sources, "-o", tmp_path / "extensions"], check=True)
    cluster = Cluster.up(folder=str(recorded / "cluster"), attached=True, accel="tcg", logs=str(logs), node_settings=machines,
                         cpu=answers.get("cpu", "max"), build=image_with(tmp_path, [tmp_path / "extensions"]))
    try:
        wait_ready(cluster)
        shell(cluster, "run --job --movable --name sealer env STOP=/data/sealer.stop extensions before_level_7")
        cluster.wait_until(lambda: shell(cluster, "job logs sealer"), "the task to begin", HANG_S)
        node = json.loads(shell(cluster, "job show --json sealer"))["tasks"][0]["node"]
        shell(cluster, f"job move sealer {2 if node == 1 else 1}")
        cluster.wait_until(lambda: cluster.exec(1, "upgrade finalize", limit=HANG_S).status == 0, "finalized", HANG_S)
        said = shell(cluster, "touch /data/sealer.stop; job wait sealer > /dev/null; job logs sealer")
        assert said == "ready\n1 tests, 0 failed\n"
    finally:
        cluster.down()


@pytest.mark.parametrize("cuts_power", [pytest.param(False, marks=pytest.mark.gate, id="running"), pytest.param(True, id="cut")])
def test_the_disks_open(release, recorded, answers, machines, logs, cuts_power):
    cluster = Cluster.up(folder=str(recorded / "cluster"), attached=True, accel="tcg", logs=str(logs), node_settings=machines,
                         cpu=answers.get("cpu", "max"))
    try:
        wait_ready(cluster)
        assert level(cluster) == LEVELS[release]
        check_further_disks(cluster, answers)
        attempt = wait_service(cluster, 1)
        check_limits_and_usage(cluster, answers)
        check_answers(cluster, 2, answers["printed"])
        ssh = check_credentials(cluster, recorded, answers)
        assert ok(run(*ssh, "cat /data/mine")) == "user\n" and b"denied" in run(*ssh, "cat /data/tree/secret").stderr
        check_account_and_events(cluster, recorded, answers)
        check_tasks_continue(cluster, answers, "early")

        cluster.wait_until(lambda: cluster.exec(1, "upgrade finalize", limit=HANG_S).status == 0, "finalized", HANG_S)
        shell(cluster, "seq 5000 > /data/new")
        if cuts_power:
            for action in (cluster.kill, cluster.power_on):
                for node in NODES:
                    action(node)
            wait_ready(cluster)
            wait_service(cluster, attempt)
        assert level(cluster) == json.loads(shell(cluster, "upgrade status --json"))["nodes"][0]["level"]
        check_answers(cluster, 3, answers["printed"])
        check_account_and_events(cluster, recorded, answers)
        check_tasks_continue(cluster, answers, "late")
        check_batch_job_runs(cluster, answers)
        check_quota(cluster, recorded, answers)
        shell(cluster, "seq 5000 | cmp - /data/new")
        assert shell(cluster, "barrier gate 2; job wait queued > /dev/null; job logs queued") == "rank 0\ncarried\n"
    finally:
        cluster.down(keep=True)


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
    if "archives" in answers:  # from release 0.5 on
        ok(cluster.ssh(1, "tar -C /data -xz", (recorded / "shapes.tar.gz").read_bytes()))
        check_answers(cluster, 1, answers["archives"]["shapes.tar.gz"])


@pytest.mark.parametrize("release", FROM_LEVEL_6, indirect=True)
@pytest.mark.parametrize("chain", [pytest.param(["full.tar"], id="full"),
                                   pytest.param(["full.tar", "incremental.tar"], marks=pytest.mark.gate, id="incremental")])
def test_the_whole_backup_restores(recorded, answers, clocks, node, chain):
    cluster = node(node_settings={"1": clocks["1"]}, cpu=answers["cpu"])
    wait_ready(cluster, (1,))
    ok(cluster.ssh(1, "restore -", b"".join((recorded / name).read_bytes() for name in chain)))
    wait_service(cluster, 1)
    check_answers(cluster, 1, answers["archives"][chain[-1]])
    check_quota(cluster, recorded, answers)
    if "incremental.tar" in chain:
        check_tasks_continue(cluster, answers, "early")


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
