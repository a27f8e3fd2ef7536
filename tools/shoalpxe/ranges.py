"""Many machines in one word: `node[1-40,45],db` for names, as in Slurm, and `1-40` for the numbers of waiting requests."""
import itertools
import re
from collections.abc import Iterable

from . import PxeError

SPAN_MAX = 100_000
SHOWN_MAX = 12  # ranges in one line


def split(word: str) -> list[str]:
    """Splits at the commas outside brackets."""
    return [term for term in re.split(r",(?![^\[]*\])", word) if term]


def span(term: str) -> range | None:
    """The numbers of `FIRST-LAST`, or None for another term."""
    if not (match := re.fullmatch(r"#?([0-9]+)-#?([0-9]+)", term)):
        return None
    if int(match[1]) > int(match[2]):
        raise PxeError(f"the range {term} ends before it begins")
    return range(int(match[1]), int(match[2]) + 1)


def expand(term: str) -> list[str]:
    """The names that a term with brackets stands for. A leading zero sets the width of the numbers."""
    if not (match := re.fullmatch(r"([^\[\]]*)\[([^\[\]]*)\]([^\[\]]*)", term)):
        return [term]
    names: list[str] = []
    for part in match[2].split(","):
        first, dash, last = part.partition("-")
        if (numbers := span(f"{first}-{last if dash else first}")) is None:
            raise PxeError(f"{term}: expected numbers and ranges, as in node[1-40,45]")
        if len(names) + numbers.stop - numbers.start > SPAN_MAX:
            raise PxeError(f"{term} has more than {SPAN_MAX} names")
        names += [f"{match[1]}{number:0{len(first)}}{match[3]}" for number in numbers]
    return names


def _runs(numbers: list[str]) -> list[str]:
    runs: list[list[str]] = []
    for number in sorted(numbers, key=lambda digits: (len(digits), digits)):
        if runs and number == f"{int(runs[-1][-1]) + 1:0{len(runs[-1][0])}}":
            runs[-1][1:] = [number]
        else:
            runs.append([number])
    return ["-".join(run) for run in runs]


def compress(names: Iterable[str]) -> str:
    """The reverse of `split` and `expand`. It ends with `...` if the names need more than SHOWN_MAX ranges."""
    numbers: dict[str, list[str]] = {}
    parts: list[tuple[str, str]] = []
    for name in names:
        prefix = name.rstrip("0123456789")
        if prefix == name:
            parts.append((name, ""))
        else:
            numbers.setdefault(prefix, []).append(name[len(prefix):])
    parts = [(prefix, run) for prefix in sorted(numbers) for run in _runs(numbers[prefix])] + sorted(parts)
    terms = []
    for (prefix, _), group in itertools.groupby(parts[:SHOWN_MAX], lambda part: (part[0], bool(part[1]))):
        runs = ",".join(run for _, run in group)
        terms.append(f"{prefix}[{runs}]" if prefix != "#" and re.search("[-,]", runs) else prefix + runs)
    return ",".join(terms + ["..."] * (len(parts) > SHOWN_MAX))
