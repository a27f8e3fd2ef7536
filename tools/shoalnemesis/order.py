"""The order of unsynced writes to /data. All nodes overwrite a few files in place, each time with a new number.

A writer either closes its file, or keeps it open without a sync. A read must not give a write that had returned before
another one began, if that other one was closed before the read began. A write that fails may have taken effect.
"""
import math
import time
from collections.abc import Callable
from dataclasses import dataclass, field

DIGITS = 8
HELD_S = 2  # for which a writer keeps its file open

Run = Callable[[str, Callable[[bytes], None] | None], tuple[bool, str]]


@dataclass
class Write:
    began: float
    returned: float = math.inf
    closed: float = math.inf


@dataclass
class SharedFile:
    path: str
    writes: list[Write] = field(default_factory=list)  # by number

    def judge_read(self, began: float, output: str) -> str | None:
        text = output.strip()
        if len(text) != DIGITS or not text.isdigit() or int(text) >= len(self.writes):
            return f"{self.path} has what nobody wrote: {output!r}"
        seen = self.writes[int(text)]
        for number, later in enumerate(list(self.writes)):
            if seen.returned < later.began and later.closed < began:
                return f"{self.path} has write {int(text)}, after the later write {number} was closed"
        return None

    def begin_write(self) -> tuple[Write, str]:
        write = Write(time.monotonic())
        self.writes.append(write)
        number = next(number for number, other in enumerate(self.writes) if other is write)  # threads append at once
        return write, f"{number:0{DIGITS}}"

    def write_and_close(self, run: Run) -> bool:
        write, text = self.begin_write()
        done, _ = run(f"printf {text} 1<> {self.path}", None)
        if done:
            write.returned = write.closed = time.monotonic()
        return done

    def write_and_hold(self, run: Run) -> bool:
        write, text = self.begin_write()
        heard = bytearray()

        def hear(output: bytes) -> None:
            heard.extend(output)
            if b"written" in heard:
                write.returned = min(write.returned, time.monotonic())
        writer = (f'f = io.open("{self.path}", "r+") assert(f:write("{text}")) assert(f:flush()) '
                  'print("written") io.flush() io.read()')
        return run(f"sleep {HELD_S} | lua -e '{writer}' 2> /dev/null", hear)[0]

    def read(self, run: Run, note: Callable[[str | None], None]) -> bool:
        began = time.monotonic()
        done, output = run(f"cat {self.path}", None)
        if done:
            note(self.judge_read(began, output))
        return done
