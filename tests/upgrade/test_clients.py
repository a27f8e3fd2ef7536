"""What users' programs see while a cluster is upgraded node by node. Run by `make test-upgrade`."""
import concurrent.futures
import hashlib
import itertools
import pathlib
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from access_clients import Api, Visitor, ok, run  # noqa: E402
from job_cluster import NODES  # noqa: E402
from mixed_cluster import released, upgrade  # noqa: E402

SIZES = (100, 20000, 300000)  # in the register, in one chunk, and in several
RECORDS = 20


def check_identity(sh, visitor, authority, token):
    """The clients trust only what the release has shown them. ssh chooses its own algorithms."""
    words = [word for word in visitor.ssh if not str(word).startswith("-oKexAlgorithms")]
    for node in NODES:
        words[words.index("-p") + 1] = sh.cluster.forward(node, 22)
        login = run(*words[:-1], "-oStrictHostKeyChecking=yes", words[-1], "get colour")
        assert (ok(login), login.stderr) == ("blue\n", b"")
        assert Api(sh.cluster, node, token, authority)("GET", "/v1/keys/colour")["value"] == "blue"


def check_close_to_open(sh, folder):
    """The reader has the file cached, and another descriptor keeps it open there."""
    for (writer, reader), size in zip(itertools.permutations(NODES, 2), itertools.cycle(SIZES)):
        file = f"{folder}/{writer}to{reader}"
        old = b"o" * size
        changes = {f"printf new 1<>{file}": b"new" + old[3:], f"printf more >>{file}": b"new" + old[3:] + b"more",
                   f"printf short >{file}": b"short", f"printf moved >{file}.new && mv {file}.new {file}": b"moved"}
        steps = "".join(f"; on {writer} sh -c '{change}'; md5sum <{file}; stat -c %s {file}" for change in changes)
        sh(f"""lua -e 'io.write(("o"):rep({size}))' >{file}""", writer)
        seen = sh(f"(set -e; exec 3<{file}; cat {file} >/dev/null{steps})", reader)
        assert seen == "".join(f"{hashlib.md5(data).hexdigest()}  -\n{len(data)}\n" for data in changes.values())


def check_writers_of_one_file(sh, folder):
    def write(node):
        sh(f"(for i in $(seq 0 {RECORDS - 1}); do printf {node} | dd of={folder}/parts bs=1 seek=$((20000 + 3 * i + {node} - 1)) "
           f"conv=notrunc 2>/dev/null && echo {node} $i >>{folder}/log || exit; done)", node)

    sh(f"head -c 20000 /dev/zero >{folder}/parts; touch {folder}/log")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(write, NODES))
    for node in NODES:
        assert sh(f"tail -c +20001 {folder}/parts", node) == "123" * RECORDS
        assert sorted(sh(f"cat {folder}/log", node).splitlines()) == sorted(f"{n} {i}" for n in NODES for i in range(RECORDS))


def test_each_stage_keeps_the_identity_and_close_to_open_consistency(tmp_path):
    with released(conf=[(0, "link_cipher = aes")],
                  node_settings={str(node): {"extra": ["-cpu", "max"]} for node in NODES}) as sh:
        visitor, authority, token = Visitor(sh.cluster, tmp_path), sh("access certificate"), sh.cluster.token()
        sh(f"put colour blue; echo '{visitor.public.decode().strip()}' | access add-key visitor --role admin")

        def check(stage):
            sh(f"mkdir /data/{stage}")
            sh.until(lambda: sh.json("fs status")["health"] == "healthy", "/data is healthy")
            assert all("AES" in sh("log | grep 'links prefer'", node) for node in NODES)
            check_identity(sh, visitor, authority, token)
            check_close_to_open(sh, f"/data/{stage}")
            check_writers_of_one_file(sh, f"/data/{stage}")

        check("released")
        for node in NODES:
            upgrade(sh, node)
            check(f"upgraded{node}")
        sh.until(lambda: sh.cluster.exec(1, "upgrade finalize").status == 0, "the upgrade is finalized")
        check("finalized")
