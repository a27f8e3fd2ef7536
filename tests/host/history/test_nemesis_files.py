"""The checker of the nemesis's /data workload rejects each kind of loss."""
import importlib
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
files = importlib.import_module("shoalnemesis.files")

FILE = files.File("f", lines=2, acknowledged=5, attempted=6)
LOG = files.Log("log", acknowledged=[1, 3], attempted=4)


@pytest.mark.parametrize("first, content, sound", [(5, 5, True), (6, 6, True), (4, 4, False), (7, 7, False), (5, 6, False),
                                                   ("", 5, False)])
def test_a_read_gives_a_whole_and_recent_version(first, content, sound):
    assert (FILE.judge_read(5, f"{first}\n{FILE.digest(content)}  /tmp/nemesis\n") is None) == sound


@pytest.mark.parametrize("lines, sound", [("1 3", True), ("1 2 3 4", True), ("1 2", False), ("1 3 3", False), ("3 1", False),
                                          ("1 3 5", False), ("1 x 3", False)])
def test_a_log_has_each_acknowledged_line_once(lines, sound):
    assert (LOG.judge(lines) is None) == sound
