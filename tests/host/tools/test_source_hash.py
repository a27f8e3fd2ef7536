"""Which files of this tree a pass of a subject depends on."""
import contextlib
import functools
from pathlib import Path

import pytest
import source_hash

TOP = Path(__file__).resolve().parents[3]


@functools.cache
def inputs():
    with contextlib.chdir(TOP):
        tree, subjects, _ = source_hash.read_tree()
        return {name: tree.of_image() | tree.of_tests(subject) for name, subject in subjects.items()}


def voided_by(file):
    """The subject `tools` is left out, since it has this test, which names the file."""
    assert (TOP / file).exists()
    return {name for name, files in inputs().items() if file in files} - {"tools"}


@pytest.mark.parametrize("file", ["kernel/mm/cache.c", "user/share/help/20-jobs.txt", "tests/guest/rules.mk",
                                  "tools/build/sources.toml", "tools/shoalcluster/qemu.py", "tools/testing/testrun.py"])
def test_the_image_and_the_runner_count_for_every_subject(file):
    assert voided_by(file) == set(inputs()) - {"tools"}


@pytest.mark.gate
@pytest.mark.parametrize("file", ["CHANGELOG.md", "docs/internals/kernel.md", "tests/last_passes.jsonl",
                                  "docs/reference/hardware-tests.md"])
def test_the_manual_and_the_results_count_for_none(file):
    assert voided_by(file) == set()


@pytest.mark.parametrize(("file", "subjects"), [
    ("tests/system/encryption/test_backups.py", {"encryption"}),
    ("tests/system/slurm/test_slurm.py", {"slurm", "many-nodes"}),
    ("docs/operations/alerts.yml", {"access"}),
    ("docs/guide/recipes.md", {"recipes"}),
    ("tests/host/key_changes/test_power_cuts.c", {"encryption"}),
    ("tests/host/tables/test_levels.c", set())])
def test_a_test_and_what_it_reads_count_for_its_subjects(file, subjects):
    assert voided_by(file) == subjects


@pytest.mark.parametrize(("file", "some", "other"), [
    ("tests/system/support/limits.py", {"boot", "jobs"}, "mutants"),
    ("tests/system/support/mpi_images.py", {"mpi", "lammps"}, "cluster"),
    ("tests/upgrade/fixtures/0.8-cluster.tar.xz", {"releases", "upgrade"}, "storage"),
    ("tests/sim/jobs/main.c", {"jobs", "mutants-jobs"}, "access"),
    ("tools/shoalmachines/emulator.py", {"machines"}, "jobs")])
def test_shared_files_count_for_their_users(file, some, other):
    assert some <= voided_by(file) and other not in voided_by(file)
