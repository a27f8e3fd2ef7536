"""Free memory as a cache of /data, and mappings that fill on demand."""
import pytest

from images import add_image, debian_image
from limits import HANG_S
from shoalcluster.client import Cluster


def run(cluster, command):
    result = cluster.exec(1, command, limit=2 * HANG_S)
    assert result.status == 0, (command, result)


def kib_read(cluster: Cluster) -> int:
    return sum(disk["stats"]["rd_bytes"] for disk in cluster.qmp(1, "query-blockstats")) >> 10


def kib_read_by(cluster, command):
    before = kib_read(cluster)
    run(cluster, command)
    return kib_read(cluster) - before


def limit_reads(cluster: Cluster, bytes_per_second: int) -> None:
    """0 removes the limit."""
    for disk in cluster.qmp(1, "query-block"):
        cluster.qmp(1, "block_set_io_throttle", id=disk["qdev"], bps=0, bps_rd=bytes_per_second, bps_wr=0,
                    iops=0, iops_rd=0, iops_wr=0)


def ready(node, mib):
    cluster = node(mem=mib, smp="2", disk_size=2 << 30)
    cluster.wait_shell(1, HANG_S)
    cluster.wait_quorum((1,), HANG_S)
    return cluster


@pytest.fixture
def small(node):
    return ready(node, 128)


def test_only_what_is_used_is_read_and_only_once(small):
    run(small, "paged_file store /data/made 16")
    run(small, "cp /data/made /data/f")
    assert kib_read_by(small, "paged_file peek /data/f 16") < 1024
    assert kib_read_by(small, "paged_file read /data/f 16") > 8192
    assert kib_read_by(small, "paged_file read /data/f 16") < 1024


def test_a_mapping_exceeds_memory_and_gives_way_to_programs(small):
    run(small, "paged_file store /data/f 136")
    run(small, "paged_file scan /data/f 136")
    run(small, "paged_file crowd /data/f 48")
    change = "dd if=/dev/zero of=/data/f bs=64k count=4 seek=2100 conv=notrunc && fs scrub && service stop fs"
    run(small, f"env PRIVATE=1 paged_file keep /data/f 136 '{change}'")


@pytest.mark.gate
def test_a_private_mapping_fills_on_demand_and_keeps_what_is_overwritten(small):
    run(small, "paged_file store /data/made 8")
    run(small, "cp /data/made /data/f")
    assert kib_read_by(small, "env PRIVATE=1 paged_file peek /data/f 8") < 1024
    run(small, "env PRIVATE=1 paged_file keep /data/f 8 'echo gone >/data/f && fs scrub'")


def test_a_private_mapping_outlasts_restarts_of_the_file_server(small):
    restart = "service stop fs; until ls /data; do sleep 0.1; done"
    run(small, "paged_file store /data/made 16")
    for command in ("service stop fs", f"rm /data/f; {restart}; fs scrub",
                    f"{restart}; echo gone >/data/f && fs scrub && {restart}"):
        run(small, f"cp /data/made /data/f && env PRIVATE=1 paged_file keep /data/f 16 '{command}'")


def test_shared_mappings_outlast_a_restart_of_the_file_server(small):
    restart = "service stop fs; until ls /data; do sleep 0.1; done"
    run(small, f"env COUNT=20 paged_file many /data/f 1 '{restart}; rm /data/f1; fs scrub; service stop fs'")
    stored = small.exec(1, "paged_file write /data/g 1 && paged_file touch /data/g 1 'service stop fs'", limit=HANG_S)
    assert stored.status == 1 and "I/O error" in stored.text, stored  # its descriptor has ended
    run(small, f"grep -q resumed /data/g && env PRIVATE=1 paged_file peek /data/g 1 && ({restart}) && grep -q resumed /data/g")
    run(small, f"paged_file remap /data/g 1 '{restart}' && paged_file read /data/g 1")


def test_a_fault_that_the_file_server_has_taken_goes_to_its_successor(small):
    run(small, "paged_file store /data/made 8 && cp /data/made /data/f")
    run(small, "mkfifo /tmp/mapped /tmp/scan /tmp/status")
    small.type(1, "env PRIVATE=1 paged_file keep /data/f 8 'echo >/tmp/mapped; read line </tmp/scan'; echo $? >/tmp/status\r")
    run(small, "read line </tmp/mapped")
    before = kib_read(small)
    limit_reads(small, 1)  # QEMU lets one read pass, and holds the next. The scan then waits for a page.
    run(small, "echo >/tmp/scan")
    small.wait_until(lambda: kib_read(small) > before, "the scan reads from the disk", HANG_S)
    run(small, "service stop fs; until log | grep -q 'supervisor: fs ended'; do sleep 0.1; done")
    at_stop = kib_read(small)
    limit_reads(small, 0)
    assert small.exec(1, "cat /tmp/status", limit=HANG_S).text == "0\n"
    assert at_stop - before < 4096 < kib_read(small) - at_stop


def test_a_file_of_an_image_fills_on_demand_and_exceeds_memory(small, tmp_path):
    with open(tmp_path / "f", "wb") as file:
        for page in range(136 * 256):
            file.write((page * 0x9e3779b97f4a7c15 % 2**64 | 0x0101010101010101).to_bytes(8, "little") * 512)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/sh").symlink_to("/shoal/bin/sh")
    add_image(small, "large", tmp_path)
    run(small, "image run large env PRIVATE=1 paged_file keep /f 136 true")
    scan = "image run large env PRIVATE=1 paged_file keep /f 136 'echo; read line; echo' <&3 >&4 2>/dev/null &"
    without_server = f"exec 3<>/tmp/in 4<>/tmp/out; {scan} read line <&4; service stop fs; echo >&3; read line <&4"
    run(small, f"mkfifo /tmp/in /tmp/out; {without_server}; service start fs; wait $!")
    assert small.exec(1, f"{without_server}; timeout 2 sh -c \"while kill -0 $!; do sleep 1; done\"; kill -9 $!; wait $!",
                      limit=HANG_S).status == 137


def test_missing_pages_in_system_calls_and_lost_stores(small):
    run(small, "paged_file store /data/made 8")
    run(small, "sh -c 'cp /data/made /data/f && cp /data/made /data/g'")
    run(small, "paged_file calls /data/f 8")
    assert "SIGBUS" in small.exec(1, "paged_file lose /data/g 8 'service stop fs'", limit=HANG_S).text


def test_a_working_set_stays_while_a_larger_file_streams_past(node):
    cluster = ready(node, 256)
    run(cluster, "paged_file write /data/set 64 && paged_file write /data/stream 600")
    mib = kib_read_by(cluster, "env STREAM=/data/stream paged_file work /data/set 64") >> 10
    print(f"figure: {mib} MiB were read")
    assert 600 + 64 <= mib <= 600 + 2 * 64


def test_numpy_sums_a_file_larger_than_memory(node):
    cluster = ready(node, 256)
    add_image(cluster, "py", debian_image())
    run(cluster, """image run py python3 -c '
import numpy
with open("/data/f", "wb") as file:
    for n in range(600):
        file.write(n.to_bytes(8, "little") * 2**17)
assert numpy.memmap("/data/f", "int64", "r").sum() == sum(range(600)) * 2**17'""")
