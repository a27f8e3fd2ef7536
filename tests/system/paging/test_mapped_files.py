"""Shared mappings of /data together with locks, quotas and stat."""
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from access_clients import Visitor, ok, shell
from clusters import booted


def install(cluster, path):
    target = f"/tmp/{Path(path).name}"
    ok(cluster.ssh(1, f"cat > {target} && chmod 755 {target}", Path(path).read_bytes()))


@pytest.fixture(scope="module")
def cluster():
    with booted("test_mapped_files", 2) as started:
        yield started


@pytest.fixture(scope="module")
def alice(cluster, tmp_path_factory):
    visitor = Visitor(cluster, tmp_path_factory.mktemp("alice"))
    ok(cluster.ssh(1, "access add-key alice --role account && fs quota alice --bytes 1M", visitor.public))
    return visitor


def test_a_lock_refreshes_a_mapping_and_an_unlock_commits_it(cluster):
    shell(cluster, "printf 0 > /data/n; echo 'n=$(cat /data/n); printf $((n + 1)) 1<>/data/n' > /data/add")
    assert shell(cluster, "mapped_file count /data/n 'on 2 flock /data/n sh /data/add' && on 2 cat /data/n") == "3"


def test_a_mapping_beyond_the_quota_does_not_replace_a_good_file(alice):
    assert ok(alice("echo good > result; mapped_file fill draft 'mv draft result'; kill -l $?; cat result")) == "BUS\ngood\n"
    assert int(ok(alice("tr -cd x < draft | wc -c; rm draft"))) == 15 << 16


def test_writers_that_keep_trying_at_their_quota_are_all_told(cluster, alice):
    shell(cluster, "fs quota alice --bytes 0")
    done = alice("for n in $(seq 8); do (for try in 1 2 3; do echo more >> retried; done) & done; wait")
    assert done.stderr.lower().count(b"quota") == 24


def test_gnu_tar_does_not_take_uncommitted_stores_for_a_hole(cluster):
    tar = shutil.which("tar")
    for path in [tar, *re.findall(r"/\S+", subprocess.check_output(["ldd", tar], text=True))]:
        install(cluster, path)
    gnu_tar = "/tmp/ld-linux-x86-64.so.2 --library-path /tmp /tmp/tar --numeric-owner"
    # Status 1 says that a commit has changed the file's time meanwhile.
    shell(cluster, f"cd /data; mapped_file fill fresh '{gnu_tar} -cSf /tmp/a.tar fresh; [ $? -le 1 ]'")
    assert int(shell(cluster, f"cd /tmp; {gnu_tar} -xf a.tar && tr -cd x < fresh | wc -c")) == 2 << 20
