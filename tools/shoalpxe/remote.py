"""Commands for a server that has no terminal. They go through the socket `control` in its state folder."""
import contextlib
import json
import os
import socket
import socketserver
import threading
from pathlib import Path
from typing import Iterator

from . import PxeError, console, state
from .registry import Registry

NAME = "control"
LIMIT_S = 30


@contextlib.contextmanager
def short_path(folder: Path) -> Iterator[str]:
    """A socket's path has at most 107 bytes."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield f"/proc/self/fd/{descriptor}/{NAME}"
    finally:
        os.close(descriptor)


def run_and_collect(registry: Registry, line: str) -> dict[str, object]:
    said, say = list[str](), registry.say

    def say_twice(text: str) -> None:
        said.append(text)
        say(text)

    registry.say = say_twice
    try:
        return {"succeeded": console.run_command(registry, line, said.append), "lines": said}
    finally:
        registry.say = say


@contextlib.contextmanager
def listening(folder: Path, registry: Registry, lock: threading.Lock) -> Iterator[None]:
    class Handler(socketserver.StreamRequestHandler):
        timeout = LIMIT_S

        def handle(self) -> None:
            with contextlib.suppress(OSError, ValueError):
                line = str(json.loads(self.rfile.readline()))
                with lock:
                    answer = run_and_collect(registry, line)
                self.wfile.write(json.dumps(answer).encode())

    (folder / NAME).unlink(missing_ok=True)
    with short_path(folder) as path, socketserver.UnixStreamServer(path, Handler, bind_and_activate=False) as server:
        server.server_bind()
        (folder / NAME).chmod(0o600)
        server.server_activate()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
            (folder / NAME).unlink(missing_ok=True)


def running_folder() -> Path:
    found = sorted(path.parent for path in state.default_parent().glob(f"pxe-*/{NAME}"))
    if len(found) != 1:
        raise PxeError(f"{len(found) or 'no'} servers run with a state folder in {state.default_parent()}; give --state")
    return found[0]


def send(folder: Path, line: str) -> tuple[bool, list[str]]:
    try:
        with short_path(folder) as path, socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(LIMIT_S)
            connection.connect(path)
            connection.sendall(json.dumps(line).encode() + b"\n")
            answer = json.load(connection.makefile("rb"))
    except (FileNotFoundError, ConnectionError, TimeoutError, ValueError) as error:
        raise PxeError(f"no server with the state folder {folder} answers") from error
    return bool(answer["succeeded"]), list(answer["lines"])
