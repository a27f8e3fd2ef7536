"""What saved tasks, stored data and the previous release's nodes need only grows. abi-released.txt has those lines of that
release's abi.txt. It leaves out what only the parts of one image tell each other, such as the messages of drivers, and
version numbers, counts and reserved fields."""
import pathlib
import re

import check
from shoalcluster import paths

INPUT_STRING = re.compile(r"(op \S+ in string \w+)\[(\d+)\]")
FAILURES = re.compile(r"(op \S+ fail) (.*)")


def has_more_failures(line, current):
    """A failure that was reported as another may get its own error."""
    was = FAILURES.fullmatch(line)
    return bool(was) and any(
        now and now[1] == was[1] and set(now[2].split(", ")) > set(was[2].split(", "))
        for now in map(FAILURES.fullmatch, current))


def is_kept(line, current):
    """A server may come to accept a longer string: the limit is not on the wire."""
    was = INPUT_STRING.fullmatch(line)
    return line in current or has_more_failures(line, current) or bool(was) and any(
        now and now[1] == was[1] and int(now[2]) > int(was[2]) for now in map(INPUT_STRING.fullmatch, current))


def test_every_released_number_layout_and_message_is_unchanged():
    released = pathlib.Path(paths.TOP, "tests/golden/abi-released.txt").read_text().splitlines()
    current = set(check.current_abi(paths.TOP).splitlines())
    assert len(released) > 1000 and [line for line in released if not is_kept(line, current)] == []
