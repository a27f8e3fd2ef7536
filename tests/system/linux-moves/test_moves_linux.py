"""Linux programs in an image move, and outlast an upgrade and a power cut."""
import hashlib
import subprocess

import pytest

from images import add_image, debian_image
from job_cluster import NODES, booted
from limits import HANG_S

# Each round is a line of output and of a file. The last 20 rounds wait for the file `stop`.
COMPUTATION = """
import hashlib, os, sys, threading, time
folder = sys.argv[1]
states = [b"%d" % n for n in range(3)]
def stir(n):
    for _ in range(200):
        states[n] = hashlib.sha256(states[n]).digest()
with open(f"{folder}/rounds", "a") as rounds:
    for number in range(400):
        threads = [threading.Thread(target=stir, args=(n,)) for n in range(3)]
        [thread.start() for thread in threads]
        [thread.join() for thread in threads]
        for stream in (sys.stdout, rounds):
            print(number, b"".join(states).hex()[::8], file=stream, flush=True)
        while not os.path.exists(f"{folder}/stop") and (time.sleep(0.5) or number >= 380):
            pass
"""
PIPELINE = """
echo ready > /layer
cat /layer
for i in $(seq 400); do seq ${i}00 ${i}99; [ -e $1/stop ] || sleep 0.5; done | gzip > $1/numbers.gz
cat /layer
"""


@pytest.fixture(scope="module")
def sh():
    with booted("test_moves_linux", mem=256) as shell:
        add_image(shell.cluster, "py", debian_image())
        yield shell


def moves(sh, name, node=1):
    return sh.json(f"job show {name}", node)["moves"][0]


def test_jobs_outlast_an_upgrade_and_a_power_cut(sh, tmp_path):
    sh.write("/data/computation.py", COMPUTATION)
    sh.write("/data/pipeline.sh", PIPELINE)
    names = {"computation": "python3 /data/computation.py", "pipeline": "bash /data/pipeline.sh"}
    for name, command in names.items():
        sh(f"run --job --name {name} --checkpoint 10s --image py {command} /data")
    sh.until(lambda: all(sh(f"job logs {name}") for name in names), "both have begun")
    assert sh.cluster.exec(1, "upgrade", limit=4 * HANG_S).status == 0
    sh.until(lambda: all(row["restarts"] for row in sh.cluster.status()["nodes"]), "the last node reboots")
    for node in NODES:
        sh.cluster.wait_shell(node, HANG_S)
    sh.all_ready()
    victim = sh.running("computation", 1)[0]
    survivor = victim % 3 + 1
    sh.running("pipeline", 1)
    sh(f"job move pipeline {victim}")
    before = {name: moves(sh, name)["moves"] for name in names}
    assert all(before.values())
    sh.cluster.kill(victim)
    sh.until(lambda: all(moves(sh, name, survivor)["moves"] > before[name] for name in names), "both continue")
    sh("touch /data/stop; job wait computation pipeline", survivor)

    (tmp_path / "stop").touch()
    expected = subprocess.check_output(["/usr/bin/python3", "-c", COMPUTATION, tmp_path], text=True)
    assert sh("job logs --all --stdout computation", survivor) == expected == sh("cat /data/rounds", survivor)
    assert sh("job logs --all --stdout pipeline", survivor) == "ready\nready\n"
    numbers = "".join(f"{n}\n" for n in range(100, 40100)).encode()
    packed = subprocess.run(["gzip"], input=numbers, check=True, capture_output=True).stdout
    assert sh("sha256sum < /data/numbers.gz", survivor).split()[0] == hashlib.sha256(packed).hexdigest()
