"""Where a cluster keeps its sockets, disks and logs, and where the build puts what machines boot from."""
import os
import re
import sys

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SOCKET_PATH_MAX = 107  # the kernel's limit for unix sockets
LONGEST_NAME = len("/node64/console.sock")
COMMAND = "shoal-cluster" if os.path.basename(sys.argv[0]) == "shoal-cluster" else "tools/cluster"  # for messages


class ClusterError(Exception):
    """Something the person at the keyboard can understand and mend; the text says how."""


def build_folder():
    return os.path.abspath(os.environ.get("BUILD", os.path.join(TOP, "build")))


def image_folder() -> str:
    """The folder with the kernel, bundle and loader that machines boot by default."""
    return os.path.abspath(os.environ.get("SHOAL_IMAGE_DIR") or build_folder())


def default_folder(name):
    """The folder of a cluster by name. It is private to the user, and outlasts `make clean` and a reboot."""
    if not re.fullmatch(r"[A-Za-z0-9_.-]{1,32}", name):
        raise ClusterError(f"'{name}' is not a valid cluster name: 1 to 32 letters, digits, '_', '.', '-'")
    state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return os.path.join(state, "shoal", name)


def check_folder(folder):
    folder = os.path.abspath(folder)
    if len(folder) + LONGEST_NAME > SOCKET_PATH_MAX:
        raise ClusterError(f"{folder}: the path is too long for sockets; give a shorter one with --dir")
    return folder
