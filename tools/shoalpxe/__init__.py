"""The network boot server behind tools/pxe."""
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
DEFAULT_BUILD = TOP / "build"


class PxeError(Exception):
    """A problem that the operator can fix; the text says how."""
