"""Each program of `make ports` does real work on another node. The host checks the results."""
import base64
import bz2
import gzip
import hashlib

import pytest

from sdk_build import BUILD, image_with, make
from limits import HANG_S

NUMBERS = "".join(f"{n}\n" for n in range(1, 20001)).encode()
DIGEST = hashlib.sha256(NUMBERS).hexdigest()


def check_compressors(say):
    for program, decompress in (("bzip2", bz2.decompress), ("minigzip", gzip.decompress)):
        say(f"seq 20000 > numbers; on 2 {program} numbers")
        assert decompress(base64.b64decode(say("base64 numbers.*"))) == NUMBERS
        assert say(f"on 2 {program} -d numbers.* && sha256sum numbers").startswith(DIGEST)


def check_curl(say):
    say(r"seq 20000 | gzip > body; printf 'HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n' "
        "$(wc -c < body) | cat - body > response")
    fetch = "curl -sS --compressed --retry 20 --retry-connrefused -o fetched http://10.0.0.1:8000/numbers"
    say(f"nc -l 8000 < response > request & on 2 {fetch} && wait")
    assert say("sha256sum fetched").startswith(DIGEST)
    assert say("cat request").startswith("GET /numbers HTTP/1.1")


def check_redis(say):
    """The second server has only the snapshot that the first wrote from a forked child."""
    serve = ("r() { redis-cli -h 10.0.0.2 \"$@\"; }; on 2 redis-server --protected-mode no --save '' > redis.log & "
             "until r ping 2>&1 | grep -q PONG; do kill -0 $! || { cat redis.log; exit 1; }; sleep 0.2; done; ")
    say(serve + "seq 200 | sed 's/^/incrby sum /' | r; r bgsave; until [ -e dump.rdb ]; do sleep 0.2; done; r shutdown; wait")
    assert say(serve + "r eval \"return redis.call('get', 'sum') * 2\" 0; r shutdown; wait") == "40200\n"


def check_sqlite(say):
    """The database is in node 1's /tmp. Without --exclusive, each of 1,400 queries costs several round trips for locks."""
    assert "TOTAL" in say("on 2 speedtest1 --size 1 --exclusive speed.db")
    assert say("sqlite3 speed.db 'pragma integrity_check'") == "ok\n"


CHECKS = {"redis": check_redis, "zlib bzip2": check_compressors, "sqlite3": check_sqlite, "curl": check_curl}


@pytest.mark.parametrize("ports", CHECKS)
def test_ports(tmp_path, start, monkeypatch, ports):
    monkeypatch.setenv("PORTS", ports)
    make("ports")
    cluster = start(nodes=2, build=image_with(tmp_path, (BUILD / "ports" / "bin").iterdir()))
    for node in (1, 2):
        cluster.wait_shell(node, HANG_S)
    cluster.wait_quorum((1, 2), HANG_S)

    def say(command):
        result = cluster.exec(1, command, limit=HANG_S)
        assert result.status == 0, f"{command}: {result}"
        return result.text

    CHECKS[ports](say)
