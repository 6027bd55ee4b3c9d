"""The tasks for which another task waits."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from .._arguments.values import describe
from .._models import Json
from ._tasks import Task


@dataclass(frozen=True)
class Child:
    task: Any
    args: tuple[object, ...]
    kwargs: Json


def child(task: Any, /, *args: object, **kwargs: object) -> Child:
    """A call of a task, to be enqueued with its parent: `job_options(parent, children=[...])`."""
    if not isinstance(task, Task):
        raise TypeError(f"{task!r} is not a task; write child(task, *args, **kwargs)")
    return Child(task, args, kwargs)


def checked_children(given: object) -> tuple[Child, ...]:
    """A tuple, since a generator would be empty from the second enqueue on."""
    advice = "write children=[child(task, argument) for argument in arguments]"
    if not isinstance(given, Iterable):
        raise TypeError(f"children must be a list, not {describe(given)}; {advice}")
    children = tuple(given)
    for one in children:
        if not isinstance(one, Child):
            raise TypeError(f"children cannot have {describe(one)}; {advice}")
    return children
