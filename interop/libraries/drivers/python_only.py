"""What only Python has: forks, threads, event loops and signal handlers. Takes nsqd's URL."""

import asyncio
import gc
import os
import signal
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

from tsq import AsyncQueue, Job, Queue

URL = sys.argv.pop()


class PythonOnly(unittest.TestCase):
    def test_a_queue_works_on_both_sides_of_a_fork(self) -> None:
        queue = Queue("fork", URL)
        queue.add("before")
        if (child := os.fork()) == 0:
            try:
                queue.add("child", id="child")
                gc.collect()
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.assertTrue(queue.cancel("child"))

    def test_threads_share_a_queue_and_an_event_stops_its_worker(self) -> None:
        queue, stop, seen = Queue("threads", URL), threading.Event(), []

        async def handle(job: Job) -> None:
            seen.append(job.data)
            if len(seen) == 50:
                stop.set()

        with ThreadPoolExecutor(8) as pool:
            # The lambda hides that the handler is a coroutine function.
            working = pool.submit(queue.work, lambda job: handle(job), concurrency=4, stop=stop)
            list(pool.map(queue.add, range(50)))
            working.result()
        self.assertEqual(sorted(seen), list(range(50)))

    def test_cancelling_a_worker_waits_for_its_job(self) -> None:
        async def main() -> None:
            async def handle(job: Job) -> None:
                working.cancel()
                await asyncio.sleep(0.1)

            queue = AsyncQueue("cancelled", URL)
            await queue.add(1, id="one")
            working = asyncio.create_task(queue.work(handle))
            with self.assertRaises(asyncio.CancelledError):
                await working
            found = await queue.find("one")
            self.assertTrue(found and found.completed)

        asyncio.run(main())

    def test_the_end_of_the_loop_neither_finishes_nor_fails_a_job(self) -> None:
        async def main(name: str, cancels_first: bool) -> None:
            begun = asyncio.Semaphore(0)

            async def handle(job: Job) -> None:
                begun.release()
                try:
                    await asyncio.Event().wait()
                except asyncio.CancelledError:
                    if job.data % 2:
                        raise

            queue = AsyncQueue(name, URL, attempts=1, lease=3)
            working = asyncio.create_task(queue.work(handle, concurrency=10))
            for i in range(10):
                await queue.add(i, id=str(i))
                await begun.acquire()
            if cancels_first:
                working.cancel()
                await asyncio.sleep(0.01)

        for name, cancels_first in ("ended", False), ("cancelled-and-ended", True):
            asyncio.run(main(name, cancels_first))
            queue = Queue(name, URL)
            found = [queue.find(str(i)) for i in range(10)]
            self.assertEqual({job and job.state for job in found}, {"waiting"})

    def test_a_signal_stops_all_workers_and_reaches_the_earlier_handler(self) -> None:
        seen = []

        def earlier(number: int, frame: object) -> None:
            seen.append(number)

        async def terminate(job: Job) -> None:
            signal.raise_signal(signal.SIGTERM)

        async def main() -> None:
            queues = [AsyncQueue(name, URL) for name in ("first", "second")]
            await queues[0].add(1)
            await asyncio.gather(*(queue.work(terminate) for queue in queues))

        signal.signal(signal.SIGTERM, earlier)
        asyncio.run(main())
        self.assertEqual(seen, [signal.SIGTERM])
        self.assertIs(signal.signal(signal.SIGTERM, signal.SIG_DFL), earlier)

    def test_a_process_that_a_handler_forks_ends_at_sigterm(self) -> None:
        queue, codes = Queue("child", URL), []

        def handle(job: Job) -> None:
            if (child := os.fork()) == 0:
                signal.raise_signal(signal.SIGTERM)
                os._exit(0)
            codes.append(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
            os.kill(os.getpid(), signal.SIGINT)

        queue.add(1)
        queue.work(handle)
        self.assertEqual(codes, [-signal.SIGTERM])

    def test_a_host_name_is_resolved_after_the_main_thread_has_ended(self) -> None:
        script = f"""import threading, tsq
def add():
    threading.main_thread().join()
    tsq.Queue("late", "{URL.replace("127.0.0.1", "localhost")}").add(1, id="late")
threading.Thread(target=add).start()"""
        ended = subprocess.run([sys.executable, "-c", script], capture_output=True, check=True)
        self.assertEqual(ended.stderr, b"")
        self.assertTrue(Queue("late", URL).cancel("late"))

    def test_a_job_whose_subtask_exits_uses_an_attempt(self) -> None:
        queue = Queue("exits", URL, attempts=1)

        async def step() -> None:
            sys.exit(2)

        async def handle(job: Job) -> None:
            await asyncio.gather(step())

        queue.add(1, id="exits")
        self.assertRaises(SystemExit, queue.work, handle)
        found = queue.find("exits")
        self.assertEqual(found and found.state, "dead")

    def test_bad_arguments_are_refused(self) -> None:
        queue = Queue("arguments", URL)
        self.assertRaises(ValueError, queue.add, float("nan"))
        self.assertRaises(ValueError, queue.add, 1, id="")
        self.assertRaises(ValueError, queue.add, 1, delay=datetime.now())
        self.assertRaises(TypeError, queue.add, 1, delay="1h")
        self.assertRaises(TypeError, queue.work, None)


unittest.main()
