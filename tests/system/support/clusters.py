"""A cluster that lives as long as a `with` block, such as one that a file's tests share."""
import contextlib
import pathlib
import tempfile

import node_numbers
from limits import HANG_S
from shoalcluster import paths
from shoalcluster.client import Cluster


@contextlib.contextmanager
def booted(name, nodes, **settings):
    """`name` is the test file's stem, or the `logs` of a test that has the cluster to itself. The runner shows those consoles."""
    logs = pathlib.Path(paths.build_folder(), "test", "system", name)
    for log in logs.glob("node*.log"):
        log.unlink()
    settings = node_numbers.settings_for(nodes) | settings
    with tempfile.TemporaryDirectory(prefix="shoal-t") as folder:
        cluster = Cluster.up(folder=f"{folder}/c", attached=True, logs=str(logs), nodes=nodes, boot="pvh", accel="tcg",
                             **settings)
        try:
            for node in range(1, nodes + 1):
                cluster.wait_shell(node, HANG_S)
            cluster.wait_quorum(range(1, nodes + 1), HANG_S)
            node_numbers.promote_voters(cluster, settings.get("numbers", []))
            yield cluster
        finally:
            cluster.down()
