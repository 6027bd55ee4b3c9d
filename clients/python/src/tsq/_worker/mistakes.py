"""Finds handlers that cannot work, and results by which a handler means to respond."""

import inspect
from collections.abc import Mapping
from types import AsyncGeneratorType, GeneratorType
from typing import Any

from .._errors import Postpone, Reject
from .._runtime import warn_once


def check_handlers(handler: object, around: object) -> None:
    functions = {"handler": handler}
    if isinstance(handler, Mapping):
        functions = {f"the handler for {name!r}": one for name, one in handler.items()}
        for name in handler:
            if not isinstance(name, str):
                warn_once(f"the handler for {name!r} never runs, since a job's name is a string")
    if not functions or not all(map(_is_handler, functions.values())):
        raise TypeError("handler must be a function, a coroutine function, or a dict of them")
    for name, function in functions.items():
        _check_signature(function, name)
        if isinstance(function, type):
            warn_once(f"{name} is a class, so only its constructor runs; pass a function")
    if around is None:
        return
    if not _is_handler(around) or inspect.iscoroutinefunction(around):
        raise TypeError("around must return a context manager, as with @contextmanager")
    _check_signature(around, "around")
    is_asynchronous = inspect.isasyncgenfunction(getattr(around, "__wrapped__", None))
    if is_asynchronous and not all(map(inspect.iscoroutinefunction, functions.values())):
        raise TypeError("an asynchronous around needs async def handlers; use @contextmanager")


def signature_of(function: Any) -> inspect.Signature | None:
    """None if it is unknown: a decorator may supply arguments, and some built-ins have none."""
    if hasattr(function, "__wrapped__"):
        return None
    try:
        return inspect.signature(function)
    except (TypeError, ValueError):
        return None


def check_result(result: object) -> None:
    if isinstance(result, Postpone | Reject):
        raise result  # In Go, a handler returns these.
    if isinstance(result, (GeneratorType, AsyncGeneratorType)):
        raise TypeError("the handler has returned a generator, which nothing runs")


def warn_of_result(result: object) -> None:
    """pynsq requeues a message if its handler returns False."""
    if result is False or isinstance(result, BaseException):
        warn_once(
            "a handler's result is ignored, so its job counts as finished;"
            " raise an exception to retry it"
        )


def _is_handler(value: object) -> bool:
    is_generator = inspect.isgeneratorfunction(value) or inspect.isasyncgenfunction(value)
    return callable(value) and not is_generator


def _check_signature(function: object, name: str) -> None:
    if (signature := signature_of(function)) is None:
        return
    try:
        signature.bind(None)
    except TypeError:
        raise TypeError(
            f"{name} must take one argument, the job or message, but takes {signature}. A job's"
            " data is job.data; return to finish it, or raise an exception to fail it"
        ) from None
