"""Movable jobs of one task, on a shell of job_cluster.py."""
import contextlib
import re

from limits import HANG_S
from shoalcluster.paths import ClusterError

CHECKPOINTS = "/data/.jobs/checkpoints"


def start(sh, name, command, flags="--movable", node=None):
    """Returns the task's node once it has printed a line."""
    sh(f"run --job --name {name} {flags} {command}")
    assert sh.until(lambda: sh(f"job logs {name}"), f"{name} has begun").split()[0] in ("ready", "1")
    if node:
        sh(f"job move {name} {node}")
    return sh.running(name, 1)[0]


def waiting(name):
    return f"until [ -e /data/{name}.stop ]; do sleep 0.2; done"


def move_on(sh, name, flags=""):
    target = sh.running(name, 1)[0] % 3 + 1
    sh(f"job move {flags} {name} {target}")
    assert sh.running(name, 1) == [target]
    return target


def finish(sh, name):
    """Returns the output, without the notes of an undo and of kept files."""
    sh(f"touch /data/{name}.stop; job wait {name} > /dev/null || ! job logs {name}")
    notes = r"(?m)^job: (its changes to /data .* taken back|the files that this task has left).*\n"
    return re.sub(notes, "", sh(f"job logs {name}"))


def row(sh, name, node=1):
    return sh.json(f"job show {name}", node)["moves"][0]


def folder_of(sh, name):
    return f"{CHECKPOINTS}/{sh.json(f'job show {name}')['id'] << 20:x}"


def await_checkpoints(sh, name, count):
    wanted = row(sh, name)["checkpoints"] + count
    try:
        sh.until(lambda: row(sh, name)["checkpoints"] >= wanted, f"{name} has {wanted} checkpoints")
    except ClusterError as error:
        raise AssertionError(f"{error}\n{sh(f'job show {name}; ps -a')}") from error


def await_moves(sh, name, count):
    def has_moved():
        job = sh.json(f"job show {name}")
        assert job["tasks"][0]["attempt"] == 1 and not job["failed"], sh.cluster.exec(1, f"job logs --stderr {name}", HANG_S)
        return job["moves"][0]["moves"] >= count
    sh.until(has_moved, f"{name} continues")


def await_output(sh, name, text):
    sh.until(lambda: text in sh.cluster.exec(1, f"job logs {name}", HANG_S).text, f"{name} prints {text!r}")


def await_boot(sh, nodes):
    for node in nodes:
        sh.cluster.wait_shell(node, HANG_S)
    sh.all_ready()
    sh.until(lambda: sh.json("fs status")["health"] == "healthy", "/data is healthy")


def reboot(sh, node, flags=""):
    """Cleanly."""
    with sh.rebooting(node):
        sh(f"reboot {flags} {node}")
    await_boot(sh, [node])


@contextlib.contextmanager
def without(sh, node):
    sh.cluster.kill(node)
    try:
        yield
    finally:
        sh.cluster.restart(node)
        await_boot(sh, [node])


def stop_all(sh):
    """So that a failed test leaves nothing to the next."""
    for job in sh.json("job list --state active"):
        sh(f"job stop {job['id']}")
