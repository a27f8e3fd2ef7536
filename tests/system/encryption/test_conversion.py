"""`nodes encrypt` on a cluster that is in use."""
import json
import re

import decrypt_partition
import pytest
from further_disks import attach
from limits import HANG_S
from secrets_on_disks import ENCRYPTED, MARKERS, check_markers, first_key, image_of, markers_in, run, store_markers, wait_whole
from shoalcluster import gpt

CONVERSION_S = 12 * HANG_S
WRITER = "n=0; until test -f /data/stop; do n=$((n+1)); echo $n >/data/w.$n && echo $n >>/data/done; sleep 0.3; done"


def states(cluster, node):
    return list(json.loads(run(cluster, node, "status --json")).get("encryption", {}).values())


def wait_encrypted(cluster, node, disks=1):
    def is_encrypted():
        result = cluster.exec(2, f"status --json {node}", limit=HANG_S)
        return result.status == 0 and list(json.loads(result.text).get("encryption", {}).values()) == ["encrypted"] * disks
    cluster.wait_until(is_encrypted, f"node {node} is encrypted", 2 * HANG_S, pause_s=1)
    cluster.wait_shell(node, HANG_S)


def test_three_nodes_are_converted_under_writes(start, tmp_path):
    cluster = start(nodes=3, disk_size=64 << 20, node_settings={"2": {"extra": attach(tmp_path, "second", 64 << 20)}})
    cluster.wait_quorum((1, 2, 3), HANG_S)
    store_markers(cluster)
    run(cluster, 2, "disk init --yes second")
    wait_whole(cluster, stores=4)
    assert markers_in(image_of(cluster, 1)) == MARKERS
    assert len(re.findall("is in the clear", run(cluster, 1, "nodes encrypt --dry-run"))) == 4
    assert "not encrypted" in cluster.exec(2, "disk erase --yes --force second", limit=HANG_S).text
    assert cluster.exec(1, "allow status read write locks nodes -- nodes encrypt 2", limit=HANG_S).status == 1
    assert states(cluster, 2) == ["clear", "clear"]

    run(cluster, 1, f"run --job --name writer --restart always sh -c '{WRITER}'")
    said = run(cluster, 1, "nodes encrypt", limit=CONVERSION_S)
    assert re.findall(r"node (\d): disk\d is encrypted", said) == ["2", "2", "3"] and "this is the last disk" in said
    wait_encrypted(cluster, 1)
    wait_whole(cluster, stores=4)
    run(cluster, 2, "touch /data/stop; for n in $(cat /data/done); do test $(cat /data/w.$n) -eq $n || exit 1; done; fs check")
    check_markers(cluster, 1)
    assert "No disk is in the clear." in run(cluster, 3, "nodes encrypt") and "drained" not in run(cluster, 1, "nodes")
    assert [markers_in(image_of(cluster, node)) for node in (1, 2, 3)] == [[]] * 3
    assert markers_in((tmp_path / "second").read_bytes()) == []


def test_a_conversion_waits_for_an_absent_voter_and_survives_a_power_cut(start):
    cluster = start(nodes=3, disk_size=512 << 20)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    store_markers(cluster)
    wait_whole(cluster)
    cluster.kill(3)
    refused = cluster.exec(1, "nodes encrypt --wait 1 2", limit=3 * HANG_S)
    assert refused.status == 1 and states(cluster, 2) == ["clear"], refused
    cluster.restart(3)
    wait_whole(cluster)

    run(cluster, 1, "run --job --name convert --node 1 nodes encrypt 2")
    cluster.wait_until(lambda: image_of(cluster, 2)[1 << 20:][:8] == b"SHOALKEY", "the conversion has begun", 2 * HANG_S)
    cluster.restart(2)
    run(cluster, 1, "job wait convert", limit=CONVERSION_S)
    wait_whole(cluster)
    check_markers(cluster, 2)
    assert markers_in(image_of(cluster, 2)) == []

    def data_key():
        partition = decrypt_partition.partition_of(image_of(cluster, 2), "data")
        return decrypt_partition.key_of(partition, cluster.status()["name"], first_key(cluster))
    before = data_key()
    run(cluster, 1, "nodes encrypt --renew 2", limit=CONVERSION_S)
    assert data_key() not in (before, None)
    own = cluster.exec(2, "nodes encrypt --renew 2", limit=HANG_S)
    assert own.status == 1 and "on another node" in own.text, own


def test_a_data_disk_rejoins_before_the_next_one_leaves(start, tmp_path):
    disks = attach(tmp_path, "second", 64 << 20) + attach(tmp_path, "third", 64 << 20)
    cluster = start(nodes=3, diskless=[2, 3], disk_size=64 << 20, node_settings={"1": {"extra": disks}})
    cluster.wait_quorum((1, 2, 3), HANG_S)
    store_markers(cluster)
    run(cluster, 1, "disk init --yes second && disk init --yes third")
    cluster.wait_until(lambda: "healthy, 3 replicas" in run(cluster, 1, "fs status"), "all disks have joined", HANG_S)
    assert cluster.exec(1, "run --job --name own --node 1 nodes encrypt 1 && job wait own", limit=HANG_S).status != 0
    said = cluster.exec(2, "nodes encrypt", limit=CONVERSION_S)
    assert said.status == 1 and said.text.count("is encrypted") == 2 and "fewer than 3 voters on disks" in said.text, said
    assert "healthy, 3 replicas" in run(cluster, 1, "fs status") and states(cluster, 1) == ["clear", "encrypted", "encrypted"]
    check_markers(cluster, 2)


def test_a_disk_with_two_paths_is_converted_once(start, tmp_path):
    first = [word.replace("cache=", "file.locking=off,cache=") for word in attach(tmp_path, "shared", 64 << 20)]
    second = [word.replace("id=shared", "id=again").replace("drive=shared", "drive=again") for word in first]
    cluster = start(nodes=3, disk_size=64 << 20, node_settings={"2": {"extra": first + second}})
    cluster.wait_quorum((1, 2, 3), HANG_S)
    store_markers(cluster)
    run(cluster, 2, "disk init --yes disk1")
    wait_whole(cluster, stores=4)
    cluster.restart(2)
    wait_whole(cluster, stores=4)
    said = run(cluster, 1, "nodes encrypt 2", limit=CONVERSION_S)
    assert re.findall(r"node 2: (disk\d) is encrypted", said) == ["disk1", "disk0"]
    wait_whole(cluster, stores=4)
    assert "No disk is in the clear." in run(cluster, 1, "nodes encrypt 2")
    assert "name that one" in cluster.exec(2, "disk erase --yes disk2", limit=HANG_S).text
    run(cluster, 1, "cp /data/file /data/copy && fs check")
    assert markers_in((tmp_path / "shared").read_bytes()) == []


def test_a_disk_that_cannot_be_converted_is_named(start, tmp_path):
    cluster = start(nodes=1, conf=[*ENCRYPTED, (0, "disk = serial:shoal-log")],
                    node_settings={"1": {"extra": attach(tmp_path, "unused", 64 << 20)}}, power=False)
    gpt.partition(str(tmp_path / "unused"))
    cluster.power_on(1)
    cluster.wait_quorum([1], HANG_S)
    said = cluster.exec(1, "nodes encrypt", limit=HANG_S)
    assert said.status == 1 and "disk1 is in the clear, but the node does not use it" in said.text


def test_a_node_keeps_a_log_that_has_its_only_valid_key(start):
    cluster = start(nodes=3)
    cluster.wait_quorum((1, 2, 3), HANG_S)
    refused = cluster.exec(1, "key rotate && nodes encrypt 2", limit=HANG_S)
    assert refused.status == 1 and "first boot with the current cluster key" in refused.text
    assert states(cluster, 2) == ["clear"] and "drained" not in run(cluster, 1, "nodes")


@pytest.mark.parametrize("nodes, diskless", [(1, []), (3, [2, 3])])
def test_the_only_log_on_a_disk_is_kept(start, nodes, diskless):
    cluster = start(nodes=nodes, diskless=diskless)
    cluster.wait_quorum([1], HANG_S)
    refused = cluster.exec(1, "nodes encrypt", limit=HANG_S)
    assert refused.status == 1 and "fewer than 3 voters" in refused.text
    assert states(cluster, 1) == ["clear"]
