"""Nodes with several disks for /data, and with a large one."""
import concurrent.futures
import json
import threading

from further_disks import attach
from limits import HANG_S

NODES = (1, 2, 3)


def run(cluster, node, command):
    result = cluster.exec(node, command, limit=HANG_S)
    assert result.status == 0, (command, result)
    return result.text


def wait_stores(cluster, count):
    def healthy():
        status = json.loads(run(cluster, 1, "fs status --json"))
        return status["health"] == "healthy" and [store["state"] for store in status["stores"]].count("up") == count
    cluster.wait_until(healthy, f"/data is healthy on {count} stores", 2 * HANG_S, pause_s=2)
    return json.loads(run(cluster, 1, "fs status --json"))


def test_a_large_second_disk_adds_room_and_is_drained(start, tmp_path):
    cluster = start(nodes=1, node_settings={"1": {"extra": attach(tmp_path, "large", 4 << 40)}})
    cluster.wait_quorum([1], HANG_S)
    run(cluster, 1, "seq 100000 >/data/file && fs mirror off")
    assert "It joins /data" in run(cluster, 1, "disk init --yes large")
    status = wait_stores(cluster, 2)
    assert status["replicas"] == 1 and status["total_bytes"] > 3.9 * (1 << 40)
    cluster.restart(1)
    cluster.wait_quorum([1], HANG_S)
    run(cluster, 1, "seq 100000 | cmp - /data/file")
    wait_stores(cluster, 2)
    (counts,) = [row["stats"] for row in cluster.qmp(1, "query-blockstats") if row["device"] == "large"]
    assert counts["rd_bytes"] < 8 << 20 and counts["wr_bytes"] < 1 << 20
    assert "shows no such disk" in cluster.exec(1, "fs drain 1 small", limit=HANG_S).text
    run(cluster, 1, "fs drain 1 large")
    assert {store["disk"]: store["state"] for store in wait_stores(cluster, 1)["stores"]}["large"] == "spare"
    assert "first add a disk" in cluster.exec(1, "fs drain 1 shoal-log", limit=HANG_S).text
    run(cluster, 1, "fs check")


def test_a_single_node_survives_the_loss_of_either_disk(start, tmp_path):
    cluster = start(nodes=1, conf=[(0, "genesis = yes")], node_settings={"1": {"extra": attach(tmp_path, "twin", 64 << 20)}})
    cluster.wait_quorum([1], HANG_S)
    run(cluster, 1, "seq 100000 >/data/file && put key kept && backup /data/tables && disk init --yes twin")
    assert wait_stores(cluster, 2)["replicas"] == 2
    assert "permission `admin`" in cluster.exec(1, "allow status read -- fs mirror off", limit=HANG_S).text
    assert "takes `on` or `off`" in cluster.exec(1, "fs mirror no", limit=HANG_S).text
    assert run(cluster, 1, "fs mirror").startswith("on:")

    cluster.restart(1, blank_disk=True)
    cluster.wait_quorum([1], HANG_S)
    run(cluster, 1, "until test -f /data/file; do sleep 1; done; restore /data/tables")
    assert wait_stores(cluster, 2)["replicas"] == 2 and "kept" in run(cluster, 1, "get key")

    cluster.qmp(1, "human-monitor-command", **{"command-line": "drive_del twin"})
    run(cluster, 1, "until cp /data/file /data/copy; do sleep 1; done; seq 100000 | cmp - /data/copy")
    cluster.wait_until(lambda: "degraded, 1 replica" in run(cluster, 1, "fs status"), "one disk is left", HANG_S)
    run(cluster, 1, "fs check")


def test_a_disk_joins_after_its_blank_check(start, tmp_path):
    disks = attach(tmp_path, "checked", 4 << 40) + attach(tmp_path, "added", 64 << 20)
    cluster = start(nodes=1, diskless=[1], conf=[(0, "disk = auto"), (0, "genesis = yes")],
                    node_settings={"1": {"extra": disks}})
    cluster.wait_quorum([1], HANG_S)
    assert "blank check" in run(cluster, 1, "disk list")
    run(cluster, 1, "disk init --yes added && echo kept >/data/file")
    wait_stores(cluster, 1)
    run(cluster, 1, "disk init --yes checked")
    wait_stores(cluster, 2)
    assert run(cluster, 1, "cat /data/file") == "kept\n"


def test_a_second_disk_with_the_same_serial_number_is_refused(start, tmp_path):
    twin = [word.replace("serial=twin", "serial=shoal-log") for word in attach(tmp_path, "twin", 64 << 20)]
    cluster = start(nodes=1, node_settings={"1": {"extra": twin}})
    cluster.wait_quorum([1], HANG_S)
    assert "has the serial number of disk0" in cluster.exec(1, "disk init --yes disk1", limit=HANG_S).text
    assert "no partitions" in run(cluster, 1, "disk list")


def test_a_disk_joins_only_if_it_can_hold_a_store(start, tmp_path):
    disks = attach(tmp_path, "tiny", 9 << 20) + attach(tmp_path, "least", 10 << 20)
    cluster = start(nodes=1, node_settings={"1": {"extra": disks}})
    cluster.wait_quorum([1], HANG_S)
    refused = cluster.exec(1, "touch /data/file && disk init --yes tiny", limit=HANG_S)
    assert refused.status == 1 and "10 MiB" in refused.text
    run(cluster, 1, "disk init --yes least")
    wait_stores(cluster, 2)


def test_other_disks_are_opened_beside_a_stalled_one(start, tmp_path):
    def throttle(rate):
        cluster.qmp(1, "block_set_io_throttle", device="stalled", bps=rate, bps_rd=0, bps_wr=0, iops=0, iops_rd=0, iops_wr=0)

    cluster = start(nodes=1, node_settings={"1": {"extra": attach(tmp_path, "stalled", 64 << 20)}})
    cluster.wait_quorum([1], HANG_S)
    throttle(1)
    assert "unreadable" in run(cluster, 1, "service stop virtio_blk1 && disk list")
    run(cluster, 1, "service stop virtio_blk0 && until put key value && touch /data/file; do sleep 1; done")
    throttle(0)
    cluster.wait_until(lambda: "unreadable" not in run(cluster, 1, "disk list"), "the disk is probed again", HANG_S, pause_s=2)


def test_a_disk_and_then_a_node_are_lost_under_writes(start, tmp_path):
    written, stop = [], threading.Event()

    def write():
        while not stop.is_set():
            number = len(written)
            run(cluster, 1, f"seq {number} {number + 20000} >/data/w{number}")
            written.append(number)
            stop.wait(1)

    def wait_for_more_files():
        wanted = len(written) + 5
        cluster.wait_until(lambda: len(written) >= wanted or writer.done(), "more files are written", HANG_S)

    disks = {str(node): {"extra": attach(tmp_path, f"a{node}", 256 << 20) + attach(tmp_path, f"b{node}", 256 << 20)}
             for node in NODES}
    cluster = start(nodes=len(NODES), node_settings=disks)
    cluster.wait_quorum(NODES, HANG_S)
    run(cluster, 1, "mkdir /data/first")
    for node in NODES:
        run(cluster, node, f"disk init --yes a{node} && disk init --yes b{node}")
    wait_stores(cluster, 9)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            wait_for_more_files()
            cluster.qmp(2, "human-monitor-command", **{"command-line": "drive_del a2"})
            wait_stores(cluster, 8)
            cluster.kill(3)
            wait_for_more_files()
        finally:
            stop.set()
        writer.result()
    run(cluster, 2, f"for i in $(seq 0 {written[-1]}); do seq $i $((i + 20000)) | cmp - /data/w$i || exit 1; done")


def test_a_scrub_fails_if_it_loses_a_store(joined):
    run(joined, 1, "fs_load write /data/file 4")
    wait_stores(joined, 3)
    joined.disk("slow", 3, ms=200)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        scrub = pool.submit(joined.exec, 1, "fs scrub", limit=HANG_S)
        joined.wait_until(lambda: "scrub" in run(joined, 2, "fs status"), "the scrub has begun", HANG_S)
        joined.kill(3)
    assert scrub.result().status == 1 and "not fully scrubbed: 1" in scrub.result().text


def test_a_reboot_does_not_rewrite_a_large_disk(node):
    def writes_after_work():
        cluster.wait_shell(1, HANG_S)
        work = "until touch /data/f; do sleep 1; done; for i in $(seq 150); do echo $i >/data/f$i; done"
        assert cluster.exec(1, work, HANG_S).status == 0
        return sum(disk["stats"]["wr_operations"] for disk in cluster.qmp(1, "query-blockstats"))

    cluster = node(mem=1024, disk_size=1 << 40)
    first = writes_after_work()
    usual = writes_after_work() - first
    cluster.restart(1)
    assert writes_after_work() < 2 * usual


def test_twelve_disks_of_one_controller_hold_data_and_scratch(start, tmp_path):
    names = [f"lun{number}" for number in range(12)]
    extra = ["-device", "virtio-scsi-pci"]
    for name in names:
        extra += [word.replace("virtio-blk-pci", "scsi-hd") for word in attach(tmp_path, name, 256 << 20)]
    cluster = start(nodes=1, mem=1024, smp="2", node_settings={"1": {"extra": extra}})
    cluster.wait_quorum([1], HANG_S)
    run(cluster, 1, "touch /data/f")
    for name in names:
        run(cluster, 1, f"disk init --yes {name}")
    wait_stores(cluster, 13)
    run(cluster, 1, "run --job --name spill --mem 16M --directory scratch file_model f 48 1000")
    run(cluster, 1, "paged_file store /data/f 48 && fs drain 1 lun3 && job wait spill")
    wait_stores(cluster, 12)
    run(cluster, 1, "fs scrub && paged_file read /data/f 48")
