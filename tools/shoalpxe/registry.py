"""Decides what each machine is told: to wait, to boot, or to take the cluster key."""
import collections
import dataclasses
import itertools
import re
import time
from typing import Callable, Sequence

from . import PxeError, config, ranges
from .devices import Device
from .drivers import Driver
from .fitness import Assessment, Fitness, assess
from .protocol import SEND_INVENTORY, SETTINGS_MAX, Answer, Request, Verdict
from .state import State

FIRST_VOTERS = 3
CLUSTER_NODES_MAX = 1000
APPLICANTS_MAX = 4 * CLUSTER_NODES_MAX  # a machine that restarts has two requests for a while
INVENTORY_TRIES = 5   # after this many, a machine is listed without its devices
GONE_S = 60.0         # a machine that stopped asking this long ago is forgotten
FOREIGN_WAIT_S = 60.0  # a machine with another key waits this long, then boots with that key
SHARED_KEYS = ("cluster", "cluster_address", "voters", "genesis", "enrol", "enrol_key", "key_store")  # not for one machine
OWN_SETTINGS_MAX = SETTINGS_MAX - 200  # the rest is for the server's lines
NOT_SEEN = "no boot seen in this run"


@dataclasses.dataclass(eq=False)
class Applicant:
    """One boot of one machine. An approval is valid for this request only."""
    ticket: int  # 0 until the operator has been told of the machine
    request: Request
    address: str
    foreign: bool
    arrived: float
    heard: float
    verdict: Verdict = Verdict.WAIT
    devices: list[Device] | None = None
    inventory_tries: int = 0

    def __str__(self) -> str:
        return f"#{self.ticket} {self.request.mac} ({self.address}), code {self.request.code}"


@dataclasses.dataclass(frozen=True)
class Progress:
    text: str
    stage: str  # the text without what is particular to one machine


class Registry:
    def __init__(self, state: State, settings: Callable[[], config.Settings], say: Callable[[str], None],
                 clock: Callable[[], float] = time.monotonic) -> None:
        self.state, self.settings, self.say, self.clock = state, settings, say, clock
        # By the request's SHA-256, from the longest silent on. A listed machine that has the key needs no entry.
        self.applicants: collections.OrderedDict[bytes, Applicant] = collections.OrderedDict()
        self.was_full = False
        self.named = self._index_names()
        self.progress: dict[str, Progress] = {}  # by node name
        self.macs: dict[str, str] = {}  # by machine id
        self.tickets = itertools.count(1)
        self.address_doubt: Callable[[str], str] = lambda address: ""  # why a fixed address may not work
        self.drivers: Callable[[], list[Driver]] = list  # those of the served image

    def answer(self, request: Request, address: str) -> Answer:
        self._forget_silent()
        applicant = self.applicants.get(request.sha256)
        if not applicant:
            ours = request.proves(self.state.cluster_key)
            if ours and self._recognize(request, address):
                return Answer(Verdict.BOOT, self._settings_for(request))
            if self._is_full():
                return Answer(Verdict.BOOT, self._settings_for(request)) if request.has_key else Answer(Verdict.WAIT)
            applicant = Applicant(0, request, address, request.has_key and not ours, self.clock(), self.clock())
            self.applicants[request.sha256] = applicant
        self._hear(applicant)
        if applicant.verdict == Verdict.WAIT and not applicant.ticket:
            if request.offers_inventory and applicant.inventory_tries < INVENTORY_TRIES:
                applicant.inventory_tries += 1
                return Answer(Verdict.WAIT, SEND_INVENTORY)
            self._announce(applicant)
        if applicant.verdict == Verdict.WAIT and applicant.foreign and self.clock() - applicant.arrived > FOREIGN_WAIT_S:
            applicant.verdict = Verdict.BOOT
            self.say(f"{applicant}: boots with its own key")
        if applicant.verdict == Verdict.BOOT_WITH_KEY:
            return Answer(applicant.verdict, self._settings_for(request), self.state.cluster_key)
        return Answer(applicant.verdict, self._settings_for(request) if applicant.verdict == Verdict.BOOT else "")

    def take_inventory(self, request_sha256: bytes, devices: list[Device]) -> None:
        """An inventory cannot change what the operator has already been told."""
        applicant = self.applicants.get(request_sha256)
        if applicant and applicant.verdict == Verdict.WAIT and not applicant.ticket:
            applicant.devices = devices
            self._hear(applicant)
            self._announce(applicant)

    def waiting(self) -> list[Applicant]:
        self._forget_silent()
        listed = [applicant for applicant in self.applicants.values() if applicant.verdict == Verdict.WAIT and applicant.ticket]
        return sorted(listed, key=lambda applicant: applicant.ticket)

    def approve_by_fitness(self, chosen: list[Applicant]) -> None:
        """The cluster forms only when all first voters work, so a doubtful machine becomes one only if no machine is fit."""
        if self.state.formed or "voters" in self.settings():
            self.approve(chosen)
            return
        fitness = {applicant.ticket: self._assess(applicant).fitness for applicant in chosen}
        required = min(Fitness.DOUBTFUL, *fitness.values())
        learners = [applicant for applicant in chosen if fitness[applicant.ticket] > required]
        if learners == chosen and not self._has_voters():
            raise PxeError("nothing was approved, because no waiting machine can be a voter; `list` says why. Set `disk = none` "
                           "for a cluster without disks, or use `approve NUMBER...` to override the verdict.")
        self.approve(chosen, learners)

    def approve(self, chosen: list[Applicant], learners: Sequence[Applicant] = ()) -> None:
        """The machines of the first approval become the first voters, except for those that are also in `learners`."""
        tickets = collections.defaultdict(list)
        for applicant in chosen:
            tickets[applicant.request.machine_id].append(f"#{applicant.ticket}")
        if twins := [f"{' and '.join(same)} have the same identity {machine}." for machine, same in tickets.items() if same[1:]]:
            raise PxeError("\n".join(twins) + " If the machine restarted, reject the older request; otherwise give each "
                           "machine its own system UUID.")
        later = set(learners)
        candidates = [applicant.request.machine_id for applicant in chosen if applicant not in later]
        if not self._has_voters():
            self.state.voters = candidates[:FIRST_VOTERS]
        self._register(candidates)
        self._register([applicant.request.machine_id for applicant in learners], lowest=len(self.state.voters) + 1)
        self._save()
        for applicant in chosen:
            applicant.verdict = Verdict.BOOT_WITH_KEY
            self.macs[applicant.request.machine_id] = applicant.request.mac
            self._note(self._name(applicant.request.machine_id), f"approved, {applicant.request.mac}", "approved")
        for applicant in sorted(chosen, key=lambda applicant: applicant.request.machine_id in self.state.voters):
            self._warn_of_role(applicant)  # the first voters come last, so that their warnings stay on the screen
        if len(self.state.numbers) > CLUSTER_NODES_MAX:
            self.say(f"warning: {len(self.state.numbers)} machines are approved, but a cluster has at most "
                     f"{CLUSTER_NODES_MAX} nodes; `forget` the machines that have left")

    def replace(self, machine: str, applicant: Applicant) -> None:
        """Approves a machine as the successor of another, whose name, settings and place among the voters it takes."""
        new, state = applicant.request.machine_id, self.state
        if machine not in state.numbers:
            raise PxeError("only an approved machine can be replaced")
        if new != machine and new in state.numbers:
            raise PxeError(f"#{applicant.ticket} is {self._name(new)} already; `forget {self._name(new)}` first")
        state.numbers[new] = state.numbers.pop(machine)
        state.settings[new] = state.settings.pop(machine, {}) | state.settings.get(new, {})
        state.voters = [new if voter == machine else voter for voter in state.voters]
        self.approve([applicant])

    def find(self, word: str) -> str:
        """The id of the machine with this name, MAC address, id, or number of a waiting request."""
        machine, *others = self.select(word)
        if others:
            raise PxeError(f"{word} is {1 + len(others)} machines; name one")
        return machine

    def select(self, word: str) -> list[str]:
        """The ids of a list of machines, in the syntax of ranges.py. There is at least one."""
        waiting = self.waiting()
        ids = {key: applicant.request.machine_id for applicant in waiting
               for key in (str(applicant.ticket), f"#{applicant.ticket}", applicant.request.mac)}
        ids |= {key: machine for machine in self.state.numbers for key in (machine, self.macs.get(machine, machine))}
        machines = []
        for term in [term for part in ranges.split(word) or [word] for term in ranges.expand(part)]:
            if found := self.named.get(term) or ids.get(term.lower()) or ids.get(term.lower().replace("-", ":")):
                machines.append(found)
            elif (span := ranges.span(term)) and (within := [one.request.machine_id for one in waiting if one.ticket in span]):
                machines += within
            else:
                raise PxeError(f"there is no machine {term}; `list` shows all machines")
        return list(dict.fromkeys(machines))

    def configure(self, machine: str, changes: config.Settings) -> None:
        self.configure_all([machine], changes)

    def configure_all(self, machines: list[str], changes: config.Settings) -> None:
        """Changes all of the machines or none. An empty value removes a setting. A machine gets the result at its next boot."""
        if shared := [key for key in changes if key in SHARED_KEYS]:
            raise PxeError(f"{shared[0]} cannot differ between machines")
        checked: dict[str, tuple[config.Settings, list[str]]] = {}  # each check starts a process
        updated = {}
        for machine in machines:
            wanted = {key: value for key, value in (self.state.settings.get(machine, {}) | changes).items() if value}
            if (text := config.render(wanted)) not in checked:
                checked[text] = config.normalize(self.state.build, self.settings() | wanted)
            updated[machine] = own = {key: checked[text][0][key] for key in wanted}
            if len(config.render(own).encode(errors="surrogateescape")) > OWN_SETTINGS_MAX:
                raise PxeError(f"a machine's settings are limited to {OWN_SETTINGS_MAX} bytes")
        if machines[1:] and (changes.get("node") or changes.get("address", "").lower() not in ("", "dhcp")):
            raise PxeError(f"{len(machines)} machines cannot share a name or an address")
        self._check_unique(updated)
        self.state.settings |= updated
        self._save()
        warnings = [warning for _, its_warnings in checked.values() for warning in its_warnings]
        address = updated[machines[0]].get("address", "dhcp")
        if "address" in changes and address != "dhcp" and (doubt := self.address_doubt(address)):
            warnings.append(f"warning: {doubt}")
        for warning in dict.fromkeys(warnings):
            self.say(warning)
        for machine in machines:
            self.say(f"{self._label(machine)}: from its next boot on, {self._own_text(machine) or 'no settings of its own'}")

    def forget(self, *machines: str) -> None:
        names = [self._label(machine) for machine in machines]
        for machine, name in zip(machines, names):
            self.state.numbers.pop(machine, None)
            self.state.settings.pop(machine, None)
            self.macs.pop(machine, None)
            self.progress.pop(name, None)
        self._save()
        for name in names:
            self.say(f"{name}: forgotten; if it is still a member, run `nodes remove {name}` on a node")

    def reject(self, chosen: list[Applicant]) -> None:
        for applicant in chosen:
            applicant.verdict = Verdict.REJECTED
            self.say(f"{applicant}: rejected")

    def report(self, name: str, member: bool, text: str) -> None:
        """Reports are not authenticated. They change the display, and can only withdraw the genesis flag."""
        if name not in self.named:
            return
        self._note(name, text, re.sub(r" as node \d+| \([\d.]+\)$", "", text))
        if member and not self.state.formed:
            self.state.formed = True
            self._save()
            self.say("the cluster has formed")

    def note_address(self, name: str, address: str) -> None:
        """Stores it, because a node reports only when it boots, and the server may restart."""
        if (machine := self.named.get(name)) and self.state.addresses.get(machine) != address:
            self.state.addresses[machine] = address
            self._save()

    def addresses(self) -> list[str]:
        """Of the listed machines that have joined, in the order of their numbers."""
        return [self.state.addresses[machine] for machine in sorted(self.state.numbers, key=self.state.numbers.__getitem__)
                if machine in self.state.addresses]

    def count(self) -> int:
        """Of the listed and the waiting machines."""
        return len(self.state.numbers.keys() | {applicant.request.machine_id for applicant in self.waiting()})

    def table(self, only: set[str] | None = None) -> list[str]:
        lines = []
        for machine in self.state.numbers:
            if only is None or machine in only:
                name = self._name(machine)
                row = f"{name:8} {self.macs.get(machine, machine)}  {self._progress(name).text}"
                lines.append(row + self._own_suffix(machine))
        for applicant in self.waiting():
            if only is None or applicant.request.machine_id in only:
                lines.append(f"{applicant}: waiting for approval{self._own_suffix(applicant.request.machine_id)}")
                lines += self._hardware_lines(applicant, f"machine {applicant.ticket}")
        return lines

    def summary(self) -> list[str]:
        """Groups the machines that are in the same state, and the waiting ones also by what their hardware lacks."""
        groups: dict[tuple[str, tuple[str, ...]], list[str]] = collections.defaultdict(list)
        for name in self.named:
            groups[(self._progress(name).stage, ())].append(name)
        for applicant in self.waiting():
            whose = "known" if applicant.request.machine_id in self.state.numbers else "new"
            stage = f"waiting for approval, {whose}{', with another key' if applicant.foreign else ''}"
            groups[(stage, tuple(self._hardware_lines(applicant, "each machine")))].append(f"#{applicant.ticket}")
        return [line for (stage, hardware), names in groups.items()
                for line in (f"{len(names):4} {ranges.compress(names)}: {stage}", *(f"   {line}" for line in hardware))]

    def _recognize(self, request: Request, address: str) -> bool:
        """Whether a machine that has the cluster key may boot without approval. Only its first boot writes the state."""
        machine = request.machine_id
        if machine not in self.state.numbers:
            if not self._has_voters():
                return False
            self._register([machine])
            try:
                self._save()
            except OSError:
                del self.state.numbers[machine]  # its next request tries again
                self.named = self._index_names()
                raise
        self.macs[machine] = request.mac
        self._note(self._name(machine), f"booting, {request.mac} ({address})", "booting")
        return True

    def _is_full(self) -> bool:
        is_full = len(self.applicants) >= APPLICANTS_MAX
        if is_full and not self.was_full:
            self.say(f"warning: {APPLICANTS_MAX} requests are open, so further machines are not listed until some of them end")
        self.was_full = is_full or (self.was_full and len(self.applicants) > APPLICANTS_MAX // 2)
        return is_full

    def _hear(self, applicant: Applicant) -> None:
        applicant.heard = self.clock()
        self.applicants.move_to_end(applicant.request.sha256)

    def _announce(self, applicant: Applicant) -> None:
        request = applicant.request
        known = request.machine_id in self.state.numbers
        applicant.ticket, applicant.arrived = next(self.tickets), self.clock()
        if applicant.foreign:
            whose = f"is {self._name(request.machine_id)} and holds an earlier" if known else "holds another"
            self.say(f"{applicant}: {whose} key; `approve {applicant.ticket}` within {FOREIGN_WAIT_S:.0f} s replaces it")
        else:
            claim = f" (claims to be {self._name(request.machine_id)}, but has no key)" if known else ""
            self.say(f"{applicant}: waiting for approval{claim}")
        for line in self._hardware_lines(applicant, f"machine {applicant.ticket}"):
            self.say(line)

    def _assess(self, applicant: Applicant) -> Assessment:
        """Not cached, since the image and the settings may change. A machine without an inventory counts as fit."""
        if applicant.devices is None:
            return Assessment()
        settings = self.settings() | self.state.settings.get(applicant.request.machine_id, {})
        return assess(applicant.devices, self.drivers(), settings)

    def _hardware_lines(self, applicant: Applicant, subject: str) -> list[str]:
        """A machine whose hardware is all supported gets none."""
        if applicant.devices is None and applicant.request.offers_inventory:
            return [f"  {subject} did not report its devices, so its drivers were not checked"]
        result = self._assess(applicant)
        if result.fitness == Fitness.FIT and not result.warnings:
            return []
        lines = list(result.warnings)
        if result.lacks_firmware:
            lines.append(f"{subject} has already fetched this image, so restart it after you add firmware")
        return [f"  {line}" for line in (*lines, f"{subject} {result}")]

    def _warn_of_role(self, applicant: Applicant) -> None:
        machine, result = applicant.request.machine_id, self._assess(applicant)
        if result.fitness == Fitness.FIT or self.state.formed or not self.state.voters:
            return
        if machine in self.state.voters:
            self.say(f"warning: the cluster will not form without {self._name(machine)}, which {result}")
        else:
            self.say(f"{self._name(machine)} is not a first voter; it {result}")

    def _register(self, machines: list[str], lowest: int = 1) -> None:
        """A new machine gets the lowest free number, and with it a forgotten first voter's place."""
        state = self.state
        taken = set(state.numbers.values())
        owners = {own["node"]: machine for machine, own in state.settings.items() if "node" in own}
        for machine in machines:
            if machine in state.numbers:
                continue
            number = next(n for n in itertools.count(lowest) if n not in taken and owners.get(f"node{n}", machine) == machine)
            state.numbers[machine] = number
            taken.add(number)
            if machine not in state.voters and number <= len(state.voters) and state.voters[number - 1] not in state.numbers:
                state.voters[number - 1] = machine

    def _save(self) -> None:
        """Follows every change of the state."""
        self.named = self._index_names()
        self.state.save()

    def _index_names(self) -> dict[str, str]:
        return {self._name(machine): machine for machine in self.state.numbers}

    def _check_unique(self, updated: dict[str, config.Settings]) -> None:
        names, holders = set(), dict[str, str]()
        for machine in [*(self.state.numbers.keys() | self.state.settings.keys()) - updated.keys(), *updated]:
            own = updated.get(machine, self.state.settings.get(machine, {}))
            name, address = own.get("node", self._label(machine)), own.get("address", "dhcp").partition("/")[0]
            if machine in updated and own.get("node") in names:
                raise PxeError(f"another machine is named {name}")
            if machine in updated and address != "dhcp" and address in holders:
                raise PxeError(f"{holders[address]} has the address {address}")
            names.add(name)
            holders[address] = name

    def _own_text(self, machine: str) -> str:
        return " ".join(f"{key}={value}" for key, value in self.state.settings.get(machine, {}).items())

    def _own_suffix(self, machine: str) -> str:
        return f"  [{own}]" if (own := self._own_text(machine)) else ""

    def _settings_for(self, request: Request) -> str:
        if request.machine_id not in self.state.numbers:
            return ""
        lines = self.state.settings.get(request.machine_id, {}) | {"node": self._name(request.machine_id)}
        if self.state.voters and "voters" not in self.settings():
            lines["voters"] = ", ".join(self.state.voters)
            # A cluster without disks has nothing to return to after a power loss, so it may always begin again.
            if request.machine_id in self.state.voters and (not self.state.formed or self.settings().get("disk") == "none"):
                lines["genesis"] = "yes"
        return config.render(lines)

    def _has_voters(self) -> bool:
        return bool(self.state.voters) or "voters" in self.settings()

    def _name(self, machine: str) -> str:
        """`nodeN` asks for node number N. A cluster that was formed by hand has assigned its own numbers."""
        generated = f"{'node' if self.state.voters else 'machine'}{self.state.numbers[machine]}"
        return self.state.settings.get(machine, {}).get("node", generated)

    def _label(self, machine: str) -> str:
        return self._name(machine) if machine in self.state.numbers else machine

    def _progress(self, name: str) -> Progress:
        return self.progress.get(name, Progress(NOT_SEEN, NOT_SEEN))

    def _note(self, name: str, text: str, stage: str) -> None:
        if self._progress(name).text != text:
            self.progress[name] = Progress(text, stage)
            self.say(f"{name}: {text}")

    def _forget_silent(self) -> None:
        while self.applicants and self.clock() - next(iter(self.applicants.values())).heard >= GONE_S:
            self.applicants.popitem(last=False)
