"""The PXE server's hint about a machine that fetches the loader and does not run it."""
import http.client
import socket
from pathlib import Path

import pytest
from shoalpxe import server
from shoalpxe.endpoints import Endpoints
from shoalpxe.files import BUNDLE, LOADER
from shoalpxe.loader_watch import WAIT_S, LoaderWatch


class Watch(LoaderWatch):
    def __init__(self) -> None:
        self.now = 0.0
        super().__init__(lambda: self.now)

    def named_after(self, seconds: float) -> list[str]:
        self.now += seconds
        return [hint.partition(":")[0] for hint in self.take_hints(is_signed=False)]


def test_firmware_that_tries_again_gets_one_hint_until_it_boots() -> None:
    watch = Watch()
    for expected in ([], ["a"], [], []):
        watch.note_request(LOADER, "a")
        assert watch.named_after(WAIT_S / 2) == expected
    watch.note_request(BUNDLE, "a")
    watch.note_request(LOADER, "a")
    assert watch.named_after(WAIT_S) == ["a"]


@pytest.mark.parametrize("is_signed, remedy", [(False, "turn it off"), (True, "add the certificate")])
def test_the_remedy_depends_on_the_signature(is_signed: bool, remedy: str) -> None:
    watch = Watch()
    watch.note_request(LOADER, "a")
    watch.now = WAIT_S
    hint, = watch.take_hints(is_signed)
    assert f"If Secure Boot is on, {remedy}" in hint


def test_requests_over_tftp(tmp_path: Path) -> None:
    events = [f"sent /served/{LOADER} to 192.0.2.{host}" for host in (1, 2, 3)]
    events += [f"sent /served/{BUNDLE} to 192.0.2.1", f"failed sending /served/{BUNDLE} to 192.0.2.2",
               "sent /served/bios-notice.0 to 192.0.2.4"]
    watch, log = Watch(), tmp_path / "input"
    log.write_text("".join(f"dnsmasq-tftp[7]: {event}\n" for event in events))
    with log.open() as lines:
        server.follow_log(lines, tmp_path / "log", "ready", watch)
    assert watch.named_after(WAIT_S) == ["192.0.2.3"]


@pytest.mark.parametrize("requests, expected", [([("HEAD", LOADER)], []), ([("GET", LOADER)], ["127.0.0.1"]),
                                                ([("GET", LOADER), ("GET", BUNDLE)], [])])
def test_requests_over_http(tmp_path: Path, requests: list[tuple[str, str]], expected: list[str]) -> None:
    endpoints = Endpoints(tmp_path, None, print)
    endpoints.loaders = watch = Watch()
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    with endpoints.listening("127.0.0.1", port):
        client = http.client.HTTPConnection("127.0.0.1", port)
        for method, name in requests:
            (tmp_path / name).write_bytes(b"contents")
            client.request(method, f"/{name}")
            client.getresponse().read()
        client.close()
    assert watch.named_after(WAIT_S) == expected
