"""The server's own port: boot files and enrolment over HTTP, enrolment and progress reports over UDP."""
import contextlib
import functools
import http.server
import os
import re
import resource
import socket
import socketserver
import threading
from pathlib import Path
from typing import Callable, Iterator

from . import PxeError, files, protocol
from .loader_watch import LoaderWatch
from .registry import APPLICANTS_MAX, Registry

REPORT = re.compile(rb"SHR1 ([!-~]{1,31}) ([01]) ([ -~]{1,300})")  # from user/servers/announce
NO_ENTROPY = re.compile(rb"SHN1(.{6})", re.S)  # from boot/enrolment/enrol.c
IDLE_S = 30
BACKLOG = 4096  # after a power loss, all machines connect at once
DATAGRAM_BUFFER_BYTES = 4 << 20  # Linux grants at most net.core.rmem_max


class Endpoints:
    def __init__(self, served: Path, registry: Registry | None, say: Callable[[str], None]) -> None:
        self.served, self.registry, self.say = served, registry, say
        self.lock = threading.Lock()  # guards the registry
        self.loaders = LoaderWatch()
        # A waiting machine asks every second. It gets the same bytes again, which saves three X25519 operations.
        self.reply_to_wait = functools.lru_cache(APPLICANTS_MAX)(self.reply)

    def reply(self, request: bytes, answer: protocol.Answer) -> bytes:
        assert self.registry
        return protocol.encrypt_reply(protocol.Request(request), answer, self.registry.state.identity)

    def message(self, data: bytes, address: str) -> bytes | None:
        if not self.registry:
            return None
        with self.lock:
            if report := REPORT.fullmatch(data):
                self.registry.report(report[1].decode(), report[2] == b"1", f"{report[3].decode()} ({address})")
                if report[2] == b"1":
                    self.registry.note_address(report[1].decode(), address)
                return report[2]
            if notice := NO_ENTROPY.fullmatch(data):
                self.say(f"{notice[1].hex(':')} ({address}): cannot enrol without RDRAND or the firmware's random generator. "
                         "Give a virtual machine the CPU type `host` or a VirtIO RNG device. "
                         "On any other machine, use a key stick or `key enter`.")
                return protocol.ACKNOWLEDGEMENT
            try:
                if data.startswith(protocol.INVENTORY_MAGIC):
                    self.registry.take_inventory(*protocol.read_inventory(data))
                    return protocol.ACKNOWLEDGEMENT
                answer = self.registry.answer(protocol.Request(data), address)
                if answer.verdict == protocol.Verdict.WAIT:
                    return self.reply_to_wait(data, answer)
                return self.reply(data, answer)
            except ValueError:
                return None

    @contextlib.contextmanager
    def listening(self, address: str, port: int) -> Iterator[None]:
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # a download takes two descriptors
        try:
            servers = [HttpServer((address, port), HttpHandler), UdpServer((address, port), UdpHandler)]
        except OSError as error:
            raise PxeError(f"cannot listen on {address}:{port}: {error.strerror}; choose another port with --port") from error
        for server in servers:
            assert isinstance(server, (HttpServer, UdpServer))
            server.endpoints = self
            threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            for server in servers:
                server.shutdown()
                server.server_close()


class HttpServer(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = BACKLOG
    endpoints: Endpoints


class UdpServer(socketserver.UDPServer):
    endpoints: Endpoints

    def server_bind(self) -> None:
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, DATAGRAM_BUFFER_BYTES)
        super().server_bind()


class UdpHandler(socketserver.BaseRequestHandler):
    server: UdpServer

    def handle(self) -> None:
        data, udp = self.request
        if reply := self.server.endpoints.message(data, self.client_address[0]):
            udp.sendto(reply, self.client_address)


class HttpHandler(http.server.BaseHTTPRequestHandler):
    server: HttpServer
    protocol_version = "HTTP/1.1"
    timeout = IDLE_S

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # firmware ends connections with a reset
            super().handle()

    def do_GET(self) -> None:
        match = re.fullmatch(r"/enrol/((?:[0-9a-f]{2})+)", self.path)
        if self.path[1:] in files.NAMES:
            self.send_file(self.path[1:])
        elif match and (reply := self.server.endpoints.message(bytes.fromhex(match[1]), self.client_address[0])):
            self.send_head(len(reply))
            if self.command == "GET":
                self.wfile.write(reply)
        else:
            self.send_error(404)

    def send_head(self, length: int, content_type: str = "application/octet-stream") -> None:
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(length))
        self.end_headers()

    def send_file(self, name: str) -> None:
        """All downloads share the page cache. The open file stays whole if a new one replaces it."""
        endpoints, address = self.server.endpoints, self.client_address[0]
        with open(endpoints.served / name, "rb") as file:
            self.send_head(os.fstat(file.fileno()).st_size,
                           "application/efi" if name == files.LOADER else "application/octet-stream")
            if self.command == "HEAD":
                return
            endpoints.loaders.note_request(name, address)
            self.connection.sendfile(file)  # the timeout applies to each write
        if name == files.LOADER:
            endpoints.say(f"{address}: fetched the loader over HTTP")

    do_HEAD = do_GET

    def log_message(self, format: str, *arguments: object) -> None:
        """The operator sees events, not requests."""
