"""Reads a task's `TaskResult` from what nsqd knows of its job."""

import builtins
import json
import re
from datetime import datetime
from typing import Any

from django.conf import settings

from .._errors import RefusedError, ResultError
from .._found import FoundJob
from .._http.waiting import Waiter, run
from .._queue import Queue
from .._runtime import printable
from .._worker.handlers import Unhandled
from ._running import placed_task
from ._tasks import SUCCESSFUL, base, exceptions, new_result, update

_RESULT_ERROR = "tsq.ResultError"
_STATUS_BY_STATE = {"outbox": "READY", "waiting": "READY", "delayed": "READY", "running": "RUNNING"}
_CLASS_OF_ERROR = re.compile(r"([A-Za-z_][\w.]*)(?::|$)")


def read_result(alias: str, queues: dict[str, Queue], id: str) -> Any:
    """An id does not name its queue, so each of those that keep results is asked."""
    found: dict[str, FoundJob] = {}
    set_aside = None
    for name, queue in queues.items():
        try:
            job = queue.find(id)
        except ResultError as error:
            job, set_aside = error._set_aside, error
        if job is not None:
            found[name] = job
    if not found:
        where = f"the queues that keep results ({', '.join(queues)})"
        raise exceptions.TaskResultDoesNotExist(f"no task has the id {id!r} in {where}")
    if len(found) > 1:
        advice = "give each task an id of its own, or call queue(name).result(id)"
        raise ValueError(f"the queues {', '.join(found)} each have a task {id!r}; {advice}")
    ((name, job),) = found.items()
    try:
        task = placed_task(job.name, job.priority, name, alias)
    except Unhandled:
        problem = f"the job {id!r} is named {job.name!r}, which is no task of this project"
        raise exceptions.TaskResultDoesNotExist(problem) from None
    data = job.data if isinstance(job.data, dict) else {}
    result = new_result(task, id, data.get("args") or [], data.get("kwargs") or {}, alias)
    if set_aside is not None:
        failure = base.TaskError(exception_class_path=_RESULT_ERROR, traceback=str(set_aside))
        update(result, status=base.TaskResultStatus.FAILED, errors=[failure])
        return result
    started = _local(job.started)
    # Django counts attempts by this list, but nsqd does not record the earlier workers.
    workers = ["unknown"] * (job.attempts or 0)
    if workers and job.worker:
        workers[-1] = job.worker
    update(result, enqueued_at=_local(job.added), started_at=started, last_attempted_at=started)
    update(result, worker_ids=workers, **_outcome_of(queues[name], job))
    return result


def outcome_of_holder(queue: Queue, id: str, has_results: bool) -> dict[str, Any]:
    """The fields of a duplicate's result, from the task that holds its id."""
    job = None
    try:
        job = queue.find(id)
        state: str = "not_found" if job is None else job.state
    except RefusedError as error:
        if error.code != "UNAUTHORIZED":
            raise
        # Unlike `find`, this needs only the permission to publish. It changes nothing.
        call = {"op": "cancel", "id": id, "dry_run": True}
        result = run(queue._jobs.answer(Waiter(), call))["result"]
        state = "waiting" if result == "cancelled" else result
    if job is not None and has_results:
        return _outcome_of(queue, job)
    status = base.TaskResultStatus
    if state in _STATUS_BY_STATE:
        return {"status": status[_STATUS_BY_STATE[state]]}
    if state == "finished":
        missing = ResultError(id, "no_result", "it has run before, and its result is not known")
        return {"status": SUCCESSFUL, "_return_value": missing}
    text = (job and job.error) or f"the earlier task with the id {id!r} has the state {state}"
    return {"status": status.FAILED, "errors": [_error_of(text, text)]}


def _outcome_of(queue: Queue, job: FoundJob) -> dict[str, Any]:
    status = base.TaskResultStatus
    if job.state in _STATUS_BY_STATE:
        errors = [_error_of(job.error, job.error)] if job.error else []
        return {"status": status[_STATUS_BY_STATE[job.state]], "errors": errors}
    ended = {"finished_at": _local(job.finished or job.died)}
    try:
        # Unlike `find`, this answers only once the end is durable.
        value = queue.result(job.id, timeout=queue._transport.call_seconds)
    except ResultError as error:
        if error.reason == "timeout":
            return {"status": status.RUNNING}
        if error.reason == "no_result":  # The work is done, and FAILED would invite a repeat.
            return ended | {"status": SUCCESSFUL, "_return_value": error}
        if error.reason == "dead" and job.error:
            failure = _error_of(job.error, _stack_of(queue, job.id) or job.error)
        else:
            failure = base.TaskError(exception_class_path=_RESULT_ERROR, traceback=str(error))
        return ended | {"status": status.FAILED, "errors": [failure]}
    return ended | {"status": SUCCESSFUL, "_return_value": value}


def _error_of(text: str, traceback: str) -> Any:
    """A worker reports an exception as Python prints it, which begins with its class."""
    match = _CLASS_OF_ERROR.match(text)
    path = match[1] if match else ""
    if "." not in path:
        path = f"builtins.{path}" if hasattr(builtins, path) else _RESULT_ERROR
    return base.TaskError(exception_class_path=printable(path), traceback=traceback)


def _stack_of(queue: Queue, id: str) -> str | None:
    call = {"op": "find", "id": id, "max_bytes": 1, "headers": True}
    job = run(queue._jobs.answer(Waiter(), call)).get("job", {})
    stack: str | None = json.loads(job.get("headers_json", "{}")).get("##dead_stack")
    return stack


def _local(time: datetime | None) -> datetime | None:
    return time if time is None or settings.USE_TZ else time.astimezone().replace(tzinfo=None)
