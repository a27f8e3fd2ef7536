"""A planted bug counts as found when the simulator says what was violated, and not when anything else goes wrong."""
import importlib.util
import pathlib
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
spec = importlib.util.spec_from_file_location("mutants", ROOT / "tools" / "check" / "mutants.py")
mutants = importlib.util.module_from_spec(spec)
spec.loader.exec_module(mutants)


def simulator(place, status, out="", err=""):
    """One that only says this."""
    (place / "out").write_text(out)
    (place / "err").write_text(err)
    (place / "simulate").write_text(f"#!/bin/sh\ncat out\ncat err >&2\nexit {status}\n")
    (place / "simulate").chmod(0o755)


def failed(seed, status, signal=""):
    return f"FAILED seed {seed}: some (status {status}){signal}; see it with --seed {seed} --trace\n"


@pytest.mark.parametrize("status, said", [
    (129, "node 2 votes twice in term 17"), (128, "the leases of dead clients do not end"),
    (127, "lib/raft/src/snapshot.c:14: invariant broken: r->applied"),
])
def test_violations_are_found(status, said, tmp_path):
    simulator(tmp_path, status, failed(7, status), f"seed 7 at 1.250000 s: {said}\n")
    assert mutants.hunt(tmp_path, 10) == (7, said)


@pytest.mark.parametrize("status, out, err", [
    (0, "10 passed, 0 failed\n", ""),
    (1, "FAILED: only 3 crashes in 10 seeds\n10 passed, 1 failed\n", ""),
    (1, "FAILED: the seeds were shorter than 60 s\n", ""),
    (2, "", "simulate: what is --stop?\n"),
    (127, failed(3, 127, " by a signal"), ""),
    (127, failed(3, 127), "seed 3 at 1.0 s: tests/sim/node.c:9: invariant broken: known\n"),
    (129, failed(3, 129), ""),
    (129, failed(3, 129), "seed 4 at 1.0 s: node 2 votes twice in term 17\n"),
])
def test_nothing_else_is(status, out, err, tmp_path):
    simulator(tmp_path, status, out, err)
    assert mutants.hunt(tmp_path, 10)[0] is None


def test_a_crash_beside_a_violation_hides_it_not(tmp_path):
    simulator(tmp_path, 127, failed(3, 127, " by a signal") + failed(4, 129), "seed 4 at 1.0 s: node 2 votes twice\n")
    assert mutants.hunt(tmp_path, 10) == (4, "node 2 votes twice")


def test_what_does_not_build_is_not_found(tmp_path):
    patch = tmp_path / "x.patch"
    patch.write_text("Wrong.\n+++ b/x.c\n")
    (tmp_path / "x.c").write_text("int main(void) { return nothing; }\n")
    assert not mutants.build(tmp_path, tmp_path, patch, [], ["x.c"], "none", "cc")


@pytest.mark.parametrize("before, fits", [("a", True), ("z", False)])
def test_a_patch_must_fit_exactly(before, fits, tmp_path, monkeypatch):
    """One line of what surrounds the change is another now: it may not be the place that was meant."""
    monkeypatch.setattr(mutants, "COPIED", ["x.c"])
    (tmp_path / "x.c").write_text(f"{before}\nb\nc\nright\nd\ne\nf\n")
    patch = tmp_path / "x.patch"
    patch.write_text("Wrong.\n\n--- a/x.c\n+++ b/x.c\n@@ -1,7 +1,7 @@\n a\n b\n c\n-right\n+wrong\n d\n e\n f\n")
    assert mutants.prepare(tmp_path, tmp_path / "copy", patch) == fits


def test_every_kept_mutant_fits_the_sources():
    patches = [patch for patch in ROOT.glob("tests/**/*.patch") if "mutants" in patch.parts]
    stale = [patch.name for patch in patches
             if subprocess.run(["patch", "--dry-run", "-s", "-f", "-p1", "--fuzz=0", "-i", patch], cwd=ROOT,
                               capture_output=True, check=False).returncode]
    assert len(patches) > 300 and stale == []
