"""The operator's view of the server: a line per event, and the commands."""
import re
import shlex
import sys
import time
from typing import Callable

from . import PxeError, ranges
from .registry import Applicant, Registry

ROWS_MAX = 64  # `list` groups more machines than this
COMMANDS = {
    "list": ("[all | waiting | MACHINES]", f"show the machines; more than {ROWS_MAX} are grouped unless you choose some"),
    "approve": ("all | known | NUMBER... | NUMBER as MACHINE",
                "give the cluster key to waiting machines; NUMBER may be a range such as 1-40; `as` replaces a machine"),
    "reject": ("NUMBER...", "turn waiting machines down"),
    "set": ("MACHINES KEY=VALUE...", "change the own settings of machines such as node[1-40]; an empty value removes one"),
    "rename": ("MACHINE NAME", "change a machine's name"),
    "forget": ("MACHINES", "drop machines from the list"),
}
HELP = "commands: " + "; ".join(f"{name} {arguments}".strip() for name, (arguments, _) in COMMANDS.items())


def say(text: str) -> None:
    sys.stdout.write(f"{time.strftime('%H:%M:%S')} {text}\n")
    sys.stdout.flush()


def choose(registry: Registry, words: list[str]) -> list[Applicant]:
    """A machine with another key may belong to another cluster, so neither `all` nor a range includes it."""
    waiting = {str(applicant.ticket): applicant for applicant in registry.waiting()}
    if words == ["known"]:
        if known := [applicant for applicant in waiting.values() if applicant.request.machine_id in registry.state.numbers]:
            return known
        raise PxeError("no known machine is waiting; `list` shows all machines")
    chosen = []
    for word in words:
        if (span := ranges.span(word)) or words == ["all"]:
            chosen += [applicant for applicant in waiting.values()
                       if not applicant.foreign and (not span or applicant.ticket in span)]
        elif (ticket := word.lstrip("#")) in waiting:
            chosen.append(waiting[ticket])
        else:
            raise PxeError(f"no machine #{ticket} is waiting; `list` shows all machines")
    if not chosen:
        raise PxeError("no new machine is waiting; `list` shows all machines")
    return list(dict.fromkeys(chosen))


def listing(registry: Registry, words: list[str]) -> list[str]:
    choice = ",".join(words)
    if choice.lower() == "waiting":
        return registry.table({applicant.request.machine_id for applicant in registry.waiting()}) or ["no machine is waiting"]
    if words and choice.lower() != "all":
        return registry.table(set(registry.select(choice)))
    if not words and (count := registry.count()) > ROWS_MAX:
        return [*registry.summary(), f"{count} machines; `list all`, `list waiting` and `list MACHINES` show a row for each"]
    return registry.table() or ["no machine has booted yet"]


def read_changes(words: list[str]) -> dict[str, str]:
    """Spaces may surround the = and follow a comma, as in shoal.conf."""
    changes: dict[str, str] = {}
    joined = re.sub(r",\0", ",", re.sub(r"\0=\0?", "=", "\0".join(words)))
    for word in joined.split("\0"):
        key, equals, value = word.partition("=")
        if not equals or "\n" in word or "\r" in word:
            raise PxeError(f"expected KEY=VALUE, not '{word}'")
        changes["node" if key.lower() == "name" else key.lower()] = value
    return changes


def obey(registry: Registry, command: str, words: list[str], show: Callable[[str], None]) -> None:
    tickets = " ".join(words).lower().replace(",", " ").split()
    if command == "approve" and len(words) == 3 and words[1].lower() == "as" and words[0].lower() != "all":
        machine, (successor, *others) = registry.find(words[2]), choose(registry, words[:1])
        if others:
            raise PxeError(f"only one machine can replace {words[2]}")
        registry.replace(machine, successor)
    elif command == "approve" and (tickets == ["all"] or any(map(ranges.span, tickets))):
        registry.approve_by_fitness(choose(registry, tickets))
    elif command == "approve" and tickets:
        registry.approve(choose(registry, tickets))
    elif command == "reject" and tickets:
        registry.reject(choose(registry, tickets))
    elif command == "set" and len(words) > 1:
        registry.configure_all(registry.select(words[0]), read_changes(words[1:]))
    elif command == "rename" and len(words) == 2:
        registry.configure(registry.find(words[0]), read_changes([f"node={words[1]}"]))
    elif command == "forget" and len(words) == 1:
        registry.forget(*registry.select(words[0]))
    elif command == "list":
        for row in listing(registry, words):
            show(row)
    else:
        raise PxeError(HELP)


def run_command(registry: Registry, line: str, show: Callable[[str], None] | None = None) -> bool:
    """Returns whether it succeeded. A listing goes to `show`, if that is given, and not among the events."""
    try:
        command, *words = shlex.split(line.replace("\u00a0", " ")) or ["list"]
        obey(registry, command.lower(), words, show or registry.say)
    except (PxeError, OSError, ValueError) as error:
        registry.say(str(error))
        return False
    return True
