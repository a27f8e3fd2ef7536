"""The one type for a measure, and the rules for its goal and its guard."""
import math
import operator
from typing import NamedTuple

from .kind import NOISE, Kind

COMPARISONS = {"at most": operator.le, "at least": operator.ge, "less than": operator.lt}
COLUMNS = ("Measure", "Result", "Linux", "Ratio", "Guard", "Goal")


class Row(NamedTuple):
    """One figure. A relation that starts with `ratio` bounds the value divided by Linux's, and the others bound the value.

    The relation also says which way is better, so a rate needs "at least" even if it has no goal."""
    name: str  # with the unit
    value: float | None  # None: it was not measured
    relation: str = "at most"
    target: float | None = None  # the goal
    linux: float | None = None  # the same measure on Linux, with the program that does the job there
    kind: Kind = Kind.COUNT
    slack: float = 0  # noise in the figure's unit, beside that of the kind, for a figure near zero
    best: float | None = None  # in a record: an earlier, better figure, from which the guard still follows

    def ratio(self) -> float | None:
        return self.value / self.linux if self.value is not None and self.linux else None

    def bounded(self) -> float | None:
        return self.ratio() if self.relation.startswith("ratio ") else self.value

    def missed(self) -> bool:
        figure = self.bounded()
        if figure is None or self.target is None:
            return False
        return not COMPARISONS[self.relation.removeprefix("ratio ")](figure, self.target)

    def goal(self) -> str:
        return f"{self.relation} {number(self.target)}"

    def verdict(self, mark: str) -> str:
        """The goal, with `mark` if it is missed."""
        if self.target is None:
            return ""
        target = self.goal()
        if self.bounded() is None:
            return f"{target}, not judged"
        return f"{target}, {mark}" if self.missed() else target

    def has_guard(self) -> bool:
        return self.kind in NOISE

    def guards_ratio(self) -> bool:
        """Linux's time cancels the speed of the host. Linux's count would only add noise."""
        return self.kind == Kind.TIME and self.relation.startswith("ratio ")

    def is_timed(self) -> bool:
        return self.kind in (Kind.STEADY, Kind.TIME, Kind.ERRATIC)

    def depends_on_host(self) -> bool:
        return self.is_timed() and not self.guards_ratio()

    def guarded(self) -> float | None:
        return self.ratio() if self.guards_ratio() else self.value

    def more_is_better(self) -> bool:
        return self.relation.endswith("at least")

    def is_better(self, figure: float, other: float) -> bool:
        return figure > other if self.more_is_better() else figure < other

    def limit(self, best: float) -> float:
        """The worst figure that is within the noise of `best`."""
        noise = NOISE[self.kind]
        scaled = (best * noise, best / noise)  # which of them is worse depends on the sign
        return min(scaled) - self.slack if self.more_is_better() else max(scaled) + self.slack

    def within_guard(self, best: float) -> bool:
        figure, limit = self.guarded(), self.limit(best)
        return figure is not None and (figure == limit or self.is_better(figure, limit))

    def guard(self, best: float) -> str:
        relation = "at least" if self.more_is_better() else "at most"
        limit = self.limit(best)
        if math.isinf(limit):
            return number(limit)
        return f"{'ratio ' if self.guards_ratio() else ''}{relation} {number(limit)}"

    def recorded_guard(self) -> str:
        """The guard that this row sets for later runs."""
        if self.kind == Kind.CHECK:
            return "the goal"
        best = self.guarded() if self.best is None else self.best
        return self.guard(best) if self.has_guard() and best is not None else ""

    def cells(self, guard: str, mark: str) -> list[str]:
        """One for each of COLUMNS."""
        return [self.name, number(self.value) or "–", number(self.linux), number(self.ratio()), guard, self.verdict(mark)]


def number(value: float | None) -> str:
    if value is None:
        return ""
    if math.isinf(value):
        return "no limit"
    if abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.4g}" if abs(value) >= 10 else f"{value:.3g}"
