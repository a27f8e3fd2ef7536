"""Prints costs, and figures against their targets."""
import operator
from typing import NamedTuple

from .counter import Cost

RELATIONS = {"at most": operator.le, "at least": operator.ge, "less than": operator.lt}
HOTTEST = 8
COSTS_HEADER = f"  {'':44}{'Shoal':>12}{'Linux':>12}{'cores':>8}  {'busiest lock: share, holds':<31}longest hold"


class Row(NamedTuple):
    name: str
    value: float
    relation: str
    target: float | None  # None: it is Linux's figure, which was not measured
    linux: float | None = None

    def missed(self) -> bool:
        return self.target is not None and not RELATIONS[self.relation](self.value, self.target)


def number(value: float | None) -> str:
    if value is None:
        return ""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def show_cost(name: str, shoal: Cost, linux: Cost | None = None) -> None:
    line = f"  {name:44}{number(shoal.instructions):>12}{number(linux.instructions) if linux else '':>12}"
    if shoal.serial():
        busiest = f"{shoal.busiest()}: {1 / shoal.cores():.0%}, {number(shoal.shared[shoal.busiest()].holds)}"
        line += f"{number(shoal.cores()):>8}  {busiest:<31}{number(shoal.longest())} ({shoal.longest_held()})"
    print(line, flush=True)
    if shoal.hottest:
        print("      " + ", ".join(f"{function} {share:.0%}" for function, share in list(shoal.hottest.items())[:HOTTEST]))


def show_costs(shoal: dict[str, Cost], linux: dict[str, Cost]) -> None:
    for name, cost in shoal.items():
        show_cost(name, cost, linux.get(name))


def show_rows(rows: list[Row]) -> None:
    print(f"\n{'Target':58}{'Shoal':>13}{'Linux':>13}")
    for row in rows:
        verdict = "not judged without Linux"
        if row.target is not None:
            verdict = f"{row.relation + ' ' + number(row.target):24}{'MISSED' if row.missed() else 'ok'}"
        print(f"{row.name:58}{number(row.value):>13}{number(row.linux):>13}   {verdict}")
