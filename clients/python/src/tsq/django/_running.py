"""Runs the task of a job, and sends Django's signals about it."""

import asyncio
import os
import socket
import traceback
from collections.abc import Generator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import datetime
from functools import partial
from importlib import import_module
from typing import Any

from django.db import connections
from django.utils import timezone

from .._errors import Postpone, ResultError
from .._models import Job, Json
from .._runtime import printable, start_thread
from .._worker import queries
from .._worker.child import on_interrupt
from .._worker.handlers import Unhandled, unwrap, will_run_again
from .._worker.mistakes import signature_of
from .._worker.results import check_result, complete, has_pending_work
from .._worker.run import Run
from ._advice import FOR_TASKS
from ._event_loop import run_on_shared_loop, without_leftovers
from ._tasks import SUCCESSFUL, Task, base, new_result, signals, update

_CHECK_INTERVAL = 0.05
_job: ContextVar[Job] = ContextVar("tsq_job")


def current_job() -> Job:
    """The job of the running task, with `stopping`, `cancelled`, `update_progress` and more.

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


def placement_of(task: Any) -> Json:
    """Django runs the highest priority first, and nsqd the lowest."""
    return {"name": task.module_path, "priority": -int(task.priority)}


def check_arguments(task: Any, args: list[object], kwargs: Json) -> None:
    """Refuse a call that would fail in each of its attempts."""
    if (signature := signature_of(task.func)) is None:
        return
    try:
        signature.bind(*[None] * task.takes_context, *args, **kwargs)
    except TypeError as error:
        unknown = (name for name in kwargs if name not in signature.parameters)
        advice = "".join(f"; for {one}, {FOR_TASKS[one]}" for one in unknown if one in FOR_TASKS)
        call = f"{task.module_path}{signature}"
        raise TypeError(f"these args and kwargs do not fit {call}: {error}{advice}") from None


def run_task(backend: Any, job: Job, queue: str | None) -> None:
    result, run = _running_result(backend, job, queue), _run_of(job)
    task = result.task
    context = [base.TaskContext(task_result=result)] if task.takes_context else []
    token = _job.set(job)
    try:
        with _failing_at_limit(run):
            signals.task_started.send(type(backend), task_result=result)
            value = _call(task, job, [*context, *result.args], result.kwargs)
    except BaseException as error:
        is_given_back = run.is_signalled or (job.stopping and job._notices.has_seen_loss)
        if error is run.overrun:
            if not run.is_abandoned:  # Otherwise `report_killed` has sent the signal.
                _finish_as_failed(backend, result, job, error)
        elif job._notices.is_cancelled:
            _finish_as_failed(backend, result, job, error)
        elif is_given_back or isinstance(unwrap(error), Postpone):
            _finish(backend, result, status=base.TaskResultStatus.READY)
        else:
            _finish_as_failed(backend, result, job, error)
        raise
    else:
        if job._notices.is_cancelled and job._notices.may_be_half_done:
            cancellation = ResultError(job.id, "cancelled", "the job was cancelled")
            _finish_as_failed(backend, result, job, cancellation)
            return
        job._notices.keep(value)
        _finish(backend, result, status=SUCCESSFUL, _return_value=value)
    finally:
        _job.reset(token)


def report_killed(backend: Any, queue: str, job: Job, error: Exception) -> None:
    """Send `task_finished` for a task that is stuck or whose process has died."""
    result = _running_result(backend, job, queue)
    _job.set(job)
    try:
        raise error  # Receivers read it from `sys.exc_info`.
    except Exception:
        _finish_as_failed(backend, result, job, error)
    finally:
        connections.close_all()  # Those that receivers have opened, since this thread ends.


def _run_of(job: Job) -> Run:
    """A job in a test has only notices."""
    return job._notices if isinstance(job._notices, Run) else Run()


def placed_task(path: object, job_priority: int, queue: str | None, alias: str) -> Any:
    # Another language may have used a priority beyond Django's range.
    priority = max(-100, min(-job_priority, 100))
    task = find_task(path)
    if (task.priority, task.queue_name, task.backend) != (priority, queue, alias):
        task = task.using(priority=priority, queue_name=queue, backend=alias)
    return task


def _running_result(backend: Any, job: Job, queue: str | None) -> Any:
    task = placed_task(job.name, int(job.headers.get("##priority", 0)), queue, backend.alias)
    data = job.data if isinstance(job.data, dict) else {}
    args, kwargs = data.get("args") or [], data.get("kwargs") or {}
    has_other_data = data is not job.data or data.keys() - {"args", "kwargs"}
    # A stored schedule may have one character as its arguments.
    is_list = isinstance(args, list) or (isinstance(args, str) and len(args) == 1)
    if has_other_data or not is_list or not isinstance(kwargs, dict):
        raise TypeError('the data of a task must be {"args": [...], "kwargs": {...}}')
    # Django logs the result's id as it is.
    result = new_result(task, printable(job.id), args, kwargs, backend.alias)
    zone = timezone.now().tzinfo
    started = datetime.fromtimestamp(_run_of(job).created_at, zone)
    # Django counts attempts by this list, but nsqd does not record the earlier workers.
    workers = ["unknown"] * (job.attempts - 1) + [f"{socket.gethostname()[:50]}-{os.getpid()}"]
    update(result, status=base.TaskResultStatus.RUNNING, worker_ids=workers)
    update(result, started_at=started, last_attempted_at=started)
    if job.published_ms is not None:
        update(result, enqueued_at=datetime.fromtimestamp(job.published_ms / 1000, zone))
    return result


@contextmanager
def _failing_at_limit(run: Run) -> Generator[None]:
    """However a task ends after its limit, it raises the error that says so."""
    try:
        yield
    except BaseException as error:
        if run.begin_report(error) is None:
            raise
    if (overrun := run.begin_report(None)) is not None:
        raise overrun


def _finish(backend: Any, result: Any, **fields: object) -> None:
    update(result, finished_at=timezone.now(), **fields)
    # A receiver's error is logged, and must not make a finished task run again.
    signals.task_finished.send_robust(type(backend), task_result=result)


def _finish_as_failed(backend: Any, result: Any, job: Job, error: BaseException) -> None:
    """To Django, FAILED is final, so a task that will be retried is READY."""
    kind = f"{type(error).__module__}.{type(error).__qualname__}"
    failure = base.TaskError(
        exception_class_path=kind, traceback="".join(traceback.format_exception(error))
    )
    status = "READY" if will_run_again(job._notices, error) else "FAILED"
    _finish(backend, result, status=base.TaskResultStatus[status], errors=[failure])


def _call(task: Any, job: Job, args: list[object], kwargs: dict[str, object]) -> object:
    run = _run_of(job)
    # Those of this thread, on which a coroutine's queries run too.
    databases = _databases()

    def cancel_queries() -> None:
        if busy := queries.busy(database.connection for database in databases):
            run.has_seen_loss = True  # The error that the task now gets is not its own failure.
            start_thread("cancel", queries.cancel, busy)

    async def cancel_when_lost(running: Any) -> None:
        while not job.lease_lost:
            await asyncio.sleep(_CHECK_INTERVAL)
        running.cancel()
        # A query would run on, and those of the task's `finally` blocks would wait behind it.
        cancel_queries()
        run.cancel_queries = cancel_queries

    async def await_result(pending: Any) -> object:
        run.enter_task()
        run.cancel_queries = None  # The coroutine is cancelled first, and its query only once.
        watching = asyncio.create_task(cancel_when_lost(run.task))
        try:
            return await without_leftovers(_checked(pending))
        finally:
            watching.cancel()

    run.cancel_queries = cancel_queries
    try:
        # Only the result tells whether there is a coroutine, since a decorator may hide that.
        result = task.func(*args, **kwargs)
        if not has_pending_work(result):
            check_result(result)
            return result
        # The coroutine runs on another thread, which an exception on this one would not reach.
        token = on_interrupt.set(lambda: None)
        try:
            return run_on_shared_loop(partial(await_result, result))
        finally:
            on_interrupt.reset(token)
    finally:
        run.cancel_queries = None


async def _checked(pending: object) -> object:
    check_result(result := await complete(pending))
    return result


def _databases() -> list[Any]:
    found = []
    for alias in connections:
        with suppress(Exception):  # Only the tasks that use a broken database are to fail.
            if (database := connections[alias]).vendor == "postgresql":
                found.append(database)
    return found
