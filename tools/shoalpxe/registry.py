"""Decides what each machine is told: to wait, to boot, or to take the cluster key."""
import dataclasses
import itertools
import time
from typing import Callable, Sequence

from . import PxeError, config
from .devices import Device
from .drivers import Driver
from .fitness import Assessment, Fitness, assess
from .protocol import SEND_INVENTORY, SETTINGS_MAX, Answer, Request, Verdict
from .state import State

FIRST_VOTERS = 3
APPLICANTS_MAX = 1024
INVENTORY_TRIES = 5   # after this many, a machine is listed without its devices
GONE_S = 60.0         # a machine that stopped asking this long ago is forgotten
FOREIGN_WAIT_S = 60.0  # a machine with another key waits this long, then boots with that key
SHARED_KEYS = ("cluster", "voters", "genesis", "enrol", "enrol_key", "key_store")  # not for one machine
OWN_SETTINGS_MAX = SETTINGS_MAX - 200  # the rest is for the server's lines


@dataclasses.dataclass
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


class Registry:
    def __init__(self, state: State, settings: Callable[[], config.Settings], say: Callable[[str], None],
                 clock: Callable[[], float] = time.monotonic) -> None:
        self.state, self.settings, self.say, self.clock = state, settings, say, clock
        self.applicants: dict[bytes, Applicant] = {}
        self.progress: dict[str, str] = {}  # by node name
        self.macs: dict[str, str] = {}  # by machine id
        self.tickets = itertools.count(1)
        self.address_doubt: Callable[[str], str] = lambda address: ""  # why a fixed address may not work
        self.drivers: Callable[[], list[Driver]] = list  # those of the served image

    def answer(self, request: Request, address: str) -> Answer:
        self._forget_silent()
        applicant = self.applicants.get(request.data)
        if not applicant:
            if len(self.applicants) >= APPLICANTS_MAX:
                return Answer(Verdict.BOOT if request.has_key else Verdict.WAIT)
            applicant = self.applicants[request.data] = self._arrive(request, address)
        applicant.heard = self.clock()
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
        for applicant in self.applicants.values():
            if applicant.request.sha256 == request_sha256 and applicant.verdict == Verdict.WAIT and not applicant.ticket:
                applicant.devices, applicant.heard = devices, self.clock()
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
        machines = [applicant.request.machine_id for applicant in chosen]
        for machine in machines:
            twins = [f"#{applicant.ticket}" for applicant in chosen if applicant.request.machine_id == machine]
            if len(twins) > 1:
                raise PxeError(f"{' and '.join(twins)} have the same identity {machine}. If the machine restarted, reject "
                               "the older request; otherwise give each machine its own system UUID.")
        candidates = [applicant.request.machine_id for applicant in chosen if applicant not in learners]
        if not self._has_voters():
            self.state.voters = candidates[:FIRST_VOTERS]
        self._register(candidates)
        self._register([applicant.request.machine_id for applicant in learners], lowest=len(self.state.voters) + 1)
        for applicant in chosen:
            applicant.verdict = Verdict.BOOT_WITH_KEY
            self.macs[applicant.request.machine_id] = applicant.request.mac
            self._note(self._name(applicant.request.machine_id), f"approved, {applicant.request.mac}")
            self._warn_of_role(applicant)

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
        waiting = {key: applicant.request.machine_id for applicant in self.waiting()
                   for key in (str(applicant.ticket), f"#{applicant.ticket}", applicant.request.mac)}
        known = {key: machine for machine in self.state.numbers for key in (machine, self.macs.get(machine, machine))}
        names = {self._name(machine): machine for machine in self.state.numbers}
        if found := names.get(word) or (waiting | known).get(word.lower()) or (waiting | known).get(
                word.lower().replace("-", ":")):
            return found
        raise PxeError(f"there is no machine {word}; `list` shows all machines")

    def configure(self, machine: str, changes: config.Settings) -> None:
        """An empty value removes a setting. The machine gets the result at its next boot."""
        if shared := [key for key in changes if key in SHARED_KEYS]:
            raise PxeError(f"{shared[0]} cannot differ between machines")
        wanted = {key: value for key, value in (self.state.settings.get(machine, {}) | changes).items() if value}
        merged, warnings = config.normalize(self.state.build, self.settings() | wanted)
        own = {key: merged[key] for key in wanted}
        if len(config.render(own).encode(errors="surrogateescape")) > OWN_SETTINGS_MAX:
            raise PxeError(f"a machine's settings are limited to {OWN_SETTINGS_MAX} bytes")
        self._check_unique(machine, own)
        self.state.settings[machine] = own
        self.state.save()
        if "address" in changes and own.get("address", "dhcp") != "dhcp" and (doubt := self.address_doubt(own["address"])):
            warnings.append(f"warning: {doubt}")
        for warning in warnings:
            self.say(warning)
        label = self._name(machine) if machine in self.state.numbers else machine
        self.say(f"{label}: from its next boot on, {self._own_text(machine) or 'no settings of its own'}")

    def forget(self, machine: str) -> None:
        name = self._name(machine) if machine in self.state.numbers else machine
        self.state.numbers.pop(machine, None)
        self.state.settings.pop(machine, None)
        self.macs.pop(machine, None)
        self.progress.pop(name, None)
        self.state.save()
        self.say(f"{name}: forgotten; if it is still a member, run `nodes remove {name}` on a node")

    def reject(self, chosen: list[Applicant]) -> None:
        for applicant in chosen:
            applicant.verdict = Verdict.REJECTED
            self.say(f"{applicant}: rejected")

    def report(self, name: str, member: bool, text: str) -> None:
        """Reports are not authenticated. They change the display, and can only withdraw the genesis flag."""
        if name not in map(self._name, self.state.numbers):
            return
        self._note(name, text)
        if member and not self.state.formed:
            self.state.formed = True
            self.state.save()
            self.say("the cluster has formed")

    def table(self) -> list[str]:
        names = {machine: self._name(machine) for machine in self.state.numbers}
        rows = [(machine, f"{name:8} {self.macs.get(machine, machine)}  {self.progress.get(name, 'no boot seen in this run')}")
                for machine, name in names.items()]
        lines = [row + self._own_suffix(machine) for machine, row in rows]
        for applicant in self.waiting():
            lines.append(f"{applicant}: waiting for approval{self._own_suffix(applicant.request.machine_id)}")
            lines += self._hardware_lines(applicant)
        return lines

    def _arrive(self, request: Request, address: str) -> Applicant:
        ours = request.proves(self.state.cluster_key)
        applicant = Applicant(0, request, address, request.has_key and not ours, self.clock(), self.clock())
        if ours and self._has_voters():
            self._register([request.machine_id])
        if ours and request.machine_id in self.state.numbers:
            self.macs[request.machine_id] = request.mac
            applicant.verdict = Verdict.BOOT
            self._note(self._name(request.machine_id), f"booting, {request.mac} ({address})")
        return applicant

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
        for line in self._hardware_lines(applicant):
            self.say(line)

    def _assess(self, applicant: Applicant) -> Assessment:
        """Not cached, since the image and the settings may change. A machine without an inventory counts as fit."""
        if applicant.devices is None:
            return Assessment()
        settings = self.settings() | self.state.settings.get(applicant.request.machine_id, {})
        return assess(applicant.devices, self.drivers(), settings)

    def _hardware_lines(self, applicant: Applicant) -> list[str]:
        """A machine whose hardware is all supported gets none."""
        if applicant.devices is None and applicant.request.offers_inventory:
            return [f"  machine {applicant.ticket} did not report its devices, so its drivers were not checked"]
        result = self._assess(applicant)
        if result.fitness == Fitness.FIT and not result.warnings:
            return []
        lines = list(result.warnings)
        if result.lacks_firmware:
            lines.append(f"machine {applicant.ticket} has already fetched this image, so restart it after you add firmware")
        return [f"  {line}" for line in (*lines, f"machine {applicant.ticket} {result}")]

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
        for machine in machines:
            if machine in state.numbers:
                continue
            names = set(map(self._name, state.numbers))
            number = next(n for n in itertools.count(lowest) if n not in state.numbers.values() and f"node{n}" not in names)
            state.numbers[machine] = number
            if machine not in state.voters and number <= len(state.voters) and state.voters[number - 1] not in state.numbers:
                state.voters[number - 1] = machine
        self.state.save()

    def _check_unique(self, machine: str, own: config.Settings) -> None:
        address = own.get("address", "dhcp").partition("/")[0]
        for other in (self.state.numbers.keys() | self.state.settings.keys()) - {machine}:
            theirs = self.state.settings.get(other, {})
            name = self._name(other) if other in self.state.numbers else theirs.get("node", other)
            if own.get("node") == name:
                raise PxeError(f"another machine is named {name}")
            if address != "dhcp" and address == theirs.get("address", "").partition("/")[0]:
                raise PxeError(f"{name} has the address {address}")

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

    def _note(self, name: str, text: str) -> None:
        if self.progress.get(name) != text:
            self.progress[name] = text
            self.say(f"{name}: {text}")

    def _forget_silent(self) -> None:
        now = self.clock()
        self.applicants = {data: applicant for data, applicant in self.applicants.items() if now - applicant.heard < GONE_S}
