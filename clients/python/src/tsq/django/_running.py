"""Runs the task of a job, and sends Django's signals about it."""

import os
import socket
import traceback
from contextvars import ContextVar
from importlib import import_module
from typing import Any

from django.utils import timezone

from .._errors import Postpone
from .._models import Job
from .._runtime import printable
from .._worker.handlers import Unhandled
from ._tasks import Task, base, new_result, signals, update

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
            found: Any = import_module(module)
        except ModuleNotFoundError as error:
            if not f"{module}.".startswith(f"{error.name}."):
                raise  # The module exists, but one of its own imports fails.
            continue
        for name in parts[count:]:
            found = getattr(found, name, None)
        if isinstance(found, Task):
            return found
        break
    raise Unhandled(path)


def run_task(backend: Any, job: Job) -> None:
    task = find_task(job.name)
    if not isinstance(job.data, dict) or job.data.keys() - {"args", "kwargs"}:
        raise TypeError('the data of a task must be {"args": [...], "kwargs": {...}}')
    args, kwargs = job.data.get("args") or [], job.data.get("kwargs") or {}
    # Django logs the result's id as it is.
    result = new_result(task, printable(job.id), args, kwargs, backend.alias)
    status, now = base.TaskResultStatus, timezone.now()
    # Django counts attempts by this list, but nsqd does not record the earlier workers.
    workers = ["unknown"] * (job.attempts - 1) + [f"{socket.gethostname()[:50]}-{os.getpid()}"]
    update(result, status=status.RUNNING, started_at=now, last_attempted_at=now, worker_ids=workers)
    context = [base.TaskContext(task_result=result)] if task.takes_context else []

    def finish(**fields: object) -> None:
        update(result, finished_at=timezone.now(), **fields)
        # A receiver's error is logged, and must not make a finished task run again.
        signals.task_finished.send_robust(type(backend), task_result=result)

    token = _job.set(job)
    try:
        signals.task_started.send(type(backend), task_result=result)
        value = task.call(*context, *result.args, **result.kwargs)
    except Postpone:
        finish(status=status.READY)
        raise
    except BaseException as error:
        kind = f"{type(error).__module__}.{type(error).__qualname__}"
        failure = base.TaskError(exception_class_path=kind, traceback=traceback.format_exc())
        finish(status=status.FAILED, errors=[failure])
        raise
    else:
        finish(status=status.SUCCESSFUL, _return_value=value)
    finally:
        _job.reset(token)
