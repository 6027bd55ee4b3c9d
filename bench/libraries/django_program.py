# Its dependencies are in requirements.txt, and not in the environment of the type checker.
# mypy: disable-error-code="import-not-found"
"""As program.py, for a Django task. It adds its own backlog, and has two child processes.

A worker imports its tasks by their module, so main.ts imports this file, and calls `main`.
"""

import multiprocessing
import os
import signal
import sys
import time

import django
from django.conf import settings
from django.core.management import call_command

DATA = {"text": "x" * 189}

url, name = sys.argv[2:4]
jobs, held = map(int, sys.argv[4:])
warm_up = jobs // 5 + 1
main_pid = os.getpid()
# The worker's child processes share these.
counter = multiprocessing.Value("i", 0)
began = multiprocessing.Value("d", 0.0)

backend = {"BACKEND": "tsq.django.Backend", "QUEUES": [name], "OPTIONS": {"url": url}}
settings.configure(INSTALLED_APPS=["tsq.django"], TASKS={"default": backend})
django.setup()

from django.tasks import task  # noqa: E402 - It reads the settings.


def count() -> None:
    with counter.get_lock():
        counter.value += 1
        number = counter.value
    if number == warm_up:
        began.value = time.monotonic()
    if number == jobs:
        print((jobs - warm_up) / (time.monotonic() - began.value), flush=True)
        if os.getpid() != main_pid:
            os.kill(main_pid, signal.SIGTERM)


@task(queue_name=name)  # type: ignore[untyped-decorator]
def run(_: object) -> None:
    count()


def main() -> None:
    for _ in range(jobs):
        run.enqueue(DATA)
        if held == 0:
            count()
    if held > 0:
        call_command("tsq_worker", concurrency=2, verbosity=0)
