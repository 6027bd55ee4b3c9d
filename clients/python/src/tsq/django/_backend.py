"""Adds a job for each task that is enqueued."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, cast

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.db import DEFAULT_DB_ALIAS
from django.utils import timezone

from .._models import Job, Json, Schedule
from .._queue import AsyncQueue, Queue
from .._worker.handlers import Unhandled
from ._job_options import options_of
from ._outbox_queue import OutboxQueue
from ._running import find_task, run_task
from ._tasks import BaseTaskBackend, new_result, signals, update

_CONNECTION_OPTIONS = ("url", "secret", "tls", "lease", "timeout")
_DECLARED_OPTIONS = ("channel", "attempts", "retry", "order_by", "settings", "version")
_QUEUE_OPTIONS = (*_CONNECTION_OPTIONS, *_DECLARED_OPTIONS)
_OPTIONS = (*_QUEUE_OPTIONS, "prefix", "queues", "schedules", "around", "outbox_table", "database")

# Django creates a backend for each thread or context, and all of them should share connections.
_queues: dict[tuple[str, str, type], Any] = {}


def _forget_queues(setting: str, **_: object) -> None:
    if setting == "TASKS":
        _queues.clear()


setting_changed.connect(_forget_queues)


class Backend(BaseTaskBackend):
    """A job's name is its task's import path, and its data is `{"args": [], "kwargs": {}}`."""

    supports_defer = True
    supports_async_task = True
    supports_priority = True
    supports_get_result = False
    """nsqd stores no return values. `queue(name).find(result.id)` tells a job's state."""

    def __init__(self, alias: str, params: Json) -> None:
        super().__init__(alias, params)
        _check_names(self.options, _OPTIONS, f"TASKS[{alias!r}]['OPTIONS']")
        self._database = self.options.get("database", DEFAULT_DB_ALIAS)
        if not isinstance(by_queue := self.options.get("queues", {}), Mapping):
            raise ImproperlyConfigured("'queues' has options by queue; list the queues in 'QUEUES'")
        for name, options in by_queue.items():
            if self.queues and name not in self.queues:
                raise ImproperlyConfigured(f"queue {name!r} has options, but is not in 'QUEUES'")
            _check_names(options, _QUEUE_OPTIONS, f"the options of queue {name!r}")

    def queue(self, name: str = "default") -> Queue:
        """The `tsq.Queue` behind one of Django's queues, to find or cancel a job."""
        if self.options.get("outbox_table"):
            return cast(Queue, self._shared(name, OutboxQueue, self._database))
        return cast(Queue, self._shared(name, Queue))

    def enqueue(self, task: Any, args: object, kwargs: object) -> Any:
        result, data, options = self._prepare(task, args, kwargs)
        added = self.queue(task.queue_name).add(data, **options)
        return self._enqueued(result, added.id)

    async def aenqueue(self, task: Any, args: object, kwargs: object) -> Any:
        if self.options.get("outbox_table"):
            return await super().aenqueue(task, args, kwargs)  # On the database's thread.
        result, data, options = self._prepare(task, args, kwargs)
        added = await self._shared(task.queue_name, AsyncQueue).add(data, **options)
        return await sync_to_async(self._enqueued)(result, added.id)

    def run(self, job: Job, queue: str | None = None) -> None:
        """Run the task of a job. In a test, pass this to `FakeServer.run`."""
        run_task(self, job, queue)

    def check(self, **_: object) -> Iterator[Any]:
        try:
            for name in self.queues:
                self.queue(name)
            self._schedules()
        except (ImproperlyConfigured, TypeError, ValueError, OSError) as error:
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
        options = options_of(task) | _placement(task)
        if (due := task.run_after) is not None:
            options["delay"] = due if timezone.is_aware(due) else due.astimezone()
        return result, {"args": result.args, "kwargs": result.kwargs}, options

    def _enqueued(self, result: Any, id: str) -> Any:
        update(result, id=id, enqueued_at=timezone.now())
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    def _shared(self, name: str, kind: type, *extra: object) -> Any:
        key = self.alias, name, kind
        return _queues.get(key) or _queues.setdefault(key, kind(*extra, **self._arguments(name)))

    def _arguments(self, name: str) -> Json:
        if self.queues and name not in self.queues:
            raise ValueError(f"unknown queue {name!r}; QUEUES has {', '.join(sorted(self.queues))}")
        own = self.options.get("queues", {}).get(name, {})
        arguments: Json = {k: v for k, v in self.options.items() if k in _QUEUE_OPTIONS} | own
        arguments["settings"] = (self.options.get("settings") or {}) | (own.get("settings") or {})
        if table := self.options.get("outbox_table"):
            arguments["outbox_table"] = table
        return arguments | {"name": self.options.get("prefix", "") + name}

    def _worker_queue(self, name: str) -> Queue:
        """Only workers declare schedules, so that a web server of an older release changes none."""
        schedules = self._schedules().get(name, {}) if "schedules" in self.options else None
        return Queue(**self._arguments(name), schedules=schedules)

    def _schedules(self) -> dict[str, dict[str, Schedule]]:
        by_queue: dict[str, dict[str, Schedule]] = {}
        for name, given in self.options.get("schedules", {}).items():
            if not re.fullmatch(r"[A-Za-z0-9._-]+", name):
                rule = 'its name may have only letters, digits, ".", "_" and "-"'
                raise ImproperlyConfigured(f"schedule {name!r}: {rule}")
            fields = dict(given)
            path = fields.pop("task", None)
            data = {"args": fields.pop("args", []), "kwargs": fields.pop("kwargs", {})}
            if "cron" in fields:
                fields.setdefault("zone", settings.TIME_ZONE)
            try:
                task = find_task(path).using(priority=fields.pop("priority", None))
                own = {
                    k: v for k, v in options_of(task).items() if k in ("attempts", "retry", "key")
                }
                schedule = Schedule(data, **_placement(task), **own | fields)
            except Unhandled:
                problem = f"'task' must be the import path of a task, not {path!r}"
                raise ImproperlyConfigured(f"schedule {name!r}: {problem}") from None
            except TypeError as error:
                raise ImproperlyConfigured(f"schedule {name!r}: {error}") from None
            by_queue.setdefault(task.queue_name, {})[name] = schedule
        return by_queue


def _placement(task: Any) -> Json:
    """Django runs the highest priority first, and nsqd the lowest."""
    return {"name": task.module_path, "priority": -int(task.priority)}


def _check_names(given: Mapping[str, object], known: tuple[str, ...], where: str) -> None:
    for name in given:
        if name not in known:
            options = ", ".join(known)
            raise ImproperlyConfigured(f"unknown option {name!r} in {where}; there are {options}")
