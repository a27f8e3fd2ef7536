"""A disk that loses power honestly: what was written and not flushed is kept apart, and a power cut keeps, drops or
tears each such write by a seed. Sectors can be spoiled: they cannot be read until they are written anew."""
import ctypes
import errno
import os
import random
import time
from collections.abc import Iterator

SECTOR = 512
PUNCH_HOLE = 3  # FALLOC_FL_PUNCH_HOLE and FALLOC_FL_KEEP_SIZE
FATES = ("kept", "dropped", "torn")
PENDING_BYTES_MAX = 64 << 20  # a drive's cache is not endless: beyond this the oldest writes reach the medium by themselves


def runs(sectors):
    """What lies side by side, joined: (first sector, bytes) of each run. The sectors come in order."""
    first, parts = None, []
    for number, data in sectors.items():
        if parts and number != first + len(parts):
            yield first, b"".join(parts)
            parts = []
        first = first if parts else number
        parts.append(data)
    if parts:
        yield first, b"".join(parts)


def data_offsets(file: int, size: int, step: int) -> Iterator[int]:
    """Like range(0, size, step), without the steps that lie wholly in a hole."""
    offset = 0
    try:
        while (offset := os.lseek(file, offset, os.SEEK_DATA) // step * step) < size:
            yield offset
            offset += step
    except OSError as error:
        if error.errno != errno.ENXIO:
            raise


class Disk:
    """Backed by a sparse file. Offsets and lengths are multiples of SECTOR."""

    def __init__(self, path, size, seed):
        self.path, self.size = path, size
        self.random = random.Random(seed)
        self.fate = None  # of every unflushed write at power cuts to come; None: by the seed
        self.file = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
        os.ftruncate(self.file, size)
        self.pending = []  # writes in order: {sector number: its bytes}
        self.cached = {}   # sector number -> newest bytes not yet on the medium
        self.pending_bytes = 0
        self.spoiled = set()  # sector numbers whose bytes on the medium are lost
        self.counts = {"reads": 0, "writes": 0, "flushes": 0, "flush_us": 0, "kept": 0, "dropped": 0, "torn": 0, "discards": 0}

    def read(self, offset, length):
        """Raises OSError if it meets a spoiled sector that the cache has no newer bytes of."""
        self.counts["reads"] += 1
        first, last = offset // SECTOR, (offset + length) // SECTOR
        if any(first <= number < last and number not in self.cached for number in self.spoiled):
            raise OSError(errno.EIO, "a spoiled sector")
        return self.contents(offset, length)

    def contents(self, offset, length):
        """What reads give; zeroes where a sector is spoiled."""
        data = os.pread(self.file, length, offset)
        data += bytes(length - len(data))
        if not self.cached:
            return data
        result, first = bytearray(data), offset // SECTOR
        for i in range(length // SECTOR):
            newer = self.cached.get(first + i)
            if newer is not None:
                result[i * SECTOR:(i + 1) * SECTOR] = newer
        return bytes(result)

    def write(self, offset, data, durable=False):
        self.counts["writes"] += 1
        first = offset // SECTOR
        sectors = {first + i: bytes(data[i * SECTOR:(i + 1) * SECTOR]) for i in range(len(data) // SECTOR)}
        if durable:
            self.overtake(sectors)
            self.put(first, data)
            return
        self.pending.append(sectors)
        self.cached.update(sectors)
        self.pending_bytes += len(data)
        while self.pending_bytes > PENDING_BYTES_MAX:
            self.settle(self.pending.pop(0))

    def discard(self, offset: int, length: int) -> None:
        """The bytes are gone at once, even if earlier writes elsewhere are still in the cache."""
        self.counts["discards"] += 1
        self.overtake({number: None for number in self.cached if offset <= number * SECTOR < offset + length})
        if ctypes.CDLL(None, use_errno=True).fallocate(self.file, PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(length)):
            raise OSError(ctypes.get_errno(), "cannot punch a hole", self.path)

    def put(self, first, data):
        """Onto the medium, from that sector on: what is written anew can be read again."""
        os.pwrite(self.file, data, first * SECTOR)
        if self.spoiled:
            self.spoiled.difference_update(range(first, first + len(data) // SECTOR))

    def spoil(self, numbers):
        """These sectors lose their bytes, also those that wait in the cache, and cannot be read."""
        self.overtake(dict.fromkeys(numbers))
        for number in numbers:
            os.pwrite(self.file, bytes(SECTOR), number * SECTOR)
        self.spoiled.update(numbers)

    def overtake(self, sectors):
        """A durable write makes older cached versions of its sectors void."""
        for older in self.pending:
            for number in sectors.keys() & older.keys():
                del older[number]
                self.pending_bytes -= SECTOR
        for number in sectors:
            self.cached.pop(number, None)

    def settle(self, sectors):
        """One cached write reaches the medium, whole."""
        for first, data in runs(sectors):
            self.put(first, data)
        for number, data in sectors.items():
            if self.cached.get(number) is data:
                del self.cached[number]
        self.pending_bytes -= len(sectors) * SECTOR

    def flush(self):
        begin = time.perf_counter_ns()
        while self.pending:
            self.settle(self.pending.pop(0))
        self.counts["flushes"] += 1
        self.counts["flush_us"] += (time.perf_counter_ns() - begin) // 1000

    def cut_power(self):
        """Each unflushed write is kept, dropped, or torn between two of its sectors. Says what happened."""
        for sectors in self.pending:
            fate = self.fate or self.random.choice(FATES)
            numbers = sorted(sectors)
            if fate == "torn":
                numbers = numbers[:self.random.randrange(len(numbers) + 1)]
            self.counts[fate] += 1
            if fate != "dropped":
                for number in numbers:
                    self.put(number, sectors[number])
        lost = len(self.pending)
        self.pending, self.cached, self.pending_bytes = [], {}, 0
        return lost

    def words(self):
        return [f"sectors that cannot be read: {len(self.spoiled)}"] if self.spoiled else []

    def blank(self):
        """A new disk in the old one's place."""
        self.pending, self.cached, self.pending_bytes, self.spoiled = [], {}, 0, set()
        os.ftruncate(self.file, 0)
        os.ftruncate(self.file, self.size)

    def save(self, path):
        """An image of what is on the medium now. Holes stay holes."""
        self.copy(self.file, path)

    def restore(self, path):
        """The medium becomes that image; what was not flushed is gone."""
        self.pending, self.cached, self.pending_bytes, self.spoiled = [], {}, 0, set()
        source = os.open(path, os.O_RDONLY)
        try:
            os.ftruncate(self.file, 0)
            self.copy(source, self.path)
        finally:
            os.close(source)

    def copy(self, source, path):
        target = os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            os.ftruncate(target, 0)
            os.ftruncate(target, self.size)
            for offset in data_offsets(source, self.size, 1 << 20):
                data = os.pread(source, 1 << 20, offset)
                if data.count(0) != len(data):
                    os.pwrite(target, data, offset)
        finally:
            os.close(target)

    def close(self):
        os.close(self.file)
