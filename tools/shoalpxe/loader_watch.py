"""Notices a machine that fetches the loader and never runs it. Firmware with Secure Boot does that silently."""
import math
import threading
import time
from typing import Callable

from . import secure_boot
from .files import BUNDLE, LOADER

WAIT_S = 30.0


class LoaderWatch:
    """A loader that runs asks for the bundle at once, over the protocol that the loader itself came by."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self.clock = clock
        self.lock = threading.Lock()
        self.deadlines: dict[str, float] = {}  # by address; infinite once the hint has been given

    def note_request(self, name: str, address: str) -> None:
        """Firmware that tries again neither delays the hint nor repeats it."""
        with self.lock:
            if name == LOADER:
                self.deadlines.setdefault(address, self.clock() + WAIT_S)
            elif name == BUNDLE:
                self.deadlines.pop(address, None)

    def take_hints(self, is_signed: bool) -> list[str]:
        with self.lock:
            silent = [address for address, deadline in self.deadlines.items() if deadline <= self.clock()]
            self.deadlines.update(dict.fromkeys(silent, math.inf))
        remedy = "add the certificate of --sign-cert to the firmware's `db`" if is_signed else secure_boot.REMEDY
        return [f"{address}: has not fetched {BUNDLE} {WAIT_S:.0f} s after the loader. If Secure Boot is on, {remedy}."
                for address in silent]
