"""The ABI only grows. abi-released.txt is the releases' abi.txt, without counts, reserved fields, and the fields whose unused
part now has a meaning (inherited.limits, the end of signal_control)."""
import pathlib

import check
from shoalcluster import paths


def test_every_released_number_layout_and_message_is_unchanged():
    released = pathlib.Path(paths.TOP, "tests/golden/abi-released.txt").read_text().splitlines()
    current = set(check.current_abi(paths.TOP).splitlines())
    assert len(released) > 1000 and [line for line in released if line not in current] == []
