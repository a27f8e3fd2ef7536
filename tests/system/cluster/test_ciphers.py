"""Nodes with different CPUs agree on a cipher, which leaves the programs' vector registers alone."""
import pathlib
import subprocess

from limits import HANG_S
from sdk_build import BUILD, image_with, make

CPUS = {1: "max", 2: "max", 3: "max,-aes", 4: "max,-avx2"}


def test_nodes_with_and_without_aes(start, tmp_path):
    make("build/sdk.stamp")
    program = tmp_path / "vectors"
    subprocess.run([BUILD / "sdk/bin/shoal-cc", "-s", pathlib.Path(__file__).with_name("vectors.c"), "-o", program], check=True)
    cluster = start(nodes=len(CPUS), build=image_with(tmp_path, [program]), conf=[(0, "link_cipher = aes")],
                    node_settings={str(node): {"extra": ["-cpu", cpu]} for node, cpu in CPUS.items()})
    cluster.wait_quorum(CPUS, HANG_S)
    for node, cpu in CPUS.items():
        assert f"links prefer {'AES' if cpu == 'max' else 'ChaCha20'}" in cluster.exec(node, "log", HANG_S).text
        other = f"node{node % len(CPUS) + 1}"
        cluster.wait_until(lambda: cluster.exec(node, f"on {other} true", HANG_S).status == 0, f"{other} runs programs", HANG_S)
        assert cluster.exec(node, f"vectors fill | on {other} vectors drain", HANG_S).text == "intact\n"
    assert cluster.exec(1, "seq 60000 >/data/0", HANG_S).status == 0
    for node in CPUS:
        assert cluster.exec(node, f"cp /data/{node - 1} /data/{node} && seq 60000 | cmp - /data/{node}", HANG_S).status == 0


def test_chunks_that_were_encrypted_once_reach_both_replicas(start):
    cluster = start(nodes=3, conf=[(0, "link_cipher = aes")],
                    node_settings={str(node): {"extra": ["-cpu", "max"]} for node in (1, 2, 3)})
    cluster.wait_quorum((1, 2, 3), HANG_S)
    assert cluster.exec(1, "touch /data/f && seq 300000 >/data/f", HANG_S).status == 0
    for node in (2, 3):
        assert cluster.exec(node, "seq 300000 | cmp - /data/f", HANG_S).status == 0
