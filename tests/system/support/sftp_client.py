"""An SFTP client that sends single requests and returns their replies undigested."""
import contextlib
import struct
import subprocess
import threading

from limits import HANG_S

INIT, VERSION, OPEN, CLOSE, READ, WRITE, LSTAT, FSTAT, SETSTAT, FSETSTAT = range(1, 11)
OPENDIR, READDIR, REMOVE, MKDIR, RMDIR, REALPATH, STAT, RENAME, READLINK, SYMLINK = range(11, 21)
STATUS, HANDLE, DATA, NAME, ATTRS = range(101, 106)
EXTENDED = 200
READS, WRITES, APPENDS, CREATES, TRUNCATES, EXCLUSIVE = (1 << bit for bit in range(6))
SIZE, OWNER, MODE, TIMES = (1 << bit for bit in range(4))
STATUSES = ["ok", "end", "missing", "denied", "failure", "bad message", "", "", "unsupported"]


class Long(int):
    """A field of 64 bits."""


def pack(*fields):
    def one(field):
        if isinstance(field, int):
            return field.to_bytes(8 if isinstance(field, Long) else 4, "big")
        data = field.encode() if isinstance(field, str) else field
        return one(len(data)) + data
    return b"".join(map(one, fields))


class Reader:
    def __init__(self, data):
        self.rest = data

    def take(self, count):
        taken, self.rest = self.rest[:count], self.rest[count:]
        assert len(taken) == count
        return taken

    def number(self):
        return int.from_bytes(self.take(4), "big")

    def string(self):
        return self.take(self.number())

    def attributes(self):
        values = struct.unpack(">Q5I", self.take(28)) if self.number() else ()
        return dict(zip(("size", "user", "group", "mode", "accessed", "modified"), values))


class Sftp:
    def __init__(self, server):
        self.server, self.requests, self.extensions = server, 0, {}
        kind, reply = self.exchange(INIT, 3)
        assert (kind, reply.number()) == (VERSION, 3)
        while reply.rest:
            name = reply.string()
            self.extensions[name] = reply.string()

    def exchange(self, kind, *fields):
        self.send(kind, *fields)
        return self.receive()

    def send(self, kind, *fields):
        self.server.stdin.write(pack(bytes([kind]) + pack(*fields)))
        self.server.stdin.flush()

    def receive(self):
        reply = Reader(self.server.stdout.read(Reader(self.server.stdout.read(4)).number()))
        return reply.take(1)[0], reply

    def __call__(self, request, *fields):
        """`request` is a packet type or the name of an extension."""
        if isinstance(request, str):
            return self(EXTENDED, request, *fields)
        self.requests += 1
        kind, reply = self.exchange(request, self.requests, *fields)
        assert reply.number() == self.requests
        if kind == STATUS:
            return STATUSES[reply.number()]
        if kind == NAME:
            return [(reply.string().decode(), reply.string().decode(), reply.attributes()) for _ in range(reply.number())]
        if kind == ATTRS:
            return reply.attributes()
        return reply.string() if kind in (HANDLE, DATA) else reply.rest

    def open(self, path, flags=READS | WRITES | CREATES):
        handle = self(OPEN, path, flags, 0)
        assert isinstance(handle, bytes), handle
        return handle

    def listing(self, path):
        handle, lines = self(OPENDIR, path), {}
        while (names := self(READDIR, handle)) != "end":
            lines.update({name: line for name, line, _ in names})
        return lines


@contextlib.contextmanager
def session(*command, **options):
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options) as server:
        watchdog = threading.Timer(HANG_S, server.kill)
        watchdog.start()
        try:
            yield Sftp(server)
        finally:
            watchdog.cancel()
            server.kill()
