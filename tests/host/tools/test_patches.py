"""Patches to third-party source apply to every revision of a series, and one that does not stops the build."""
import subprocess
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[3]
HEADER = "The reason.\n\n--- a/file\n+++ b/file\n"


def apply(top, revision, source="first\nold\nlast\n"):
    files = {"build/third_party/demo/version": f"demo_{revision}\n",
             "copy/file": source,
             "tools/patches/demo/01-word.patch": HEADER + "@@ -1,3 +1,3 @@\n first\n-old\n+new\n last\n",
             "tools/patches/demo/02-word.patch": HEADER + "@@ -2 +2 @@\n-new\n+newer\n"}
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)
    return subprocess.run([TOP / "tools/build/apply_patches.sh", "demo", "copy"], cwd=top,
                          capture_output=True, text=True, check=False)


def test_a_revision_may_move_the_lines(tmp_path):
    done = apply(tmp_path, "1.0-4+deb13u9", "fix\nfirst\nold\nlast\n")
    assert done.returncode == 0, done.stderr
    assert [path.read_text() for path in (tmp_path / "copy").iterdir()] == ["fix\nfirst\nnewer\nlast\n"]


@pytest.mark.parametrize("source", ["first\nother\nlast\n", "other\nold\nlast\n", "first\nnew\nlast\n"])
def test_a_patch_that_does_not_apply_is_named(tmp_path, source):
    done = apply(tmp_path, "1.0-2", source)
    assert done.returncode == 1 and "01-word.patch does not apply to demo 1.0-2" in done.stderr


def test_every_patch_opens_with_its_reason():
    patches = list(TOP.glob("tools/patches/*/*.patch"))
    assert patches
    assert [path for path in patches if not path.read_text().partition("--- ")[0].strip().endswith(".")] == []
