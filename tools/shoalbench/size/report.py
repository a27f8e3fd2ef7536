"""How a part reports: it prints its costs, and returns rows."""
from ..row import Row, number
from .counter import Cost

__all__ = ["COSTS_HEADER", "Row", "number", "show_cost", "show_costs"]

HOTTEST = 8
COSTS_HEADER = (f"  {'':44}{'Shoal':>12}{'Linux':>12}{'switches':>10}{'serial ns':>12}{'exclusive':>11}{'cores':>8}  "
                f"{'busiest lock: share, holds':<31}longest hold")


def show_cost(name: str, shoal: Cost, linux: Cost | None = None) -> None:
    line = f"  {name:44}{number(shoal.instructions):>12}{number(linux.instructions) if linux else '':>12}"
    line += f"{number(shoal.switches):>10}"
    if shoal.serial():
        busiest = f"{shoal.busiest()}: {1 / shoal.cores():.0%}, {number(shoal.shared[shoal.busiest()].holds)}"
        line += f"{number(shoal.serial_ns()):>12}{number(shoal.exclusive_acquisitions()):>11}"
        line += f"{number(shoal.cores()):>8}  {busiest:<31}{number(shoal.longest())} ({shoal.longest_held()})"
    print(line, flush=True)
    if shoal.hottest:
        print("      " + ", ".join(f"{function} {share:.0%}" for function, share in list(shoal.hottest.items())[:HOTTEST]))


def show_costs(shoal: dict[str, Cost], linux: dict[str, Cost]) -> None:
    for name, cost in shoal.items():
        show_cost(name, cost, linux.get(name))
