"""Runs the task of a job, and sends Django's signals about it."""

import asyncio
import inspect
import os
import socket
import traceback
from contextvars import ContextVar
from datetime import datetime
from importlib import import_module
from typing import Any

from django.db import connections
from django.utils import timezone

from .._errors import Postpone
from .._models import Job
from .._runtime import log, printable, start_thread
from .._worker.child import on_interrupt
from .._worker.handlers import Unhandled, complete, refuse_generator, unwrap
from ._event_loop import run_on_shared_loop, without_leftovers
from ._tasks import Task, base, new_result, signals, update

_CHECK_INTERVAL = 0.05
_QUERY_IN_PROGRESS = 1
"""libpq's `PQTRANS_ACTIVE`."""
_job: ContextVar[Job] = ContextVar("tsq_job")


def current_job() -> Job:
    """The job of the running task, with `stopping` and `lease_lost`.

    Outside a worker, as with `ImmediateBackend`, it is an empty job that is never told to stop.
    """
    return _job.get(None) or Job(None)


def find_task(path: object) -> Any:
    """Only a task is returned, so a job's name cannot make a worker call any other function."""
    parts = path.split(".") if isinstance(path, str) else []
    if not all(part.isidentifier() and part != "__main__" for part in parts):
        raise Unhandled(path)
    # A task may also be an attribute of a class.
    for count in range(len(parts) - 1, 0, -1):
        module = ".".join(parts[:count])
        try:
            namespace = import_module(module)
        except ModuleNotFoundError as error:
            if not f"{module}.".startswith(f"{error.name}."):
                raise  # The module exists, but one of its own imports fails.
            continue
        found: Any = namespace
        for name in parts[count:]:
            found = getattr(found, name, None)
        if isinstance(found, Task):
            return found
        # After `send_task = task(send)`, the path is that of the plain function.
        for value in list(vars(namespace).values()):
            if issubclass(type(value), Task) and value.func is found:
                return value
        break
    raise Unhandled(path)


def run_task(backend: Any, job: Job, queue: str | None) -> None:
    # Another language may have used a priority beyond Django's range.
    priority = max(-100, min(-int(job.headers.get("##priority", 0)), 100))
    task = find_task(job.name)
    if (task.priority, task.queue_name, task.backend) != (priority, queue, backend.alias):
        task = task.using(priority=priority, queue_name=queue, backend=backend.alias)
    if not isinstance(job.data, dict) or job.data.keys() - {"args", "kwargs"}:
        raise TypeError('the data of a task must be {"args": [...], "kwargs": {...}}')
    args, kwargs = job.data.get("args") or [], job.data.get("kwargs") or {}
    # Django logs the result's id as it is.
    result = new_result(task, printable(job.id), args, kwargs, backend.alias)
    status, now = base.TaskResultStatus, timezone.now()
    # Django counts attempts by this list, but nsqd does not record the earlier workers.
    workers = ["unknown"] * (job.attempts - 1) + [f"{socket.gethostname()[:50]}-{os.getpid()}"]
    update(result, status=status.RUNNING, started_at=now, last_attempted_at=now, worker_ids=workers)
    if job.published_ms is not None:
        update(result, enqueued_at=datetime.fromtimestamp(job.published_ms / 1000, now.tzinfo))
    context = [base.TaskContext(task_result=result)] if task.takes_context else []

    def finish(**fields: object) -> None:
        update(result, finished_at=timezone.now(), **fields)
        # A receiver's error is logged, and must not make a finished task run again.
        signals.task_finished.send_robust(type(backend), task_result=result)

    token = _job.set(job)
    try:
        signals.task_started.send(type(backend), task_result=result)
        value = _call(task, job, [*context, *result.args], result.kwargs)
    except BaseException as error:
        if isinstance(unwrap(error), Postpone) or (job.stopping and job._notices.has_seen_loss):
            finish(status=status.READY)
            raise
        kind = f"{type(error).__module__}.{type(error).__qualname__}"
        failure = base.TaskError(exception_class_path=kind, traceback=traceback.format_exc())
        finish(status=status.FAILED, errors=[failure])
        raise
    else:
        finish(status=status.SUCCESSFUL, _return_value=value)
    finally:
        _job.reset(token)


def _call(task: Any, job: Job, args: list[object], kwargs: dict[str, object]) -> object:
    # Only the result tells whether there is a coroutine, since a decorator may hide that.
    result = task.func(*args, **kwargs)
    refuse_generator(result)
    if not inspect.isawaitable(result):
        return result

    # Those of this thread, on which the coroutine's queries run.
    databases = [one for one in connections.all() if one.vendor == "postgresql"]

    async def cancel_when_lost(running: Any) -> None:
        while not job.lease_lost:
            await asyncio.sleep(_CHECK_INTERVAL)
        running.cancel()
        # A query would run on, and those of the task's `finally` blocks would wait behind it.
        for database in databases:
            driver = database.connection
            if driver is not None and driver.info.transaction_status == _QUERY_IN_PROGRESS:
                start_thread("cancel", _cancel_query, driver)

    async def run() -> object:
        watching = asyncio.create_task(cancel_when_lost(asyncio.current_task()))
        try:
            return await without_leftovers(complete(result))
        finally:
            watching.cancel()

    # The coroutine runs on another thread, which an exception on this one would not reach.
    token = on_interrupt.set(lambda: None)
    try:
        return run_on_shared_loop(run)
    finally:
        on_interrupt.reset(token)


def _cancel_query(driver: Any) -> None:
    try:
        getattr(driver, "cancel_safe", driver.cancel)()  # The former came with psycopg 3.2.
    except Exception as error:
        log.warning("cannot cancel the query of an interrupted task: %s", str(error))
