import clusters
import pytest

NUMBERS = [1, 65, 256, 1000]


@pytest.fixture(scope="session")
def numbered():
    """Four machines, which the runner calls 1 to 4, and whose nodes have NUMBERS."""
    with clusters.booted("many_nodes", len(NUMBERS), numbers=NUMBERS, mem=256) as cluster:
        yield cluster
