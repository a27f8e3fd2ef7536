"""The /data workload. Each node replaces its own files, appends to its own log, and reads the files of all nodes.

A file has one writer, and each version of it has a higher number. A read must give a whole version, no older than the one
acknowledged before the read began. In the end, a log must hold each acknowledged line once, in order. A command that fails
promises nothing, and may have taken effect. order.py adds files that all nodes write.
"""
import functools
import hashlib
import json
import random
import threading
from collections.abc import Callable
from dataclasses import dataclass, field

from shoalcluster.client import Cluster
from shoalcluster.paths import ClusterError

from .order import SharedFile

FOLDER = "/data/nemesis"
LINES = (20, 2000, 20000)  # of a node's files: in the inode, in one chunk, in several
SHARED_FILES = 3
PAUSE_S = 0.3  # between a node's commands, in which others can use its shell


@dataclass
class File:
    path: str
    lines: int
    acknowledged: int = 0  # 0: it need not exist
    attempted: int = 0

    def digest(self, version: int) -> str:
        return hashlib.md5("".join(f"{n}\n" for n in range(version, version + self.lines + 1)).encode()).hexdigest()

    def judge_read(self, oldest: int, output: str) -> str | None:
        """What is wrong with the first line and the digest that a read gave."""
        words = output.split()
        if len(words) < 2 or not words[0].isdigit() or words[1] != self.digest(int(words[0])):
            return f"{self.path} is no whole version: {output!r}"
        if not oldest <= int(words[0]) <= self.attempted:
            return f"{self.path} has version {words[0]}, after {oldest} was acknowledged"
        return None


@dataclass
class Log:
    path: str
    acknowledged: list[int] = field(default_factory=list)
    attempted: int = 0

    def judge(self, output: str) -> str | None:
        words = output.split()
        found = [int(word) for word in words if word.isdigit()]
        if len(found) != len(words) or found != sorted(set(found)) or max(found, default=0) > self.attempted:
            return f"{self.path} has lines that are damaged, repeated or out of order: {words}"
        lost = sorted(set(self.acknowledged) - set(found))
        return f"{self.path} lost the lines {lost}" if lost else None


class Workload:
    def __init__(self, cluster: Cluster, nodes: list[int], seed: int, limit_s: float) -> None:
        self.cluster, self.seed, self.limit_s = cluster, seed, limit_s
        self.files = {node: [File(f"{FOLDER}/{node}-{lines}", lines) for lines in LINES] for node in nodes}
        self.logs = {node: Log(f"{FOLDER}/{node}-log") for node in nodes}
        self.shared = [SharedFile(f"{FOLDER}/shared-{number}") for number in range(SHARED_FILES)]
        self.inspector = nodes[-1]  # the first node has the roster's manager, and mostly the leader
        self.problems: list[str] = []
        self.successes = dict.fromkeys(nodes, 0)
        self.needs_scrub = False  # a disk was damaged where no read may come
        self.ending = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(node,), daemon=True) for node in nodes]

    def run(self, node: int, command: str, on_output: Callable[[bytes], None] | None = None) -> tuple[bool, str]:
        try:
            result = self.cluster.exec(node, command, limit=self.limit_s, on_output=on_output)
        except (ClusterError, OSError) as error:  # the node is off
            if "still ran" in str(error):
                self.problems.append(str(error))
            return False, ""
        return result.status == 0, result.text

    def note(self, problem: str | None) -> None:
        if problem:
            self.problems.append(problem)

    def replace(self, node: int, file: File) -> bool:
        file.attempted += 1
        version, temporary = file.attempted, f"{file.path}.{file.attempted}"
        done, _ = self.run(node, f"seq {version} {version + file.lines} > {temporary} && mv {temporary} {file.path}")
        file.acknowledged = version if done else file.acknowledged
        return done

    def append(self, node: int) -> bool:
        log = self.logs[node]
        log.attempted += 1
        done, _ = self.run(node, f"echo {log.attempted} >> {log.path}")
        log.acknowledged += [log.attempted] * done
        return done

    def read(self, node: int, file: File) -> bool:
        oldest = file.acknowledged
        done, output = self.run(node, f"cat {file.path} > /tmp/nemesis && head -n 1 /tmp/nemesis && md5sum /tmp/nemesis")
        if done:
            self.note(file.judge_read(oldest, output))
        elif oldest and "can't open" in output and "No such file" in output:
            self.note(f"{file.path} is missing, after {oldest} was acknowledged")
        return done

    def share(self, node: int, draw: random.Random) -> bool:
        file, run, kind = draw.choice(self.shared), functools.partial(self.run, node), draw.randrange(3)
        if kind == 0:
            return file.write_and_hold(run)
        if kind == 1:
            return file.write_and_close(run)
        return file.read(run, self.note)

    def work(self, node: int) -> None:
        draw = random.Random(f"files {self.seed} {node}")
        everything = [file for files in self.files.values() for file in files]
        while not self.ending.wait(PAUSE_S):
            kind = draw.randrange(6)
            if kind >= 3:
                self.successes[node] += self.share(node, draw)
                continue
            self.successes[node] += (self.replace(node, draw.choice(self.files[node])) if kind == 0 else
                                     self.append(node) if kind == 1 else self.read(node, draw.choice(everything)))

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        self.cluster.wait_until(condition, what, self.limit_s, pause_s=1)

    def is_healthy(self) -> bool:
        done, output = self.run(self.inspector, "fs status --json")
        status = json.loads(output) if done else {}
        return status.get("health") == "healthy" and [store["state"] for store in status["stores"]] == ["up"] * len(self.files)

    def start(self) -> None:
        self.wait_until("/data is created", lambda: self.run(self.inspector, f"mkdir -p {FOLDER}")[0])
        run = functools.partial(self.run, self.inspector)
        for file in self.shared:
            self.wait_until(f"{file.path} is created", functools.partial(file.write_and_close, run))
        for thread in self.threads:
            thread.start()

    def whole(self) -> None:
        """Every node uses /data, and all replicas are back: only then may the next disk be lost."""
        wanted = {node: count + 1 for node, count in self.successes.items()}
        self.wait_until("each node uses /data", lambda: all(self.successes[node] >= count for node, count in wanted.items()))
        self.wait_until("/data is healthy", self.is_healthy)
        if self.needs_scrub:
            self.wait_until("a scrub finds nothing without a good copy", lambda: self.run(self.inspector, "fs scrub")[0])
            self.wait_until("/data is healthy after the scrub", self.is_healthy)
        self.needs_scrub = False

    def finish(self, node: int) -> None:
        """Ends the workload, and checks what is there from that node."""
        self.ending.set()
        for thread in self.threads:
            thread.join()
        for file in (file for files in self.files.values() for file in files if file.acknowledged):
            self.note(None if self.read(node, file) else f"{file.path} cannot be read")
        for shared in self.shared:
            self.note(None if shared.read(functools.partial(self.run, node), self.note) else f"{shared.path} cannot be read")
        for log in (log for log in self.logs.values() if log.acknowledged):
            self.note(log.judge(self.run(node, f"cat {log.path}")[1]))

    def summary(self) -> str:
        return f"/data: {sum(self.successes.values())} acknowledged: " + ("; ".join(self.problems[:5]) or "nothing lost")
