"""The options of `Queue.add` that Django's tasks lack."""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, fields
from functools import partial
from types import EllipsisType
from typing import Any, overload

from ._advice import FOR_METHODS, FOR_TASKS, advice_for
from ._children import checked_children
from ._tasks import Task

NAMES = (
    "allow_failed_children",
    "attempts",
    "children",
    "enqueue_timeout",
    "headers",
    "id",
    "key",
    "max_run_time",
    "replace",
    "retry",
    "reuse_id",
    "skip_if_taken",
)
_USING = ("priority", "queue_name", "run_after", "backend")
_DECORATOR = ("priority", "queue_name", "backend", "takes_context")


@dataclass(frozen=True, kw_only=True)
class TsqTask(Task):
    """What `@task` makes for this backend. It tells what to write instead of Celery's names."""

    job_options: Mapping[str, Any] = field(default_factory=dict, hash=False)
    """`Task.using` keeps this, and other backends ignore it."""
    enqueue_on_commit: bool | EllipsisType | None = field(default=..., repr=False)
    """Only django-tasks 0.9 always passes this, as None if the backend is to decide."""

    def __new__(cls, **given: object) -> TsqTask:
        _refuse_unknown(given.keys() - cls.__dataclass_fields__.keys(), _DECORATOR, "@task")
        return object.__new__(cls)

    def using(self, **changes: Any) -> Any:
        _refuse_unknown(changes, _USING, "using")
        return super().using(**changes)

    def __getattr__(self, name: str) -> Any:
        advice = f"; {FOR_METHODS[name]}" if name in FOR_METHODS else ""
        raise AttributeError(f"a task has no attribute {name!r}{advice}")


@overload
def job_options[T](task: T, /, **options: Any) -> T: ...
@overload
def job_options[T](**options: Any) -> Callable[[T], T]: ...
def job_options(task: Any = None, /, **options: Any) -> Any:
    """Return a copy of a task with options of `Queue.add`. Without a task, this is a decorator.

    The options are `attempts`, `retry`, `max_run_time`, `id`, `key`, `replace`, `reuse_id`,
    `skip_if_taken`, `headers`, `children`, `allow_failed_children` and `enqueue_timeout`. With
    `replace=True`, a task whose id is running runs after that one. With
    `children=[child(task, ...)]`, it runs once those tasks have succeeded.
    """
    _refuse_unknown(options, NAMES, "job_options")
    if options.get("children") is not None:
        options["children"] = checked_children(options["children"])
    if task is None:
        return partial(job_options, **options)
    if not isinstance(task, Task):
        raise TypeError(f"{task!r} is not a task; write @job_options above @task")
    names = TsqTask.__dataclass_fields__.keys() & {one.name for one in fields(task)}
    copied: dict[str, Any] = {name: getattr(task, name) for name in names}
    copied["job_options"] = options_of(task) | options
    return TsqTask(**copied)


def options_of(task: object) -> dict[str, Any]:
    return dict(getattr(task, "job_options", {}))


def _refuse_unknown(given: Iterable[str], known: Collection[str], call: str) -> None:
    for name in given:
        if name not in known:
            advice = advice_for(name, FOR_TASKS, known)
            raise TypeError(f"unknown option {name!r} in {call}; {advice}")
