"""Decides what a handler's result means. A job is finished only if its work has succeeded."""

import asyncio
import concurrent.futures
import inspect
from collections.abc import Iterator
from functools import partial
from types import AsyncGeneratorType, FunctionType, GeneratorType, MethodType
from typing import Any

from .._models import NewJob, Notices
from .._runtime import running_job
from .background import is_background_work, wait_for

_MAX_DEPTH = 3
"""How many levels of lists, tuples, sets and dicts are searched for work and failures."""

_NEVER_RUN = [
    (GeneratorType | AsyncGeneratorType, "a generator, which nothing runs"),
    (FunctionType | MethodType | partial, "a function, which nothing runs; call that"),
    (map | filter, "a lazy iterator, which nothing runs; write a for loop"),
    (NewJob, "a NewJob, which nothing adds; to add the next job, call add()"),
]


def has_pending_work(result: object) -> bool:
    """Whether the result is or holds something for `complete` to wait for."""
    return result is not None and any(map(_is_pending, _parts_of(result)))


async def complete(result: object) -> object:
    """Wait for all work in a result, and raise its first failure.

    Returns what an awaitable gives in the end, and any other result as it is.
    """
    while _is_pending(result):
        pending, result = result, await _awaitable_of(result)
        if result is pending:  # A model of some ORMs gives itself.
            return result
    if result is None:
        return None
    if parts := {id(one): one for one in _parts_of(result) if _is_pending(one)}:
        # All of them end first, so that none overlaps with the job's next attempt.
        outcomes = await asyncio.gather(*map(complete, parts.values()), return_exceptions=True)
        _raise_failure_in(outcomes)
    return result


def check_result(result: object) -> None:
    """Raise if a completed result stands for a failure, or for work that was never done."""
    if result is None:
        return
    _raise_failure_in(result)
    for kind, text in _NEVER_RUN:
        if isinstance(result, kind):
            raise TypeError(f"the handler has returned {text}")


def take_handler_result(result: object, notices: Notices) -> None:
    """Call this in the job's context. Unlike a handler, a task of Django may return False."""
    # pynsq requeues a message then. On a queue that keeps results, it is an answer like any other.
    if result is False and not notices.keeps_result:
        advice = "return None to finish a job, and raise an exception to retry it"
        raise ValueError(f"the handler has returned False, which counts as a failure; {advice}")
    check_result(result)
    if (job := running_job.get()) is not None and job.has_response:
        advice = "raise it, and do not catch it with `except Exception`"
        raise ValueError(f"the handler has created a Reject or a Postpone, but returned; {advice}")
    notices.keep(result)


def _parts_of(value: Any, depth: int = _MAX_DEPTH) -> Iterator[object]:
    if depth == 0 or not isinstance(value, list | tuple | set | dict):
        yield value
        return
    for item in value.values() if isinstance(value, dict) else value:
        yield from _parts_of(item, depth - 1)


def _is_pending(value: object) -> bool:
    return (
        inspect.isawaitable(value)
        or isinstance(value, concurrent.futures.Future)
        or is_background_work(value)
    )


def _awaitable_of(pending: Any) -> Any:
    if is_background_work(pending):
        return wait_for(pending)
    is_of_thread = isinstance(pending, concurrent.futures.Future)
    return asyncio.wrap_future(pending) if is_of_thread else pending


def _raise_failure_in(result: object) -> None:
    """This covers `Reject` and `Postpone`, which a handler returns in Go."""
    if isinstance(result, type) and issubclass(result, BaseException):
        raise result
    for part in _parts_of(result):
        if isinstance(part, BaseException):
            raise part
