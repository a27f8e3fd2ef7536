"""Large transfers through each kind of disk controller."""
import pytest

from limits import HANG_S


def counts(cluster):
    return max((row["stats"] for row in cluster.qmp(1, "query-blockstats")), key=lambda stats: stats["flush_operations"])


@pytest.mark.parametrize("model", ["virtio", "nvme", "ahci", "virtio-scsi", "pvscsi"])
def test_a_large_file_takes_fewer_transfers_than_it_has_chunks(start, model):
    cluster = start(nodes=1, mem=2048, disk_model=model)

    def transfers(kind, command):
        cluster.wait_quorum([1], HANG_S)
        assert cluster.exec(1, "seq 100000 >/tmp/part && touch /data/file", limit=HANG_S).status == 0
        before = counts(cluster)
        result = cluster.exec(1, f"cat {'/tmp/part ' * 24}>/tmp/file && {command}", limit=HANG_S)
        assert result.status == 0, result
        after = counts(cluster)
        return (after[f"{kind}_bytes"] - before[f"{kind}_bytes"]) / (after[f"{kind}_operations"] - before[f"{kind}_operations"])

    assert transfers("wr", "cp /tmp/file /data/file") > 64 << 10
    cluster.restart(1)
    assert transfers("rd", "cp /data/file /tmp/copy && cmp /tmp/file /tmp/copy") > 64 << 10
