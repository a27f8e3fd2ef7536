"""The Python API of clusters, for tools/cluster and for tests alike."""
import base64
import json
import os
import re
import secrets
import selectors
import shutil
import socket
import subprocess
import sys
import time
import uuid
from collections.abc import Sequence
from typing import Any

from . import accelerator, direct, models, paths, qemu
from .paths import ClusterError
from .remote import RemoteAccess

DEFAULTS = {"nodes": 3, "boot": "pvh", "mem": 128, "smp": "1", "cpu": "max", "accel": "auto", "diskless": [], "conf": [],
            "capture": None, "logs": None, "node_settings": {}, "tftp": None, "direct": False,
            "nic": "virtio", "disk_model": "virtio", "disk_size": None, "partition": True, "keep": False, "mtu": None,
            "outbound": False, "ntp_offset_s": None, "ntp_synchronized": True, "numbers": []}
KEY_BYTES = 32
NUMBER_MAX = 1000  # CLUSTER_NODES_MAX
COMMAND_LIMIT_S = 60.0
AFRESH = "delete it with --fresh" + (" (`make run FRESH=1`)" if paths.COMMAND == "tools/cluster" else "")


def check_kept(folder: str, earlier: dict[str, Any], settings: dict[str, Any]) -> None:
    """Refuses settings under which the kept cluster would never get a quorum."""
    if settings["nodes"] < earlier["nodes"]:
        raise ClusterError(f"{folder} keeps a cluster of {earlier['nodes']} nodes: start at least that many, or {AFRESH}")
    sector = models.sector_bytes(earlier["disk_model"])
    if models.sector_bytes(settings["disk_model"]) != sector:
        raise ClusterError(f"{folder} keeps disks with {sector}-byte sectors: use --disk {earlier['disk_model']}, or {AFRESH}")
    if settings["disk_size"] not in (None, earlier["disk_size"]):
        print("note: kept disks keep their size; --disk-size applies only to new ones", file=sys.stderr)


def check_numbers(numbers: list[int], machines: int) -> None:
    rises = numbers == sorted(set(numbers))
    if numbers and not (rises and len(numbers) == machines and numbers[0] == 1 and numbers[-1] <= NUMBER_MAX):
        raise ClusterError(f"--numbers: expected {machines} rising numbers, from 1 to at most {NUMBER_MAX}")


class Connection:
    """One conversation with the keeper."""

    def __init__(self, path, limit=None):
        self.socket = socket.socket(socket.AF_UNIX)
        try:
            self.socket.connect(path)
        except OSError as error:
            self.socket.close()
            raise ClusterError(f"no cluster runs in {os.path.dirname(path)}; `{paths.COMMAND} up` starts one, --name or --dir "
                               "chooses another") from error
        self.socket.settimeout(limit)
        self.buffer = b""

    def send(self, op, **arguments):
        self.socket.sendall(json.dumps(dict(arguments, op=op)).encode() + b"\n")

    def answer(self):
        """The next answer, or None when the keeper closed the conversation."""
        while b"\n" not in self.buffer:
            try:
                data = self.socket.recv(1 << 16)
            except TimeoutError:
                raise ClusterError(f"the runner's daemon did not answer for {self.socket.gettimeout():.0f} s") from None
            if not data:
                return None
            self.buffer += data
        line, _, self.buffer = self.buffer.partition(b"\n")
        return json.loads(line)

    def last_answer(self):
        answer = self.answer()
        if answer is None:
            raise ClusterError("the cluster was shut down")
        if not answer.get("ok"):
            raise ClusterError(answer["error"])
        return answer

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Result:
    """What a command on a node came to."""

    def __init__(self, status, output):
        self.status, self.output = status, output

    @property
    def text(self):
        return self.output.decode(errors="replace")

    def __repr__(self):
        return f"Result(status={self.status}, text={self.text!r})"


class Cluster(RemoteAccess):
    """A running cluster, known by its folder."""

    default_limit: float | None = None  # seconds for each wait that is given no limit; None waits forever

    def __init__(self, folder):
        self.folder = folder
        self.keeper = None
        self.lifeline = None

    # ---- up and down ----

    @classmethod
    def up(cls, name="shoal", folder=None, attached=False, power=True, **settings):
        """Starts a cluster; returns when its machines are powered on. Settings: see DEFAULTS, and `seed`.
        attached: the cluster goes down when this process ends. power=False: leaves the machines off."""
        unknown = set(settings) - set(DEFAULTS) - {"seed", "build", "uuid", "credentials"}
        if unknown:
            raise TypeError(f"unknown settings {unknown}")
        cluster = cls(paths.check_folder(folder or paths.default_folder(name)))
        cluster.refuse_running()
        merged = dict(DEFAULTS, **settings)
        merged["name"], merged["build"] = name, settings.get("build") or paths.image_folder()
        if not 1 <= merged["nodes"] <= qemu.NODES_MAX:
            raise ClusterError(f"{merged['nodes']} nodes: expected 1 to {qemu.NODES_MAX}")
        check_numbers(merged["numbers"], merged["nodes"])
        direct.check(merged)
        qemu.check_build(merged["boot"], merged["build"])
        merged["accel"], merged["kvm_rejected"] = accelerator.choose(merged["accel"], merged["boot"])
        merged.setdefault("seed", secrets.randbits(32))
        cluster.prepare_folder(merged)
        cluster.start_keeper(attached)
        if power:
            try:
                for number in range(1, merged["nodes"] + 1):
                    cluster.power_on(number)
            except BaseException:
                cluster.down()
                raise
        return cluster

    def refuse_running(self):
        try:
            Connection(self.control_path()).close()
        except ClusterError:
            return
        raise ClusterError(f"a cluster runs in {self.folder} already: `{paths.COMMAND} down` ends it; --name or --dir "
                           "makes another one beside it")

    def kept_nodes(self) -> int:
        """The size of the cluster that has run in this folder, or 0."""
        if not os.path.exists(os.path.join(self.folder, "state.json")):
            return 0
        with open(os.path.join(self.folder, "settings.json")) as stream:
            return int(json.load(stream)["nodes"])

    def discard(self) -> None:
        """Deletes the disks of a cluster that is down. Any other folder stays."""
        self.refuse_running()
        if all(os.path.exists(os.path.join(self.folder, name)) for name in ("settings.json", "key")):
            shutil.rmtree(self.folder)

    def control_path(self):
        return os.path.join(self.folder, "control")

    def prepare_folder(self, settings):
        old = os.path.join(self.folder, "settings.json")
        self.fresh = not os.path.exists(os.path.join(self.folder, "state.json"))
        if os.path.isdir(self.folder) and os.listdir(self.folder) and not os.path.exists(old):
            raise ClusterError(f"{self.folder} is not empty: give an empty or new folder with --dir")
        os.makedirs(self.folder, mode=0o700, exist_ok=True)
        if settings["logs"]:
            settings["logs"] = os.path.abspath(settings["logs"])
            os.makedirs(settings["logs"], exist_ok=True)
        if settings["capture"]:
            settings["capture"] = os.path.abspath(settings["capture"])
        if os.path.exists(old):
            with open(old) as stream:
                earlier = json.load(stream)
            if earlier.get("keep") and not self.fresh:
                check_kept(self.folder, earlier, settings)
            settings["uuid"] = earlier["uuid"]
            if not self.fresh:
                settings["first_nodes"] = earlier.get("first_nodes", earlier.get("nodes", settings["nodes"]))
            settings["keep"] = settings["keep"] or earlier.get("keep", False)
        settings.setdefault("uuid", str(uuid.uuid4()))
        with open(old, "w") as stream:
            json.dump(settings, stream, indent=1)
        key = os.path.join(self.folder, "key")
        if not os.path.exists(key):
            with open(os.open(key, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as stream:
                stream.write(secrets.token_bytes(KEY_BYTES))
        for path in ("control", "switch", "disks"):
            if os.path.exists(os.path.join(self.folder, path)):
                os.unlink(os.path.join(self.folder, path))
        for entry in os.listdir(self.folder):
            if entry.startswith(("port", "disk")) and entry[4:].isdigit():
                os.unlink(os.path.join(self.folder, entry))

    def start_keeper(self, attached):
        command = [sys.executable, "-m", "shoalcluster.keeper", self.folder]
        read_end = write_end = None
        if attached:
            read_end, write_end = os.pipe()
            command.append(str(read_end))
        environment = dict(os.environ, PYTHONPATH=os.path.join(paths.TOP, "tools"))
        with open(os.path.join(self.folder, "keeper.log"), "wb") as errors:
            self.keeper = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors,
                                           start_new_session=True, env=environment,
                                           pass_fds=[read_end] if attached else [])
        if attached:
            os.close(read_end)
            self.lifeline = write_end
        with selectors.DefaultSelector() as selector:
            selector.register(self.keeper.stdout, selectors.EVENT_READ)
            if not selector.select(self.default_limit):
                self.keeper.kill()
        line = self.keeper.stdout.readline().decode().strip()
        self.keeper.stdout.close()
        if line != "ready":
            with open(os.path.join(self.folder, "keeper.log")) as stream:
                words = line.removeprefix("error ") or stream.read().strip()[-1000:]
            self.keeper.wait()
            raise ClusterError(f"the runner's daemon did not start: {words}")

    def down(self, keep=False):
        """Ends every machine and process; removes the folder unless told to keep the disks for a later `up`."""
        try:
            with self.connect() as connection:
                connection.send("down", keep=keep)
                connection.last_answer()
                while connection.answer() is not None:
                    pass
        finally:
            if self.keeper:
                self.keeper.wait(self.default_limit)
            if self.lifeline is not None:
                os.close(self.lifeline)
                self.lifeline = None

    @staticmethod
    def remove_leftovers(folder):
        """A folder whose keeper was killed: nothing runs any more, only files are left."""
        if os.path.exists(os.path.join(folder, "settings.json")):
            with open(os.path.join(folder, "settings.json")) as stream:
                if '"keep": true' in stream.read():  # a killed runner may have left the file incomplete
                    raise ClusterError(f"the cluster is down, and its disks are kept; to remove them, delete {folder}")
            shutil.rmtree(folder)
            return True
        return False

    # ---- commands ----

    def connect(self, limit: float | None = None) -> Connection:
        """The daemon enforces a command's own limit, and has the default limit on top of it to answer."""
        return Connection(self.control_path(), self.default_limit and self.default_limit + (limit or 0))

    def call(self, op, **arguments):
        with self.connect(arguments.get("limit")) as connection:
            connection.send(op, **arguments)
            return connection.last_answer()

    def status(self):
        return self.call("status")

    def power_on(self, node):
        self.call("power_on", node=node)

    def add(self, diskless: bool = False, conf: Sequence[str] = (), **own: Any) -> int:
        """Powers on one more machine, and returns its number. `own` are settings as in `node_settings`."""
        return int(self.call("add", diskless=diskless, conf=list(conf), own=own)["node"])

    def kill(self, node):
        """Power cut: what the disk had not flushed is kept, dropped or torn by the seed."""
        self.call("kill", node=node)

    def restart(self, node, blank_disk=False):
        self.call("restart", node=node, blank_disk=blank_disk)

    def pause(self, node):
        self.call("pause", node=node)

    def resume(self, node):
        self.call("resume", node=node)

    def cut(self, a=None, b=None, one_way=False):
        self.switch("cut", a, b, one_way=one_way)

    def heal(self, a=None, b=None):
        self.switch("heal", a, b)

    def drop(self, a, b, percent, one_way=False):
        self.switch("drop", a, b, percent=percent, one_way=one_way)

    def delay(self, a, b, ms, jitter_ms=0, one_way=False):
        self.switch("delay", a, b, ms=ms, jitter_ms=jitter_ms, one_way=one_way)

    def alter(self, a, b, percent, one_way=False):
        """Flips a bit in so many of the cluster's own frames (UDP port 7447)."""
        self.switch("alter", a, b, percent=percent, one_way=one_way)

    def double(self, a, b, percent, one_way=False):
        self.switch("double", a, b, percent=percent, one_way=one_way)

    def reorder(self, a, b, percent, one_way=False):
        """Keeps so many frames back for up to 20 ms, so that others overtake them."""
        self.switch("reorder", a, b, percent=percent, one_way=one_way)

    def replay(self, a, b, one_way=False):
        """Sends the cluster's own latest frames between the two once more; how many."""
        return self.switch("replay", a, b, one_way=one_way)["frames"]

    def switch(self, op, a=None, b=None, **arguments):
        return self.call("switch", command=dict(arguments, op=op, **{"from": a, "to": b}))

    def disk(self, op, node, **arguments):
        return self.call("disk", command=dict(arguments, op=op, disk=node))

    def save_disk(self, node, name):
        """An image of what the disk holds for good now."""
        return self.call("image", node=node, name=name, restore=False)

    def restore_disk(self, node, name):
        """The disk of a node that is off becomes that older image."""
        return self.call("image", node=node, name=name, restore=True)

    def qmp(self, node, command, **arguments):
        return self.call("qmp", node=node, command=command, arguments=arguments)["return"]

    def wait_shell(self, node, limit=300.0):
        self.call("wait_shell", node=node, limit=limit)

    def exec(self, node, command, limit=None, on_output=None):
        """Runs a command in the node's shell; its output goes to on_output as it comes, or into the result."""
        output = []
        if limit is None:
            limit = self.default_limit
        with self.connect(limit) as connection:
            connection.send("exec", node=node, command=command, limit=limit)
            while True:
                answer = connection.answer()
                if answer is None:
                    raise ClusterError("the cluster was shut down")
                if "out" in answer:
                    (on_output or output.append)(base64.b64decode(answer["out"]))
                elif not answer["ok"]:
                    raise ClusterError(answer["error"])
                else:
                    return Result(answer["status"], b"".join(output))

    def give_up_log(self, node, limit=300.0):
        """`raft wipe` there, as soon as it may be, and the restart that follows."""
        def restarts():
            return next(row["restarts"] for row in self.status()["nodes"] if row["node"] == node)
        before = restarts()
        self.wait_until(lambda: self.exec(node, f"raft wipe --yes-lose-data {self.status()['name']}", limit=limit).status == 0,
                        f"node {node} gives up its log", limit)
        self.wait_until(lambda: restarts() > before, f"node {node} restarts", limit)
        self.wait_shell(node, limit)

    def has_quorum(self, node):
        """Whether the node sees a leader that more than half of the voters follow; what it waits for otherwise."""
        result = self.exec(node, "raft", limit=COMMAND_LIMIT_S)
        if re.search(r"^quorum\s+yes", result.text, re.M) and not re.search(r"^leader\s+node 0", result.text, re.M):
            return True, ""
        waits = re.search(r"^waits for\s+(.*)", result.text, re.M)
        return False, waits[1] if waits else result.text.strip().split("\n")[-1]

    def wait_quorum(self, nodes, limit=300.0):
        """Until all these nodes see a quorum."""
        for node in nodes:
            self.wait_until(lambda: self.has_quorum(node)[0], f"node {node} sees a quorum", limit)

    def position(self, node):
        """Where the node's console output stands now; for expect(since=)."""
        return self.call("position", node=node)["position"]

    def expect(self, node, pattern, since=0, limit=300.0):
        """Waits until the console said something that matches; {"text", "groups", "end"}."""
        return self.call("expect", node=node, pattern=pattern, since=since, limit=limit)

    def type(self, node, text):
        """Keys at the node's console; the position before them."""
        data = text.encode() if isinstance(text, str) else text
        return self.call("type", node=node, data=base64.b64encode(data).decode())["position"]

    def console_text(self, node):
        log = next(row["log"] for row in self.status()["nodes"] if row["node"] == node)
        with open(log, errors="replace") as stream:
            return stream.read()

    def wait_until(self, condition, what, limit=300.0, pause_s=0.3):
        """Asks again and again, as a person would, until condition() is true; its value."""
        end = time.monotonic() + limit
        while True:
            value = condition()
            if value:
                return value
            if time.monotonic() > end:
                raise ClusterError(f"{what}: timed out after {limit:.0f} s")
            time.sleep(pause_s)
