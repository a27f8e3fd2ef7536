"""The manual's recipe for encrypted backups."""
import pathlib
import re
import shlex
import subprocess

from limits import HANG_S
from secrets_on_disks import ENCRYPTED, check_markers, markers_in, store_markers
from shoalcluster import paths


def run_on_host(cluster, folder, script):
    cluster.wait_quorum([1], HANG_S)
    ssh = f'ssh() {{ command {shlex.join(cluster.openssh("ssh", 1))} "$@"; }}\n'
    subprocess.run(["bash", "-eo", "pipefail", "-c", ssh + script], cwd=folder, stdin=subprocess.DEVNULL,
                   timeout=HANG_S, check=True)


def test_a_backup_with_age_shows_nothing_and_is_restored_onto_encrypted_disks(start, tmp_path):
    page = pathlib.Path(paths.TOP, "docs/operations/upgrade-and-backup.md").read_text()
    recipe = re.findall(r"^    (.*)", page.split("### Encrypted backups")[1].split("###")[0], re.M)
    old = start(nodes=1)
    old.wait_quorum([1], HANG_S)
    store_markers(old)
    run_on_host(old, tmp_path, "\n".join(recipe))
    old.kill(1)
    assert markers_in((tmp_path / "cluster.tar.age").read_bytes()) == []
    new = start(nodes=1, conf=ENCRYPTED)
    run_on_host(new, tmp_path, recipe[-1].replace(" --check", ""))
    check_markers(new, 1)
