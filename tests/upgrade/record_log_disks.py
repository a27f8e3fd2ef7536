#!/usr/bin/python3
"""Records log disks of release 0.1 for test_formats.py. Usage: record_log_disks.py RELEASE BUILD_FOLDER

Each archive is the folder of a one-node cluster: its disk, its UUID and a throwaway cluster key."""
import io
import json
import pathlib
import sys
import tarfile
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "tools"))

from shoalcluster.client import Cluster  # noqa: E402

UUID = "5e0a1f1c-0000-4000-8000-000000000001"
START = {"settings.json": json.dumps({"uuid": UUID}).encode(), "key": b"fixture key, protects nothing..!",
         "node1/disk.img": bytes(8 << 20)}
BEFORE = ["put colour blue", "put gone 1", "put --sequence queue/ first", "put --append list a,", "lock gate -- true",
          "run --job true"]
FILLER = ["put filler " + "x" * 3000] * 100  # more than the log holds without a snapshot
AFTER = ["del gone", "put --append list b,", "txn if colour = blue then put checked yes"]


def record(build: str, commands: list[str], archive: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory(prefix="shoal-f") as name:
        folder = pathlib.Path(name)
        (folder / "node1").mkdir()
        for path, data in START.items():
            (folder / path).write_bytes(data)
        cluster = Cluster.up(folder=name, attached=True, nodes=1, accel="tcg", build=build)
        cluster.wait_shell(1)
        cluster.wait_quorum((1,))
        for command in commands:
            result = cluster.exec(1, command)
            assert result.status == 0, result
        cluster.down(keep=True)
        files = dict(START, **{path: (folder / path).read_bytes() for path in ("state.json", "node1/disk.img")})
    with tarfile.open(archive, "w:xz") as tar:
        for path, data in files.items():
            member = tarfile.TarInfo(path)
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    record(sys.argv[2], BEFORE + AFTER, HERE / "fixtures" / f"{sys.argv[1]}-log.tar.xz")
    record(sys.argv[2], BEFORE + FILLER + AFTER, HERE / "fixtures" / f"{sys.argv[1]}-snapshot.tar.xz")
