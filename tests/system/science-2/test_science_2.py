"""Debian's own tests of packages for physics and numerics give the same results in /data as on the Linux host."""
import pytest

from science_comparison import assert_same_as_on_linux, both_systems
from science_packages import NUMERICS, PHYSICS

PACKAGES = [*PHYSICS, *NUMERICS]


@pytest.fixture(scope="module")
def systems(tmp_path_factory):
    with both_systems("test_science_2", PACKAGES, tmp_path_factory.mktemp("systems")) as both:
        yield both


@pytest.mark.parametrize("package", PACKAGES, ids=lambda package: package.name)
def test_same_as_on_linux(systems, package, tmp_path, logs):
    assert_same_as_on_linux(systems, package, tmp_path, logs)
