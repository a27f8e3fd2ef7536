"""Linux's drivers. These tests need `make system-needs LINUX=1`, which `make test-long` runs."""
import concurrent.futures
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
from bond_rack import bond_rack, check_lacp
from discarding import check_that_disk_files_shrink
from namespaces import needs_taps
from shoalcluster import paths
from shoalmachines import devices, emulator, matrix
from shoalmachines.matrix import HANG_S, Machine, say, until

BUILD = pathlib.Path(paths.build_folder())
MACHINES = [Machine("e1000e", "nvme-4k", iommu=True, linux=True), Machine("e1000e", "mptsas1068", "MSI", cpus=2, linux=True),
            Machine("rtl8139", "mptsas1068", "INTx", chipset="pc", linux=True), Machine("igb", "virtio", iommu=True, linux=True),
            Machine("vmxnet3", "virtio", iommu=True, linux=True), Machine("e1000", "virtio", linux=True)]
DEAD_IDS = {"megaraid_sas": "1000:005d", "mpt3sas": "1000:0097", "mpi3mr": "1000:00a5", "smartpqi": "9005:028f",
            "mptsas": "1000:0054", "tg3": "14e4:165f", "r8169": "10ec:8168", "8139cp": "10ec:8139", "mlx5": "15b3:1017",
            "hpsa": "103c:3239", "aacraid": "9005:028d", "bnx2x": "14e4:168e", "mlx4_en": "15b3:1007", "bnxt_en": "14e4:16d7",
            "ena": "1d0f:ec20", "gve": "1ae0:0042", "i40e": "8086:1572", "ice": "8086:159b", "igc": "8086:125c",
            "qede": "1077:8070", "e1000": "8086:1011", "e1000e": "8086:15b8", "igb": "8086:1521", "ixgbe": "8086:10fb",
            "vmxnet3": "15ad:07b0"}


@pytest.fixture(autouse=True)
def built_with_linux():
    assert (BUILD / "root/bin/linux_driver").exists(), "run `make system-needs LINUX=1` first"


def check_no_warning(cluster):
    assert not re.search("WARNING:|BUG:|allocation failure|Linux stopped", say(cluster, 1, "log"))


@pytest.mark.parametrize("machine", MACHINES, ids=str)
def test_traffic_and_writes_survive_link_loss_kills_and_a_power_cut(start, machine, monkeypatch):
    # QEMU 7.2 has no igb. With MSI-X, its e1000e does not tell Linux's driver about its link.
    if machine.nic in ("e1000e", "igb") and machine.interrupts == "default":
        monkeypatch.setenv("SHOAL_QEMU", emulator.program_since(8))
    cluster = start(**machine.settings())
    cluster.wait_quorum(matrix.NODES, HANG_S)
    for up, state in ((False, "no carrier"), (True, "link up")):
        cluster.qmp(1, "set_link", name="net", up=up)
        until(cluster, 1, "ifconfig", state)
    until(cluster, 1, "ping 10.0.0.2 1", "1 of 1 answered")
    matrix.check(cluster, machine)
    check_no_warning(cluster)


@needs_taps
@pytest.mark.parametrize("nics", [("e1000", "vmxnet3"), ("vmxnet3", "e1000")], ids="-".join)
def test_a_bond(logs, nics):
    with bond_rack(logs) as rack:
        node, _, drivers = check_lacp(rack, nics, "nic_driver=linux")
        assert drivers == [f"linux_{nic}-0" for nic in nics]
        assert "1000 Mbit/s" in node.say("ifconfig")
        assert not re.search("WARNING:|BUG:|Linux stopped", node.say("log"))


@pytest.mark.parametrize("nic, choice, mtu", [("e1000e", "linux", 9000), ("igb", "linux", 9000), ("vmxnet3", "dpdk", 3000)])
def test_jumbo_frames_in_a_vlan(start, monkeypatch, nic, choice, mtu):
    machine = Machine(nic, "virtio", linux=True)
    monkeypatch.setenv("SHOAL_QEMU", emulator.program_for(machine))
    addresses = [(node, f"address = 10.0.0.{node}/24") for node in matrix.NODES]
    cluster = start(nodes=2, nic=nic, conf=[(0, f"nic_driver = {choice}"), (0, "vlan = 2049"), (0, "mtu = 9000"), *addresses])
    cluster.wait_quorum(matrix.NODES, HANG_S)
    assert re.search(rf"^mtu +{mtu}", say(cluster, 1, "ifconfig"), re.M)
    matrix.check_nic_survives_a_kill(cluster, machine)
    check_no_warning(cluster)


def test_a_node_with_nine_nics_returns_after_a_long_outage_of_its_switch(start):
    spares = [f"spare{n}" for n in range(8)]
    extra = [word for name in spares for word in ("-device", f"rtl8139,id={name},romfile=")]
    cluster = start(nodes=2, nic="e1000", mem=512, conf=[(0, "nic_driver = linux"), (1, "nic = 52:54:00:53:48:01")],
                    node_settings={"1": {"extra": extra}})
    cluster.wait_quorum(matrix.NODES, HANG_S)
    until(cluster, 1, "seq 200000 > /data/numbers && sync && echo stored", "stored")
    for name in (*spares, "net"):
        cluster.qmp(1, "set_link", name=name, up=False)

    def restarts():
        return re.findall(r"^linux_\S+ +running +[\d.]+ +(\d+) ", say(cluster, 1, "service"), re.M)

    cluster.wait_until(lambda: restarts() == ["1"] * 9, "each driver has restarted", HANG_S)
    cluster.qmp(1, "set_link", name="net", up=True)
    until(cluster, 1, "ping 10.0.0.2 1", "1 of 1 answered")
    matrix.transfer(cluster, 16)
    until(cluster, 1, "seq 200000 | cmp - /data/numbers && put a 1 && echo same", "same")
    assert restarts() == ["1"] * 9
    assert not re.search("WARNING:|BUG:|allocation failure", say(cluster, 1, "log"))


def test_three_machines_boot_over_pxe_and_lose_drivers_and_power_under_writes(start):
    nodes = (1, 2, 3)
    cluster = start(nodes=3, boot="pxe", mem=256, nic="rtl8139", disk_model="mptsas1068", mtu=1400)
    for node in nodes:
        cluster.wait_shell(node, HANG_S)
    cluster.wait_quorum(nodes, HANG_S)
    assert re.search(r"^mtu +1400", say(cluster, 1, "ifconfig"), re.M)
    assert "linux_mptsas0: the machine is QEMU Standard PC" in say(cluster, 1, "log")
    until(cluster, 1, "touch /data/ready && echo stored", "stored")
    output = []

    def acknowledged():
        return re.findall(r"stored (\d+)\n", b"".join(output).decode())

    def await_writes():
        wanted = len(acknowledged()) + 5
        cluster.wait_until(lambda: len(acknowledged()) >= wanted, "more writes are acknowledged", HANG_S)

    writer = "for n in $(seq 9999); do seq $n 20000 > /data/f$n && sync /data/f$n && put k$n $n && echo stored $n; done"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(cluster.exec, 1, writer, limit=3 * HANG_S, on_output=output.append)
        try:
            for node, driver in ((2, "linux_mptsas0"), (3, "linux_8139cp0")):
                await_writes()
                say(cluster, node, f"service stop {driver}")
                until(cluster, node, "service", rf"^{driver} +running +[\d.]+ +1 ")
            await_writes()
        finally:
            for node in reversed(nodes):
                cluster.disk("fate", node, fate="dropped")
                cluster.kill(node)
    for node in nodes:
        cluster.restart(node)
    for node in nodes:
        cluster.wait_shell(node, HANG_S)
    cluster.wait_quorum(nodes, HANG_S)
    until(cluster, 3, "ls /data", "ready")
    numbers = acknowledged()
    assert say(cluster, 3, f"for n in {' '.join(numbers)}; do seq $n 20000 | cmp - /data/f$n && get k$n; done").split() == numbers


def test_a_node_on_megaraid_keeps_its_files_over_a_reboot(node):
    cluster = node(disk_model="megasas-gen2", mem=256)
    until(cluster, 1, "seq 500000 > /data/numbers && sync && echo stored", "stored")
    assert "linux_megaraid_sas0" in say(cluster, 1, "disk list")
    since = cluster.position(1)
    cluster.type(1, "reboot --force\n")
    cluster.expect(1, "Shoal on node1", since, HANG_S)
    until(cluster, 1, "seq 500000 | cmp - /data/numbers && echo same", "same")
    assert "did not shut down" not in cluster.console_text(1)
    check_no_warning(cluster)


def test_disks_discard_and_report_their_health(node):
    nvme, scsi = (node(disk_model=model, mem=256, conf=[(0, "disk_driver = linux")]) for model in ("nvme", "mptsas1068"))
    check_that_disk_files_shrink([nvme, scsi])
    assert "disk0: ok, 50 C" in say(nvme, 1, "disk list")
    assert "Health" not in say(scsi, 1, "disk list")  # QEMU rejects LOG SENSE
    check_no_warning(nvme)
    check_no_warning(scsi)


def test_shoals_own_drivers_keep_their_devices(node):
    cluster = node(nic="e1000e", disk_model="nvme")
    until(cluster, 1, "hw", r" e1000e0 +running")
    assert "linux_" not in say(cluster, 1, "service")
    assert "supervisor:" not in say(cluster, 1, "log | grep -e invalid -e 'not started' || true")


@pytest.mark.parametrize("choice, expected", [(None, ["linux_e1000-0", "e1000-0", "linux_e1000e0"]),
                                              ("shoal", ["e1000-0", "e1000-1", "e1000e0"]),
                                              ("dpdk", ["linux_e1000-0", "linux_e1000-1", "linux_e1000e0"])], ids=str)
def test_the_ids_below_the_line_alternative_get_linuxs_driver(node, tmp_path, choice, expected):
    """QEMU has no other id of these families, so two of its own are moved below the line."""
    files = {}
    for name, pci_id in (("e1000", "8086:100f"), ("e1000e", "8086:10d3")):
        manifest = (BUILD / f"root/svc/{name}").read_text()
        files[f"svc/{name}"] = manifest.replace(pci_id, "8086:0000") + f"device pci {pci_id}\n"
    extra = [word for model in ("e1000", "e1000-82545em", "e1000e") for word in ("-device", f"{model},romfile=")]
    cluster = node(build=build_with(tmp_path, files), mem=256, conf=[(0, f"nic_driver = {choice}")] if choice else [],
                   node_settings={"1": {"extra": extra}})
    assert re.findall(r"^(\S*e1000\S*) ", say(cluster, 1, "service"), re.M) == expected


def test_the_manual_lists_the_ids_of_the_manifests():
    page = pathlib.Path(paths.TOP, "docs/reference/pci-ids.md").read_text()
    assert devices.table(BUILD / "root/svc") in page, "run `make hardware-table`"


def test_a_controller_serves_forty_disks(node):
    extra = ["-device", "megasas-gen2,id=many"]
    for n in range(40):
        extra += ["-blockdev", f"driver=null-co,node-name=d{n},size={20 << 40},read-zeroes=on",
                  "-device", f"scsi-hd,bus=many.0,scsi-id={n},drive=d{n},serial=shelf{n}"]
    cluster = node(mem=512, node_settings={"1": {"extra": extra}})
    until(cluster, 1, "disk list", "shelf39")
    assert len(set(re.findall(r"shelf\d+", say(cluster, 1, "disk list")))) == 40
    check_no_warning(cluster)


def test_a_disk_that_is_pulled_and_put_back_keeps_its_files(node, tmp_path):
    with (tmp_path / "disk").open("wb") as image:
        image.truncate(200 << 20)
    disk = {"driver": "scsi-hd", "id": "pulled", "bus": "log-hba.0", "scsi-id": 1, "drive": "second", "serial": "second",
            "wwn": 2}
    extra = ["-blockdev", f"driver=file,node-name=second,filename={tmp_path}/disk",
             "-device", ",".join(f"{key}={value}" for key, value in disk.items())]
    cluster = node(disk_model="mptsas1068", mem=256, node_settings={"1": {"extra": extra}})
    until(cluster, 1, "touch /data/ready && echo stored", "stored")
    assert "It joins /data" in say(cluster, 1, "disk init --yes second")
    until(cluster, 1, "fs status", "second")
    until(cluster, 1, "for n in $(seq 30); do seq $n 20000 > /data/f$n || exit; done; sync && echo stored", "stored")
    cluster.qmp(1, "device_del", id="pulled")
    cluster.exec(1, "hw test")
    until(cluster, 1, "log", "the disk second was removed")
    until(cluster, 1, "disk list", "second .*unreadable")
    say(cluster, 1, "put other-disk works")
    cluster.qmp(1, "device_add", **disk)
    until(cluster, 1, "disk list", r"^disk1 .* second .*\(in use\)")
    until(cluster, 1, "for n in $(seq 30); do seq $n 20000 | cmp - /data/f$n || exit; done; echo same", "same")
    until(cluster, 1, "seq 500000 > /data/new && echo stored", "stored")
    assert re.search(r"^linux_mptsas0 +running +[\d.]+ +0 ", say(cluster, 1, "service"), re.M)
    check_no_warning(cluster)


def in_bay(name, bay=0):
    return {"driver": "scsi-hd", "id": name, "bus": "shelf.0", "scsi-id": bay, "drive": name, "serial": name, "wwn": bay + 1,
            "share-rw": "on"}  # QEMU releases a removed disk's image some time later


def shelf(folder, fillings, *attached):
    """A node's settings for a SAS adapter, and for an image of each name that is filled with one byte."""
    extra = ["-device", "mptsas1068,id=shelf"]
    for name, filling in fillings.items():
        (folder / name).write_bytes(filling * (64 << 20))
        extra += ["-blockdev", f"driver=file,node-name={name},filename={folder / name}"]
    for disk in attached:
        extra += ["-device", ",".join(f"{key}={value}" for key, value in disk.items())]
    return {"1": {"extra": extra}}


def test_a_disk_that_is_swapped_between_two_requests_is_identified_again(node, tmp_path):
    def replace_own_by(name):
        cluster.qmp(1, "stop")
        cluster.qmp(1, "device_del", id="own")
        cluster.qmp(1, "device_add", **in_bay(name))
        cluster.qmp(1, "cont")

    cluster = node(mem=256, diskless=[1], conf=[(0, "disk = auto"), (0, "genesis = yes")],
                   node_settings=shelf(tmp_path, {"own": b"\0", "foreign": b"x"}, in_bay("own")))
    until(cluster, 1, "put a 1 && echo kept > /data/file && sync && echo stored", "stored")
    replace_own_by("own")
    until(cluster, 1, "put b 2 && cp /data/file /data/copy && sync && get a && cat /data/copy", r"^1\nkept$")
    assert "may have lost its cache" in say(cluster, 1, "log")
    replace_own_by("foreign")
    assert cluster.exec(1, "put c 3", limit=HANG_S).status != 0
    until(cluster, 1, "disk list", "foreign .*other data")
    assert set((tmp_path / "foreign").read_bytes()) == set(b"x")


def test_no_spare_disk_is_partitioned_while_the_log_disk_is_pulled(node, tmp_path):
    cluster = node(mem=256, diskless=[1], conf=[(0, "disk = auto"), (0, "genesis = yes")],
                   node_settings=shelf(tmp_path, {"own": b"\0", "spare": b"\0"}, in_bay("own"), in_bay("spare", 1)))
    until(cluster, 1, "touch /data/ready && disk list", r"own .*\(in use\)")
    cluster.qmp(1, "device_del", id="own")
    until(cluster, 1, "put a 1; log", "the disk own was removed")
    say(cluster, 1, "service stop logstore")
    until(cluster, 1, "log", r"was removed[\s\S]*logstore: ")
    assert re.search("spare .*no partitions", say(cluster, 1, "disk list"))


def test_a_log_disk_that_is_not_ready_at_boot_is_not_replaced_by_a_spare(node, tmp_path):
    """QEMU's disk is not ready while its image is empty."""
    cluster = node(mem=256, diskless=[1], conf=[(0, "disk = auto"), (0, "genesis = yes")],
                   node_settings=shelf(tmp_path, {"own": b"\0", "spare": b"\0"}, in_bay("own"), in_bay("spare", 1)))
    until(cluster, 1, "put a kept && touch /data/ready && disk list", r"own .*\(in use\)")
    cluster.kill(1)
    content = (tmp_path / "own").read_bytes()
    (tmp_path / "own").write_bytes(b"")
    cluster.restart(1)
    until(cluster, 1, "log", "logstore: ")
    disks = say(cluster, 1, "disk list")
    assert re.search("spare .*no partitions", disks) and re.search("own .*unreadable", disks)
    (tmp_path / "own").write_bytes(content)
    cluster.qmp(1, "block_resize", **{"node-name": "own", "size": len(content)})
    until(cluster, 1, "disk list", r"^disk0 .* own .*\(in use\)")
    assert re.search(r"^linux_mptsas0 +running +[\d.]+ +0 ", say(cluster, 1, "service"), re.M)
    check_no_warning(cluster)
    cluster.kill(1)
    cluster.restart(1)
    until(cluster, 1, "get a", "^kept$")
    assert set((tmp_path / "spare").read_bytes()) == {0}


def test_a_controller_that_loses_all_its_disks_is_restarted(node, tmp_path):
    cluster = node(mem=256, node_settings=shelf(tmp_path, {"busy": b"x", "idle": b"x"}, in_bay("busy"), in_bay("idle", 1)))
    until(cluster, 1, "touch /data/ready && disk list", "idle .*other data")
    for name in ("busy", "idle"):
        cluster.qmp(1, "device_del", id=name)
    assert "reported an error" in cluster.exec(1, "disk init --yes busy", limit=HANG_S).text
    until(cluster, 1, "service", r"^linux_mptsas0 +running +[\d.]+ +1 +no disk")


@pytest.mark.parametrize("model", ["mptsas1068", "nvme"])
def test_a_failed_write_is_retried_and_a_failed_flush_is_reported(node, model):
    cluster = node(disk_model=model, conf=[(0, "disk_driver = linux")])
    until(cluster, 1, "touch /data/ready && sync && echo stored", "stored")
    cluster.disk("fail", 1, kind="write", times=3)
    assert "the disk failed" not in say(cluster, 1, "put a 1 && log")
    cluster.disk("fail", 1, kind="flush", times=1)
    until(cluster, 1, "put a 2 && log", "logstore: the disk failed")


def test_a_reset_after_a_time_out_restarts_the_driver(node):
    """Linux aborts a command after 30 seconds, and resets the disk after 60. QEMU completes neither before the command has ended.
    So the SCSI command is aborted, repeated, and late again."""
    def check(cluster, late_ms, last_warning, reason):
        until(cluster, 1, "touch /data/ready && sync && put a kept && echo stored", "stored")
        cluster.disk("slow", 1, ms=late_ms)
        cluster.type(1, "put b late\n")
        until(cluster, 1, "log", last_warning)
        cluster.disk("heal", 1)  # the command in flight stays late
        until(cluster, 1, "put c 3 && get a", "^kept$")
        assert f"{reason}, and may have lost its cache" in say(cluster, 1, "log")

    scsi, nvme = (node(disk_model=model, mem=256, conf=[(0, "disk_driver = linux")]) for model in ("mptsas1068", "nvme"))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        checks = [pool.submit(check, scsi, 36000, "attempting (lun|target) reset", "a disk was reset after an error"),
                  pool.submit(check, nvme, 66000, "timeout, aborting", "the controller was reset")]
    assert [done.exception() for done in checks] == [None, None]


def test_a_harmless_unit_attention_fails_no_flush(node):
    """QEMU completes the command in flight before it resizes a disk, and answers the next one with "capacity data has changed".
    Every second command of the writer is a flush."""
    size = 64 << 20
    cluster = node(disk_model="mptsas1068", mem=256, disk_size=size)
    until(cluster, 1, "touch /data/ready && sync && echo stored", "stored")
    cluster.disk("slow", 1, ms=20)
    cluster.type(1, "while true; do put a 1; done\n")

    def has_reported_often():
        cluster.qmp(1, "block_resize", **{"node-name": "log", "size": size})
        log = say(cluster, 1, "log")
        assert not re.search("the disk failed|I/O error|resetting the device", log)
        return log.count("Capacity data has changed") >= 30

    cluster.wait_until(has_reported_often, "30 commands met a unit attention", HANG_S, pause_s=0)


def dead_manifest(name, filling):
    manifest = (BUILD / f"root/svc/linux_{name}").read_text()
    assert DEAD_IDS[name] in manifest
    manifest = re.sub(r"device .*\n", "", manifest).replace("bin/linux_driver", "bin/dead_device")
    manifest = re.sub(r"args .*", rf"\g<0> dead.device={DEAD_IDS[name].replace(':', '')}{filling}", manifest)
    return manifest + "optional\ndevice pci 1b36:0005\n"


def build_with(folder, files, program=None):
    """Returns a build folder whose image has these files too, and a program from tests/linux_drivers."""
    programs = [f"--file=bin/{program}={BUILD}/linux-drivers/{program}"] if program else []
    for number, text in enumerate(files.values()):
        (folder / str(number)).write_text(text)
    subprocess.run([sys.executable, f"{paths.TOP}/tools/build/mkimage.py", "-o", folder / "shoal.img", "--base",
                    BUILD / "testing/shoal.img", *programs, *(f"--file={path}={folder}/{n}" for n, path in enumerate(files))],
                   check=True)
    shutil.copy(BUILD / "kernel.elf", folder)
    return str(folder)


def refusing(folder, commands):
    manifest = (BUILD / "root/svc/linux_mptsas").read_text().replace("bin/linux_driver", "bin/refusing_disk")
    return build_with(folder, {"svc/linux_mptsas": manifest + f"args {commands}\n"}, "refusing_disk")


def test_a_disk_that_does_not_describe_its_cache_is_flushed(node, tmp_path):
    cluster = node(build=refusing(tmp_path, "refuse.mode"), disk_model="mptsas1068", mem=256)
    until(cluster, 1, "put last words && log", "Assuming drive cache: write back")
    cluster.disk("fate", 1, fate="dropped")
    cluster.kill(1)
    cluster.restart(1)
    until(cluster, 1, "get last", "^words$")


def test_a_disk_that_also_refuses_flushes_is_used_without_them(node, tmp_path):
    cluster = node(build=refusing(tmp_path, "refuse.mode refuse.flush"), disk_model="mptsas1068", mem=256)
    until(cluster, 1, "put a 1 && log", "the disk refuses to flush its cache")
    assert "the disk failed" not in say(cluster, 1, "log")


def test_a_disk_that_has_a_cache_and_refuses_flushes_acknowledges_nothing(node, tmp_path):
    cluster = node(build=refusing(tmp_path, "refuse.flush"), disk_model="mptsas1068", mem=256)
    until(cluster, 1, "log", r"refuses to flush its cache[\s\S]*logstore: ")
    assert "waiting for a usable log disk" in cluster.exec(1, "put a 1", limit=HANG_S).text


@pytest.mark.parametrize("filling", ["00", "ff"])
def test_a_device_that_never_answers_ends_in_a_message(node, tmp_path, filling):
    files = {"etc/drivers-last.conf": "".join(f"start dead_{name}\n" for name in DEAD_IDS)}
    files |= {f"svc/dead_{name}": dead_manifest(name, filling) for name in DEAD_IDS}
    extra = [word for n in range(len(DEAD_IDS))
             for word in ("-device", f"pci-testdev,multifunction=on,addr={16 + n // 8:x}.{n % 8}")]
    cluster = node(build=build_with(tmp_path, files, "dead_device"), mem=2048, node_settings={"1": {"extra": extra}})
    for name in DEAD_IDS:
        until(cluster, 1, "hw", rf"dead_{name} .*(could not start the device|found no working|did not answer within)")
    assert "dead_smartpqi: waiting for the device's firmware (0 of at most 600 seconds)" in cluster.console_text(1)
    assert "dead_smartpqi: waiting for the device's firmware (90 of at most 600 seconds)" in say(cluster, 1, "log")
    until(cluster, 1, "echo the other disk works > /data/file && cat /data/file", "works")


def test_memory_below_4_gib_is_left_to_the_drivers_that_need_it(node, tmp_path):
    """The node has 192 MiB there. The heap of tg3 starts with 24 MiB and doubles three times."""
    files = {"etc/drivers-last.conf": "start dead_tg3\nstart misplaced\n",
             "svc/dead_tg3": dead_manifest("tg3", "00").replace("dead.device", "dead.greedy dead.device"),
             "svc/misplaced": (BUILD / "root/svc/linux_megaraid_sas").read_text().replace(" 64 32", " 64 64")}
    machine = {"machine": "q35,max-ram-below-4g=192M", "extra": ["-device", "pci-testdev", "-device", "megasas-gen2"]}
    cluster = node(build=build_with(tmp_path, files, "dead_device"), mem=1024, disk_model="nvme",
                   conf=[(0, "disk_driver = linux")], node_settings={"1": machine})
    until(cluster, 1, "seq 500000 > /data/numbers && sync && echo stored", "stored")
    until(cluster, 1, "hw", "dead_tg3 .*has taken the whole heap")
    log = say(cluster, 1, "log")
    assert set(re.findall(r"(\w+): its heap lies above 4 GiB", log)) == {"linux_nvme0", "misplaced0"}
    assert "dead_tg3: its heap has 48 MiB" in log and "dead_tg3: cannot get" in log
    assert re.search("misplaced0: .*Failed to set DMA mask", log)
