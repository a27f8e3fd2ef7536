"""Space that /data frees goes back to the disk."""
import pathlib

from discarding import check_that_disk_files_shrink, stored_bytes
from shoalmachines.matrix import HANG_S, say, until


def test_sparse_disk_files_shrink_after_rm(node):
    check_that_disk_files_shrink([node(disk_model=model) for model in ("virtio", "nvme-4k", "ahci", "virtio-scsi-4k", "pvscsi")])


def test_a_scrub_discards_space_that_was_free_at_boot(node):
    cluster = node(disk_size=1 << 30)
    until(cluster, 1, "cp /bin/hw /data/kept && echo stored", "stored")
    with pathlib.Path(cluster.folder, "node1", "disk.img").open("r+b") as image:
        image.seek(700 << 20)
        image.write(b"old data" * (1 << 20))
    goal = stored_bytes(cluster) - (6 << 20)
    say(cluster, 1, "fs scrub")
    cluster.wait_until(lambda: stored_bytes(cluster) < goal, "the disk file shrinks", HANG_S)
    assert "0 damaged" in say(cluster, 1, "fs scrub")
