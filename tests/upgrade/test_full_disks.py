"""A cluster with three disks in each node and a nearly full /data is upgraded under writes. Run by `make test-upgrade`."""
import concurrent.futures
import contextlib
import hashlib
import itertools
import pathlib
import sys
import threading

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from further_disks import attach  # noqa: E402
from job_cluster import NODES  # noqa: E402
from limits import HANG_S  # noqa: E402
from mixed_cluster import released, upgrade  # noqa: E402

DISKS = {"second": 16 << 20, "third": 24 << 20}
FREE_SHARE = 0.06  # of the fullest store; accounts must leave 0.05
RECENT_FILES = 6  # the writer removes its older files, so it depends on freed space


def digest(lines):
    return hashlib.md5("".join(f"{line}\n" for line in lines).encode()).hexdigest()


def digests(printed):
    return dict(line.split()[::-1] for line in printed.splitlines())


def wait_healthy(sh):
    def healthy():
        status = sh.json("fs status")
        states = [store["state"] for store in status["stores"]]
        return status["health"] == "healthy" and states == ["up"] * len(NODES) * (len(DISKS) + 1)
    sh.until(healthy, "/data is healthy on all disks")


def free_share(sh):
    return min(store["free_bytes"] / store["total_bytes"] for store in sh.json("fs status")["stores"])


def fill(sh):
    """Returns the digest of each file, as it was before it reached /data."""
    sh("mkdir /data/bulk /data/recent")
    written = {}
    while (share := free_share(sh)) > FREE_SHARE:
        for _ in range(8 if share > 0.25 else 1):
            path = f"/data/bulk/{len(written)}"
            written[path] = sh(f"head -c 200000 /dev/urandom > /tmp/next && cp /tmp/next {path} && md5sum /tmp/next").split()[0]
    return written


class Writer:
    """Creates, appends and removes. Two of the three nodes are always up, so each of these must succeed."""

    def __init__(self, sh, files):
        self.sh, self.files, self.rounds = sh, files, 0

    def write_until(self, node, stop):
        while not stop.is_set():
            first, old = self.rounds, f"/data/recent/{self.rounds - RECENT_FILES}"
            last = first + (10, 2000, 8000)[first % 3]  # a small file lives in its register, and the others in chunks
            self.sh(f"seq {first} {last} > /data/recent/{first} && echo {first} >> /data/recent/log && rm -f {old}", node)
            self.files.pop(old, None)
            self.files[f"/data/recent/{first}"] = digest(range(first, last + 1))
            self.files["/data/recent/log"] = digest(range(first + 1))
            self.rounds += 1

    @contextlib.contextmanager
    def on(self, node):
        def wait_rounds():
            goal = self.rounds + 2
            self.sh.until(lambda: self.rounds >= goal or running.done(), "the writer makes progress")

        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            running = pool.submit(self.write_until, node, stop)
            try:
                wait_rounds()
                yield
                wait_rounds()
            finally:
                stop.set()
                running.result()


def test_nothing_is_lost(tmp_path):
    machines = {str(node): {"extra": [word for name, size in DISKS.items() for word in attach(tmp_path, f"{name}{node}", size)]}
                for node in NODES}
    with released(node_settings=machines, disk_size=64 << 20, logs=str(TOP / "build/test/upgrade/consoles-full")) as sh:
        def check(node):
            wait_healthy(sh)
            assert digests(sh("md5sum /data/bulk/* /data/recent/*", node)) == files

        sh("echo before > /data/note")
        for node, name in itertools.product(NODES, DISKS):
            sh(f"disk init --yes {name}{node}", node)
        wait_healthy(sh)
        sh("fs snapshot create old && echo after > /data/note")
        files = fill(sh)
        writer = Writer(sh, files)
        for node in NODES:
            with writer.on(node % 3 + 1):
                upgrade(sh, node)
                wait_healthy(sh)
            check(node)
        with writer.on(2):
            sh.until(lambda: sh.cluster.exec(1, "upgrade finalize", HANG_S).status == 0, "the upgrade is final")

        for action, node in itertools.product((sh.cluster.kill, sh.cluster.power_on), NODES):
            action(node)
        for node in NODES:
            sh.cluster.wait_shell(node, HANG_S)
        sh.all_ready()
        check(1)
        assert sh("cat /data/.snapshots/old/note /data/note") == "before\nafter\n"
        sh("fs check")
        assert free_share(sh) < 0.1
        print(f"figure: {len(files)} files, {writer.rounds} rounds of writes, {free_share(sh):.1%} of the fullest store free")
