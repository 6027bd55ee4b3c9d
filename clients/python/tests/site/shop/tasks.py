import asyncio
import decimal
import functools
import os
import threading
import time
from contextlib import contextmanager, suppress

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.cache import caches
from django.db import connection, transaction

from tsq import Postpone
from tsq.django import child, current_job, job_options  # noqa: F401

if "django_tasks" in settings.INSTALLED_APPS:
    from django_tasks import default_task_backend, signals, task
else:
    from django.tasks import default_task_backend, signals, task

backend = default_task_backend
loops = set()


def say(text):
    os.write(1, f"> {text}\n".encode())


def on_finished(task_result, **_):
    say(f"{task_result.task.name} is {task_result.status}")
    for error in task_result.errors:
        say(f"its error is {error.exception_class_path}")


signals.task_finished.connect(on_finished)


@contextmanager
def around(job):
    say(f"around {job.name}")
    yield


@task
def echo(text):
    say(f"echo {text}")
    say(decimal.getcontext().rounding)
    return object()


@task(queue_name="mail")
async def send(to):
    say(f"mail to {to} as {current_job().id}")


@job_options(attempts=2, retry=0.01)
@task(takes_context=True)
def fail(context):
    raise ValueError(f"attempt {context.attempt}")


@task
def export():
    say("exporting")
    while not current_job().stopping:
        time.sleep(0.01)
    raise Postpone(0)


@task
async def hang():
    try:
        say("hanging")
        await asyncio.sleep(600)
    finally:
        say("cleaned up")


def plainly_wrapped(function):
    return functools.wraps(function)(lambda *args: function(*args))


@task
@plainly_wrapped
async def hidden():
    loops.add(asyncio.get_running_loop())
    thread = await sync_to_async(threading.current_thread)()
    say(f"one of {len(loops)} loops, with queries on {thread.name}")


@task
def generator():
    yield


def describe(context):
    result, cache = context.task_result, caches["default"]
    cache.uses = getattr(cache, "uses", 0) + 1
    has_waited = result.enqueued_at < result.started_at
    say(f"described {result.task.queue_name} {result.task.priority} {has_waited} {cache.uses}")


describe_task = task(describe, takes_context=True)


@task
def slow_query():
    try:
        connection.cursor().execute("select pg_sleep(600)")
    finally:
        query.call()


@task
async def slow_async_query():
    try:
        await sync_to_async(lambda: connection.cursor().execute("select pg_sleep(600)"))()
    finally:
        await query.acall()


@task
async def fan_out():
    async def refuse():
        raise ValueError("refused")

    say(f"fanning out in {os.getpid()}")
    await asyncio.gather(hang.acall(), refuse())


@task
def query():
    with connection.cursor() as cursor:
        cursor.execute("select pg_backend_pid()")
        say(f"session {cursor.fetchone()[0]}")


@task
def wait_for(path):
    say(f"waiting for {path}")
    while not os.path.exists(path):
        time.sleep(0.01)
    say(f"waited for {path}")


@task
def look_around():
    from .set_up import describe_and_change

    say(f"sees {describe_and_change()}")


@task
async def look_around_async():
    look_around.call()


@task
def sleep():
    time.sleep(600)


@task
def stubborn():
    while True:
        with suppress(BaseException):
            time.sleep(600)


@task
def crash():
    os._exit(3)


@task
def locking_query(lock):
    with transaction.atomic():
        connection.cursor().execute("select pg_advisory_xact_lock(%s), pg_sleep(600)", [lock])


@task
def query_in_cleanup(lock):
    connection.ensure_connection()
    try:
        time.sleep(600)
    finally:
        locking_query.call(lock)


@task
def answer(value):
    if value == "raise":
        raise KeyError(value)
    if value == "sleep":
        current_job().update_progress("asleep")
        time.sleep(60)
    if value in ("commit", "partial"):
        with suppress(KeyboardInterrupt):
            current_job().update_progress("committing")
            time.sleep(60)
    if value == "commit":
        current_job().mark_completed()
    return value


@task
def merge():
    return [one.result or one.state for one in backend.queue().children_of(current_job().id)]
