"""A log disk that came into another machine is not taken until somebody says that it was moved, not copied. The machine that it came
from is another node then."""
import uuid

import pytest

from shoalcluster.client import Cluster
from limits import HANG_S

SAY = "raft moved --yes-not-copied moved"


def up(folder, network, nodes=1, **settings):
    cluster = Cluster.up(name="moved", folder=folder, attached=True, nodes=nodes, boot="pvh", power=False, **settings)
    if not network:
        cluster.cut(0, 1)  # from the gateway, so that it gets no address
    cluster.power_on(1)
    return cluster


@pytest.mark.parametrize("network", [True, False])
def test_moved_disk(tmp_path, network):
    folder = str(tmp_path / "cluster")
    old, new = ({"machine_uuid": str(uuid.uuid4())} for _ in range(2))
    cluster = up(folder, network, node_settings={"1": old})
    try:
        cluster.wait_quorum([1], HANG_S)
        assert cluster.exec(1, "put kept yes", limit=HANG_S).status == 0
    finally:
        cluster.down(keep=True)

    cluster = up(folder, network, nodes=2, node_settings={"1": new, "2": old})  # the second has a blank disk
    try:
        cluster.wait_shell(1, HANG_S)
        cluster.wait_until(lambda: "raft moved" in cluster.exec(1, "status", limit=HANG_S).text,
                           "the node says what to do", HANG_S)
        assert cluster.exec(1, "raft moved --yes-not-copied another", limit=HANG_S).status == 1
        if not network:
            cluster.wait_until(lambda: "pull the network cable" in cluster.exec(1, SAY, limit=HANG_S).text,
                               "who has no address yet is told what to do", HANG_S)
            cluster.qmp(1, "set_link", name="net", up=False)
        cluster.wait_until(lambda: cluster.exec(1, SAY, limit=HANG_S).status == 0, "the disk is taken", HANG_S)
        cluster.wait_quorum([1], HANG_S)
        assert cluster.exec(1, "get kept", limit=HANG_S).text == "yes\n"
        assert ("waiting for an address" in cluster.exec(1, "ifconfig", limit=HANG_S).text) != network
        if network:
            cluster.power_on(2)
            cluster.wait_quorum([2], HANG_S)
            assert cluster.exec(2, "get kept", limit=HANG_S).text == "yes\n"
            assert cluster.exec(2, "on 1 get kept", limit=HANG_S).text == "yes\n"
    finally:
        cluster.down()
