"""The result of one test, and files of results with one JSON line for each."""
import contextlib
import dataclasses
import json
import os
import re
from pathlib import Path

RESULTS = Path(os.environ.get("BUILD", "build"), "test")
# The variables of this run that can leave tests out or make them smaller.
REDUCTIONS = [name for name in ("PYTEST_ADDOPTS", "AGE_JOBS", "AGE_ROUNDS", "ORACLE_CASES", "PROBE_GROUPS")
              if os.environ.get(name)]
# A pass counts only for this hash of the tree under test, and for the same reductions.
SOURCE = os.environ.get("TEST_SOURCE", "") + "".join(f" {name}={os.environ[name]}" for name in REDUCTIONS)
SEED_LINE = re.compile(r"\bseed[ =:]+((?:0x)?[0-9a-fA-F]+)\b")
CONSOLE_LINES = 15
TERMINAL_CODES = re.compile(r"\x1b\[[0-9;?=]*[A-Za-z]|[\x00-\x08\x0b-\x1f]")


@dataclasses.dataclass
class Outcome:
    name: str
    log: str
    passed: int = 0
    failed: int = 0
    why: str = ""
    seed: str = ""
    skipped: int = 0
    seconds: float = 0.0
    cpu_s: float = 0.0
    figures: list[str] = dataclasses.field(default_factory=list)
    consoles: str = ""
    source: str = SOURCE


def last_seed(text: str) -> str:
    return "".join(SEED_LINE.findall(text)[-1:])


def append(path: Path, outcome: Outcome) -> None:
    with path.open("a") as stream:
        stream.write(json.dumps(vars(outcome)) + "\n")


def save(path: Path, tests: list[Outcome]) -> None:
    path.write_text("")
    for test in tests:
        append(path, test)


def load(path: Path) -> list[Outcome]:
    """The last line about a test counts. A line that was cut short does not."""
    newest = {}
    with contextlib.suppress(FileNotFoundError):
        for line in path.read_text(errors="replace").splitlines():
            with contextlib.suppress(ValueError, TypeError):
                outcome = Outcome(**json.loads(line))
                newest[outcome.name] = outcome
    return list(newest.values())


def log_folder(test: str) -> Path:
    """Where the machines of the system test FILE::NAME log. Those that the file's tests share log one folder higher."""
    file, _, name = test.partition("::")
    return RESULTS / "system" / Path(file).stem / re.sub(r"[^A-Za-z0-9_.-]+", "_", name).strip("_")


def consoles(test: str) -> str:
    own = log_folder(test)
    text = ""
    for path in sorted(own.rglob("*.log")) or sorted(own.parent.glob("*.log")):
        lines = TERMINAL_CODES.sub("", path.read_text(errors="replace")).splitlines()
        text += "\n".join([f"--- {path}", *lines[-CONSOLE_LINES:]]) + "\n"
    return text
