# Its dependencies are in requirements.txt, and not in the environment of the type checker.
# mypy: disable-error-code="import-not-found"
"""A part of results.ts: results.py <mode> <url> <seconds> <callers>.

With 0 callers it is the worker. Otherwise it prints how many results its callers get in a second.
"""

import asyncio
import sys
import threading
import time
from collections.abc import Callable

import celery

import tsq

DATA = {"text": "x" * 189}
WARM_UP = 0.5
HELD = 64
CELERY_PROCESSES = 2

mode, url = sys.argv[1:3]
seconds, callers = float(sys.argv[3]), int(sys.argv[4])
ends: list[float] = []


def echo(data: object) -> object:
    return data


def goes_on(result: object) -> bool:
    assert result == DATA
    ends.append(time.monotonic())
    return ends[-1] < ends[0] + WARM_UP + seconds


def on_threads(call: Callable[[], object]) -> None:
    def repeat() -> None:
        while goes_on(call()):
            pass

    threads = [threading.Thread(target=repeat) for _ in range(callers)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


async def on_event_loop() -> None:
    queue = tsq.AsyncQueue("results", url, keep_results=True)

    async def repeat() -> None:
        while goes_on(await queue.result((await queue.add(DATA)).id)):
            pass

    await asyncio.gather(*(repeat() for _ in range(callers)))


if mode == "celery":
    app = celery.Celery(broker=url, backend=url)
    app.conf.update(task_acks_late=True, worker_concurrency=CELERY_PROCESSES)
    app.conf.worker_prefetch_multiplier = HELD // CELERY_PROCESSES
    task = app.task(echo, name="echo")
    if callers == 0:
        app.worker_main(["--quiet", "worker", "--without-gossip", "--without-mingle"])
    on_threads(lambda: task.delay(DATA).get())
elif mode == "tsq-async":
    asyncio.run(on_event_loop())
else:
    queue = tsq.Queue("results", url, keep_results=True)
    if callers == 0:
        queue.work(lambda job: echo(job.data), concurrency=HELD)
    on_threads(lambda: queue.result(queue.add(DATA).id))
if callers > 0:
    start = ends[0] + WARM_UP
    print(sum(start <= end < start + seconds for end in ends) / seconds)
