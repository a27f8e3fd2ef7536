"""pmix-server with the host's PMIx library. The test takes the place of the agent."""
import os
import socket
import struct
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

USER = Path(__file__).parents[3] / "user"
SOURCES = [USER / "bin/mpi/server/main.c", USER / "lib/mpi/channel.c", Path(__file__).with_name("peer_is_own.c")]
HEADER = struct.Struct("II")
LISTENING, HANG_S = 1, 60
RANK = "import ctypes, os; os._exit(ctypes.CDLL('libpmix.so.2').PMIx_Init(None, None, 0) != 0)"


def answer_until_it_listens(channel: socket.socket) -> int:
    with channel.makefile("rb") as requests:
        while True:
            kind, length = HEADER.unpack(requests.read(HEADER.size))
            data = requests.read(length)
            channel.sendall(HEADER.pack(kind, length) + data)
            if kind == LISTENING:
                return int(data[:-1])


@pytest.fixture
def port(tmp_path: Path) -> Iterator[int]:
    program = tmp_path / "pmix-server"
    subprocess.run(["gcc", *SOURCES, "-I", USER / "lib/mpi/include", "-o", program,
                    "-Wl,--wrap=getsockopt,--defsym=accept=accept_for_library,--export-dynamic-symbol=accept"], check=True)
    ours, theirs = socket.socketpair()
    ours.settimeout(HANG_S)
    variables = {**os.environ, "TMPDIR": str(tmp_path)}
    with ours, subprocess.Popen([program, "world", "1", "0"], stdin=theirs, env=variables) as server:
        theirs.close()
        try:
            yield answer_until_it_listens(ours)
        finally:
            server.kill()


def test_a_rank_connects_after_another_user_was_rejected(port: int) -> None:
    for _ in range(3):
        with socket.create_connection(("127.0.0.1", port), HANG_S, source_address=("127.0.0.2", 0)) as other:
            assert other.recv(1) == b""
    variables = {f"PMIX_SERVER_URI{version}": f"shoal.0;tcp4://127.0.0.1:{port}" for version in (21, 3, 4, 41)}
    variables.update(PMIX_NAMESPACE="world", PMIX_RANK="0", PMIX_SECURITY_MODE="native", PMIX_GDS_MODULE="hash")
    rank = subprocess.run([sys.executable, "-c", RANK], env={**os.environ, **variables}, timeout=HANG_S, check=False)
    assert rank.returncode == 0
