"""A cable between two guests. It delays frames, loses chosen segments of the first guest's TCP stream, and watches it."""
import collections
import random
import select
import socket
import struct
import threading
import time
from collections.abc import Container

LENGTH = struct.Struct(">I")  # before each frame on QEMU's socket
IP_AT, TCP_AT = 14, 34  # neither system sends IP options
IPV4, TCP, SYN = b"\x08\x00", 6, 2
SENDER, RECEIVER = 0, 1


def is_tcp(frame: bytes) -> bool:
    return frame[IP_AT - 2:IP_AT] == IPV4 and frame[IP_AT + 9] == TCP


class Stream:
    """Positions are bytes since the SYN. `lost` numbers the segments that carry new data, from 1."""

    def __init__(self, lost: Container[int]) -> None:
        self.lost = lost
        self.first = self.sent = self.acknowledged = self.segments = self.most_in_flight = self.last_hole_end = 0
        self.first_loss_s = self.recovery_s = 0.0

    def position(self, sequence: int) -> int:
        return (sequence - self.first) % 2 ** 32

    def passes(self, frame: bytes, now_s: float) -> bool:
        """For a segment of the sender. A repeated one always passes."""
        (ip_bytes,), (sequence,) = struct.unpack_from(">H", frame, IP_AT + 2), struct.unpack_from(">I", frame, TCP_AT + 4)
        if frame[TCP_AT + 13] & SYN:
            self.first = sequence + 1
            return True
        end = self.position(sequence + ip_bytes - (TCP_AT - IP_AT) - (frame[TCP_AT + 12] >> 4) * 4)
        if end <= self.sent:
            return True
        self.sent = end
        self.segments += 1
        self.most_in_flight = max(self.most_in_flight, end - self.acknowledged)
        if self.segments not in self.lost:
            return True
        if not self.last_hole_end:
            self.first_loss_s = now_s
        self.last_hole_end = end
        return False

    def answered(self, frame: bytes, now_s: float) -> None:
        """For a segment that reaches the sender. Recovery lasts from the first loss until the last one is acknowledged."""
        if self.acknowledged < self.last_hole_end:
            self.recovery_s = now_s - self.first_loss_s
        self.acknowledged = self.position(struct.unpack_from(">I", frame, TCP_AT + 8)[0])


class Wire:
    """A context manager. The guests get `plugs`. `loss` is the share of all frames that it drops at random."""

    def __init__(self, round_trip_s: float = 0, lost: Container[int] = (), loss: float = 0) -> None:
        self.loss, self.chances = loss, [random.Random(side) for side in (SENDER, RECEIVER)]
        self.plugs, self.ends = zip(socket.socketpair(), socket.socketpair())
        self.delay_s, self.stream = round_trip_s / 2, Stream(lost)
        self.incoming, self.outgoing = [bytearray(), bytearray()], [bytearray(), bytearray()]
        self.in_flight = collections.deque[tuple[float, int, bytes]]()
        self.running = True
        self.thread = threading.Thread(target=self.carry)

    def __enter__(self) -> "Wire":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.running = False
        self.thread.join()
        for end in (*self.plugs, *self.ends):
            end.close()

    def receive(self, side: int) -> None:
        data = self.incoming[side]
        data += self.ends[side].recv(1 << 20)
        while len(data) >= LENGTH.size and len(data) >= (end := LENGTH.size + LENGTH.unpack_from(data)[0]):
            frame = bytes(data[LENGTH.size:end])
            del data[:end]
            if self.chances[side].random() < self.loss:
                continue
            if side == RECEIVER or not is_tcp(frame) or self.stream.passes(frame, time.monotonic()):
                self.in_flight.append((time.monotonic() + self.delay_s, side, frame))

    def deliver(self) -> None:
        while self.in_flight and self.in_flight[0][0] <= time.monotonic():
            _, side, frame = self.in_flight.popleft()
            self.outgoing[1 - side] += LENGTH.pack(len(frame)) + frame
            if side == RECEIVER and is_tcp(frame):
                self.stream.answered(frame, time.monotonic())

    def carry(self) -> None:
        while self.running:
            pause_s = max(self.in_flight[0][0] - time.monotonic(), 0) if self.in_flight else 0.2
            waiting = [end for end, data in zip(self.ends, self.outgoing) if data]
            readable, writable, _ = select.select(self.ends, waiting, [], pause_s)
            for side, end in enumerate(self.ends):
                if end in writable:
                    del self.outgoing[side][:end.send(self.outgoing[side], socket.MSG_DONTWAIT)]
                if end in readable:
                    self.receive(side)
            self.deliver()
