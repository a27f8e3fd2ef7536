"""The checker of the nemesis's /data workload rejects each kind of loss."""
import importlib
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
files = importlib.import_module("shoalnemesis.files")
order = importlib.import_module("shoalnemesis.order")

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


@pytest.mark.parametrize("began, output, complaint", [
    (9, "00000001", None), (9, "00000002", None), (9, "00000003", None), (3.5, "00000000", None),
    (9, "00000000", "after the later write 1"), (9, "00000004", "nobody wrote"), (9, "0000", "nobody wrote")])
def test_an_unsynced_write_must_not_replace_a_later_one(began, output, complaint):
    """Write 2 overlaps write 1, and write 3 has failed."""
    writes = [order.Write(1, returned=2), order.Write(3, returned=4, closed=4), order.Write(2.5, returned=3.5), order.Write(0)]
    problem = order.SharedFile("f", writes).judge_read(began, output)
    assert complaint in problem if complaint else problem is None
