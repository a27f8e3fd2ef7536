"""Compares the rows of one part with its recorded figures."""
from .figures import Record
from .kind import Kind
from .row import Row, number


class Comparison:
    """Takes the rows as they arrive. Rows that share a name are matched in their order."""

    def __init__(self, recorded: Record | None, host: str, workload: str) -> None:
        self.rows: list[Row] = []  # as they are to be recorded
        self.guarded = 0  # the number of rows that were held to a guard
        self.broken: list[str] = []  # the failed checks
        self.beyond: list[str] = []  # the figures beyond their guards
        self.incomparable: list[str] = []  # what fails no run, but could hide a regression if it were recorded
        self.unmatched: list[Row] = []
        self.same_host = recorded is not None and recorded.host == host
        self.no_guard = "no record"
        if recorded and recorded.workload == workload:
            self.unmatched = list(recorded.rows)
        elif recorded:
            self.no_guard = "other options"
            self.incomparable.append(f"the recorded figures are for {recorded.workload or 'the default options'}, "
                                     f"and these are for {workload or 'the default options'}")

    def take_best(self, row: Row) -> float | None:
        """The figure from which the row's guard follows."""
        old = next((old for old in self.unmatched if old.name == row.name), None)
        if old is None:
            return None
        self.unmatched.remove(old)
        if old.best is not None and (old.guards_ratio(), old.more_is_better()) == (row.guards_ratio(), row.more_is_better()):
            return old.best
        return row._replace(value=old.value, linux=old.linux).guarded()

    def add(self, row: Row) -> str:
        """Returns the row's cell in the column Guard."""
        best = self.take_best(row)
        self.rows.append(row)
        if row.kind == Kind.CHECK and (row.bounded() is None or row.missed()):
            self.broken.append(f"{row.name}: {number(row.bounded()) or 'no figure'}, but it must be {row.goal()}")
            return "the goal, FAILED"
        if not row.has_guard():
            return row.recorded_guard()
        if best is None:
            return self.no_guard
        figure, guard = row.guarded(), row.guard(best)
        if figure == 0 and best > 0 and not row.slack and row.kind not in (Kind.EXACT, Kind.TRAFFIC):
            figure = None  # all work takes time and instructions, so the measurement has failed
        if figure is not None and row.within_guard(best) and row.is_better(best, figure):
            self.rows[-1] = row._replace(best=best)  # the guard stays, so that small losses cannot add up
        complaint = f"{row.name}: {number(figure) or 'no figure'}, but its guard is {guard}"
        if figure is not None and row.depends_on_host() and not self.same_host:
            if not row.within_guard(best):
                self.incomparable.append(f"{complaint} on the recorded host")
            return "other host"
        self.guarded += 1
        if figure is None or not row.within_guard(best):
            self.beyond.append(complaint)
            return f"{guard}, REGRESSED"
        return guard

    def failures(self) -> list[str]:
        """After the last row: why the run fails."""
        lost = [f"{row.name}: recorded, but no longer measured" for row in self.unmatched
                if row.value is not None and row.kind != Kind.CONTEXT]
        return self.broken + self.beyond + lost

    def objections(self) -> list[str]:
        """After the last row: why recording takes the explicit flag."""
        return self.failures() + self.incomparable
