"""Encrypted disks: what their images show, and how nodes meet wrong, new and lost keys."""
import json
import os
import pathlib
import re

import decrypt_partition
import pytest
from further_disks import attach
from limits import HANG_S
from secrets_on_disks import (ENCRYPTED, IN_FILE, MARKERS, boots_with, check_markers, first_key, image_of, markers_in, opens, run,
                              store_markers, wait_whole)

ALL = (1, 2, 3)
BOTH = ["log", "data"]


def marked_cluster(start, nodes=3, disk_size=64 << 20, **settings):
    cluster = start(nodes=nodes, conf=ENCRYPTED, disk_size=disk_size, **settings)
    cluster.wait_quorum(range(1, nodes + 1), HANG_S)
    store_markers(cluster)
    return cluster


def wait_status(cluster, node, pattern):
    cluster.wait_shell(node, HANG_S)
    cluster.wait_until(lambda: re.search(pattern, run(cluster, node, "status"), re.M), f"node {node} says {pattern}", HANG_S)


@pytest.mark.gate
def test_only_the_key_shows_what_a_disk_holds(start):
    cluster = marked_cluster(start, nodes=1, partition=False)
    assert re.search(r"log \S+, data \S+, encrypted \(in use\)", run(cluster, 1, "disk list"))
    assert re.search(r"^disks +1 encrypted$", run(cluster, 1, "status"), re.M)
    cluster.kill(1)
    image, key = image_of(cluster, 1), first_key(cluster)
    assert markers_in(image) == []
    log, data = (decrypt_partition.decrypt(image, role, cluster.status()["name"], key) for role in BOTH)
    assert log.startswith(b"SHOALLOG") and IN_FILE in data and markers_in(log + data) == MARKERS

    boots_with(cluster, 1, os.urandom(32))
    cluster.restart(1)
    wait_status(cluster, 1, "^WARNING +disk0 is encrypted under another cluster key")
    assert json.loads(run(cluster, 1, "disk list --json"))[0]["encryption"] == "locked"
    assert image_of(cluster, 1) == image
    run(cluster, 1, f"echo {os.urandom(32).hex()} | key enter; echo {key.hex()} | key enter")
    cluster.wait_quorum([1], HANG_S)
    check_markers(cluster, 1)
    said = run(cluster, 1, "key rotate && log")
    assert "reboots" not in said and run(cluster, 1, "key show") in said


@pytest.mark.parametrize("model, size", [("nvme-4k", 300 << 20), ("ahci", 4 << 40)])
def test_a_large_disk_gets_its_encrypted_data_partition_later(start, model, size):
    cluster = start(nodes=1, conf=ENCRYPTED, disk_model=model, disk_size=size, partition=False, direct=True)
    cluster.wait_quorum([1], 3 * HANG_S)
    if size > 1 << 30:
        run(cluster, 1, "disk init --yes disk0")
    run(cluster, 1, "until touch /data/file; do sleep 1; done")
    store_markers(cluster)
    cluster.restart(1)
    cluster.wait_quorum([1], HANG_S)
    check_markers(cluster, 1)
    assert re.search(r"log \S+, data \S+, encrypted", run(cluster, 1, "disk list"))


def test_the_locked_disk_of_another_cluster_is_left_alone(start, tmp_path):
    other = marked_cluster(start, nodes=1)
    other.kill(1)
    (tmp_path / "stray").write_bytes(image_of(other, 1))
    cluster = start(nodes=1, conf=ENCRYPTED, node_settings={"1": {"extra": attach(tmp_path, "stray")}})
    wait_status(cluster, 1, "^WARNING +disk1 is encrypted under another cluster key")
    assert not cluster.has_quorum(1)[0] and (tmp_path / "stray").read_bytes() == image_of(other, 1)
    run(cluster, 1, "disk erase --yes stray")
    cluster.restart(1)
    cluster.wait_quorum([1], HANG_S)
    store_markers(cluster)
    run(cluster, 1, "disk init --yes stray")
    wait_whole(cluster, nodes=1, stores=2)


def test_a_node_that_has_lost_its_key_starts_again_on_its_locked_disk(start):
    cluster = marked_cluster(start, nodes=3)
    cluster.kill(3)
    other = marked_cluster(start, nodes=1)
    other.kill(1)
    pathlib.Path(cluster.folder, "node3", "disk.img").write_bytes(image_of(other, 1))
    cluster.restart(3)
    wait_status(cluster, 3, "^WARNING +disk0 is encrypted under another cluster key")
    run(cluster, 3, "disk init --yes disk0")
    cluster.restart(3)
    cluster.wait_quorum([1, 2, 3], HANG_S)
    wait_whole(cluster, nodes=3, stores=3)
    check_markers(cluster, 3)
    assert json.loads(run(cluster, 3, "disk list --json"))[0]["encryption"] == "encrypted"


def test_a_disk_that_was_added_after_a_rotation_opens_after_the_log(start, tmp_path):
    cluster = marked_cluster(start, nodes=1, node_settings={"1": {"extra": attach(tmp_path, "later", 64 << 20)}})
    run(cluster, 1, "key rotate && disk init --yes later")
    wait_whole(cluster, nodes=1, stores=2)
    cluster.restart(1)
    cluster.wait_quorum([1], HANG_S)
    wait_whole(cluster, nodes=1, stores=2)
    check_markers(cluster, 1)


def test_a_stalled_disk_does_not_stop_a_rotation(start, tmp_path):
    def throttle(rate):
        cluster.qmp(1, "block_set_io_throttle", device="slow", bps=rate, bps_rd=0, bps_wr=0, iops=0, iops_rd=0, iops_wr=0)

    cluster = marked_cluster(start, nodes=1, node_settings={"1": {"extra": attach(tmp_path, "slow", 64 << 20)}})
    run(cluster, 1, "disk init --yes slow")
    wait_whole(cluster, nodes=1, stores=2)
    throttle(1)
    key = bytes.fromhex(run(cluster, 1, "key rotate >/dev/null && key show"))
    assert opens(cluster, 1, key) == BOTH
    cluster.kill(1)
    boots_with(cluster, 1, key)
    cluster.restart(1)
    cluster.wait_quorum([1], HANG_S)
    wait_whole(cluster, nodes=1, stores=2)
    check_markers(cluster, 1)


def test_scratch_files_are_encrypted(start):
    cluster = marked_cluster(start, nodes=1, disk_size=512 << 20)
    text = "marker-of-scratch"
    script = f"yes {text} | head -c 90000000 >$SHOAL_SCRATCH/big"
    run(cluster, 1, f"run --job --name spills --scratch 100M sh -c '{script}' && job wait spills", limit=3 * HANG_S)
    cluster.kill(1)
    image = image_of(cluster, 1)
    assert text.encode() not in image
    assert decrypt_partition.decrypt(image, "data", cluster.status()["name"], first_key(cluster)).count(text.encode()) > 100000


def test_a_power_cut_right_after_a_rotation_leaves_both_keys_valid(start):
    cluster = marked_cluster(start)
    key = bytes.fromhex(run(cluster, 2, "key rotate >/dev/null && key show"))
    for node in ALL:
        cluster.kill(node)
    assert [opens(cluster, node, key) for node in ALL] == [BOTH] * 3
    boots_with(cluster, 1, key)
    boots_with(cluster, 2, key)
    for node in ALL:
        cluster.restart(node)
    cluster.wait_quorum(ALL, HANG_S)
    wait_whole(cluster)
    check_markers(cluster, 3)
    cluster.wait_until(lambda: opens(cluster, 1, first_key(cluster)) == [], "node 1 gives up the old key", HANG_S)


def test_no_rotation_begins_unless_the_admin_gets_its_key(start):
    cluster = marked_cluster(start, nodes=1)
    assert "cannot print" in run(cluster, 1, "! key rotate >/dev/full")
    assert "at a console" in run(cluster, 1, "run --job --wait --name rotates key rotate; job logs --stderr rotates")
    assert run(cluster, 1, "key").startswith("generation 1, no change")


@pytest.mark.parametrize("boot_source", ["old", "new"])
def test_a_node_returns_after_two_rotations(start, boot_source):
    cluster = marked_cluster(start)
    wait_whole(cluster)
    cluster.kill(3)
    cluster.wait_until(lambda: re.search(r"^ *3 .* down", run(cluster, 1, "nodes"), re.M), "node 3 is missed", HANG_S)
    for _ in range(2):
        assert "absent" in cluster.exec(1, "key rotate", limit=HANG_S).text
        run(cluster, 1, "key drop")
    key = bytes.fromhex(run(cluster, 1, "key show"))
    partition_key = decrypt_partition.key_of(decrypt_partition.partition_of(image_of(cluster, 3), "data"),
                                             cluster.status()["name"], first_key(cluster))
    if boot_source == "new":
        boots_with(cluster, 3, key)
    cluster.restart(3)
    if boot_source == "old":
        wait_status(cluster, 3, "^waiting .*`key enter`")
        run(cluster, 3, f"echo {key.hex()} | key enter")
    cluster.wait_until(lambda: opens(cluster, 3, key) == BOTH, "node 3 has the new key on its disk", HANG_S)
    wait_whole(cluster)
    check_markers(cluster, 3)
    assert opens(cluster, 3, first_key(cluster)) == []
    assert partition_key == decrypt_partition.key_of(decrypt_partition.partition_of(image_of(cluster, 3), "data"),
                                                     cluster.status()["name"], key)


def test_a_leaked_key_opens_nothing(start):
    cluster = marked_cluster(start)
    key = os.urandom(32)
    run(cluster, 1, f"echo {key.hex()} | key leaked")
    for node in (2, 3):
        run(cluster, node, f"until echo {key.hex()} | key enter; do sleep 1; done")
    for node in ALL:
        cluster.wait_until(lambda node=node: opens(cluster, node, first_key(cluster)) == [], "the leaked key is gone", HANG_S)
    for node in ALL:
        cluster.kill(node)
    for node in ALL:
        cluster.restart(node)
    for node in ALL:
        wait_status(cluster, node, "^WARNING +disk0 is encrypted under another cluster key")
    for node in ALL:
        run(cluster, node, f"echo {key.hex()} | key enter")
    wait_whole(cluster)
    check_markers(cluster, 2)


def test_servers_and_drivers_restart(start):
    cluster = marked_cluster(start, nodes=1)
    for server in ("disks", "virtio_blk0", "logstore", "fs"):
        run(cluster, 1, f"service stop {server} && until put k v && touch /data/new; do sleep 1; done")
        key = bytes.fromhex(run(cluster, 1, "key rotate >/dev/null && key show"))
        assert opens(cluster, 1, key) == BOTH
        check_markers(cluster, 1)


def test_erasing_destroys_the_key_of_a_disk_that_is_not_needed(start, tmp_path):
    cluster = marked_cluster(start, nodes=1, node_settings={"1": {"extra": attach(tmp_path, "second", 64 << 20)}})
    assert "encrypted" in run(cluster, 1, "disk init --yes second")
    wait_whole(cluster, nodes=1, stores=2)
    name, key = cluster.status()["name"], first_key(cluster)
    assert IN_FILE in decrypt_partition.decrypt((tmp_path / "second").read_bytes(), "data", name, key)
    assert "run `fs drain`" in cluster.exec(1, "disk erase --yes second", limit=HANG_S).text
    assert "holds this node's log" in cluster.exec(1, "disk erase --yes shoal-log", limit=HANG_S).text
    run(cluster, 1, "fs drain 1 second && until fs status | grep -q spare; do sleep 1; done")
    assert "nothing was erased" in cluster.exec(1, "disk erase second </dev/null", limit=HANG_S).text
    run(cluster, 1, "disk erase --yes second")
    with pytest.raises(LookupError, match="does not open"):
        decrypt_partition.decrypt((tmp_path / "second").read_bytes(), "data", name, key)
    assert re.search(r"second .* erased$", run(cluster, 1, "disk list"), re.M)
    check_markers(cluster, 1)
    run(cluster, 1, "disk init --yes second")
    wait_whole(cluster, nodes=1, stores=2)
    run(cluster, 1, "fs check && disk erase --yes --force shoal-log")
    assert opens(cluster, 1, key) == []


def test_a_cpu_without_aes_instructions_says_so(start):
    cluster = start(nodes=1, conf=ENCRYPTED, cpu="max,-aes")
    cluster.wait_shell(1, HANG_S)
    cluster.wait_until(lambda: "this CPU has no AES instructions" in run(cluster, 1, "log"), "the node says why", HANG_S)
    assert not any(image_of(cluster, 1)[1 << 20:4 << 20])
