"""Space that /data frees goes back to the disk."""
import pathlib

from discarding import check_that_disk_files_shrink, stored_bytes
from shoalmachines.matrix import HANG_S, say, until


def test_sparse_disk_files_shrink_after_rm(node):
    check_that_disk_files_shrink([node(disk_model=model) for model in ("virtio", "nvme-4k", "ahci", "virtio-scsi-4k", "pvscsi")])


def scrub_over_old_data(cluster):
    """Returns the size below which the disk file shrinks if the scrub discards that data."""
    until(cluster, 1, "cp /bin/hw /data/kept && echo stored", "stored")
    with pathlib.Path(cluster.folder, "node1", "disk.img").open("r+b") as image:
        image.seek(700 << 20)
        image.write(b"old data" * (1 << 20))
    goal = stored_bytes(cluster) - (6 << 20)
    say(cluster, 1, "fs scrub")
    return goal


def test_a_scrub_discards_space_that_was_free_at_boot_unless_discards_are_off(node):
    off, on = node(disk_size=1 << 30, conf=[(0, "discard = off")]), node(disk_size=1 << 30)
    off_goal, on_goal = scrub_over_old_data(off), scrub_over_old_data(on)
    on.wait_until(lambda: stored_bytes(on) < on_goal, "the disk file shrinks", HANG_S)
    for cluster in (on, off):
        assert "0 damaged" in say(cluster, 1, "fs scrub")
    assert stored_bytes(off) > off_goal
