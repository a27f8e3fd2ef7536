"""A cluster in the state after a year of work. The disks are generated once, and kept in build/age."""
import contextlib
import hashlib
import json
import os
import shutil
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from shoalcluster import gpt, paths
from shoalcluster.client import Cluster

FOLDER = Path(paths.build_folder(), "age")
NODES = (1, 2, 3)
FULL_JOBS = 3_000_000
JOBS = int(os.environ.get("AGE_JOBS", FULL_JOBS))
DAY_S = 86400
YEAR_S = 365 * DAY_S
DISK_BYTES = 3 << 30
HISTORY = "/data/.jobs/history"
# As in history.c.
FIRST_ACCOUNT, ACCOUNTS, FORMER_ACCOUNTS, SERIES, GROUP = 40000, 12, 4, 200, 256
CONFIGURATION = ["job_history_days = 365", "kaslr = off", "mitigations = off", "lease_ms = 60000", "election_ms = 10000",
                 "heartbeat_ms = 1000"]
LIMIT_S = 1800


def late_owner(job: int) -> str:
    """Of a job in the second half of the year."""
    return f"user{FORMER_ACCOUNTS + job // SERIES % (ACCOUNTS - FORMER_ACCOUNTS)}"


def in_order_of_writing(data: Path) -> str:
    found = sorted(data.rglob("*"), key=lambda path: (0, len(path.parts)) if path.is_dir() else (1, path.stat().st_mtime_ns))
    return "".join(f"{path.relative_to(data)}\n" for path in found)


def generate(folder: Path, end_s: int) -> None:
    images = [folder / f"disk{node}.img" for node in NODES]
    for image in images:
        image.touch()
        os.truncate(image, DISK_BYTES)
        gpt.partition(str(image))
    extent = gpt.find(str(images[0]), gpt.DATA_TYPE)
    assert extent
    with tempfile.TemporaryDirectory(dir=folder) as work:
        data = Path(work, "data")
        subprocess.run([FOLDER / "history", str(JOBS), str(end_s)], cwd=work, check=True)
        subprocess.run([FOLDER / "volume", *map(str, (end_s, *extent, *images))], cwd=data, check=True,
                       input=in_order_of_writing(data), text=True)


def generated() -> tuple[Path, int]:
    """Returns the folder with the disks, and the Unix time at which the year ends."""
    folder = FOLDER / f"year-{JOBS}"
    record = folder / "record.json"
    makers = hashlib.sha256(b"".join(path.read_bytes() for path in (FOLDER / "history", FOLDER / "volume")))
    if not record.exists() or json.loads(record.read_text())["makers"] != makers.hexdigest():
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        end_s = int(time.time()) // DAY_S * DAY_S - DAY_S // 2  # at noon, so that "today" has jobs
        generate(folder, end_s)
        record.write_text(json.dumps({"makers": makers.hexdigest(), "end_s": end_s}))
    return folder, json.loads(record.read_text())["end_s"]


class Aged:
    def __init__(self, cluster: Cluster, end_s: int) -> None:
        self.cluster, self.end_s = cluster, end_s

    def __call__(self, command: str, node: int = 1) -> str:
        result = self.cluster.exec(node, command, limit=LIMIT_S)
        if result.status:
            raise RuntimeError(f"node {node}: `{command}` ended with {result.status}: {result.text[-500:]}")
        return str(result.text)

    def json(self, command: str, node: int = 1) -> Any:
        return json.loads(self(f"{command} --json", node))

    def until(self, command: str) -> None:
        self.cluster.wait_until(lambda: self.cluster.exec(1, command, limit=LIMIT_S).status == 0, command, LIMIT_S, pause_s=2)

    def put(self, key: str, value: bytes) -> None:
        escaped = "".join(f"\\{byte:03o}" for byte in value)
        self(f"printf '{escaped}' | put {key} -")

    def add_accounts(self) -> None:
        """They get the ids that history.c has used."""
        self(f"for n in $(seq 0 {ACCOUNTS - 1}); do access add-token user$n --role account || exit; done")
        self(f"for n in $(seq 0 {FORMER_ACCOUNTS - 1}); do access remove user$n || exit; done")

    def start_scheduler(self, expired_jobs: int) -> None:
        """Writes the two records of lib/sched/state that a year leaves. The first sweep then removes that many jobs."""
        first_kept_s = self.end_s - YEAR_S * (JOBS - expired_jobs - 1) // JOBS
        self.put(".shoal/jobs/ages", struct.pack("<BQQQ", 2, YEAR_S, first_kept_s, self.end_s + DAY_S))
        self.put(".shoal/jobs/head", struct.pack("<BQQ", 1, JOBS, 0))
        self.until(f"[ $(job nodes | grep -c ' ready ') = {len(NODES)} ]")


def clock(end_s: int) -> list[str]:
    return ["-rtc", time.strftime("base=%Y-%m-%dT%H:%M:%S", time.gmtime(end_s))]


@contextlib.contextmanager
def booted(extra: dict[int, list[str]], **settings: Any) -> Iterator[Aged]:
    """The nodes find /data on their disks, and begin new tables. `extra` has arguments for each node's QEMU."""
    disks, end_s = generated()
    with tempfile.TemporaryDirectory(prefix="shoal-t", dir="/var/tmp") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, power=False, accel="tcg", mem=512, disk_size=DISK_BYTES,
                             node_settings={str(node): {"extra": clock(end_s) + extra[node]} for node in NODES},
                             conf=[[0, line] for line in CONFIGURATION], **settings)
        try:
            for node in NODES:
                subprocess.run(["cp", "--sparse=always", disks / f"disk{node}.img", f"{folder}/c/node{node}/disk.img"],
                               check=True)
            for node in NODES:
                cluster.power_on(node)
            for node in NODES:
                cluster.wait_shell(node, LIMIT_S)
            cluster.wait_quorum(NODES, LIMIT_S)
            aged = Aged(cluster, end_s)
            aged.until(f"[ -d {HISTORY} ]")
            yield aged
        finally:
            cluster.down()
