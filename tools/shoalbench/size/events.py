"""What event-driven programs pay for pipes and loopback, beside programs that block."""
from typing import TYPE_CHECKING

from .report import Row

if TYPE_CHECKING:
    from .parts import Bench


def events(bench: "Bench") -> list[Row]:
    """pipes and loopback between two processes, with blocking calls, poll and epoll"""
    shoal, linux = bench.compare_command("size-events")

    def row(title: str, name: str) -> Row:
        epoll, blocking = f"{name}, epoll", f"{name}, blocking"
        return Row(f"{title} with epoll, times blocking calls", shoal[epoll].instructions / shoal[blocking].instructions,
                   "at most", 1.3, linux[epoll] / linux[blocking] if linux else None)
    return [row("A round trip through pipes", "pipe round trip"), row("A round trip over loopback", "loopback round trip"),
            row("A MiB through a pipe", "pipe MiB"), row("A MiB over loopback", "loopback MiB")]
