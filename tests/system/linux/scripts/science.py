"""Python with numpy, threads, subprocesses, multiprocessing and asyncio."""
import asyncio
import concurrent.futures
import multiprocessing
import os
import signal
import subprocess
from typing import Any


def solve(size: int) -> float:
    import numpy  # here, so that spawned children start quickly
    matrix = numpy.eye(size) * size + numpy.ones((size, size))
    return float(numpy.linalg.solve(matrix, matrix @ numpy.arange(size)).sum())


def count(lock: Any, total: Any, queue: Any) -> None:
    for _ in range(50):
        with lock:
            total.value += 1
    queue.put(os.getpid())


def use_processes(method: str) -> None:
    context = multiprocessing.get_context(method)
    with context.Pool(2) as pool:
        assert pool.map(abs, range(-20, 0)) == list(range(20, 0, -1))
    lock, total, queue = context.Lock(), context.Value("i", 0, lock=False), context.Queue()
    children = [context.Process(target=count, args=(lock, total, queue)) for _ in range(2)]
    for child in children:
        child.start()
    assert {queue.get(), queue.get()} == {child.pid for child in children} and total.value == 100


def create_files_among_signals() -> None:
    """A signal must not abandon an open that the server completes: the second try would find the file."""
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.002, 0.002)
    for number in range(500):
        os.close(os.open(f"/tmp/new{number}", os.O_WRONLY | os.O_CREAT | os.O_EXCL))
    signal.setitimer(signal.ITIMER_REAL, 0)


async def use_sockets() -> None:
    async def shout(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write((await reader.readline()).upper())
        writer.close()

    async def ask(port: int, number: int) -> bytes:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"task %d\n" % number)
        return await reader.read()

    async with await asyncio.start_server(shout, "127.0.0.1", 0) as server:
        answers = await asyncio.gather(*(ask(server.sockets[0].getsockname()[1], n) for n in range(20)))
    assert answers == [b"TASK %d\n" % n for n in range(20)]
    child = await asyncio.create_subprocess_exec("tr", "a-z", "A-Z", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert (await child.communicate(b"piped"))[0] == b"PIPED"


if __name__ == "__main__":
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        assert [round(total, 6) for total in threads.map(solve, (10, 20, 50))] == [45, 190, 1225]
    assert int(subprocess.check_output(["nproc"])) == os.cpu_count() == len(os.sched_getaffinity(0))
    create_files_among_signals()
    use_processes("fork")
    use_processes("spawn")
    asyncio.run(use_sockets())
    print("all done")
