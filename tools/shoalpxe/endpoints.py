"""The server's own port: boot files and enrolment over HTTP, enrolment and progress reports over UDP."""
import contextlib
import http.server
import re
import socketserver
import threading
from pathlib import Path
from typing import Callable, Iterator

from . import PxeError, files, protocol
from .loader_watch import LoaderWatch
from .registry import Registry

REPORT = re.compile(rb"SHR1 ([!-~]{1,31}) ([01]) ([ -~]{1,300})")  # from user/servers/announce
NO_ENTROPY = re.compile(rb"SHN1(.{6})", re.S)  # from boot/enrolment/enrol.c
IDLE_S = 30


class Endpoints:
    def __init__(self, served: Path, registry: Registry | None, say: Callable[[str], None]) -> None:
        self.served, self.registry, self.say = served, registry, say
        self.lock = threading.Lock()  # guards the registry
        self.loaders = LoaderWatch()

    def message(self, data: bytes, address: str) -> bytes | None:
        if not self.registry:
            return None
        with self.lock:
            if report := REPORT.fullmatch(data):
                self.registry.report(report[1].decode(), report[2] == b"1", f"{report[3].decode()} ({address})")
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
                request = protocol.Request(data)
                return protocol.encrypt_reply(request, self.registry.answer(request, address), self.registry.state.identity)
            except ValueError:
                return None

    def resource(self, path: str, address: str) -> bytes | None:
        if match := re.fullmatch(r"/enrol/((?:[0-9a-f]{2})+)", path):
            return self.message(bytes.fromhex(match[1]), address)
        return (self.served / path[1:]).read_bytes() if path[1:] in files.NAMES else None

    @contextlib.contextmanager
    def listening(self, address: str, port: int) -> Iterator[None]:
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
    request_queue_size = 256
    endpoints: Endpoints


class UdpServer(socketserver.UDPServer):
    endpoints: Endpoints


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
        body = self.server.endpoints.resource(self.path, self.client_address[0])
        if body is None:
            self.send_error(404)
            return
        is_loader = self.path[1:] == files.LOADER
        self.send_response(200)
        self.send_header("Content-Type", "application/efi" if is_loader else "application/octet-stream")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "HEAD":
            return
        self.server.endpoints.loaders.note_request(self.path[1:], self.client_address[0])
        for start in range(0, len(body), 65536):  # the timeout applies to each write
            self.wfile.write(body[start:start + 65536])
        if is_loader:
            self.server.endpoints.say(f"{self.client_address[0]}: fetched the loader over HTTP")

    do_HEAD = do_GET

    def log_message(self, format: str, *arguments: object) -> None:
        """The operator sees events, not requests."""
