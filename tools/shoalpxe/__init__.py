"""The network boot server behind tools/pxe."""


class PxeError(Exception):
    """A problem that the operator can fix; the text says how."""
