"""events.py CHECK ARG...: the checks of test_events.py that run in an image."""
import ctypes
import errno
import os
import select
import socket
import stat
import struct
import subprocess
import sys
import time
from pathlib import Path

MODIFY, CREATE, DELETE, DELETE_SELF, MOVE_SELF, OVERFLOW, IGNORED = 2, 0x100, 0x200, 0x400, 0x800, 0x4000, 0x8000
ATTRIB, ISDIR = 4, 0x40000000
libc = ctypes.CDLL(None, use_errno=True)
queue = libc.inotify_init()


def watch(path, mask):
    number = libc.inotify_add_watch(queue, os.fsencode(path), mask)
    return number if number > 0 else -ctypes.get_errno()


def read():
    data, at, events = os.read(queue, 1 << 20), 0, []
    while at < len(data):
        number, mask, _, length = struct.unpack_from("iIII", data, at)
        events.append((number, mask, data[at + 16:at + 16 + length].rstrip(b"\0").decode()))
        at += 16 + length
    return events


def expect(*wanted):
    events = []
    while len(events) < len(wanted) and select.select([queue], [], [], 30)[0]:
        events += read()
    assert events == list(wanted), events[-20:]


def append(path):
    with open(path, "a") as file:
        file.write("x")


def outside(node, script):
    subprocess.run(["/shoal/bin/on", str(node), "--image", "none", "sh", "-ec", script], check=True)


def pause(name):
    print("ready", flush=True)
    while not os.path.exists(f"/data/{name}.stop"):
        time.sleep(0.2)


def overflow():
    files = [os.open(f"/tmp/{name}", os.O_CREAT | os.O_WRONLY) for name in "ab"]
    watch("/tmp", MODIFY)
    for n in range(16500):
        os.write(files[n % 2], b"x")
    assert read() == [(1, MODIFY, "a"), (1, MODIFY, "b")] * 8192 + [(-1, OVERFLOW, "")]
    os.write(files[0], b"x")
    expect((1, MODIFY, "a"))


def image_file():
    """Its watch outlasts the copy into the layer, and another program shares the queue."""
    watch("/usr/bin/seq", MODIFY | DELETE_SELF)
    epoll = select.epoll()
    epoll.register(queue, select.EPOLLIN | select.EPOLLET)
    assert not epoll.poll(0)
    with open("/usr/bin/seq", "ab", 0) as file:
        file.write(b"x")
        assert epoll.poll(0) and not epoll.poll(0)
        assert subprocess.check_output(["head", "-c16"], stdin=queue) == struct.pack("iIII", 1, MODIFY, 0, 0)
        os.unlink("/usr/bin/seq")
        assert not epoll.poll(0)
    expect((1, DELETE_SELF, ""), (1, IGNORED, ""))


def other_calls():
    for top in ("/usr", "/dev/shm", "/data"):
        os.makedirs(f"{top}/calls/d")
        file = os.open(f"{top}/calls/f", os.O_CREAT | os.O_WRONLY)
        number = watch(f"{top}/calls", MODIFY | ATTRIB)
        os.posix_fallocate(file, 0, 10)
        for name in "fd":
            os.setxattr(f"{top}/calls/{name}", "user.a", b"1")
        os.open(f"/proc/self/fd/{file}", os.O_WRONLY | os.O_TRUNC)
        expect((number, MODIFY, "f"), (number, ATTRIB, "f"), (number, ATTRIB | ISDIR, "d"), (number, MODIFY, "f"))
    assert watch("/proc/uptime", MODIFY) == -errno.ENOSPC


def permissions(top):
    assert {watch(f"{top}/{name}", MODIFY) for name in ("closed", "closed/absent", "write-only")} == {-errno.EACCES}
    watch(top, MODIFY)
    append(f"{top}/write-only")
    append(f"{top}/open")
    expect((1, MODIFY, "open"))


def other_node():
    os.mkdir("/data/far")
    for n in range(20):  # the directory splits
        append(f"/data/far/{n:0200}")
    append("/data/log")
    watch("/data/far", CREATE | DELETE)
    watch("/data/log", MODIFY | MOVE_SELF | DELETE_SELF)
    for script, *events in [("echo >>/data/log", (2, MODIFY, "")), (": >/data/far/new", (1, CREATE, "new")),
                            ("mv /data/log /data/log.1", (2, MOVE_SELF, "")), ("rm /data/far/new", (1, DELETE, "new")),
                            ("rm /data/log.1", (2, DELETE_SELF, ""), (2, IGNORED, ""))]:
        outside(2, script)
        expect(*events)


def working_directory():
    watch(".", CREATE | MODIFY)
    append("new")
    expect((1, CREATE, "new"), (1, MODIFY, "new"))


def left_behind():
    watch("/dev/shm/left", DELETE_SELF)
    pause("left")
    expect((1, DELETE_SELF, ""), (1, IGNORED, ""))


def restart():
    os.mkdir("/data/restart")
    watch("/data/restart", CREATE)
    print("ready", flush=True)
    expect((-1, OVERFLOW, ""))
    append("/data/restart/new")
    expect((1, CREATE, "new"))


def listen(path):
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    listener.listen()
    return listener


def connect(path):
    return socket.socket(socket.AF_UNIX).connect_ex(path)


def sockets():
    with listen("/data/socket"):
        for n in range(20):  # closed ones are collected
            listen(f"/data/socket{n}").close()
        os.rename("/data/socket", "/data/renamed")
        assert stat.S_ISSOCK(os.stat("/data/renamed").st_mode)
        assert [connect(f"/data/{name}") for name in ("renamed", "socket0", "socket19")] == [0] + [errno.ECONNREFUSED] * 2


def move():
    folders = ["/usr/share/mine", "/dev/shm/mine", "/data/mine"]
    for folder in folders:
        os.mkdir(folder)
        append(f"{folder}/f")
        watch(folder, MODIFY)
        watch(f"{folder}/f", MODIFY)
    os.mkfifo("/data/pipe")
    os.mkfifo("/data/awaited")
    reader = subprocess.Popen(["cat", "/data/awaited"], stdout=subprocess.PIPE)
    pipe = os.open("/data/pipe", os.O_RDWR)
    os.write(pipe, b"before ")
    with listen("/data/listener"):
        append(f"{folders[0]}/f")
        pause("move")
        assert connect("/data/listener") == 0
    events = read()
    assert events[:2] == [(1, MODIFY, "f"), (2, MODIFY, "")] and set(events[2:]) == {(6, MODIFY, ""), (-1, OVERFLOW, "")}, events
    for n, folder in enumerate(folders):
        append(f"{folder}/f")
        expect((2 * n + 1, MODIFY, "f"), (2 * n + 2, MODIFY, ""))
    assert watch("/", MODIFY) == 7
    for name in ("pipe", "awaited"):
        Path("/data", name).write_text("after")
    assert os.read(pipe, 99) == b"before after" and os.path.samestat(os.fstat(pipe), os.stat("/data/pipe"))
    assert reader.communicate()[0] == b"after"


globals()[sys.argv[1]](*sys.argv[2:])
print("ok")
