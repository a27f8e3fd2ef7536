"""Space that /data frees goes back to the disk."""
from discarding import check_that_disk_files_shrink


def test_sparse_disk_files_shrink_after_rm(node):
    check_that_disk_files_shrink([node(disk_model=model) for model in ("virtio", "nvme-4k", "ahci", "virtio-scsi-4k", "pvscsi")])
