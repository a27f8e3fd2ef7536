"""A task that loses files on its node does not succeed, even if it ignores all errors, and its owner learns why."""
import shutil

import pytest

import clusters
import job_cluster
from access_clients import Api, ok
from images import add_image
from limits import HANG_S
from movable import await_output, finish, start, waiting
from shoalcluster import paths

FILL = "dd if=/dev/zero bs=64k"


@pytest.fixture(scope="module")
def sh(tmp_path_factory):
    root = tmp_path_factory.mktemp("box")
    (root / "bin").mkdir()
    shutil.copy(f"{paths.build_folder()}/root/bin/busybox", root / "bin/sh")
    with job_cluster.booted("test_losses", mem=128, disk_size=512 << 20) as shell:
        add_image(shell.cluster, "box", root)
        yield shell


def start_careless(sh, name, flags, before="echo result > f"):
    start(sh, name, f"sh -c '{before}; echo ready; {waiting(name)}; cat f > /dev/null; true'", f"--directory scratch {flags}")


def check_lost(sh, name, cause):
    assert cause in sh(f"job wait {name}", status=1)
    assert cause in sh(f"job why {name}")
    await_output(sh, name, cause)


def test_a_restart_of_the_images_server(sh):
    start_careless(sh, "inside", "--node 3 --image box")
    start_careless(sh, "outside", "--node 3")
    sh("service stop images", 3)
    check_lost(sh, "inside", "the writable layers are gone")
    assert finish(sh, "outside") == "ready\n"


def start_mapper(sh, name, path, flags="", variables=""):
    sh.write(f"/data/{name}.sh", f"paged_file write {path} 32; "
                                 f"{variables} paged_file keep {path} 32 'echo ready; {waiting('spilled')}'; true")
    start(sh, name, f"sh /data/{name}.sh", f"--directory scratch --node 2 --mem 12M {flags}")


def test_a_failed_disk(sh):
    start_mapper(sh, "shared", "f")
    start_mapper(sh, "private", "/f", "--image box", "PRIVATE=1")
    start_careless(sh, "spilled", "--node 2 --mem 8M", f"{FILL} of=f count=1600 2> /dev/null")
    start_careless(sh, "small", "--node 2 --mem 8M")
    sh.cluster.disk("fail", 2, kind="read")
    sh("touch /data/spilled.stop")
    for name in "spilled", "shared", "private":
        check_lost(sh, name, "a disk has failed under its scratch files")
    sh.cluster.disk("heal", 2)
    assert finish(sh, "small") == "ready\n"


def test_a_restart_of_the_names_server(sh):
    """Node 3 runs no more commands of the test once its terminals have lost their name space."""
    authority = sh("access certificate")
    Api(sh.cluster, 3, authority=authority)("GET", "/v1/fs")
    sh.write("/tmp/again.sh", "echo ready; [ $SHOAL_ATTEMPT = 2 ] || sleep 999")
    start(sh, "again", "sh /tmp/again.sh", "--node 3 --image box --restart on-failure --file /tmp/again.sh")
    start_careless(sh, "plain", "--node 3")
    sh.cluster.type(3, "service stop names\n")
    check_lost(sh, "plain", "/tmp is gone")
    assert finish(sh, "again") == "ready\n"
    assert ok(sh.cluster.ssh(3, "echo new > /tmp/f; cat /tmp/f")) == "new\n"
    Api(sh.cluster, 3, authority=authority)("GET", "/v1/fs")


def test_a_failure_is_known_while_its_log_waits_for_space():
    with clusters.booted("test_losses_full", 1, mem=128, disk_size=64 << 20) as cluster:
        sh = job_cluster.Shell(cluster)
        sh("run --job --wait true; touch /data/f")
        cluster.exec(1, f"{FILL} of=/data/fill; i=0; while seq 6000 > /data/fill$i; do i=$((i + 1)); done", HANG_S)
        sh("run --job --name full sh -c 'seq 9000; seq 9000 > /data/f'")
        told = sh("job wait full 2>&1 | { head -n 1; job logs full > /tmp/early 2>&1; rm /data/fill; cat; }")
        assert "rank 0 has failed with status 1" in told and "exit status 1" in told
        sh("grep 'No space left' /tmp/early && job logs full 2>&1 | cmp - /tmp/early")
