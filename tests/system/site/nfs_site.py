"""A test cluster with an NFS server on its switch: Linux's own, or Debian's nfs-ganesha in a network namespace."""
import contextlib
import os
import pathlib
import signal
import subprocess

import clusters
import namespaces
import pytest
from job_cluster import Shell
from limits import HANG_S
from linux_nfs_server import LinuxServer, LinuxServerBehindNat
from nfs_server import HOST, SWITCH_PORT, NfsServer  # noqa: F401 (the tests import the first two from here)
from rack import Terminal
from shoalcluster import paths
from site_network import until

needs_ganesha = pytest.mark.skipif(not namespaces.is_root(), reason="nfs-ganesha opens files by handle, which only root may do")
needs_linux_server = pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="this host allows no use of /dev/fuse")

CONFIGURATION = """
NFS_CORE_PARAM { Protocols = 3; Enable_RQUOTA = false; mount_path_pseudo = true; }
NFSV4 { Graceless = true; UseGetpwnam = true; }
MDCACHE { Dir_Chunk = 0; }
EXPORT_DEFAULTS { Protocols = 3; SecType = sys; PrivilegedPort = true; Attr_Expiration_Time = 0; }
"""
EXPORTS = {"open": "Access_Type = RW; Squash = No_Root_Squash;",
           "home": "Access_Type = RW; Squash = Root_Squash; Anonymous_uid = 65534; Anonymous_gid = 65534;",
           "sealed": "Access_Type = RO; Squash = No_Root_Squash;"}


class GaneshaServer(NfsServer):
    """It caches no attributes. `network` is a process whose network namespace it shares; else it has its own."""

    LOCK_KIND = "OFDLCK"

    def __init__(self, logs, network=None):
        super().__init__(logs)
        self.ganesha, self.variables = None, []
        enter = [*namespaces.inside(network, "--net"), "unshare"] if network else namespaces.in_new("--net")
        holder = Terminal([*enter, "--mount", "cat"], os.devnull)
        self.terminals.append(holder)
        holder.type("inside", "inside")
        self.inside = namespaces.inside(holder.process.pid, "--net", "--mount")
        self.shell("ip link set lo up; mount -t tmpfs none /run; mount -t tmpfs none /var/lib/nfs;"
                   "mkdir /run/rpcbind /run/ganesha /var/lib/nfs/sm /var/lib/nfs/sm.bak /var/lib/nfs/ganesha")
        exports = ""
        for number, (name, options) in enumerate(EXPORTS.items(), 1):
            (self.folder / name).mkdir()
            exports += (f"EXPORT {{ Export_Id = {number}; Path = {self.folder / name}; Pseudo = /{name}; {options}"
                        " FSAL { Name = VFS; } }\n")
        (self.folder / "ganesha.conf").write_text(CONFIGURATION + exports)

    def shell(self, script):
        return subprocess.check_output([*self.inside, "sh", "-ec", script], text=True)

    def run(self, name, command):
        self.terminals.append(Terminal([*self.inside, *map(str, command)], self.logs / f"{name}.log"))
        return self.terminals[-1]

    def plug_into(self, cluster):
        self.plug_namespace_into(cluster, self.inside)

    def may_hold(self, inode):
        """The host's other programs lock files on the same device."""
        return bool(self.shell(f"find -L /proc/$(cat {self.folder}/pid)/fd -maxdepth 1 -inum {inode} 2>/dev/null; true"))

    def answers(self, program):
        return not subprocess.run([*self.inside, "rpcinfo", "-T", "tcp", "127.0.0.1", program], capture_output=True).returncode

    def start(self):
        """It needs an address other than loopback."""
        if not self.ganesha:
            self.run("rpcbind", ["rpcbind", "-f"])
            until(lambda: self.answers("portmapper"))
            self.run("statd", ["rpc.statd", "--foreground", "--no-notify"])
            until(lambda: self.answers("status"))
        (self.folder / "pid").unlink(missing_ok=True)
        self.ganesha = self.run("ganesha", ["env", *self.variables, "ganesha.nfsd", "-F", "-L", "STDERR",
                                            "-f", self.folder / "ganesha.conf", "-p", self.folder / "pid"])
        self.ganesha.expect("NFS SERVER INITIALIZED")

    def kill(self):
        self.ganesha.cut_power()

    @contextlib.contextmanager
    def stalled(self):
        self.ganesha.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.ganesha.process.send_signal(signal.SIGCONT)


class NfsServerThatLosesPower(GaneshaServer):
    """A killed server loses nothing, since this machine keeps its page cache. This one loses what it has not synced.
    All files of /home must be written through it, from their start to their end."""

    def __init__(self, logs, network):
        super().__init__(logs, network)
        self.synced, self.fatal, self.lost_bytes = self.folder / "synced", self.folder / "fatal", 0
        self.synced.touch()
        self.synced.chmod(0o666)  # the server's threads take their clients' ids
        library = self.folder / "synced_sizes.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("synced_sizes.c")], check=True)
        self.variables = [f"LD_PRELOAD={library}", f"SYNCED_SIZES={self.synced}", f"FATAL_SIZE={self.fatal}"]

    @contextlib.contextmanager
    def losing_power(self, at_size):
        """Ends once the server has died, which it does when it is to sync a file of more than `at_size` bytes."""
        self.fatal.write_text(str(at_size))
        yield
        assert self.ganesha.process.wait(HANG_S) == -signal.SIGKILL
        self.fatal.unlink()
        durable = dict(sorted(tuple(map(int, line.split())) for line in self.synced.read_text().splitlines()))
        for path in filter(pathlib.Path.is_file, (self.folder / "home").rglob("*")):
            if lost := path.stat().st_size - durable.get(path.stat().st_ino, 0):
                self.lost_bytes += lost
                os.truncate(path, path.stat().st_size - lost)


SERVERS = {"ganesha": GaneshaServer, "linux": LinuxServer, "nat": LinuxServerBehindNat}
NEEDS = {"ganesha": [needs_ganesha], "linux": [needs_linux_server], "nat": [needs_linux_server, namespaces.needs_taps]}


def with_servers(*kinds):
    """For a fixture that passes `request.param` on as `kind`."""
    return pytest.fixture(scope="module", params=[pytest.param(kind, marks=NEEDS[kind]) for kind in kinds])


with_each_server = with_servers("ganesha", "linux")


@contextlib.contextmanager
def cluster_with_server(name, nodes, kind="ganesha", **settings):
    """Yields a Shell on a new cluster without mounts, and the running server. `name` is as for clusters.booted."""
    with clusters.booted(name, nodes, **settings) as cluster:
        logs = pathlib.Path(paths.build_folder(), "test", "system", name)
        with contextlib.closing(SERVERS[kind](logs)) as server:
            server.plug_into(cluster)
            server.start()
            yield Shell(cluster), server
