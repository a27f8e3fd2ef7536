"""The one type for a measure, and the rule that judges it."""
import math
import operator
from typing import NamedTuple

COMPARISONS = {"at most": operator.le, "at least": operator.ge, "less than": operator.lt}
COLUMNS = ("Measure", "Result", "Linux", "Ratio", "Target")


class Row(NamedTuple):
    """One figure. A relation that starts with `ratio` bounds the value divided by Linux's, and the others bound the value."""
    name: str  # with the unit
    value: float | None  # None: it was not measured
    relation: str = "at most"
    target: float | None = None
    linux: float | None = None  # the same measure on Linux, with the program that does the job there

    def ratio(self) -> float | None:
        return self.value / self.linux if self.value is not None and self.linux else None

    def bounded(self) -> float | None:
        return self.ratio() if self.relation.startswith("ratio ") else self.value

    def missed(self) -> bool:
        figure = self.bounded()
        if figure is None or self.target is None:
            return False
        return not COMPARISONS[self.relation.removeprefix("ratio ")](figure, self.target)

    def verdict(self, mark: str) -> str:
        """The target, with `mark` if it is missed."""
        if self.target is None:
            return ""
        target = f"{self.relation} {number(self.target)}"
        if self.bounded() is None:
            return f"{target}, not judged"
        return f"{target}, {mark}" if self.missed() else target

    def cells(self, mark: str) -> list[str]:
        """One for each of COLUMNS."""
        return [self.name, number(self.value) or "–", number(self.linux), number(self.ratio()), self.verdict(mark)]


def number(value: float | None) -> str:
    if value is None:
        return ""
    if math.isinf(value):
        return "no limit"
    if abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.4g}" if abs(value) >= 10 else f"{value:.3g}"
