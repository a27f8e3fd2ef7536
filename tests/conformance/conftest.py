"""Makes the tools, the system tests' support and the suites importable."""
import pathlib
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / folder) for folder in ("tools", "tests/system/support", "tests/conformance")]
