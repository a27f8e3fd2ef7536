"""Reads the configuration of an OCI image."""
import json
import os
import shlex
from typing import Any

from shoalcluster.paths import ClusterError

from . import programs
from .imagefile import Config, HealthCheck

PLATFORM = "linux/amd64"
# By Linux's numbers, from 1 on.
SIGNALS = ("HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU "
           "XFSZ VTALRM PROF WINCH IO PWR SYS").split()
ONLY_ON_LINUX = ("STKFLT", "PWR")
NS_PER_MS = 1_000_000
DOCKERS_WAIT_MS, DOCKERS_RETRIES = 30_000, 3


def refuse_architecture(found: str) -> ClusterError:
    return ClusterError(f"the image is for {found}; Shoal runs {PLATFORM}")


def platform_of(description: dict[str, Any]) -> str:
    """Of an image's configuration, or of the `platform` of a descriptor."""
    return f"{description.get('os') or 'linux'}/{description.get('architecture') or 'amd64'}"


def stop_signal_of(text: str) -> str:
    name = SIGNALS[int(text) - 1] if text.isdecimal() and 0 < int(text) <= len(SIGNALS) else text.upper().removeprefix("SIG")
    if name in SIGNALS and name not in ONLY_ON_LINUX:
        return name
    if text:
        programs.say(f"warning: Shoal cannot send the image's StopSignal {text}; its tasks get SIGTERM")
    return ""


def health_check_of(check: dict[str, Any]) -> HealthCheck | None:
    kind, *words = check.get("Test") or ["NONE"]
    if kind not in ("CMD", "CMD-SHELL") or not words:
        return None

    def ms(key: str, default: int) -> int:
        return max((check.get(key) or 0) // NS_PER_MS, 0) or default

    return HealthCheck(shlex.join(words) if kind == "CMD" else " ".join(words), ms("Interval", DOCKERS_WAIT_MS),
                       ms("Timeout", DOCKERS_WAIT_MS), max(check.get("Retries") or 0, 0) or DOCKERS_RETRIES, ms("StartPeriod", 0))


def config_of(description: str) -> Config:
    image = json.loads(description)
    if platform_of(image) != PLATFORM:
        raise refuse_architecture(platform_of(image))
    settings = image.get("config") or {}
    return Config(settings.get("Env") or [], settings.get("Entrypoint") or [], settings.get("Cmd") or [],
                  settings.get("WorkingDir") or "", settings.get("User") or "",
                  sorted({os.path.normpath("/" + path.lstrip("/")) for path in settings.get("Volumes") or {}}),
                  stop_signal_of(str(settings.get("StopSignal") or "")), health_check_of(settings.get("Healthcheck") or {}))
