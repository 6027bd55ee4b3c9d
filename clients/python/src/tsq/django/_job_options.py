"""The options of `Queue.add` that Django's tasks lack."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields
from functools import partial
from typing import Any, TypeVar, overload

from ._tasks import Task

T = TypeVar("T")

_NAMES = ("attempts", "headers", "id", "key", "replace", "retry", "timeout")


@dataclass(frozen=True, kw_only=True)
class _TaskWithOptions(Task):
    """`Task.using` keeps the extra field, and other backends ignore it."""

    job_options: Mapping[str, Any] = field(hash=False)


@overload
def job_options(task: T, /, **options: Any) -> T: ...
@overload
def job_options(**options: Any) -> Callable[[T], T]: ...
def job_options(task: Any = None, /, **options: Any) -> Any:
    """Return a copy of a task with options of `Queue.add`. Without a task, this is a decorator.

    The options are `attempts`, `retry`, `id`, `key`, `replace`, `headers` and `timeout`.
    """
    for name in options:
        if name not in _NAMES:
            raise TypeError(f"unknown option {name!r}; the options are {', '.join(_NAMES)}")
    if task is None:
        return partial(job_options, **options)
    if not isinstance(task, Task):
        raise TypeError(f"{task!r} is not a task; write @job_options above @task")
    copied = {one.name: getattr(task, one.name) for one in fields(Task)}
    return _TaskWithOptions(**copied, job_options=options_of(task) | options)


def options_of(task: object) -> dict[str, Any]:
    return dict(getattr(task, "job_options", {}))
