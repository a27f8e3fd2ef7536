"""Reads the configuration of an OCI image."""
import os
import shlex

from shoalcluster.paths import ClusterError

from . import programs
from .documents import Document, checked, field, items, lookup
from .imagefile import Config, HealthCheck

PLATFORM = "linux/amd64"
# By Linux's numbers, from 1 on.
SIGNALS = ("HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU "
           "XFSZ VTALRM PROF WINCH IO PWR SYS").split()
SIGNAL_ALIASES = {"IOT": "ABRT", "CLD": "CHLD", "POLL": "IO", **{str(number): name for number, name in enumerate(SIGNALS, 1)}}
ONLY_ON_LINUX = ("STKFLT", "PWR")
NS_PER_MS = 1_000_000
DOCKERS_WAIT_MS, DOCKERS_RETRIES = 30_000, 3


def refuse_architecture(found: str) -> ClusterError:
    return ClusterError(f"the image is for {found}; Shoal runs {PLATFORM}")


def platform_of(description: Document) -> str:
    """Of an image's configuration, or of the `platform` of a descriptor."""
    system, architecture = (field(description, key, str).lower() for key in ("os", "architecture"))
    return f"{system or 'linux'}/{'amd64' if architecture in ('', 'x86_64', 'x86-64') else architecture}"


def check_platform(image: Document) -> None:
    if platform_of(image) != PLATFORM:
        raise refuse_architecture(platform_of(image))


def stop_signal_of(text: str) -> str:
    name = text.lstrip("0").upper().removeprefix("SIG")
    name = SIGNAL_ALIASES.get(name, name)
    if name in SIGNALS and name not in ONLY_ON_LINUX:
        return name
    if text:
        programs.say(f"warning: Shoal cannot send the image's StopSignal {text}; its tasks get SIGTERM")
    return ""


def words_of(settings: Document, key: str) -> list[str]:
    """Docker takes a string as a command of one word."""
    return [field(settings, key, str)] if isinstance(lookup(settings, key), str) else items(settings, key, str)


def health_check_of(check: Document, shell: list[str]) -> HealthCheck | None:
    kind, *words = items(check, "Test", str) or ["NONE"]
    if kind not in ("CMD", "CMD-SHELL") or not words:
        return None

    def ms(key: str, default: int) -> int:
        return max(field(check, key, int) // NS_PER_MS, 0) or default

    if kind == "CMD":
        command = shlex.join(words)
    elif shell or words[1:]:
        command = shlex.join([*(shell or ["sh", "-c"]), *words])
    else:
        command = words[0]  # the job server passes it to `sh -c`
    return HealthCheck(command, ms("Interval", DOCKERS_WAIT_MS), ms("Timeout", DOCKERS_WAIT_MS),
                       max(field(check, "Retries", int), 0) or DOCKERS_RETRIES, ms("StartPeriod", 0))


def config_of(image: Document) -> Config:
    check_platform(image)
    settings = field(image, "config", dict)
    volumes = {os.path.normpath("/" + checked(path, str, "a volume").lstrip("/")) for path in field(settings, "Volumes", dict)}
    return Config(items(settings, "Env", str), words_of(settings, "Entrypoint"), words_of(settings, "Cmd"),
                  field(settings, "WorkingDir", str), field(settings, "User", str), sorted(volumes),
                  stop_signal_of(str(lookup(settings, "StopSignal") or "")),
                  health_check_of(field(settings, "Healthcheck", dict), words_of(settings, "Shell")))
