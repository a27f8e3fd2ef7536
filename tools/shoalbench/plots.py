"""The plots of docs/reference/performance.md. They depend on nothing but the recorded figures, so a check can compare their text.

Each plot paints its own background, so it is readable on a page of any colour."""
import math
from collections.abc import Callable
from html import escape
from pathlib import Path
from typing import NamedTuple

from . import figures, highlights
from .figures import Record
from .row import Row, number

WIDTH, LEFT, RIGHT, TOP, FOOT, BAR_STEP = 760, 280, 700, 64, 34, 24
STYLE = """svg { --paper: #ffffff; --ink: #1f2328; --grid: #d0d7de; --first: #2470c2; --second: #c85a00 }
@media (prefers-color-scheme: dark) {
  svg { --paper: #161b22; --ink: #e6edf3; --grid: #3d444d; --first: #58a6ff; --second: #f0883e }
}
text { font: 13px sans-serif; fill: var(--ink) }
.title { font-size: 15px; font-weight: bold } .middle { text-anchor: middle } .end { text-anchor: end }
.paper { fill: var(--paper) } .grid { stroke: var(--grid) } .axis { stroke: var(--ink) }
.first { color: var(--first) } .second { color: var(--second) }
rect.first, rect.second, circle { fill: currentColor } polyline { fill: none; stroke: currentColor; stroke-width: 2 }"""
NODES = (8, 64, 250, 1000)
LOADS = {"The leader's core when idle, %": ("Idle", "first"),
         "The leader's core with 200 puts a second, %": ("200 puts a second", "second")}


class Bar(NamedTuple):
    name: str
    value: float
    is_good: bool


def text(x: float, y: float, words: str, style: str = "start") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" class="{style}">{escape(words.replace("`", ""), quote=False)}</text>'


def line(x1: float, y1: float, x2: float, y2: float, style: str) -> str:
    return f'<line x1="{x1:.0f}" y1="{y1:.0f}" x2="{x2:.0f}" y2="{y2:.0f}" class="{style}"/>'


def box(x: float, y: float, width: float, height: float, style: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.0f}" height="{height:.0f}" class="{style}"/>'


def picture(title: str, note: str, height: int, shapes: list[str]) -> str:
    size = f'width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size}>',
                      f"<title>{escape(title, quote=False)}</title>", f"<style>\n{STYLE}\n</style>",
                      box(0, 0, WIDTH, height, "paper"), text(16, 26, title, "title"), text(16, 46, note), *shapes, "</svg>\n"])


def logarithmic(low: float, high: float, left: float, right: float) -> Callable[[float], float]:
    return lambda value: left + (right - left) * math.log(value / low) / math.log(high / low)


def bar_plot(title: str, note: str, bars: list[Bar]) -> str:
    """Bars start at 1 on a logarithmic axis. Each value stands right of its bar, so that no bar hides it."""
    exponents = [0, *(math.log2(bar.value) for bar in bars)]
    ticks = [2.0 ** exponent for exponent in range(math.floor(min(exponents)), max(math.ceil(max(exponents)), 1) + 1)]
    place, bottom = logarithmic(ticks[0], ticks[-1], LEFT, RIGHT), TOP + BAR_STEP * len(bars)
    shapes = []
    for tick in ticks:
        shapes += [line(place(tick), TOP, place(tick), bottom, "grid"), text(place(tick), bottom + 18, f"{tick:g}", "middle")]
    for index, bar in enumerate(bars):
        left, right = sorted((place(1), place(bar.value)))
        y = TOP + BAR_STEP * index
        shapes += [text(LEFT - 12, y + 16, bar.name, "end"),
                   box(left, y + 4, right - left, 16, "first" if bar.is_good else "second"),
                   text(right + 6, y + 16, number(float(f"{bar.value:.3g}")))]
    return picture(title, note, bottom + FOOT, [*shapes, line(place(1), TOP, place(1), bottom, "axis")])


def measured(row: Row, figure: float | None) -> float:
    if figure is None or not 0 < figure < math.inf:
        raise ValueError(f"cannot plot {row.name!r}: its figure is {figure}")
    return figure


def speedup(row: Row) -> float:
    ratio = measured(row, row.ratio())
    return ratio if row.more_is_better() else 1 / ratio


def speed(records: dict[str, Record]) -> str:
    rows = highlights.rows(records, "coordination", "jobs", "files", "network")
    return bar_plot("Times faster than Linux, under emulation", "Linux is at 1. Shoal is slower where a bar points left.",
                    [Bar(row.name.rpartition(", ")[0], speedup(row), speedup(row) >= 1) for row in rows])


def instructions(records: dict[str, Record]) -> str:
    ratios = {row.name: measured(row, row.ratio()) for row in highlights.rows(records, "programs")}
    return bar_plot("Instructions, as a multiple of Linux's", "Linux is at 1. Shoal needs fewer where a bar points left.",
                    [Bar(name, ratio, ratio <= 1) for name, ratio in ratios.items()])


def cores(records: dict[str, Record]) -> str:
    return bar_plot("Cores that one kind of operation can keep busy",
                    "Estimated from counts, up to 128. Orange bars miss their goal.",
                    [Bar(row.name, measured(row, row.value), not row.missed()) for row in highlights.rows(records, "cores")])


def leader(records: dict[str, Record]) -> str:
    series = {key: [highlights.find(records, f"scale/{size}-nodes", name) for size in NODES] for name, key in LOADS.items()}
    percents = {key: [measured(row, row.value) for row in rows] for key, rows in series.items()}
    most = 10 * math.ceil(max(max(values) for values in percents.values()) / 10)
    left, right, bottom = 60, 610, 280
    place = logarithmic(NODES[0], NODES[-1], left + 30, right)

    def height(percent: float) -> float:
        return bottom - (bottom - TOP) * percent / most

    shapes = [text(place(size), bottom + 18, f"{size:,} nodes", "middle") for size in NODES]
    for tick in range(0, most + 1, 10):
        shapes += [line(left, height(tick), right, height(tick), "grid"), text(left - 8, height(tick) + 4, f"{tick} %", "end")]
    for (name, style), values in percents.items():
        points = [(round(place(size)), round(height(value))) for size, value in zip(NODES, values)]
        shapes.append(f'<polyline points="{" ".join(f"{x},{y}" for x, y in points)}" class="{style}"/>')
        shapes += [f'<circle cx="{x}" cy="{y}" r="4" class="{style}"/>' for x, y in points]
        shapes.append(text(right + 12, points[-1][1] + 4, name))
    return picture("Use of one core of the leader, in simulation", "The axis of nodes is logarithmic.", bottom + FOOT, shapes)


PLOTS = {plot.__name__: plot for plot in (speed, instructions, cores, leader)}


def draw(top: Path, name: str) -> str:
    return PLOTS[name](figures.read_worst(top))
