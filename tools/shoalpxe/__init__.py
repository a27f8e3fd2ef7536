"""The network boot server behind `make pxe-serve`."""


class PxeError(Exception):
    """A problem that the operator can fix; the text says how."""
