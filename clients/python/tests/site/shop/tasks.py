import os
import time
from contextlib import contextmanager

import django
from django.db import connection

from tsq import Postpone
from tsq.django import current_job, job_options

if django.VERSION < (6, 0):
    from django_tasks import default_task_backend, signals, task
else:
    from django.tasks import default_task_backend, signals, task

backend = default_task_backend


def say(text):
    os.write(1, f"> {text}\n".encode())


def on_finished(task_result, **_):
    say(f"{task_result.task.name} is {task_result.status}")


signals.task_finished.connect(on_finished)


@contextmanager
def around(job):
    say(f"around {job.name}")
    yield


@task
def echo(text):
    say(f"echo {text}")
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
def query():
    with connection.cursor() as cursor:
        cursor.execute("select pg_backend_pid()")
        say(f"session {cursor.fetchone()[0]}")
