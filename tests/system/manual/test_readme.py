"""The README's examples, exactly as written, after a plain `make run`."""
import json
import os
import pty
import re
import select
import subprocess
import tempfile
import textwrap
import threading
from pathlib import Path

from limits import HANG_S
from sdk_build import TOP


def show(terminal, screen, prompt):
    seen = b""
    while select.select([terminal], [], []):
        try:
            screen.write(data := os.read(terminal, 4096))
        except OSError:
            break
        seen += data
        if re.search(rb"node1.*\$ ", seen):
            prompt.set()
    prompt.set()


def test_the_examples(logs):
    section = "".join(re.findall(r"^## Example.*?(?=^## )", (TOP / "README.md").read_text(), re.M | re.S))
    commands = textwrap.dedent("".join(re.findall(r"^    .*\n", section, re.M)))
    promised = re.search(r"It prints (\d+)", section)[1]
    assert int(promised) == sum(n * n for n in range(6001))
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder, (logs / "terminal").open("wb", buffering=0) as screen:
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("SHOAL_", "MAKE"))}
        environment["XDG_STATE_HOME"] = folder  # so that the default cluster is this test's own
        Path(folder, "tools").symlink_to(TOP / "tools")
        terminal, theirs = pty.openpty()
        first = subprocess.Popen(["make", "run"], cwd=TOP, env=environment, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)
        prompt = threading.Event()
        threading.Thread(target=show, args=(terminal, screen, prompt), daemon=True).start()
        try:
            assert prompt.wait(4 * HANG_S) and first.poll() is None, "make run gave no shell"
            with (logs / "commands").open("w") as trace:
                second = subprocess.run(["bash", "-exo", "pipefail", "-c", commands], cwd=folder, env=environment, text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=trace, timeout=8 * HANG_S)
            assert second.returncode == 0, (logs / "commands").read_text()[-3000:]
            lines = second.stdout.splitlines()
            assert "element 1\nelement 2\nelement 3\n" in second.stdout
            assert promised in lines and lines[-30:] == [str(n + 1) for n in range(30)]
            attempts = subprocess.run(["tools/cluster", "exec", "2", "job attempts count --json"], cwd=folder, env=environment,
                                      stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True, timeout=HANG_S).stdout
            nodes = [attempt["node"] for attempt in json.loads(attempts)]
            assert nodes[-3:-1] == [1, 3], "it has not moved from node 1 to node 3"
        finally:
            if first.poll() is None:
                os.write(terminal, b"\x1d")
            first.wait(HANG_S)
            os.close(terminal)
