"""Debian's own tests of packages for chemistry, biology and statistics give the same results in /data as on the Linux host."""
import pytest

from science_comparison import assert_same_as_on_linux, both_systems
from science_packages import BIOLOGY, CHEMISTRY, STATISTICS

PACKAGES = [*CHEMISTRY, *BIOLOGY, *STATISTICS]


@pytest.fixture(scope="module")
def systems(tmp_path_factory):
    with both_systems("test_science", PACKAGES, tmp_path_factory.mktemp("systems")) as both:
        yield both


@pytest.mark.parametrize("package", PACKAGES, ids=lambda package: package.name)
def test_same_as_on_linux(systems, package, tmp_path, logs):
    assert_same_as_on_linux(systems, package, tmp_path, logs)
