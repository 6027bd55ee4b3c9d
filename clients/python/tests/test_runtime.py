"""Forks, threads, event loops and signal handlers."""

import asyncio
import gc
import os
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest

from tsq import AsyncQueue, Job, Queue


@pytest.fixture(autouse=True)
def default_sigint():
    """A worker that outlasts the main task of `asyncio.run` restores that run's handler."""
    signal.signal(signal.SIGINT, signal.default_int_handler)


def test_a_queue_works_on_both_sides_of_a_fork(url):
    queue = Queue("fork", url)
    queue.add("before")
    if (child := os.fork()) == 0:
        try:
            queue.add("child", id="child")
            gc.collect()
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    assert queue.cancel("child")


def test_threads_share_a_queue_and_an_event_stops_its_worker(url):
    queue, stop, seen = Queue("threads", url), threading.Event(), []

    async def handle(job: Job) -> None:
        seen.append(job.data)
        if len(seen) == 50:
            stop.set()

    with ThreadPoolExecutor(8) as pool:
        # The lambda hides that the handler is a coroutine function.
        working = pool.submit(queue.work, lambda job: handle(job), concurrency=4, stop=stop)
        list(pool.map(queue.add, range(50)))
        working.result()
    assert sorted(seen) == list(range(50))


def test_cancelling_a_worker_waits_for_its_job(url):
    async def main() -> None:
        async def handle(job: Job) -> None:
            working.cancel()
            await asyncio.sleep(0.1)

        queue = AsyncQueue("cancelled", url)
        await queue.add(1, id="one")
        working = asyncio.create_task(queue.work(handle))
        with pytest.raises(asyncio.CancelledError):
            await working
        found = await queue.find("one")
        assert found and found.completed

    asyncio.run(main())


def test_the_end_of_the_loop_neither_finishes_nor_fails_a_job(url):
    async def main(name: str, cancels_first: bool) -> None:
        begun = asyncio.Semaphore(0)

        async def handle(job: Job) -> None:
            begun.release()
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                if job.data % 2:
                    raise

        queue = AsyncQueue(name, url, attempts=1, lease=3)
        working = asyncio.create_task(queue.work(handle, concurrency=10))
        for i in range(10):
            await queue.add(i, id=str(i))
            await begun.acquire()
        if cancels_first:
            working.cancel()
            await asyncio.sleep(0.01)

    for name, cancels_first in ("ended", False), ("cancelled-and-ended", True):
        asyncio.run(main(name, cancels_first))
        queue = Queue(name, url)
        found = [queue.find(str(i)) for i in range(10)]
        assert {job and job.state for job in found} == {"waiting"}


def test_a_signal_stops_all_workers_and_reaches_the_earlier_handler(url):
    seen = []

    def earlier(number: int, frame: object) -> None:
        seen.append(number)

    async def terminate(job: Job) -> None:
        signal.raise_signal(signal.SIGTERM)

    async def main() -> None:
        queues = [AsyncQueue(name, url) for name in ("first", "second")]
        await queues[0].add(1)
        await asyncio.gather(*(queue.work(terminate) for queue in queues))

    signal.signal(signal.SIGTERM, earlier)
    asyncio.run(main())
    assert seen == [signal.SIGTERM]
    assert signal.signal(signal.SIGTERM, signal.SIG_DFL) is earlier


def test_a_process_that_a_handler_forks_ends_at_sigterm(url):
    queue, codes = Queue("child", url), []

    def handle(job: Job) -> None:
        if (child := os.fork()) == 0:
            signal.raise_signal(signal.SIGTERM)
            os._exit(0)
        codes.append(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
        os.kill(os.getpid(), signal.SIGINT)

    queue.add(1)
    queue.work(handle)
    assert codes == [-signal.SIGTERM]


def test_a_host_name_is_resolved_after_the_main_thread_has_ended(url, start):
    script = f"""import threading, tsq
def add():
    threading.main_thread().join()
    tsq.Queue("late", "{url.replace("127.0.0.1", "localhost")}").add(1, id="late")
threading.Thread(target=add).start()"""
    program = start(sys.executable, "-c", script)
    assert (program.wait(), program.output) == (0, "")
    assert Queue("late", url).cancel("late")


def test_a_job_whose_subtask_exits_uses_an_attempt(url):
    queue = Queue("exits", url, attempts=1)

    async def step() -> None:
        sys.exit(2)

    async def handle(job: Job) -> None:
        await asyncio.gather(step())

    queue.add(1, id="exits")
    with pytest.raises(SystemExit):
        queue.work(handle)
    found = queue.find("exits")
    assert (found and found.state) == "dead"


def test_bad_arguments_are_refused(url):
    queue = Queue("arguments", url)
    with pytest.raises(ValueError):
        queue.add(float("nan"))
    with pytest.raises(ValueError):
        queue.add(1, id="")
    with pytest.raises(ValueError):
        queue.add(1, delay=datetime.now())
    with pytest.raises(TypeError):
        queue.add(1, delay=[1])
    with pytest.raises(TypeError):
        queue.work(None)


def test_a_worker_without_signals_installs_no_handler(url, topic):
    async def main():
        async def handle(job):
            seen.append(signal.getsignal(signal.SIGTERM))
            working.cancel()

        async with AsyncQueue(topic, url) as queue:
            await queue.add(1)
            working = asyncio.create_task(queue.work(handle, signals=False))
            await asyncio.wait([working])

    seen = []
    asyncio.run(main())
    assert seen == [signal.getsignal(signal.SIGTERM)]


def test_a_call_starts_no_thread(script):
    program = script("import threading; queue.add(1); say(threading.active_count())")
    assert (program.wait(), program.output) == (0, "1\n")


def test_a_worker_runs_under_gevent_without_an_event_loop(queue, url, start):
    source = f"""from gevent import monkey; monkey.patch_all()
import asyncio, tsq
tsq.Queue("{queue.name}", "{url}").work(lambda job: print("loop", asyncio._get_running_loop()))"""
    queue.add(1)
    worker = start(sys.executable, "-c", source)
    worker.printed("loop None")
    worker.stop()
