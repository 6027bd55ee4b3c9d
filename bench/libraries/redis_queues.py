# Its dependencies are in requirements.txt, and not in the environment of the type checker.
# mypy: disable-error-code="import-not-found"
"""As program.py, for Celery and Dramatiq. It adds its own backlog."""

import multiprocessing
import os
import signal
import sys
import time

import celery
import dramatiq
from dramatiq.brokers.redis import RedisBroker

DATA = {"text": "x" * 189}
CELERY_PROCESSES = 2

mode, url, name = sys.argv[1:4]
jobs, held = map(int, sys.argv[4:])
warm_up = jobs // 5 + 1
main_pid = os.getpid()
# Celery's child processes share these.
counter = multiprocessing.Value("i", 0)
began = multiprocessing.Value("d", 0.0)
done = multiprocessing.Event()


def count(_: object) -> None:
    with counter.get_lock():
        counter.value += 1
        number = counter.value
    if number == warm_up:
        began.value = time.monotonic()
    if number == jobs:
        print((jobs - warm_up) / (time.monotonic() - began.value), flush=True)
        done.set()
        if os.getpid() != main_pid:
            os.kill(main_pid, signal.SIGTERM)


if mode == "celery":
    app = celery.Celery(broker=url)
    app.conf.update(task_default_queue=name, task_acks_late=True, worker_redirect_stdouts=False)
    add = app.task(count, name="count", ignore_result=True).delay
else:
    broker = RedisBroker(url=url, namespace=name)
    add = dramatiq.actor(count, broker=broker).send

for _ in range(jobs):
    add(DATA)
    if held == 0:
        count(None)

if held > 0 and mode == "celery":
    app.conf.worker_concurrency = CELERY_PROCESSES
    app.conf.worker_prefetch_multiplier = held // CELERY_PROCESSES
    app.worker_main(["--quiet", "worker", "--without-gossip", "--without-mingle"])
elif held > 0:
    worker = dramatiq.Worker(broker, worker_threads=held)
    worker.start()
    done.wait()
    worker.stop()
