"""A cluster of the previous release is upgraded node by node under writes to keys and /data, rolled back, upgraded again and
finalized. Programs that were built with that release's SDK run on it. Run by `make test-upgrade`."""
import contextlib
import hashlib
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import threading

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from limits import HANG_S  # noqa: E402
from mixed_cluster import RELEASE, RELEASE_BUILD, RELEASE_LEVEL  # noqa: E402
from shoalcluster.client import Cluster  # noqa: E402

NODES = (1, 2, 3)
EXAMPLES = ("keys", "lock", "txn", "session", "watch", "election", "nodes")


def say(cluster, node, command, status=0):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == status, result
    return result.text


@pytest.fixture
def images(tmp_path):
    """The released build, and this one with the release's examples as /bin/old-NAME."""
    release, build, files = RELEASE_BUILD, TOP / "build", []
    for name in EXAMPLES:
        subprocess.run([release / "sdk/bin/shoal-cc", "-s", release / f"sdk/examples/{name}.c", "-o", tmp_path / name],
                       check=True)
        files += ["--file", f"bin/old-{name}={tmp_path / name}"]
    for name in ("sh", "lua", "wc"):
        program = release / "root/bin" / name
        files += ["--file", f"old/{name}={program if program.exists() else release / 'root/bin/busybox'}"]
    subprocess.run([sys.executable, TOP / "tools/build/mkimage.py", "-o", tmp_path / "shoal.img", "--kernel",
                    build / "kernel/plain.elf", "--root", build / "root", *files], check=True)
    (tmp_path / "kernel.elf").symlink_to(build / "kernel.elf")
    return {"old": release, "new": tmp_path}


def lines(number):
    """The length of a file: small ones live in their register, and the others in chunks."""
    return (10, 2000, 15000)[number % 3] + number


class Rollout:
    """A cluster whose nodes boot from a link that can be pointed at either image."""

    def __init__(self, folder, images):
        self.images, self.link = images, pathlib.Path(folder, "boot")
        self.link.symlink_to(images["old"])
        self.cluster = Cluster.up(folder=f"{folder}/c", attached=True, accel="tcg", build=str(self.link),
                                  mem=192, logs=str(TOP / "build/test/upgrade/consoles"))
        self.acknowledged, self.files, self.numbers = set(), set(), itertools.count()

    def wait(self, nodes):
        for node in nodes:
            self.cluster.wait_shell(node, HANG_S)
        self.cluster.wait_quorum(nodes, HANG_S)

    def boot(self, node, image):
        self.link.unlink()
        self.link.symlink_to(self.images[image])
        self.cluster.restart(node)

    def write_until(self, node, stop):
        while not stop.wait(0.05):
            number = next(self.numbers)
            key = f"w/{number}"
            if self.cluster.exec(node, f"seq {lines(number)} > /data/w{number}", HANG_S).status == 0:
                self.files.add(number)
            if self.cluster.exec(node, f"put {key} 1", limit=HANG_S).status == 0:
                self.acknowledged.add(key)

    @contextlib.contextmanager
    def writes(self, node):
        stop, before = threading.Event(), (len(self.acknowledged), len(self.files))
        writer = threading.Thread(target=self.write_until, args=(node, stop))
        writer.start()
        try:
            yield
            self.cluster.wait_until(lambda: len(self.acknowledged) > before[0], "a put succeeds", HANG_S)
            self.cluster.wait_until(lambda: len(self.files) > before[1], "a file is written", HANG_S)
        finally:
            stop.set()
            writer.join()

    def replace(self, node, image):
        with self.writes(node % 3 + 1):
            self.boot(node, image)
            self.wait((node,))
        self.check()

    def check(self):
        self.wait(NODES)
        for node in NODES:
            assert self.acknowledged <= set(say(self.cluster, node, "keys w/").split())
        self.wait_healthy()
        for node in NODES if self.files else ():
            self.check_files(node)

    def wait_healthy(self):
        """An operator takes the next node down only when /data can spare it."""
        self.cluster.wait_until(lambda: json.loads(say(self.cluster, 1, "fs status --json"))["health"] in ("healthy", "unused"),
                                "/data is healthy", HANG_S)

    def check_files(self, node):
        found = dict(line.split()[::-1] for line in say(self.cluster, node, "md5sum /data/w*").splitlines())
        for number in self.files:
            text = "".join(f"{line}\n" for line in range(1, lines(number) + 1))
            assert found[f"/data/w{number}"] == hashlib.md5(text.encode()).hexdigest()

    def restart_all(self):
        for node in NODES:
            self.cluster.kill(node)
        for node in NODES:
            self.cluster.power_on(node)
        self.check()


@pytest.fixture
def rollout(images):
    with tempfile.TemporaryDirectory(prefix="shoal-u") as folder:
        started = Rollout(folder, images)
        started.wait(NODES)
        yield started
        started.cluster.down()


def run_old_programs(cluster):
    for name in EXAMPLES:
        say(cluster, 2, f"old-{name}")
    assert say(cluster, 2, "/old/sh -c '/old/lua -e \"print(6 * 7)\" > /tmp/x; cat /tmp/x; cat /tmp/x | /old/wc'").split() == [
        "42", "1", "1", "3"]
    assert say(cluster, 3, "/old/sh -c 'echo old program > /data/old'; cat /data/old") == "old program\n"


def test_upgrade_rollback_and_finalize(rollout):
    cluster = rollout.cluster
    rollout.replace(1, "new")
    newest = json.loads(say(cluster, 1, "upgrade status --json"))["nodes"][0]["level"]
    assert f"supports only format level {RELEASE_LEVEL}" in say(cluster, 1, "upgrade finalize", status=1)
    assert say(cluster, 1, "on 2 echo old") + say(cluster, 2, "on 1 echo new") == "old\nnew\n"
    since = cluster.type(1, "upgrade 2\n")
    with rollout.writes(3):
        cluster.expect(1, r"node 2: runs [\d.]+\+", since, HANG_S)
    rollout.replace(2, "new")  # the runner loads an image only at power-on
    assert re.search(rf"{RELEASE}\S* on node 3", say(cluster, 1, "nodes"))
    rollout.replace(3, "new")
    rollout.restart_all()  # no node has a snapshot yet

    say(cluster, 2, "backup /tmp/b")  # the release has to read a snapshot that this build wrote
    rollout.replace(2, "old")
    rollout.replace(2, "new")

    cluster.wait_until(lambda: cluster.exec(1, "upgrade finalize", limit=HANG_S).status == 0, "finalized", HANG_S)
    rollout.restart_all()
    assert json.loads(say(cluster, 3, "upgrade status --json"))["level"] == newest
    run_old_programs(cluster)

    rollout.boot(3, "old")  # too late: it must leave its disk alone
    cluster.wait_shell(3, HANG_S)
    cluster.wait_until(lambda: re.search("another version|newer than this image", say(cluster, 3, "log; status")),
                       "the disk is refused", HANG_S)
    rollout.replace(3, "new")
    assert "learner" not in say(cluster, 1, "nodes")
