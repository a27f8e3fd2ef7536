"""Records a group with its files, image and quota, the credentials that an account has added itself, and people's keys."""
import json
import pathlib
from typing import Any

from recording import Login, count_usage, create_key, say

GROUP_QUESTIONS = ["access group list --json", "stat -c '%n %a %u %g' /data/groups/lab /data/groups/lab/*"]


def record_group(cluster: Any, as_alice: Login) -> None:
    """The quota has no space for a second copy of `bulk`."""
    say(cluster, "access group create lab alice bob && access group create former bob && access group delete former")
    say(cluster, "fs quota lab --bytes 1M --files 100")
    as_alice("cd /data/groups/lab && echo for the lab > notes && chmod 660 notes && seq 100000 > bulk")
    as_alice("image build tools@lab --from tiny /shoal/bin/sh -c 'echo built by alice > /etc/motd'")


def record_group_quota(cluster: Any) -> Any:
    return next(row for row in count_usage(cluster, "--groups") if row["group"] == "lab")


def record_self_service(out: pathlib.Path, as_alice: Login) -> dict[str, str]:
    """Returns the tokens."""
    def credentials() -> set[str]:
        return {row["credential"] for row in json.loads(as_alice("access list --json"))}

    as_alice(f"echo '{create_key(out / 'own_key')}' | access add-key")
    tokens = {"kept": as_alice("access add-token").strip()}
    kept = credentials()
    tokens["revoked"] = as_alice("access add-token").strip()
    (added,) = credentials() - kept
    as_alice(f"access revoke {added}")
    return tokens


def record_link(as_alice: Login) -> str:
    """Returns its token. The link expires after 12 hours, so `access list` must be recorded before it exists."""
    return as_alice("access dashboard").strip().partition("#token=")[2]


def record_keys(logins: dict[str, Login]) -> dict[str, dict[str, str]]:
    """Returns what each login prints of the keys that it has written. All have written `common`."""
    for name, login in logins.items():
        login(f"put {name}/text {name} && printf '\\0\\377{name}' | put {name}/bytes - && "
              f"seq 2000 | put {name}/large - && put --sequence {name}/queue/ first && put common {name}")
    return {name: {question: login(question) for question in
                   (f"keys {name}/", f"get {name}/text", f"get {name}/bytes | od -c", f"get {name}/large | md5sum", "get common")}
            for name, login in logins.items()}
