"""A cluster under KVM: the host's if it works, and otherwise that of a Linux guest."""
import subprocess
import sys

import pytest

import nested
import scenario
from limits import HANG_S
from shoalcluster import accelerator, paths

LIMIT_S = 4 * HANG_S


@pytest.fixture(scope="module")
def kvm_rejected():
    """The probe includes the firmware, because a broken KVM may still run the smallest guest."""
    return accelerator.choose("auto", "uefi").kvm_rejected


@pytest.mark.parametrize("timer", scenario.CPUS)
def test_a_cluster_works_and_survives_a_power_cut(kvm_rejected, logs, timer):
    command = ["env", f"PYTHONPATH={paths.TOP}/tools:{paths.TOP}/tests/system/support", f"BUILD={paths.build_folder()}",
               f"SHOAL_IMAGE_DIR={paths.image_folder()}", f"HANG_S={HANG_S}", sys.executable, scenario.__file__, timer, str(logs)]
    if kvm_rejected:
        print(f"The cluster runs in a Linux guest, because the host's KVM was rejected: {kvm_rejected}")
        nested.run(command, logs, LIMIT_S)
    else:
        subprocess.run(command, timeout=LIMIT_S, check=True)
