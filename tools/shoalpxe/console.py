"""The operator's view of the server: a line per event, and the commands."""
import re
import shlex
import sys
import time

from . import PxeError
from .registry import Applicant, Registry

COMMANDS = {
    "list": ("", "show all machines"),
    "approve": ("all | NUMBER... | NUMBER as MACHINE", "give the cluster key to waiting machines; `as` replaces a machine"),
    "reject": ("NUMBER...", "turn waiting machines down"),
    "set": ("MACHINE KEY=VALUE...", "change a machine's own settings; an empty value removes one"),
    "rename": ("MACHINE NAME", "change a machine's name"),
    "forget": ("MACHINE", "drop a machine from the list"),
}
HELP = "commands: " + "; ".join(f"{name} {arguments}".strip() for name, (arguments, _) in COMMANDS.items())


def say(text: str) -> None:
    sys.stdout.write(f"{time.strftime('%H:%M:%S')} {text}\n")
    sys.stdout.flush()


def choose(registry: Registry, words: list[str]) -> list[Applicant]:
    waiting = {str(applicant.ticket): applicant for applicant in registry.waiting()}
    tickets = list(dict.fromkeys(word.lstrip("#") for word in words))
    if words == ["all"]:  # replacing a machine's key takes its number
        tickets = [ticket for ticket, applicant in waiting.items() if not applicant.foreign]
    if not tickets:
        raise PxeError("no new machine is waiting; `list` shows all machines")
    for ticket in tickets:
        if ticket not in waiting:
            raise PxeError(f"no machine #{ticket} is waiting; `list` shows all machines")
    return [waiting[ticket] for ticket in tickets]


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


def obey(registry: Registry, command: str, words: list[str]) -> None:
    tickets = " ".join(words).lower().replace(",", " ").split()
    if command == "approve" and len(words) == 3 and words[1].lower() == "as" and words[0].lower() != "all":
        registry.replace(registry.find(words[2]), choose(registry, words[:1])[0])
    elif command == "approve" and tickets == ["all"]:
        registry.approve_by_fitness(choose(registry, tickets))
    elif command == "approve" and tickets:
        registry.approve(choose(registry, tickets))
    elif command == "reject" and tickets:
        registry.reject(choose(registry, tickets))
    elif command == "set" and len(words) > 1:
        registry.configure(registry.find(words[0]), read_changes(words[1:]))
    elif command == "rename" and len(words) == 2:
        registry.configure(registry.find(words[0]), read_changes([f"node={words[1]}"]))
    elif command == "forget" and len(words) == 1:
        registry.forget(registry.find(words[0]))
    elif command == "list":
        for row in registry.table() or ["no machine has booted yet"]:
            registry.say(row)
    else:
        raise PxeError(HELP)


def run_command(registry: Registry, line: str) -> bool:
    """Returns whether it succeeded."""
    try:
        command, *words = shlex.split(line.replace("\u00a0", " ")) or ["list"]
        obey(registry, command.lower(), words)
    except (PxeError, OSError, ValueError) as error:
        registry.say(str(error))
        return False
    return True
