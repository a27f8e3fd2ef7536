"""Clusters of Shoal machines in QEMU."""
import argparse
import json
import os
import re
import select
import shlex
import shutil
import signal
import sys
import tempfile
import termios
import time
import tty

from shoalimages import cli as image_cli

from . import accelerator, badness, cli_remote, models, paths, preflight
from .client import AFRESH, Cluster, Connection
from .paths import ClusterError

DETACH = b"\x1d"  # ^]
READY_LIMIT_S = 300.0
QUORUM_LIMIT_S, QUORUM_PAUSE_S = 60.0, 0.2
COMMAND_NOT_FOUND = 127
RESTARTS_MOST = 3
NODES_DEFAULT = 3
WORDS_LIMIT_S, WORDS_PAUSE_S = 2.0, 0.05
STOPPED = re.compile(r"\*\*\* what to do: |Press a key to restart the machine")  # last words of a boot that goes no further
WHY = re.compile(r"the boot stops: |Shoal cannot start|\*\*\* panic")


def counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"


def folder_of(options):
    return paths.check_folder(options.dir or paths.default_folder(options.name))


def cluster_of(options):
    return Cluster(folder_of(options))


# ---- up ----

class Progress:
    """Shows what the machines are doing: a block that is redrawn on a terminal, a line a change elsewhere."""

    def __init__(self, count):
        self.live = sys.stderr.isatty()
        self.started = time.monotonic()
        self.rows = {}
        self.count, self.drawn = count, 0

    def update(self, row):
        before = self.rows.get(row["node"])
        self.rows[row["node"]] = row
        if self.live:
            self.draw()
        elif before is None or (before["state"], before["shell"]) != (row["state"], row["shell"]):
            print(self.text(row), file=sys.stderr, flush=True)

    def text(self, row):
        state = f"{row['state']} ({row['why']})" if row["why"] else row["state"]
        width = shutil.get_terminal_size().columns if self.live else 160
        return f"{time.monotonic() - self.started:6.1f} s  node {row['node']}  {state:10} {row['line']}"[:width - 1]

    def draw(self):
        up = f"\x1b[{self.drawn}A" if self.drawn else ""
        self.drawn = len(self.rows)
        body = "".join(f"\r\x1b[K{self.text(self.rows[n])}\n" for n in sorted(self.rows))
        sys.stderr.write(up + body)
        sys.stderr.flush()


def wait_for_shells(cluster, nodes, limit):
    """Follows the machines until every shell answers. A machine that ends by itself ends the waiting."""
    progress = Progress(nodes)
    end = time.monotonic() + limit
    with Connection(cluster.control_path()) as connection:
        connection.send("watch")
        while True:
            row = connection.answer()
            if row is None:
                raise ClusterError("the cluster was shut down")
            progress.update(row)
            if STOPPED.search(row["line"]):
                raise ClusterError(f"node {row['node']} stopped while starting: {stop_words(row['log'])}")
            if row["restarts"] >= RESTARTS_MOST and not row["shell"]:
                raise ClusterError(f"node {row['node']} keeps restarting: {stop_words(row['log'])}")
            rows = progress.rows.values()
            gone = [r for r in rows if r["state"] == "off" and r["boots"]]
            if gone:
                raise ClusterError(f"node {gone[0]['node']} ended while starting: {gone[0]['why']}; its log: {gone[0]['log']}")
            if len(rows) == nodes and all(r["shell"] for r in rows):
                return
            left = end - time.monotonic()
            if left <= 0 or not (b"\n" in connection.buffer or select.select([connection.socket], [], [], left)[0]):
                silent = [str(r["node"]) for r in rows if not r["shell"]]
                raise ClusterError(f"after {limit:.0f} s there is no shell on node {', '.join(silent)}")


def stop_words(log):
    """Why the kernel or the loader stopped, and what to do, as the console said it last."""
    end = time.monotonic() + WORDS_LIMIT_S
    text = ""
    while not text.endswith("\n") and time.monotonic() < end:  # the last line is still on its way
        time.sleep(WORDS_PAUSE_S)
        with open(log, errors="replace") as stream:
            text = stream.read()
    lines = [line.strip() for line in text.splitlines()]
    start = max((i for i, line in enumerate(lines) if WHY.search(line)), default=max(len(lines) - 4, 0))
    return "\n".join(lines[start:start + 4]).strip()


def wait_for_quorum(cluster, nodes, limit=QUORUM_LIMIT_S):
    """A cluster without a quorum is still worth talking to: then this only says what it waits for."""
    if cluster.exec(1, "raft", limit=QUORUM_LIMIT_S).status == COMMAND_NOT_FOUND:
        return
    end = time.monotonic() + min(limit, QUORUM_LIMIT_S)
    waiting = {n: "" for n in range(1, nodes + 1)}
    while waiting and time.monotonic() < end:
        for number in list(waiting):
            there, waiting[number] = cluster.has_quorum(number)
            if there:
                del waiting[number]
        if waiting:
            time.sleep(QUORUM_PAUSE_S)
    for number, what in waiting.items():
        print(f"node {number} is not in the cluster yet; it waits for {what}", file=sys.stderr)


def parse_conf(texts):
    """`key = value` for all nodes, `N:key = value` for one."""
    result = []
    for text in texts:
        number, colon, rest = text.partition(":")
        single = bool(colon) and number.strip().isdigit()
        result.append((int(number), rest) if single else (0, text))
    return result


def settings_of(options):
    settings = {"nodes": options.n, "boot": options.boot, "mem": options.mem, "smp": options.smp, "accel": options.accel,
                "conf": parse_conf(options.conf), "capture": options.capture, "logs": options.logs, "direct": options.direct,
                "nic": options.nic, "disk_model": options.disk, "disk_size": options.disk_size, "keep": options.keep,
                "outbound": options.outbound, "ntp_offset_s": 0 if options.ntp else None,
                "numbers": options.numbers, "mtu": options.mtu, "diskless": [int(n) for n in options.diskless.split(",") if n]}
    if options.seed is not None:
        settings["seed"] = options.seed
    return settings


def start(options, attached):
    kept = 0 if options.fresh else cluster_of(options).kept_nodes()
    if options.n is None:
        options.n = kept or NODES_DEFAULT
    preflight.check_conf(parse_conf(options.conf), options.n)
    preflight.check_nic(options.nic)
    preflight.provide_drivers(options.nic, options.disk)
    if options.fresh:
        cluster_of(options).discard()
    cluster = Cluster.up(name=options.name, folder=options.dir, attached=attached, **settings_of(options))
    try:
        if options.accel == "auto":
            status = cluster.status()
            print(accelerator.describe(accelerator.Choice(status["accel"], status["kvm_rejected"])), file=sys.stderr)
        if options.wait:
            wait_for_shells(cluster, options.n, options.limit)
            wait_for_quorum(cluster, options.n, options.limit)
    except ClusterError as error:
        if not attached:
            raise ClusterError(f"{error}\nthe cluster is still there ({cluster.folder}): `{paths.COMMAND} status`, `log NODE`, "
                               "`down`") from error
        keep_logs(cluster)
        cluster.down()
        raise
    except BaseException:
        cluster.down()
        raise
    return cluster


def keep_logs(cluster):
    """The consoles of a cluster that failed outlive its folder."""
    writable = os.access(paths.build_folder(), os.W_OK)  # an installed release is read-only
    target = os.path.join(paths.build_folder() if writable else tempfile.mkdtemp(prefix="shoal-"), "failed-run")
    shutil.rmtree(target, ignore_errors=True)
    os.makedirs(target)
    for row in cluster.status()["nodes"]:
        if os.path.exists(row["log"]):
            shutil.copy(row["log"], os.path.join(target, f"node{row['node']}.log"))
    print(f"the machines' console logs are in {target}", file=sys.stderr)


def command_up(options):
    started = time.monotonic()
    cluster = start(options, attached=False)
    status = cluster.status()
    print(f"{counted(options.n, 'node')} {'up' if options.wait else 'powered on'} in {time.monotonic() - started:.1f} s "
          f"({status['accel']}, seed {status['seed']}) in {cluster.folder}")
    which = f"--dir {shlex.quote(options.dir)} " if options.dir else f"--name {options.name} " * (options.name != "shoal")
    print(f"next: {paths.COMMAND} {which}console 1 · ssh 1 · url --login · exec 1 'nodes' · status · down")
    return 0


def command_add(options: argparse.Namespace) -> int:
    if options.n < 1:
        raise ClusterError(f"-n {options.n}: expected at least 1")
    preflight.check_conf([(0, line) for line in options.conf], 1)
    cluster = cluster_of(options)
    own = {key: value for key in ("mem", "smp") if (value := getattr(options, key))}
    for number in [cluster.add(options.diskless, options.conf, **own) for _ in range(options.n)]:
        if options.wait:
            cluster.wait_shell(number, options.limit)
            cluster.wait_quorum([number], options.limit)
        print(f"node {number} {'is up' if options.wait else 'is powered on'}")
    return 0


def add_add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-n", type=int, default=1, help="how many nodes (1)")
    parser.add_argument("--mem", type=int, help="memory in MiB (as the first nodes)")
    parser.add_argument("--smp", type=preflight.cpu_count, help="CPUs (as the first nodes)")
    parser.add_argument("--conf", action="append", default=[], metavar="'key = value'", help="one more line of shoal.conf")
    parser.add_argument("--diskless", action="store_true", help="without a disk")
    parser.add_argument("--limit", type=float, default=READY_LIMIT_S, help="seconds to wait for each node")
    parser.add_argument("--no-wait", dest="wait", action="store_false", help="return at power-on")


# ---- run: up, node 1's console, down ----

def open_script(path):
    try:
        return sys.stdin if path == "-" else open(path)
    except OSError as error:
        raise ClusterError(f"{path}: {error.strerror}; a file of commands for node 1's shell is expected") from error


def run_script(cluster, stream):
    """Feeds commands to node 1's shell one by one; the last one's status."""
    status = 0
    for line in stream:
        command = line.strip()
        if not command or command.startswith("#"):
            continue
        status = cluster.exec(1, command, on_output=write_out).status & 0xff
    return status


def command_run(options):
    path = options.script or (None if sys.stdin.isatty() else "-")
    script = open_script(path) if path else None
    cluster = start(options, attached=True)
    try:
        cluster.call("keep")
        if script:
            return run_script(cluster, script)
        print(cli_remote.directions(cluster), file=sys.stderr)
        print("This is the shell of node 1. `help` lists the commands; `poweroff` or Ctrl-] ends the cluster.",
              file=sys.stderr)
        try:
            stay_at_a_console(cluster)
        except (ClusterError, ConnectionError) as error:  # `down` from elsewhere
            print(f"The cluster has ended: {error}", file=sys.stderr)
        return 0
    finally:
        cluster.down()
        print(f"The disks stay in {cluster.folder}. To start afresh, {AFRESH}.", file=sys.stderr)


# ---- the console ----

def stay_at_a_console(cluster):
    """At node 1's, and at another's when that machine is lost: the cluster outlives it, and so does who watches that."""
    node, fresh = 1, True
    while not attach_console(cluster, node, fresh):
        rows = {row["node"]: row for row in cluster.status()["nodes"]}
        if rows[node]["why"] == "powered itself off":
            break
        heir = next((number for number, row in rows.items() if row["state"] != "off"), None)
        print(f"Node {node} went off ({rows[node]['why'] or 'it restarts'}). " +
              (f"This is the shell of node {heir}." if heir else "It was the last."), file=sys.stderr)
        if not heir:
            break
        node, fresh = heir, False


def attach_console(cluster, node, fresh=False):
    """The terminal becomes the machine's console, until ^] (True) or until the machine is off.
    fresh: starts a new shell in the admin's home, in place of the console's last lines."""
    with Connection(cluster.control_path()) as connection:
        connection.send("console", node=node, **({"replay": 0} if fresh else {}))
        connection.last_answer()
        if fresh:
            connection.socket.sendall(b"exec login\r")
        raw = sys.stdin.isatty()
        saved = termios.tcgetattr(sys.stdin) if raw else None
        try:
            if raw:
                tty.setraw(sys.stdin)
            return pump_console(connection)
        finally:
            if raw:
                termios.tcsetattr(sys.stdin, termios.TCSADRAIN, saved)
                print(file=sys.stderr)


def pump_console(connection):
    write_out(connection.buffer)
    inputs = [connection.socket, sys.stdin]
    while True:
        ready, _, _ = select.select(inputs, [], [])
        if connection.socket in ready:
            data = connection.socket.recv(65536)
            if not data:
                return False
            write_out(data)
        if sys.stdin in ready:
            data = os.read(sys.stdin.fileno(), 4096)
            before, detach, _ = data.partition(DETACH)
            if before:
                connection.socket.sendall(before)
            if detach:
                return True
            if not data:
                inputs.remove(sys.stdin)


def write_out(data):
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()


# ---- the other commands ----

def command_exec(options):
    if options.i:
        cli_remote.become_ssh(cluster_of(options), options.node, ["--", options.text])
    return cluster_of(options).exec(options.node, options.text, on_output=write_out).status & 0xff


def command_console(options):
    print("Ctrl-] leaves the console", file=sys.stderr)
    attach_console(cluster_of(options), options.node)
    return 0


def link_words(link):
    words = ["cut"] if link["cut"] else []
    words += [f"drops {link['drop']:g} %"] if link["drop"] else []
    words += [f"delays {link['delay_ms']:g} ms"] if link["delay_ms"] else []
    words += [f"{what}s {link[what]:g} %" for what in ("alter", "double", "reorder") if link[what]]
    return f"link {link['from']} -> {link['to']}: {', '.join(words)}"


def command_status(options):
    status = cluster_of(options).status()
    if options.json:
        print(json.dumps(status, indent=1))
        return 0
    print(f"cluster {status['name']} in {status['folder']}: {status['boot']}, {status['accel']}, seed {status['seed']}")
    for row in status["nodes"]:
        state = f"{row['state']} ({row['why']})" if row["why"] else row["state"]
        up = f"{row['seconds']:.0f} s" if row["seconds"] is not None else "-"
        print(f"node {row['node']:2}  {state:24} {row['address']:12} up {up:>7}  {counted(row['boots'], 'power-on')}, "
              f"{counted(row['restarts'], 'restart')}  {row['line'][:60]}")
    for link in status["links"]:
        print(link_words(link))
    for number, words in status["disks"].items():
        if words:
            print(f"disk of node {number}: {', '.join(words)}")
    return 0


def command_disk(options):
    cluster, node, what = cluster_of(options), options.node, options.what
    if what in ("save", "restore"):
        (cluster.save_disk if what == "save" else cluster.restore_disk)(node, options.image)
        return 0
    arguments = {name: value for name, value in vars(options).items()
                 if name in ("ms", "kind", "times", "area", "range", "count", "seed") and value is not None}
    if what == "full":
        arguments["from"] = options.offset
    answer = cluster.disk("counts" if what == "show" else what, node, **arguments)
    if "places" in answer:
        done = "bytes flipped" if what == "damage" else "sectors spoiled"
        print(f"{done} at {', '.join(map(str, answer['places'])) or '(no data to damage)'}")
    if what == "show":
        counts = answer["counts"]
        print(f"{', '.join(answer['words']) or 'healthy'}; {counts['reads']} reads, {counts['writes']} writes, "
              f"{counts['flushes']} flushes, {answer['unflushed']} writes not flushed")
    return 0


def add_disk_options(command):
    command.add_argument("node", type=cli_remote.node_number)
    kinds = command.add_subparsers(dest="what", required=True, metavar="WHAT")

    def kind(name, text):
        return kinds.add_parser(name, help=text, description=text)

    kind("slow", "add milliseconds of latency to each request; 0 ends it").add_argument("ms", type=float)
    kind("stall", "requests wait until `heal`")
    fail = kind("fail", "requests of a kind fail with an I/O error")
    fail.add_argument("kind", choices=badness.KINDS)
    fail.add_argument("--times", type=int, help="number of failures (default: all until `heal`)")
    kind("full", "writes beyond this byte fail with ENOSPC").add_argument("offset", type=int)
    for harm in (kind("damage", "flip a byte in used sectors"),
                 kind("spoil", "used sectors are unreadable until they are rewritten")):
        harm.add_argument("--area", choices=("superblocks", "log", "snapshots", "all"), help="area of the disk (log)")
        harm.add_argument("--range", type=int, nargs=2, metavar=("FROM", "TO"), help="byte range, instead of --area")
        harm.add_argument("--count", type=int, help="how many sectors (1)")
        harm.add_argument("--seed", type=int, help="seed that picks the sectors (1)")
    kind("save", "save an image of its flushed contents").add_argument("image", metavar="NAME")
    kind("restore", "restore a saved image; the node must be off").add_argument("image", metavar="NAME")
    kind("heal", "undo slow, stall, fail and full; damaged and spoiled sectors stay as they are")
    kind("show", "show the disk's faults and counters")


def command_replay(options):
    print(f"{cluster_of(options).replay(options.a, options.b, options.one_way)} frames sent again")
    return 0


def command_log(options):
    log = next((row["log"] for row in cluster_of(options).status()["nodes"] if row["node"] == options.node), None)
    if log is None:
        raise ClusterError(f"there is no node {options.node}")
    with open(log, "rb") as stream:
        shutil.copyfileobj(stream, sys.stdout.buffer)
    return 0


def command_down(options):
    try:
        cluster_of(options).down(keep=options.keep)
    except ClusterError:
        if not Cluster.remove_leftovers(folder_of(options)):
            raise
    return 0


def simple(method, *names):
    def run(options):
        getattr(cluster_of(options), method)(*(getattr(options, name) for name in names))
        return 0
    return run


def parse_disk_size(text: str) -> int:
    match = re.fullmatch(r"(\d+(?:\.\d+)?) ?([MGT])(?:I?B)?", text.upper())
    mebibytes = int(float(match[1]) * 1024 ** "MGT".index(match[2])) if match else 0
    if not 64 <= mebibytes <= 8 << 20:
        raise argparse.ArgumentTypeError(f"'{text}': expected a size from 64M to 8T, with the unit M, G or T")
    return mebibytes << 20


def parse_numbers(text: str) -> list[int]:
    if not re.fullmatch(r"[0-9]+(,[0-9]+)*", text):
        raise argparse.ArgumentTypeError(f"'{text}': expected numbers and commas, such as 1,65,1000")
    return [int(number) for number in text.split(",")]


def add_up_options(parser):
    parser.add_argument("-n", type=int, help=f"how many nodes (those that are kept, or {NODES_DEFAULT})")
    parser.add_argument("--boot", default="uefi", choices=("uefi", "pxe", "pvh"), help="boot method (uefi)")
    parser.add_argument("--mem", type=int, default=128, help="memory per node in MiB (128)")
    parser.add_argument("--smp", type=preflight.cpu_count, default="1", help="CPUs per node (1)")
    parser.add_argument("--accel", default="auto", choices=("auto", "kvm", "tcg"), help="accelerator; auto uses KVM if a probe boots under it")
    parser.add_argument("--seed", type=int, help="seed for frame loss and torn writes")
    parser.add_argument("--conf", action="append", default=[], metavar="'[N:]key = value'",
                        help="one more line of shoal.conf, for all nodes or one")
    parser.add_argument("--nic", choices=models.NICS, default="virtio", help="NIC model (igb needs QEMU 8 or later)")
    parser.add_argument("--mtu", type=int, metavar="BYTES",
                        help="the network's MTU, 1280 to 9000: DHCP announces it, and the switch drops larger packets")
    parser.add_argument("--disk", choices=models.DISKS, default="virtio", help="disk model; -4k has 4096-byte sectors")
    parser.add_argument("--disk-size", type=parse_disk_size, metavar="SIZE",
                        help="size of each new disk, such as 512M or 20G (1G); kept disks keep their size")
    parser.add_argument("--keep", action="store_true",
                        help="keep the disks, and so /data, after `down`; `run` always keeps them")
    parser.add_argument("--fresh", action="store_true", help="first delete the disks that are kept")
    parser.add_argument("--diskless", default="", metavar="N,N", help="nodes without a log disk")
    parser.add_argument("--numbers", type=parse_numbers, default=[], metavar="1,N,N",
                        help="the nodes' numbers in the cluster, up to 1000; the runner still counts its machines from 1")
    parser.add_argument("--direct", action="store_true",
                        help="QEMU's own disks and network: faster, but the only fault is a power cut")
    parser.add_argument("--outbound", action="store_true",
                        help="let nodes reach the host's network; 10.0.0.253 is the host's loopback")
    parser.add_argument("--ntp", action="store_true", help="serve the host's time by NTP, announced by DHCP")
    parser.add_argument("--capture", metavar="FILE", help="write all frames to a pcap file, from power-on")
    parser.add_argument("--logs", metavar="FOLDER", help="keep the console logs there, NODE.log")
    parser.add_argument("--limit", type=float, default=READY_LIMIT_S, help="seconds to wait for each node")
    parser.add_argument("--no-wait", dest="wait", action="store_false", help="return at power-on")


def build_parser():
    parser = argparse.ArgumentParser(prog="cluster", description=__doc__)
    parser.add_argument("--name", default="shoal", help="name of the cluster (shoal)")
    parser.add_argument("--dir", help="folder of the cluster, instead of one derived from the name")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")

    def add(name, handler, text, *arguments):
        command = commands.add_parser(name, help=text, description=text)
        # The name or folder may also follow the command, as people expect.
        command.add_argument("--name", default=argparse.SUPPRESS, help=argparse.SUPPRESS)
        command.add_argument("--dir", default=argparse.SUPPRESS, help=argparse.SUPPRESS)
        for argument in arguments:
            argument(command)
        command.set_defaults(handler=handler)

    def node(command):
        command.add_argument("node", type=cli_remote.node_number)

    def pair(command):
        command.add_argument("a", type=cli_remote.node_number)
        command.add_argument("b", type=cli_remote.node_number)

    def optional_pair(command):
        command.add_argument("a", type=cli_remote.node_number, nargs="?")
        command.add_argument("b", type=cli_remote.node_number, nargs="?")

    def flag(name, text):
        return lambda command: command.add_argument(name, action="store_true", help=text)

    add("up", command_up, "start machines and wait for their shells", add_up_options)
    add("add", command_add, "add machines to the running cluster", add_add_options)
    add("run", command_run, "start a cluster, open node 1's shell or run a script, then shut it down and keep its disks",
        add_up_options, lambda c: c.add_argument("script", nargs="?", help="commands for node 1's shell; - is standard input"))
    add("exec", command_exec, "run a command in a node's shell; exits with its status", node,
        lambda c: c.add_argument("text", metavar="COMMAND"), flag("-i", "forward standard input (over SSH)"))
    cli_remote.add_commands(add, cluster_of)
    add("image", lambda options: image_cli.run(options, cluster_of), "add, list and remove container images", image_cli.add_options)
    add("console", command_console, "use a node's console; Ctrl-] leaves", node)
    add("status", command_status, "show the state of the machines", flag("--json", "print JSON"))
    add("kill", simple("kill", "node"), "cut a node's power", node)
    add("pause", simple("pause", "node"), "stop a node's CPUs", node)
    add("resume", simple("resume", "node"), "resume a paused node", node)
    add("restart", simple("restart", "node", "blank_disk"), "cut a node's power if it is on, and power it on", node,
        flag("--blank-disk", "with a new, empty log disk"))
    add("cut", simple("cut", "a", "b", "one_way"), "block all frames between two nodes", pair, flag("--one-way", "only from A to B"))
    add("heal", simple("heal", "a", "b"), "undo cut, drop, delay, alter, double and reorder: everywhere, of one node, or of one link", optional_pair)
    add("drop", simple("drop", "a", "b", "percent", "one_way"), "drop a percentage of the frames between two nodes", pair,
        lambda c: c.add_argument("percent", type=float), flag("--one-way", "only from A to B"))
    add("delay", simple("delay", "a", "b", "ms"), "delay frames between two nodes", pair,
        lambda c: c.add_argument("ms", type=float))
    add("alter", simple("alter", "a", "b", "percent", "one_way"), "flip a bit in cluster frames between two nodes",
        pair, lambda c: c.add_argument("percent", type=float), flag("--one-way", "only from A to B"))
    for name, text in (("double", "deliver frames between two nodes twice"),
                       ("reorder", "reorder frames between two nodes")):
        add(name, simple(name, "a", "b", "percent", "one_way"), text, pair,
            lambda c: c.add_argument("percent", type=float), flag("--one-way", "only from A to B"))
    add("disk", command_disk, "make a node's log disk slow, full, failing or damaged; save and restore its image",
        add_disk_options)
    add("replay", command_replay, "resend the latest cluster frames between two nodes", pair,
        flag("--one-way", "only from A to B"))
    add("log", command_log, "print a node's console log", node)
    add("down", command_down, "end all machines and processes of the cluster, and remove its files unless they are kept",
        flag("--keep", "keep disks, key and logs for the next `up`"))
    return parser


def end_on_signal(*_):
    raise KeyboardInterrupt


def main():
    parser = build_parser()
    options, extra = parser.parse_known_args()
    if extra:
        hint = "; quote the command, as in: exec 1 'ls -l'" if options.command == "exec" else ""
        parser.error(f"unrecognized arguments: {' '.join(extra)}{hint}")
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, end_on_signal)
    try:
        sys.exit(options.handler(options))
    except ClusterError as error:
        sys.exit(f"cluster: {error}")
    except BrokenPipeError:
        sys.exit(1)
    except KeyboardInterrupt:
        sys.exit(130)
