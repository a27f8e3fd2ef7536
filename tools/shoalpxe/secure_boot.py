"""What `check` can say about Secure Boot. lspci does not show it, but the input may hold the output of another command."""
import re

REMEDY = "turn it off in the firmware, or sign the loader with --sign-key and --sign-cert"
CONDITION = "Secure Boot is off or trusts the loader"
# As printed by `mokutil --sb-state`, `bootctl status` and `dmesg`.
STATE = re.compile(r"\bSecure ?Boot:? (enabled|disabled)\b", re.I)
UNSUPPORTED = "This system doesn't support Secure Boot"


def is_on(text: str) -> bool | None:
    """None: the text does not say."""
    if states := STATE.findall(text):
        return bool(states[-1].lower() == "enabled")
    return False if UNSUPPORTED in text else None


def warnings(state: bool | None) -> tuple[str, ...]:
    if state is None:
        return (f"Secure Boot: not shown by lspci; if `mokutil --sb-state` says that it is enabled, {REMEDY}",)
    return (f"Secure Boot: on, so an unsigned loader will not start; {REMEDY}",) if state else ()
