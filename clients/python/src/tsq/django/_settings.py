"""Checks an entry of `TASKS`. `Queue` and `Schedule` check the values that they are given."""

import re
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from .._arguments.values import describe
from .._http.transport import enqueue_timeout_of
from .._models import Json, Schedule
from .._runtime import warn_once
from .._worker.handlers import Unhandled
from ._advice import FOR_OPTIONS, FOR_SCHEDULES, Advice, advice_for
from ._job_options import options_of
from ._running import check_arguments, find_task, placement_of

_CONNECTION_OPTIONS = ("url", "secret", "tls", "lease", "enqueue_timeout", "tracing")
_DECLARED_OPTIONS = (
    "channel",
    "attempts",
    "retry",
    "order_by",
    "keep_results",
    "settings",
    "version",
)
QUEUE_OPTIONS = (*_CONNECTION_OPTIONS, *_DECLARED_OPTIONS)
OPTIONS = (*QUEUE_OPTIONS, "prefix", "queues", "schedules", "around", "outbox_table", "database")
_INHERITED = ("attempts", "retry", "key", "max_run_time")
"""The `job_options` of a task that its schedules have too."""
SCHEDULE_OPTIONS = (
    *("task", "args", "kwargs", "cron", "zone", "every", "id", "priority", "missed", "max_missed"),
    *_INHERITED,
)


def check_entry(alias: str, entry: Json) -> None:
    where = f"TASKS[{alias!r}]"
    _check_keys(entry, where)
    queues = entry.get("QUEUES", ["default"])
    is_list = isinstance(queues, Iterable) and not (isinstance(queues, str | bytes) and queues)
    if not is_list or not all(isinstance(name, str) for name in queues):
        raise _wrong(f"{where}['QUEUES']", 'a list of names, such as ["default"]', queues)
    options, where = entry.get("OPTIONS", {}), f"{where}['OPTIONS']"
    _check_queue_options(options, OPTIONS, where)
    for name, kind, rule in (
        ("prefix", str, "a string"),
        ("queues", Mapping, "a dict of options by queue ('QUEUES' lists the queues)"),
        ("schedules", Mapping, "a dict of schedules by name"),
    ):
        if name in options and not isinstance(options[name], kind):
            raise _wrong(f"{where}[{name!r}]", rule, options[name])
    if (around := options.get("around")) and not (isinstance(around, str) or callable(around)):
        raise _wrong(f"{where}['around']", "a function or its import path", around)
    if "database" in options and not options.get("outbox_table"):
        warn_once(f"{where}['database'] has no effect without 'outbox_table'")
    elif "database" in options and options["database"] not in list(settings.DATABASES):
        raise _wrong(f"{where}['database']", "an alias in DATABASES", options["database"])
    for name, own in options.get("queues", {}).items():
        if queues and name not in queues:
            raise ImproperlyConfigured(f"queue {name!r} has options, but is not in 'QUEUES'")
        _check_queue_options(own, QUEUE_OPTIONS, f"{where}['queues'][{name!r}]")


def _check_keys(entry: Json, where: str) -> None:
    """Django ignores a key that it does not know."""
    if not isinstance(on_commit := entry.get("ENQUEUE_ON_COMMIT", True), bool):
        raise _wrong(f"{where}['ENQUEUE_ON_COMMIT']", "True or False", on_commit)
    for key in entry.keys() - {"BACKEND", "QUEUES", "OPTIONS", "ENQUEUE_ON_COMMIT"}:
        name = str(key).lower()
        if "commit" in name:
            advice = "write 'ENQUEUE_ON_COMMIT'"
        elif name in ("queue", "queues", "option", "options"):
            advice = f"write '{name.upper().removesuffix('S')}S'"
        else:
            advice = f"in 'OPTIONS', {advice_for(name, FOR_OPTIONS, OPTIONS)}"
        raise ImproperlyConfigured(f"unknown key {key!r} in {where}; {advice}")


def _check_queue_options(options: Any, known: Collection[str], where: str) -> None:
    _check_names(options, known, FOR_OPTIONS, where)
    if not isinstance(options.get("settings") or {}, Mapping):
        raise _wrong(f"{where}['settings']", "a dict", options["settings"])


def arguments_of(options: Json) -> Json:
    """Turn the options of the backend, or of one of its queues, into arguments of `Queue`."""
    arguments = {name: value for name, value in options.items() if name in QUEUE_OPTIONS}
    if "enqueue_timeout" in arguments:
        arguments["timeout"] = enqueue_timeout_of(arguments.pop("enqueue_timeout"))
    return arguments


def schedules_by_queue(schedules: Json) -> dict[str, dict[str, Schedule]]:
    by_queue: dict[str, dict[str, Schedule]] = {}
    for name, given in schedules.items():
        if not isinstance(name, str) or not re.fullmatch(r"[A-Za-z0-9._-]+", name):
            rule = 'its name may have only letters, digits, ".", "_" and "-"'
            raise ImproperlyConfigured(f"schedule {name!r}: {rule}")
        _check_names(given, SCHEDULE_OPTIONS, FOR_SCHEDULES, f"schedule {name!r}")
        try:
            queue, schedule = _schedule_of(name, dict(given))
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"schedule {name!r}: {error}") from None
        by_queue.setdefault(queue, {})[name] = schedule
    return by_queue


def _schedule_of(name: str, fields: Json) -> tuple[str, Schedule]:
    path, priority = fields.pop("task", None), fields.pop("priority", None)
    if priority is not None and priority not in range(-100, 101):
        raise ValueError(f"'priority' must be an integer from -100 to 100, not {priority!r}")
    try:
        task = find_task(path).using(priority=priority)
    except Unhandled:
        raise ValueError(f"'task' must be the import path of a task, not {path!r}") from None
    args, kwargs = fields.pop("args", None), fields.pop("kwargs", None) or {}
    if args not in (None, "", {}) and not isinstance(args, list | tuple):
        advice = "write 'kwargs'" if isinstance(args, Mapping) else f"write [{args!r}]"
        raise TypeError(f"'args' must be a list, not {args!r}; {advice}")
    if not isinstance(kwargs, Mapping):
        raise TypeError(f"'kwargs' must be a dict, not {kwargs!r}")
    data: Json = {"args": list(args or []), "kwargs": dict(kwargs)}
    check_arguments(task, data["args"], data["kwargs"])
    if "cron" in fields:
        fields.setdefault("zone", settings.TIME_ZONE)
    own = {option: value for option, value in options_of(task).items() if option in _INHERITED}
    return task.queue_name, Schedule(data, **placement_of(task), **own | fields)


def _check_names(given: object, known: Collection[str], table: Advice, where: str) -> None:
    if not isinstance(given, Mapping):
        raise _wrong(where, "a dict", given)
    for name in given:
        if name not in known:
            advice = advice_for(name, table, known)
            if str(name).lower() == "timeout" and "enqueue_timeout" in known:
                advice = f"{table['max_run_time']}, or 'enqueue_timeout'"
            elif "commit" in str(name).lower():
                advice = "write 'ENQUEUE_ON_COMMIT' beside 'BACKEND'; it is True by default"
            elif name in OPTIONS and known == QUEUE_OPTIONS:
                advice = "give it in 'OPTIONS', for all queues"
            raise ImproperlyConfigured(f"unknown option {name!r} in {where}; {advice}")


def _wrong(where: str, rule: str, value: object) -> ImproperlyConfigured:
    return ImproperlyConfigured(f"{where} must be {rule}, not {describe(value)}")
