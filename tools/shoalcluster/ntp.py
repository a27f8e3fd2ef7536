"""An NTP server as a function: a request and the time in, an answer out."""
import struct

PORT = 123
PACKET = struct.Struct(">BBBb8x4sQQQQ")
SECONDS_BEFORE_1970 = 2208988800
LEAP_UNSYNCHRONIZED = 0xc0
MODE_CLIENT, MODE_SERVER, STRATUM, PRECISION = 3, 4, 10, -10


def answer(request: bytes, now_s: float, synchronized: bool = True) -> bytes | None:
    if len(request) < PACKET.size or request[0] & 7 != MODE_CLIENT:
        return None
    stamp = int((now_s + SECONDS_BEFORE_1970) * 2 ** 32) % 2 ** 64
    sent = PACKET.unpack_from(request)[-1]
    first = (0 if synchronized else LEAP_UNSYNCHRONIZED) | request[0] & 0x38 | MODE_SERVER
    return PACKET.pack(first, STRATUM, request[2], PRECISION, b"LOCL", stamp, sent, stamp, stamp)
