"""Programs of each release get right pids on high nodes. Run by `make test-upgrade`."""
import pathlib
import re
import subprocess
import sys

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "tools"), str(TOP / "tests/system/support")]

from clusters import booted  # noqa: E402
from job_cluster import Shell  # noqa: E402
from sdk_build import image_with  # noqa: E402

FIRST_PIDS = {1: 10_000_000, 65: 10_625_000, 1000: 409_375_000}


def rows_of(text):
    return [(int(pid), host) for pid, host in re.findall(r"(-?\d+) (\w+)$", text, re.M)]


@pytest.mark.parametrize("version", ["0.1", "0.2", "0.3", "0.4", "0.5", "0.6", "0.7"])
def test_old_programs_know_their_pids(version, tmp_path):
    compiler = TOP / f"build/release-{version}/build/sdk/bin/shoal-cc"
    has_fork = version != "0.1"  # the pids of release 0.1 are serials
    programs = {"old": [TOP / "tests/guest/own_pids.c", *([] if has_fork else ["-DWITHOUT_FORK"])]}
    if has_fork:
        (tmp_path / "bare.c").write_text("#include <unistd.h>\nint main(int c, char **v) { return execv(v[1], v + 1); }\n")
        programs["bare"] = [tmp_path / "bare.c"]
    for name, words in programs.items():
        subprocess.run([compiler, "-s", *words, "-o", tmp_path / name], check=True)
    build = image_with(tmp_path, [tmp_path / name for name in programs])
    with booted(f"test_pids_{version}", len(FIRST_PIDS), numbers=list(FIRST_PIDS), build=build) as cluster:
        for node, first in FIRST_PIDS.items():
            for command in ("old", "sh -c 'old; true'", *(["bare /bin/old"] if has_fork else [])):
                rows = rows_of(Shell(cluster)(f"on {node} {command}"))
                assert len(rows) == (4 if has_fork else 2), rows
                assert all(0 < pid - (first if has_fork else 0) < 625_000 for pid, _ in rows), rows
                assert rows[0][1] == rows[-1][1] == f"node{node}"
