"""A task with checkpoints that is moved between the episodes. It counts in its output and in a file of /data.

In the end, both must hold each number once, in order.
"""
import json
import random

from .files import FOLDER, Workload

COUNT = f"i=0; until [ -e {FOLDER}/stop ]; do i=$((i+1)); echo $i >> {FOLDER}/count || exit 1; echo $i; sleep 0.5; done"


class Task:
    def __init__(self, files: Workload) -> None:
        self.files, self.draw = files, random.Random(f"moves {files.seed}")

    def row(self) -> dict:
        done, output = self.files.run(1, "job show counter --json")
        return dict(next(iter(json.loads(output)["moves"]), {})) if done else {}

    def start(self) -> None:
        self.files.wait_until("the job is submitted", lambda: self.row() or self.files.run(
            1, f"run --job --name counter --checkpoint 5s '{COUNT}'")[0])
        self.files.wait_until("the task counts", lambda: self.files.run(1, f"test -s {FOLDER}/count")[0])

    def move(self) -> None:
        """The move is in flight when the next faults begin."""
        self.files.run(1, f"job move --no-wait counter {self.draw.choice(list(self.files.files))}")

    def finish(self) -> str:
        """An append may fail while /data is unavailable, and ends the task. Its line may still have been stored."""
        moves = self.row().get("moves")
        succeeded, _ = self.files.run(1, f"touch {FOLDER}/stop; job wait counter")
        printed = self.files.run(1, "job logs --stdout counter")[1].split()
        stored = self.files.run(1, f"cat {FOLDER}/count")[1].split()
        numbers = [str(n + 1) for n in range(len(printed) + 1)]
        if not printed or printed != numbers[:-1] or stored not in ([printed] if succeeded else [printed, numbers]):
            errors = self.files.run(1, "job logs --stderr counter")[1]
            self.files.note(f"the moving task printed {printed} and stored {stored}; {errors}")
        return f"the moving task counted to {len(printed)} in {moves} moves" + ("" if succeeded else ", until an append failed")
