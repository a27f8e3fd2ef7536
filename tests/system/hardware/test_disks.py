"""Which disks a node uses, and the `disk` command."""
import json
import pathlib
import re
import shutil
import subprocess
import time

import pytest
from shoalcluster import gpt, models
from shoalmachines.matrix import HANG_S, say, until

STALL_S = 80  # longer than the drivers' time-out; QEMU freezes in the reset, so there is no event to wait for


def blank(path, mib=16):
    with open(path, "wb") as stream:
        stream.truncate(mib << 20)
    return path


def drive(path):
    return ["-drive", f"if=none,id={path.name},format=raw,file={path}"]


def attached(path, model):
    return drive(path) + models.disk_arguments(model, path.name, path.name)


def boot(node, extra, setting="auto"):
    return node(diskless=[1], conf=[(0, f"disk = {setting}"), (0, "genesis = yes")], node_settings={"1": {"extra": extra}})


def listed(cluster):
    return {row["serial"]: row for row in json.loads(say(cluster, 1, "disk list --json"))}


def partitions(path):
    return subprocess.run(["partx", "-rgo", "START,SECTORS,NAME,TYPE", path], check=True, capture_output=True, text=True).stdout


def test_a_file_system_is_erased_only_on_request(node, tmp_path):
    image = blank(tmp_path / "ext4")
    subprocess.run(["/sbin/mkfs.ext4", "-q", "-E", "offset=1048576", image, "8M"], check=True)
    before = image.read_bytes()
    cluster = boot(node, attached(image, "nvme"))
    until(cluster, 1, "status", "a usable log disk")
    assert "disk0 holds other data" in say(cluster, 1, "service")
    for command, error in (("disk init disk0", "nothing was erased"), ("disk init --yes disk7", "names no disk")):
        result = cluster.exec(1, command, limit=HANG_S)
        assert result.status == 1 and error in result.text
    cluster.expect(1, r"node1\$ ", limit=HANG_S)
    for answer, outcome in (("y", "the answer was not disk0"), ("disk0", r"log 10M, data 4M\s+Run `reboot`")):
        assert image.read_bytes() == before
        cluster.expect(1, "Type disk0", cluster.type(1, "disk init ext4\r"), HANG_S)
        cluster.expect(1, outcome + r"[^$]*\$ ", cluster.type(1, answer + "\r"), HANG_S)
    cluster.restart(1)
    until(cluster, 1, "put a 1 && status", "durable")
    assert "this node uses it" in cluster.exec(1, "disk init --yes disk0", limit=HANG_S).text
    gpt.partition(blank(tmp_path / "host"))
    assert partitions(image) == partitions(tmp_path / "host") == (
        f"2048 20480 shoal-log {gpt.LOG_TYPE}\n22528 8192 shoal-data {gpt.DATA_TYPE}\n")


def test_selection_by_serial_among_the_disks_of_several_controllers(node, tmp_path):
    devices = {"sata0": "ide-hd,bus=ide.0", "sata3": "ide-hd,bus=ide.3", "lun0": "scsi-hd", "lun5": "scsi-hd,scsi-id=9,lun=5"}
    extra = ["-device", "virtio-scsi-pci", "-device", "ide-cd,bus=ide.1"]
    for name, device in devices.items():
        extra += drive(blank(tmp_path / name)) + ["-device", f"{device},drive={name},serial={name}"]
    cluster = boot(node, extra, "serial: sata3")
    cluster.wait_quorum([1], HANG_S)
    used = {name: name == "sata3" for name in devices}
    assert {name: row["in_use"] and row["data_bytes"] > 0 for name, row in listed(cluster).items()} == used
    assert {name: not gpt.is_empty(tmp_path / name) for name in devices} == used
    until(cluster, 1, "disk init --yes --data-only lun5", "does not select")
    assert "shoal-data" in (table := partitions(tmp_path / "lun5")) and "shoal-log" not in table


def test_a_whole_disk_log_stays_as_it_is(node, tmp_path):
    cluster = node(disk_size=32 << 20, node_settings={"1": {"extra": attached(blank(tmp_path / "second"), "nvme")}})
    until(cluster, 1, "put a kept && echo stored", "stored")
    cluster.kill(1)
    image = pathlib.Path(cluster.folder, "node1", "disk.img")
    offset, size = gpt.log_extent(image)
    image.write_bytes(image.read_bytes()[offset:offset + size].ljust(32 << 20, b"\0"))
    cluster.restart(1)
    until(cluster, 1, "get a", "^kept$")
    assert listed(cluster)["shoal-log"]["content"] == "whole-disk log"
    assert "data 14M\nRun `reboot`" in say(cluster, 1, "disk init --yes second")
    until(cluster, 1, "events --node 1", "admin .* disk init --yes second")


def test_a_large_blank_disk_gets_its_data_partition_later(node, tmp_path):
    cluster = boot(node, attached(blank(tmp_path / "large", 300), "nvme-4k"))
    until(cluster, 1, "disk list", r"4096 .* log 162M, data 136M \(in use\)")


def test_a_write_says_that_the_disk_is_being_checked(node, tmp_path):
    cluster = boot(node, attached(blank(tmp_path / "huge", 256 << 10), "nvme-4k"))
    until(cluster, 1, "disk list", "blank check at")
    assert "a new disk is still being checked" in cluster.exec(1, "touch /data/early", HANG_S).text


@pytest.mark.parametrize("model", ["nvme", "ahci", "virtio-scsi"])
def test_a_failed_write_is_retried_and_a_failed_flush_is_reported(node, model):
    cluster = node(disk_model=model)
    until(cluster, 1, "put a 0 && echo stored", "stored")
    cluster.disk("fail", 1, kind="write", times=3)
    log = say(cluster, 1, "put a 1 && log")
    assert len(re.findall("command.* failed", log)) == 3 and "the disk failed" not in log
    cluster.disk("fail", 1, kind="flush", times=1)
    until(cluster, 1, "put a 2 && log", "logstore: the disk failed")


@pytest.mark.parametrize("model", ["nvme", "ahci", "virtio-scsi"])
def test_time_outs(node, model):
    cluster = node(disk_model=model)
    until(cluster, 1, "put a 1 && echo stored", "stored")
    cluster.disk("stall", 1)
    cluster.type(1, "put b 2\r")
    time.sleep(STALL_S)
    cluster.disk("heal", 1)
    until(cluster, 1, "put c 3 && log", "a request timed out; resetting the device")
    assert say(cluster, 1, "get a") == "1\n"


def test_commits_are_durable_after_a_migration(node, tmp_path):
    """The new QEMU starts with its write cache on, whatever the guest had set."""
    def move_disk(source, target):
        shutil.copyfile(*(pathlib.Path(cluster.folder, "node1", "disk.img") for cluster in (source, target)))

    first = node(disk_size=32 << 20)
    until(first, 1, "put a before && echo stored", "stored")
    first.qmp(1, "migrate", uri=f"exec:cat >{tmp_path}/part && mv {tmp_path}/part {tmp_path}/state")
    first.wait_until((tmp_path / "state").exists, "the machine is saved", HANG_S)
    first.disk("flush", 1)
    first.kill(1)
    second = node(disk_size=32 << 20, power=False, node_settings={"1": {"extra": ["-incoming", f"exec:cat {tmp_path}/state"]}})
    move_disk(first, second)
    second.disk("fate", 1, fate="dropped")
    second.power_on(1)
    until(second, 1, "put a after && echo stored", "stored")
    second.kill(1)
    move_disk(second, first)
    first.restart(1)
    until(first, 1, "get a", "^(before|after)$")
    assert say(first, 1, "get a") == "after\n"


@pytest.mark.parametrize("command", ["poweroff", "reboot --now"])
def test_nvme_gets_notice_of_a_power_off(node, tmp_path, command):
    trace = tmp_path / "trace"
    cluster = node(disk_model="nvme", node_settings={"1": {"extra": ["-trace", "pci_nvme_mmio_shutdown_set", "-D", str(trace)]}})
    cluster.wait_quorum([1], HANG_S)
    cluster.expect(1, r"node1\$ ", limit=HANG_S)
    assert "shutdown" not in trace.read_text()
    cluster.type(1, f"{command}\r")
    cluster.wait_until(lambda: "shutdown_set" in trace.read_text(), "the controller is told", HANG_S)


def test_a_sata_disk_queues_commands_and_is_stopped_before_a_power_off(node, tmp_path):
    trace = tmp_path / "trace"
    tracing = ["-trace", "ide_*exec_cmd", "-trace", "ncq_finish", "-D", str(trace)]
    cluster = node(disk_model="ahci", node_settings={"1": {"extra": tracing}})
    cluster.wait_quorum([1], HANG_S)
    cluster.expect(1, r"node1\$ ", limit=HANG_S)
    assert "disk0: ok, 31 C, 0 media errors" in say(cluster, 1, "disk list")
    assert "ncq_finish" in trace.read_text() and "cmd 0xe0" not in trace.read_text()
    cluster.type(1, "poweroff\r")
    cluster.wait_until(lambda: "cmd 0xe0" in trace.read_text(), "the disk gets STANDBY IMMEDIATE", HANG_S)


def test_an_error_among_queued_sata_commands_loses_nothing(node):
    cluster = node(disk_model="ahci")
    until(cluster, 1, "seq 400000 > /tmp/numbers && touch /data/ready && echo stored", "stored")
    cluster.disk("slow", 1, ms=20)
    say(cluster, 1, "cp /tmp/numbers /data/first")
    cluster.disk("fail", 1, kind="write", times=2)
    log = say(cluster, 1, "cp /tmp/numbers /data/second && sync && log")
    assert re.search("command.* failed", log) and "resetting" not in log
    cluster.disk("heal", 1)
    cluster.kill(1)
    cluster.restart(1)
    until(cluster, 1, "cmp /data/first /data/second && echo same", "same")
