"""The operator's view of the server: a line per event, and the commands."""
import sys
import time

from . import PxeError
from .registry import Applicant, Registry

HELP = "commands: approve all | approve NUMBER... | reject NUMBER... | list"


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


def run_command(registry: Registry, line: str) -> None:
    command, *words = line.lower().replace(",", " ").split() or ["list"]
    try:
        if command == "approve" and words:
            registry.approve(choose(registry, words))
        elif command == "reject" and words:
            registry.reject(choose(registry, words))
        elif command == "list":
            for row in registry.table() or ["no machine has booted yet"]:
                registry.say(row)
        else:
            registry.say(HELP)
    except (PxeError, OSError) as error:
        registry.say(str(error))
