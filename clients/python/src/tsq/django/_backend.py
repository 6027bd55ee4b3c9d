"""Adds a job for each task that is enqueued."""

import uuid
from collections.abc import Iterator
from datetime import datetime
from typing import Any, cast

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.db import DEFAULT_DB_ALIAS
from django.utils import timezone

from .._arguments.values import id_of
from .._http.transport import enqueue_timeout_of
from .._models import Added, Job, Json, NewJob
from .._queue import AsyncQueue, Queue
from .._runtime import warn_once
from .._worker.handlers import Unhandled
from ._advice import FOR_TASKS
from ._children import Child
from ._commit import at_once, send_after_commit, transactions_to_await
from ._commit_queue import CommitQueue, check_jobs
from ._job_options import TsqTask, options_of
from ._outbox_queue import OutboxQueue, faked_transactions
from ._results import outcome_of_holder, read_result
from ._running import check_arguments, find_task, placement_of, run_task
from ._settings import arguments_of, check_entry, schedules_by_queue
from ._tasks import BaseTaskBackend, new_result, signals, update

# Django creates a backend for each thread or context, and all of them should share connections.
_queues: dict[tuple[str, str, type], Any] = {}


def _forget_queues(setting: str, **_: object) -> None:
    if setting == "TASKS":
        _queues.clear()


setting_changed.connect(_forget_queues)


def _check_job(queue: Queue, data: Json, enqueue_timeout: Any = None, **options: Any) -> None:
    """Raise for a mistake while the transaction can still roll back."""
    enqueue_timeout_of(enqueue_timeout)
    check_jobs(queue, [queue._outgoing(NewJob(data, **options))])


def _keeps_results(*levels: Json) -> bool:
    for options in levels:
        for given in options, options.get("settings") or {}:
            if (value := given.get("keep_results")) is not None:
                return value in (True, "yes", "true")
    return False


class Backend(BaseTaskBackend):
    """A job's name is its task's import path, and its data is `{"args": [], "kwargs": {}}`."""

    task_class = TsqTask
    supports_defer = True
    supports_async_task = True
    supports_priority = True

    def __init__(self, alias: str, params: Json) -> None:
        check_entry(alias, params)
        super().__init__(alias, params)
        self._database = self.options.get("database", DEFAULT_DB_ALIAS)
        self._commits_first = params.get("ENQUEUE_ON_COMMIT", True)
        self.supports_get_result = bool(self._names_with_results())

    def queue(self, name: str = "default") -> Queue:
        """The `tsq.Queue` behind one of Django's queues, to find, change, count or list jobs."""
        if self.options.get("outbox_table"):
            return cast(Queue, self._shared(name, OutboxQueue, self._database))
        if self._commits_first:
            return cast(Queue, self._shared(name, CommitQueue))
        return cast(Queue, self._shared(name, Queue))

    def enqueue(self, task: Any, args: object, kwargs: object) -> Any:
        result, data, options = self._prepare(task, args, kwargs)
        queue = self.queue(task.queue_name)
        if not (databases := self._transactions_to_await(task)):
            with at_once():  # The task may have opted out of waiting for the commit.
                added = queue.add(data, **options)
            return self._enqueued(result, added)
        _check_job(queue, data, **options)
        if options.get("id") is None:
            options["id"] = str(uuid.uuid4())
        update(result, id=options["id"])
        send_after_commit(
            databases,
            queue.name,
            {id_of(result.id)},
            f"enqueueing {result.id} ({task.module_path})",
            lambda: self._enqueued(result, queue.add(data, **options)),
            "enqueue",
        )
        return result

    async def aenqueue(self, task: Any, args: object, kwargs: object) -> Any:
        # Connections and their transactions belong to the thread of `sync_to_async`.
        has_outbox = self.options.get("outbox_table")
        if has_outbox or await sync_to_async(self._transactions_to_await)(task):
            return await super().aenqueue(task, args, kwargs)
        result, data, options = self._prepare(task, args, kwargs)
        added = await self._shared(task.queue_name, AsyncQueue).add(data, **options)
        return await sync_to_async(self._enqueued)(result, added)

    def get_result(self, result_id: str) -> Any:
        """The task as it is now. To wait for its end, call `queue(name).result(id)`."""
        if not (names := self._names_with_results()):
            where = f"TASKS[{self.alias!r}]['OPTIONS']"
            raise NotImplementedError(
                f"no queue keeps results; add 'keep_results': True to {where}"
            )
        return read_result(self.alias, {name: self.queue(name) for name in names}, id_of(result_id))

    def _names_with_results(self) -> list[str]:
        """With an empty QUEUES any name is allowed, and only some are known."""
        own = self.options.get("queues", {})
        used = [name for alias, name, _ in list(_queues) if alias == self.alias]
        names = sorted(self.queues or {"default", *own, *used})
        return [name for name in names if _keeps_results(own.get(name, {}), self.options)]

    def run(self, job: Job, queue: str | None = None) -> None:
        """Run the task of a job. In a test, pass this to `FakeServer.run`."""
        run_task(self, job, queue)

    def validate_task(self, task: Any) -> None:
        if not isinstance(task.run_after, datetime | None):
            advice = FOR_TASKS["run_after"]
            raise TypeError(f"run_after must be a datetime, not {task.run_after!r}; {advice}")
        super().validate_task(task)

    def save_metadata(self, result_id: str, metadata: Json) -> None:
        """Only django-tasks 0.11 has this."""
        warn_once("save_metadata has no effect; write current_job().update_progress(value)")

    def check(self, **_: object) -> Iterator[Any]:
        try:
            scheduled = schedules_by_queue(self.options.get("schedules", {}))
            for name in sorted({*self.queues, *scheduled}):
                self._new_queue(name, Queue, schedules=scheduled.get(name))
        except (ImproperlyConfigured, ValueError) as error:
            yield checks.Error(f"TASKS[{self.alias!r}]: {error}", id="tsq.E001")

    def _prepare(self, task: Any, args: object, kwargs: object) -> tuple[Any, Json, Json]:
        self.validate_task(task)
        try:
            find_task(task.module_path)
        except Unhandled:
            advice = "put @task on a function of an importable module, above other decorators"
            raise ValueError(
                f"a worker cannot import the task {task.module_path}; {advice}"
            ) from None
        result = new_result(task, "", args, kwargs, self.alias)
        check_arguments(task, result.args, result.kwargs)
        options = options_of(task) | placement_of(task)
        if (due := task.run_after) is not None:
            options["delay"] = due if timezone.is_aware(due) else due.astimezone()
        if options.get("children") is not None:
            options["children"] = [self._job_of(one, task) for one in options["children"]]
        return result, {"args": result.args, "kwargs": result.kwargs}, options

    def _job_of(self, child: Child, parent: Any) -> NewJob:
        task = child.task
        if (task.backend, task.queue_name) != (parent.backend, parent.queue_name):
            place = f"task.using(queue_name={parent.queue_name!r}, backend={parent.backend!r})"
            problem = f"the child {task.module_path} must be in its parent's queue"
            raise ValueError(f"{problem}; write child({place}, ...)")
        _, data, options = self._prepare(task, child.args, child.kwargs)
        options.pop("enqueue_timeout", None)  # The parent's applies to the whole enqueue.
        return NewJob(data, **options)

    def _enqueued(self, result: Any, added: Added) -> Any:
        if added.duplicate:  # The result is that of the task that has the id, which may have ended.
            name = result.task.queue_name
            has_results = name in self._names_with_results()
            update(result, **outcome_of_holder(self.queue(name), added.id, has_results))
        update(result, id=added.id, enqueued_at=timezone.now())
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    def _transactions_to_await(self, task: Any) -> list[Any]:
        if self.options.get("outbox_table"):
            return faked_transactions(self._database)
        own = getattr(task, "enqueue_on_commit", ...)
        waits = self._commits_first if own in (None, ...) else own
        return transactions_to_await() if waits else []

    def _shared(self, name: str, kind: type, *extra: object) -> Any:
        key = self.alias, name, kind
        return _queues.get(key) or _queues.setdefault(key, self._new_queue(name, kind, *extra))

    def _new_queue(self, name: str, kind: type, *extra: object, **more: object) -> Any:
        if self.queues and name not in self.queues:
            raise ValueError(f"unknown queue {name!r}; QUEUES has {', '.join(sorted(self.queues))}")
        own = self.options.get("queues", {}).get(name, {})
        more["settings"] = {**(self.options.get("settings") or {}), **(own.get("settings") or {})}
        if table := self.options.get("outbox_table"):
            more["outbox_table"] = table
        try:
            arguments = arguments_of(self.options) | arguments_of(own) | more
            queue = kind(*extra, name=self.options.get("prefix", "") + name, **arguments)
        except (TypeError, ValueError, OSError) as error:
            where = f"TASKS[{self.alias!r}]['OPTIONS'], for the queue {name!r}"
            raise ImproperlyConfigured(f"{where}: {error}") from None
        queue._default_zone = settings.TIME_ZONE
        return queue

    def _worker_queue(self, name: str) -> Queue:
        """Only workers declare schedules, so that a web server with older code changes none."""
        given = self.options.get("schedules")
        schedules = None if given is None else schedules_by_queue(given).get(name, {})
        return cast(Queue, self._new_queue(name, Queue, schedules=schedules))
