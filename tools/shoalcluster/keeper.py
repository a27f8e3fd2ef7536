"""The process that owns a cluster: it starts switch, disks and machines, and obeys commands on the socket `control`.

Everything it starts dies with it. When told so, or when the pipe from its owner closes, it ends all and removes the
cluster's folder. A command is a JSON line; its answers are JSON lines, the last one with "done".
"""
import asyncio
import base64
import json
import os
import re
import shutil
import signal
import sys
from typing import Any

from . import credentials, direct, hostlink, gpt, models, qemu
from .node import Node, die_with_parent
from .paths import ClusterError
from .qemu import NODES_MAX

GATEWAY_ADDRESS, POOL_ADDRESS, NETMASK = "10.0.0.254", "10.0.0.100", "255.255.255.0"
DISK_BYTES = 1 << 30
SECOND_SUPERBLOCK = 65536  # as in user/servers/logstore/layout.h
SHELL_WAIT_S = 120.0
LINK_FAULTS = ("cut", "drop", "delay_ms", "alter", "double", "reorder")
# The firmware clears the screen and homes the cursor; shown once more, it would wipe what the terminal said before.
FIRMWARE_CODES = re.compile(rb"\x1b\[2J\x1b\[01;01H|\x1b\[=3h")
IMAGE_NAME = re.compile(r"[A-Za-z0-9_-]{1,64}")


class Helper:
    """The switch or the disk process: started with JSON on its standard input, commanded by JSON lines."""

    def __init__(self, name, module, folder, socket_name):
        self.name, self.module, self.folder = name, module, folder
        self.socket = os.path.join(folder, socket_name)
        self.process = self.reader = self.writer = None
        self.lock = asyncio.Lock()

    async def start(self, settings):
        with open(os.path.join(self.folder, self.name + ".log"), "wb") as errors:
            self.process = await asyncio.create_subprocess_exec(
                sys.executable, "-m", f"shoalcluster.{self.module}", self.folder, stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE, stderr=errors, preexec_fn=die_with_parent, start_new_session=True)
        self.process.stdin.write(json.dumps(settings).encode())
        self.process.stdin.close()
        if await self.process.stdout.readline() != b"ready\n":
            with open(os.path.join(self.folder, self.name + ".log")) as stream:
                raise ClusterError(f"the {self.name} process did not start: {stream.read().strip()[-500:]}")
        self.reader, self.writer = await asyncio.open_unix_connection(self.socket, limit=1 << 24)

    async def command(self, **command):
        async with self.lock:
            self.writer.write(json.dumps(command).encode() + b"\n")
            line = await self.reader.readline()
        answer = json.loads(line) if line else {"ok": False, "error": f"the {self.name} process is gone"}
        if not answer["ok"]:
            raise ClusterError(answer["error"])
        return answer


class Keeper:
    def __init__(self, folder):
        self.folder = folder
        with open(os.path.join(folder, "settings.json")) as stream:
            self.settings = json.load(stream)
        self.state_path = os.path.join(folder, "state.json")
        self.born = os.path.exists(self.state_path)
        self.nodes, self.watchers = {}, set()
        self.direct = self.settings["direct"]
        self.switch = direct.Network() if self.direct else Helper("switch", "switch", folder, "switch")
        self.disks = direct.Disks() if self.direct else Helper("disks", "nbd", folder, "disks")
        self.host_link = hostlink.HostLink(folder, self.plug_host, bool(self.settings.get("outbound")))
        self.ending = asyncio.Event()
        self.keep = self.settings.get("keep", False)
        self.genesis_given, self.formatted = set(), set()

    # ---- start ----

    def gateway_settings(self):
        numbers, build = range(1, NODES_MAX + 1), self.settings["build"]
        names = ("BOOTX64.EFI", "shoal.img", "shoal.conf")
        files = {name: os.path.join(self.settings.get("tftp") or build, name) for name in names}
        return {"address": GATEWAY_ADDRESS, "netmask": NETMASK, "pool": POOL_ADDRESS, "files": files,
                "mtu": self.settings.get("mtu"),
                "ntp_offset_s": self.settings.get("ntp_offset_s"), "ntp_synchronized": self.settings.get("ntp_synchronized", True),
                **({"router": hostlink.HOST_ADDRESS, "dns": hostlink.DNS_ADDRESS} if self.settings.get("outbound") else {}),
                "hosts": {qemu.mac_of(n): qemu.address_of(n) for n in numbers},
                "bootfile": "BOOTX64.EFI" if self.settings["boot"] == "pxe" else None}

    def disk_numbers(self):
        return [n for n in range(1, self.settings["nodes"] + 1) if n not in self.settings["diskless"]]

    def disk_path(self, number):
        return os.path.join(self.folder, f"node{number}", "disk.img")

    def disk_bytes(self, number):
        """An image that was kept from an earlier run keeps its size."""
        path = self.disk_path(number)
        return (os.path.exists(path) and os.path.getsize(path)) or self.settings.get("disk_size") or DISK_BYTES

    async def start(self):
        await self.switch.start({"seed": self.settings["seed"], "nodes": self.settings["nodes"],
                                 "gateway": self.gateway_settings()})
        if self.settings.get("capture"):
            await self.switch.command(op="capture", path=self.settings["capture"])
        disks = [{"number": n, "path": self.disk_path(n), "size": self.disk_bytes(n)}
                 for n in self.disk_numbers()]
        for number in range(1, self.settings["nodes"] + 1):
            os.makedirs(os.path.join(self.folder, f"node{number}"), exist_ok=True)
        await self.disks.start({"seed": self.settings["seed"], "disks": disks})
        for number in range(1, self.settings["nodes"] + 1):
            await self.make_node(number)
        if self.host_link.outbound:
            await self.host_link.start()
        await asyncio.start_unix_server(self.client, os.path.join(self.folder, "control"), limit=1 << 24)

    async def make_node(self, number: int) -> None:
        folder = os.path.join(self.folder, f"node{number}")
        logs = self.settings.get("logs")
        log = os.path.join(logs, f"node{number}.log") if logs else os.path.join(folder, "console.log")
        self.nodes[number] = Node(number, folder, log, self.node_changed)
        await self.nodes[number].listen()

    # ---- machines ----

    def cluster_number(self, machine: int) -> int:
        """A node asks for the number in its name. That is its machine's, unless the setting `numbers` has another."""
        numbers: list[int] = self.settings.get("numbers", [])
        return numbers[machine - 1] if machine <= len(numbers) else machine

    def voters(self):
        """The first voters: three nodes with disks where there are three, otherwise the first three."""
        first = self.settings.get("first_nodes") or self.settings["nodes"]  # those that `add` did not bring
        while self.cluster_number(first) != first:  # a first voter's number is its place in the list
            first -= 1
        with_disk = [number for number in self.disk_numbers() if number <= first]
        return with_disk[:3] if len(with_disk) >= 3 else list(range(1, min(3, first) + 1))

    def config_text(self, number, genesis):
        address = f"{qemu.address_of(number)}/24" if self.direct else "dhcp"
        lines = [f"cluster = {self.settings['name']}",
                 "voters = " + ", ".join(qemu.mac_of(n) for n in self.voters()),
                 f"node = node{self.cluster_number(number)}", f"address = {address}", "agent = com2", "console = serial",
                 "disk = " + ("none" if number in self.settings["diskless"] else "auto")]
        if self.direct and self.host_link.outbound:
            lines += [f"gateway = {hostlink.HOST_ADDRESS}", f"dns = {hostlink.DNS_ADDRESS}"]
        if genesis:
            lines.append("genesis = yes")
        for only, line in self.settings["conf"]:
            if only in (0, number):
                lines.append(line)
        if self.settings.get("credentials", True):
            lines += credentials.config_lines(self.folder, self.spec(number)["build"], lines)
        return "\n".join(lines) + "\n"

    def note_format(self, number):
        """Remembers whether the log disk was ever formatted: then its second superblock is there, which is written last."""
        path = self.disk_path(number)
        if number in self.disk_numbers():
            with open(path, "rb") as stream:
                stream.seek(gpt.log_extent(path)[0] + SECOND_SUPERBLOCK)
                if any(stream.read(8)):
                    self.formatted.add(number)
        elif number in self.genesis_given:
            self.formatted.add(number)

    def prepare_firmware_files(self, number):
        folder = os.path.join(self.folder, f"node{number}")
        # Once in a cluster's life, and to a node until it has recorded that: the power may be cut before. After that a power-on
        # of the same node must never begin a second one.
        self.note_format(number)
        genesis = not self.born and number in self.voters() and number not in self.formatted
        self.genesis_given.add(number)
        with open(os.path.join(folder, "conf"), "w") as stream:
            stream.write(self.config_text(number, genesis))
        with open(os.path.join(folder, "seed"), "wb") as stream:
            stream.write(os.urandom(64))

    def key_path(self, number):
        """The cluster key file of a node, or None; a test can give one node another one."""
        special = os.path.join(self.folder, f"node{number}", "key")
        return special if os.path.exists(special) else os.path.join(self.folder, "key")

    def cables(self, number):
        """What its network card and its log disk are connected to."""
        disk = number in self.disk_numbers()
        if self.direct:
            return {"group": self.switch.group(), "disk_file": self.disks.path(number) if disk else None}
        return {"port": os.path.join(self.folder, f"port{number}"),
                "disk": os.path.join(self.folder, f"disk{number}") if disk else None}

    def spec(self, number):
        own = dict(self.settings, **self.settings["node_settings"].get(str(number), {}))
        result = {key: own[key] for key in ("boot", "build", "mem", "smp", "cpu", "accel")}
        result.update(node=number, folder=os.path.join(self.folder, f"node{number}"), key=None if own.get("no_key") else self.key_path(number),
                      uuid=own.get("machine_uuid") or qemu.uuid_of(own["uuid"], number), machine=own.get("machine"),
                      extra=own.get("extra"), disk_image=own.get("disk_image"), variables=own.get("variables"), **self.cables(number))
        result.update(nic=own.get("nic", "virtio"), disk_model=own.get("disk_model", "virtio"))
        if own.get("no_net"):
            result.update(port=None, group=None)
        return result

    async def power_on(self, number):
        self.prepare_firmware_files(number)
        spec = self.spec(number)
        if number in self.disk_numbers() and self.settings.get("partition", True):
            conf = "\n".join(line for only, line in self.settings["conf"] if only in (0, number))
            choices = re.findall(r"(?m)^\s*encrypt\s*=\s*(\w+)", conf.lower())
            gpt.prepare(self.disk_path(number), models.sector_bytes(spec["disk_model"]), os.path.join(spec["build"], "shoal.img"),
                        choices[-1:] == ["on"])
        await self.node(number).power_on(spec)
        if len(self.genesis_given) >= self.settings["nodes"] and not os.path.exists(self.state_path):
            with open(self.state_path, "w") as stream:
                json.dump({"born": True}, stream)

    def node(self, number):
        if number not in self.nodes:
            raise ClusterError(f"there is no node {number}; nodes are 1 to {self.settings['nodes']}")
        return self.nodes[number]

    async def node_changed(self, node, what):
        if what == "ended" and node.number in self.disk_numbers():
            await self.disks.command(op="cut", disk=node.number)
        for queue in self.watchers:
            queue.put_nowait(dict(node.describe(), what=what))

    # ---- commands ----

    async def client(self, reader, writer):
        try:
            while line := await reader.readline():
                request = json.loads(line)
                handler = getattr(self, "op_" + request.pop("op"), None)
                if handler is None:
                    raise ClusterError("no such command")
                try:
                    answer = await handler(reader, writer, **request)
                    if answer is None:
                        return
                    answer = dict(answer, ok=True, done=True)
                except ClusterError as error:
                    answer = {"ok": False, "done": True, "error": str(error)}
                self.send(writer, answer)
                await writer.drain()
        except (ConnectionError, asyncio.IncompleteReadError):
            pass
        finally:
            writer.close()

    @staticmethod
    def send(writer, answer):
        writer.write(json.dumps(answer).encode() + b"\n")

    async def op_status(self, *_):
        links = await self.switch.command(op="links")
        return {"name": self.settings["name"], "folder": self.folder, "seed": self.settings["seed"],
                "boot": self.settings["boot"], "accel": self.settings["accel"], "kvm_rejected": self.settings["kvm_rejected"],
                "nodes": [node.describe() for node in self.nodes.values()],
                "links": [link for link in links["links"] if any(link[what] for what in LINK_FAULTS)],
                "disks": {n: (await self.disks.command(op="counts", disk=n))["words"] for n in self.disk_numbers()}}

    def store_settings(self) -> None:
        path = os.path.join(self.folder, "settings.json")
        with open(path + ".new", "w") as stream:
            json.dump(self.settings, stream, indent=1)
        os.replace(path + ".new", path)

    async def op_keep(self, _reader: object, _writer: object) -> dict[str, Any]:
        """From now on the disks outlast the cluster, however it ends. A first start that fails thus leaves none."""
        self.keep = self.settings["keep"] = True
        self.store_settings()
        return {}

    async def op_power_on(self, _reader, _writer, node):
        await self.power_on(node)
        return {}

    async def op_add(self, _reader: object, _writer: object, diskless: bool, conf: list[str],
                     own: dict[str, Any]) -> dict[str, int]:
        """The settings change before the first wait, so that two commands at once get different numbers."""
        number = self.settings["nodes"] + 1
        if number > NODES_MAX:
            raise ClusterError(f"a cluster has at most {NODES_MAX} nodes")
        self.settings.setdefault("first_nodes", number - 1)
        self.settings["nodes"] = number
        self.settings["diskless"] += [number] * diskless
        self.settings["conf"] += [(number, line) for line in conf]
        self.settings["node_settings"][str(number)] = own
        self.store_settings()
        os.makedirs(os.path.join(self.folder, f"node{number}"), exist_ok=True)
        await self.switch.command(op="add_port", number=number, path=os.path.join(self.folder, f"port{number}"))
        if not diskless:
            await self.disks.command(op="add", number=number, path=self.disk_path(number), size=self.disk_bytes(number))
        await self.make_node(number)
        await self.power_on(number)
        return {"node": number}

    async def op_kill(self, _reader, _writer, node):
        if not self.node(node).process:
            raise ClusterError(f"node {node} is off already")
        await self.node(node).power_cut()
        return {}

    async def op_restart(self, _reader, _writer, node, blank_disk=False):
        await self.node(node).power_cut()
        if blank_disk:
            if node not in self.disk_numbers():
                raise ClusterError(f"node {node} has no disk")
            self.note_format(node)
            await self.disks.command(op="blank", disk=node)
        await self.power_on(node)
        return {}

    async def op_pause(self, _reader, _writer, node):
        if node in self.disk_numbers() and "stalled" in (await self.disks.command(op="counts", disk=node))["words"]:
            raise ClusterError(f"node {node}'s disk is stalled, and QEMU stops a machine only when its disk has answered: "
                               f"`disk {node} heal` first")
        await self.node(node).qmp_command("stop")
        return {}

    async def op_resume(self, _reader, _writer, node):
        await self.node(node).qmp_command("cont")
        return {}

    async def op_qmp(self, _reader, _writer, node, command, arguments=None):
        return {"return": await self.node(node).qmp_command(command, **(arguments or {}))}

    async def plug_host(self, path):
        if self.direct:
            await hostlink.plug_into_multicast(path, self.switch.group())
        else:
            await self.switch.command(op="plug_host", path=path)

    async def op_forward(self, _reader, _writer, node, port, local_port=0):
        return {"port": await self.host_link.forward(self.node(node).number, port, local_port)}

    async def op_switch(self, _reader, _writer, command):
        if self.direct:
            direct.refuse("switch")
        return await self.switch.command(**command)

    async def op_disk(self, _reader, _writer, command):
        if self.direct:
            direct.refuse("disks")
        return await self.disks.command(**command)

    async def op_image(self, _reader, _writer, node, name, restore):
        """Saves or restores an image of a node's disk, under a name; the node is off while its disk is replaced."""
        if not IMAGE_NAME.fullmatch(name):
            raise ClusterError(f"'{name}' is not a valid image name: letters, digits, - and _")
        if self.direct:
            direct.refuse("disks")
        path = os.path.join(self.folder, f"node{self.node(node).number}", f"image-{name}")
        if restore and self.node(node).process:
            raise ClusterError(f"node {node} is on: kill it first")
        if restore and not os.path.exists(path):
            raise ClusterError(f"no image '{name}' of node {node}'s disk was saved")
        return await self.disks.command(op="restore" if restore else "save", disk=node, path=path)

    async def op_expect(self, _reader, _writer, node, pattern, since=0, limit=SHELL_WAIT_S):
        return await self.node(node).expect(pattern, since, limit)

    async def op_type(self, _reader, _writer, node, data):
        position = self.node(node).console_position()
        self.node(node).type(base64.b64decode(data))
        return {"position": position}

    async def op_position(self, _reader, _writer, node):
        return {"position": self.node(node).console_position()}

    async def op_wait_shell(self, _reader, _writer, node, limit=SHELL_WAIT_S):
        await self.node(node).wait_ready(limit)
        return {}

    async def op_exec(self, reader, writer, node, command, limit=None):
        """Streams {"out": base64}; the last answer carries the status. A client that leaves cancels its command."""
        machine = self.node(node)
        await machine.wait_ready(SHELL_WAIT_S)
        run = asyncio.ensure_future(self.exec_to(writer, machine, command))
        left = asyncio.ensure_future(reader.read(1))
        done, _ = await asyncio.wait({run, left}, timeout=limit, return_when=asyncio.FIRST_COMPLETED)
        left.cancel()
        await asyncio.wait({left})
        if run not in done:
            run.cancel()
            await asyncio.wait({run})
            if left in done:
                return None
            raise ClusterError(f"node {node}: '{command}' still ran after {limit:.0f} s")
        return {"status": run.result()}

    async def exec_to(self, writer, machine, command):
        status = 1
        async with machine.agent_lock:
            stream = machine.requests(command)
            try:
                async for kind, value in stream:
                    if kind == "out":
                        self.send(writer, {"out": base64.b64encode(value).decode()})
                        await writer.drain()
                    else:
                        status = value
            finally:
                await stream.aclose()
        return status

    async def op_console(self, reader, writer, node, replay=2000):
        """From its answer on the connection carries the console's bytes both ways."""
        machine = self.node(node)
        self.send(writer, {"ok": True, "done": True})
        writer.write(FIRMWARE_CODES.sub(b"", bytes(machine.console[-replay:])) if replay else b"")
        machine.viewers.add(writer)
        ended = asyncio.ensure_future(machine.wait_state(lambda: machine.state == "off"))
        try:
            while True:
                read = asyncio.ensure_future(reader.read(4096))
                done, _ = await asyncio.wait({read, ended}, return_when=asyncio.FIRST_COMPLETED)
                if read not in done:
                    read.cancel()
                    break
                if not read.result():
                    break
                if machine.console_writer:
                    machine.console_writer.write(read.result())
        finally:
            ended.cancel()
            machine.viewers.discard(writer)

    async def op_watch(self, reader, writer):
        """Streams what changes at any node until the client leaves."""
        queue = asyncio.Queue()
        self.watchers.add(queue)
        left = asyncio.ensure_future(reader.read(1))
        try:
            for node in self.nodes.values():
                self.send(writer, dict(node.describe(), what="state"))
            while not left.done():
                item = asyncio.ensure_future(queue.get())
                await asyncio.wait({item, left}, return_when=asyncio.FIRST_COMPLETED)
                if item.done():
                    self.send(writer, item.result())
                    await writer.drain()
                else:
                    item.cancel()
        finally:
            left.cancel()
            self.watchers.discard(queue)

    async def op_down(self, _reader, _writer, keep=False):
        self.keep = self.keep or keep
        await self.stop_all()
        asyncio.get_running_loop().call_soon(self.ending.set)
        return {}

    # ---- end ----

    async def stop_all(self):
        for node in self.nodes.values():
            await node.power_cut()
        if self.keep:
            for number in self.disk_numbers():
                await self.disks.command(op="flush", disk=number)

    async def end(self):
        for node in self.nodes.values():
            if node.process:
                node.process.kill()
                await node.process.wait()
        for helper in (self.host_link, self.switch, self.disks):
            if helper.process and helper.process.returncode is None:
                helper.process.kill()
                await helper.process.wait()
        if self.keep:
            remove_sockets(self.folder)
        else:
            shutil.rmtree(self.folder, ignore_errors=True)


def remove_sockets(folder):
    """Leaves the cluster's disks, key and logs for the next `up`."""
    import stat
    for base, _, names in os.walk(folder):
        for name in names:
            path = os.path.join(base, name)
            if stat.S_ISSOCK(os.lstat(path).st_mode):
                os.unlink(path)


async def watch_lifeline(descriptor, ending):
    """The owner holds the other end of this pipe; when it goes, so does the cluster."""
    reader = asyncio.StreamReader()
    protocol = asyncio.StreamReaderProtocol(reader)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, os.fdopen(descriptor, "rb"))
    await reader.read()
    ending.set()


async def run(folder, lifeline):
    keeper = Keeper(folder)
    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        loop.add_signal_handler(number, keeper.ending.set)
    tasks = [loop.create_task(watch_lifeline(lifeline, keeper.ending))] if lifeline is not None else []
    try:
        await keeper.start()
        print("ready", flush=True)
        await keeper.ending.wait()
        await asyncio.sleep(0)
    except ClusterError as error:
        print(f"error {error}", flush=True)
    finally:
        await keeper.end()
        for task in tasks:
            task.cancel()


def main():
    """keeper FOLDER [LIFELINE DESCRIPTOR]"""
    asyncio.run(run(sys.argv[1], int(sys.argv[2]) if len(sys.argv) > 2 else None))
    os._exit(0)  # connections of clients that hang must not keep a finished keeper alive


if __name__ == "__main__":
    main()
