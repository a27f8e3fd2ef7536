"""The runner's choice between KVM and emulation, with a script in place of QEMU."""
import shutil

import pytest

from shoalcluster import accelerator, qemu
from shoalcluster.paths import ClusterError

PASSES, HANGS = "exit 85", "exec sleep 600"


@pytest.fixture
def host(tmp_path, monkeypatch):
    def with_guests(kvm, tcg=PASSES, firmware=HANGS, limit_s=300):
        script = tmp_path / "qemu"
        script.write_text(f'#!/bin/bash\ncase "$*" in *"-accel tcg"*) {tcg};; *pflash*) {firmware};; *) {kvm};; esac\n')
        script.chmod(0o755)
        monkeypatch.setattr(qemu, "QEMU", str(script))
        monkeypatch.setattr(accelerator, "KVM_DEVICE", str(script))
        monkeypatch.setattr(accelerator, "TINY_LIMIT_S", limit_s)
    return with_guests


def test_the_test_guest_passes_in_a_real_qemu(host):
    host(f'exec {shutil.which(qemu.QEMU)} "${{@/#kvm/tcg}}"')
    assert accelerator.describe(accelerator.choose("auto", "pvh")) == "accelerator: kvm"


def test_a_slow_host_gets_a_longer_limit(host, monkeypatch):
    host(f"sleep 0.3; {PASSES}", tcg="sleep 0.1", limit_s=0.01)
    monkeypatch.setattr(accelerator, "SLOWDOWN_MAX", 600)
    assert accelerator.choose("auto", "pvh") == ("kvm", "")


def test_required_kvm_gets_the_longest_limit(host):
    host(f"sleep 0.3; {PASSES}", limit_s=0.01)
    assert accelerator.choose("kvm", "pvh") == ("kvm", "")


def test_a_hanging_guest_is_rejected(host):
    host(HANGS, limit_s=0.01)
    text = accelerator.describe(accelerator.choose("auto", "pvh"))
    assert text.startswith("accelerator: tcg (emulation). KVM was rejected: a test guest did not boot within")


def test_the_error_of_qemu_is_the_reason(host):
    host("echo 'qemu: warning: no AVX' >&2; echo 'KVM is busy' >&2; exit 1")
    assert accelerator.choose("auto", "pvh") == ("tcg", "a test guest failed: KVM is busy")
    with pytest.raises(ClusterError, match="--accel kvm: .*KVM is busy"):
        accelerator.choose("kvm", "pvh")


def test_a_guest_that_kvm_has_stopped_is_not_awaited(host):
    host(f"echo 'KVM internal error. Suberror: 1' >&2; {HANGS}")
    assert accelerator.choose("auto", "pvh") == ("tcg", "a test guest failed: KVM internal error. Suberror: 1")


def test_the_firmware_must_boot_too(host):
    host(PASSES, firmware="exit 0")
    assert accelerator.choose("auto", "uefi") == ("tcg", "the UEFI firmware failed")
    host(PASSES, firmware=f"echo; {HANGS}")
    assert accelerator.choose("auto", "uefi") == ("kvm", "")


def test_a_missing_device_is_the_reason(tmp_path, monkeypatch):
    monkeypatch.setattr(accelerator, "KVM_DEVICE", str(tmp_path / "kvm"))
    assert accelerator.choose("auto", "pvh") == ("tcg", f"{tmp_path}/kvm does not exist")
    assert accelerator.choose("tcg", "pvh") == ("tcg", "")
