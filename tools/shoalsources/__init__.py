"""Fetches third-party sources from Debian, and records them for a release (docs/internals/build.md).

All paths are relative to the top of the tree, which is the working directory."""
from pathlib import Path

THIRD_PARTY = Path("build/third_party")


class FetchError(Exception):
    """Its text is for the user."""
