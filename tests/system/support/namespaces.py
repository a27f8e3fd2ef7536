"""Network namespaces for tests. Without root, they all belong to one user namespace, whose root is the tests' user."""
import contextlib
import ctypes
import fcntl
import functools
import os
import socket
import struct
import subprocess
import sys
from pathlib import Path

import pytest

CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
SEND_SOCKET = ("import socket, sys; made = socket.socket(type=int(sys.argv[1]));"
               "socket.send_fds(socket.socket(fileno=0), [b'.'], [made.fileno()])")
ROOTS_PATH = ["env", f"PATH={os.environ['PATH']}:/usr/sbin:/sbin"]
libc = ctypes.CDLL(None, use_errno=True)


def is_root():
    return os.geteuid() == 0


@functools.cache
def are_allowed():
    return is_root() or not subprocess.run(["unshare", "--map-root-user", "--net", "true"], capture_output=True).returncode


needs_namespaces = pytest.mark.skipif(not are_allowed(), reason="this host allows no user namespaces")
needs_taps = pytest.mark.skipif(not (are_allowed() and os.access("/dev/net/tun", os.W_OK)),
                                reason="this host allows no user namespaces, or no use of /dev/net/tun")


@functools.cache
def user_namespace():
    """The process that holds it, which ends with this one."""
    holder = subprocess.Popen(["unshare", "--map-root-user", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE)
    assert holder.stdout.readline()
    return holder


def inside(pid, *kinds):
    """The start of a command that runs as root in these namespaces of a process."""
    user = [] if is_root() else ["--user", "--preserve-credentials"]
    return ["nsenter", "--target", str(pid), *user, *kinds, *ROOTS_PATH]


def in_new(*kinds):
    """The start of a command that runs as root in new namespaces."""
    return [*([] if is_root() else inside(user_namespace().pid)), "unshare", *kinds]


def socket_in(pid, kind):
    """An IPv4 socket of that process's network. A child makes it, because only root could return from there."""
    here, there = socket.socketpair()
    with here, there:
        subprocess.run([*inside(pid, "--net"), sys.executable, "-IS", "-c", SEND_SOCKET, str(int(kind))], stdin=there, check=True)
        return socket.socket(fileno=socket.recv_fds(here, 1, 1)[1][0])


@contextlib.contextmanager
def returning():
    """Root's thread returns to its present network afterwards."""
    with open("/proc/thread-self/ns/net") as original:
        try:
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


@contextlib.contextmanager
def visiting(pid):
    """The sockets and threads that root makes meanwhile stay in that process's network."""
    with returning(), open(f"/proc/{pid}/ns/net") as network:
        assert libc.setns(network.fileno(), CLONE_NEWNET) == 0
        yield


def enter_user_namespace():
    """The process keeps its ids. It must have only one thread."""
    uid, gid = os.geteuid(), os.getegid()
    assert libc.unshare(CLONE_NEWUSER) == 0, os.strerror(ctypes.get_errno())
    for name, text in ("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1"):
        Path("/proc/self", name).write_text(text)


@contextlib.contextmanager
def own_network(request):
    """The threads and processes that start meanwhile have only a loopback of their own. `request` is a fixture's."""
    with contextlib.ExitStack() as stack:
        if is_root():
            stack.enter_context(returning())
        elif any(item.path != request.path for item in request.session.items):
            pytest.skip("without root, this file must run alone, since its process loses the host's network")
        else:
            enter_user_namespace()
        assert libc.unshare(CLONE_NEWNET) == 0
        with socket.socket() as control:
            fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        yield
