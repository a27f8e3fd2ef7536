"""Analyses the files that have changed since they last passed, the latest changes first, for a limited time.

Passes are recorded beside those of clang-tidy (tidy.py). No base commit is needed, so a checkout of one branch will do."""
import concurrent.futures
import contextlib
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import tidy


def latest_first(top: str, names: list[str]) -> list[str]:
    """Uncommitted changes come first. A rename is no change."""
    history: list[str] = []
    for command in (["diff", "HEAD"], ["log", "--format=", "--find-renames=100%", "--diff-filter=r"]):
        done = subprocess.run(["git", "-C", top, *command, "--name-only"], capture_output=True, text=True, check=False)
        history += done.stdout.splitlines()
    age = {name: place for place, name in enumerate(dict.fromkeys(history))}
    return sorted(names, key=lambda name: age.get(name, len(age)))


def findings(top: str, names: list[str], analyse: Callable[[str], list[str]], settings: object, seconds: float) -> list[str]:
    """No analysis starts after `seconds`. A pass counts only for the same `settings`."""
    deadline = time.monotonic() + seconds
    left = []

    def check(name: str) -> list[str]:
        record = tidy.RECORDS / tidy.digest(settings, name, Path(top, name).read_bytes())
        if not record.exists():
            if time.monotonic() >= deadline:
                left.append(name)
                return []
            if faults := analyse(name):
                return faults
        with contextlib.suppress(OSError):
            tidy.RECORDS.mkdir(parents=True, exist_ok=True)
            record.touch()
        return []

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        found = {line for lines in pool.map(check, latest_first(top, names)) for line in lines}
    tidy.trim_records()
    if left:
        print(f"{len(left)} of {len(names)} files were not analysed within {seconds:g} s; the next run continues with them")
    return sorted(found)
