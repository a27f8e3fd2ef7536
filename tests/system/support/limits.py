"""The time limit of the system tests. It only detects hangs; set HANG_S in the environment to change it."""
import os

HANG_S = float(os.environ.get("HANG_S", "300"))
