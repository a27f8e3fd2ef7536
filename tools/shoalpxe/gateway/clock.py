"""Serves the host's clock by NTP. It only reads the clock, so it works beside whichever daemon steers it."""
import contextlib
import ctypes
import socket
import struct
import threading
import time

from shoalcluster import ntp

from . import Plan

TIMEX = struct.Struct("@Illlli")  # the start of `struct timex`: modes, offset, freq, maxerror, esterror, status
TIMEX_BYTES = 208
ERROR_MAX_US = 16_000_000  # the kernel's estimate stays there while no daemon steers the clock
STA_INS, STA_DEL = 0x10, 0x20
LEAP_SHIFT = 6
ANSWER_S = 0.5
LIBC = ctypes.CDLL(None)


def host_state() -> tuple[bool, int]:
    """Whether the clock is synchronized, by the rule of `timedatectl`, and NTP's leap indicator."""
    timex = ctypes.create_string_buffer(TIMEX_BYTES)  # without modes, the call changes nothing
    if LIBC.adjtimex(timex) < 0:
        return False, 0
    _, _, _, error_us, _, status = TIMEX.unpack_from(timex)
    return error_us < ERROR_MAX_US, {STA_INS: 1, STA_DEL: 2}.get(status & (STA_INS | STA_DEL), 0)


def is_served(address: str) -> bool:
    """Whether an NTP server of this host answers on the address."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.settimeout(ANSWER_S)
        try:
            udp.connect((address, ntp.PORT))
            udp.send(ntp.PACKET.pack(4 << 3 | ntp.MODE_CLIENT, 0, 0, 0, b"", 0, 0, 0, 1))
            return bool(udp.recv(ntp.PACKET.size))
        except OSError:
            return False


def _answer_requests(udp: socket.socket) -> None:
    while True:
        with contextlib.suppress(OSError):
            request, client = udp.recvfrom(ntp.PACKET.size)
            synchronized, leap = host_state()
            if answer := ntp.answer(request, time.time(), synchronized):
                udp.sendto(bytes([answer[0] | leap << LEAP_SHIFT]) + answer[1:], client)


def serve(plan: Plan) -> None:
    """Serves until the process ends. A chrony that serves only other networks can share the port."""
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    udp.bind((plan.address, ntp.PORT))
    threading.Thread(target=_answer_requests, args=(udp,), daemon=True).start()
