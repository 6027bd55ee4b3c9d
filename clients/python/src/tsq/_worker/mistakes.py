"""Finds handlers that cannot work, and results by which a handler means to respond."""

import asyncio
import dis
import inspect
import sys
from collections.abc import Mapping
from functools import partial
from itertools import pairwise
from types import (
    AsyncGeneratorType,
    CodeType,
    CoroutineType,
    FunctionType,
    GeneratorType,
    MethodType,
)
from typing import Any

from .._errors import Postpone, Reject
from .._models import NewJob
from .._runtime import caller, running_job, warn_once

_BACKGROUND_WORK = [
    ("concurrent.futures", "Future", "result"),
    ("multiprocessing.pool", "AsyncResult", "get"),
    ("multiprocessing.process", "BaseProcess", "join"),
    ("subprocess", "Popen", "wait"),
    ("threading", "Thread", "join"),
]


def check_handlers(handler: object, around: object) -> None:
    functions = {"handler": handler}
    if isinstance(handler, Mapping):
        functions = {f"the handler for {name!r}": one for name, one in handler.items()}
        for name in handler:
            if not isinstance(name, str):
                warn_once(f"the handler for {name!r} never runs, since a job's name is a string")
    for one in functions.values() or [handler]:
        if not _is_handler(one):
            rule = "handler must be a function, a coroutine function, or a dict of them"
            raise TypeError(f"{rule}; {_advice_for_handler(one)}")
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
    """Call this in the job's context, when its handler has returned."""
    if (job := running_job.get()) is not None and job.has_response:
        advice = "raise it, and do not catch it with `except Exception`"
        warn_once(f"a handler has created a Reject or a Postpone, but finished its job; {advice}")
    if result is None:
        return
    first = result[0] if type(result) in (list, tuple) and result else None  # type: ignore[index]
    if text := _advice_for_result(result) or _advice_for_work(first):
        warn_once(f"a handler's result is ignored, so its job counts as finished; {text}")


def _advice_for_result(result: object) -> str | None:
    is_error_class = isinstance(result, type) and issubclass(result, BaseException)
    # pynsq requeues a message if its handler returns False.
    if result is False or isinstance(result, BaseException) or is_error_class:
        return "raise an exception to retry it"
    if isinstance(result, (FunctionType, MethodType, partial)):
        return "it has returned a function, so call that"
    if isinstance(result, (map, filter)):
        return "it has returned a lazy iterator, so write a for loop"
    return _advice_for_work(result)


def _advice_for_work(result: object) -> str | None:
    """For work that has not ended, or whose failure nobody would see."""
    if isinstance(result, NewJob):
        return "to add the next job, call add()"
    if isinstance(result, (asyncio.Future, CoroutineType)):
        return "await its tasks and coroutines before it returns"
    for module, name, method in _BACKGROUND_WORK:
        if isinstance(result, getattr(sys.modules.get(module), name, ())):
            return f"do the work in the handler, or wait for the {name} with {method}()"
    return None


def warn_of_error(error: BaseException) -> None:
    """For failures that come from where a handler runs."""
    text = error.args[0] if type(error) is RuntimeError and error.args else None
    if not isinstance(text, str):
        return
    if text.startswith(("no running event loop", "There is no current event loop")):
        advice = "write the handler with async def and await its work, or return the coroutine"
        warn_once(f"a plain function runs on a thread without an event loop; {advice}")
    elif text.startswith(("asyncio.run() cannot be called", "This event loop is already running")):
        warn_once("an async def handler already runs on an event loop; use await in it")


def check_not_decorating(handler: object) -> None:
    """Only a decorator is called from the lines of a definition by the code around it."""
    if not isinstance(handler, FunctionType):
        return
    code = getattr(inspect.unwrap(handler), "__code__", None)
    frame = caller()
    if not isinstance(code, CodeType) or code.co_name == "<lambda>":
        return
    last_line = max((line or 0 for _, _, line in code.co_lines()), default=0)
    if code in frame.f_code.co_consts and code.co_firstlineno <= frame.f_lineno <= last_line:
        warn_once(
            "work() is not a decorator: it blocks until the worker stops, so the code below it does"
            f" not run; call work({code.co_name}) at the end of the program"
        )


def may_read_name(handler: object) -> bool:
    """Whether a function's own code reads `name` of its first parameter."""
    code = getattr(handler, "__code__", None)
    is_method = isinstance(handler, MethodType)
    if not isinstance(code, CodeType) or code.co_argcount <= is_method:
        return False
    job = code.co_varnames[is_method]
    for load, read in pairwise(dis.get_instructions(code)):
        # Since Python 3.13, one instruction may load two variables.
        loaded = load.argval[-1] if isinstance(load.argval, tuple) and load.argval else load.argval
        if read.opname == "LOAD_ATTR" and read.argval == "name" and loaded == job:
            return True
    return False


def _advice_for_handler(value: object) -> str:
    if callable(value):
        return "a function with yield is a generator, which nothing would run"
    if isinstance(value, Mapping):
        return "the dict is empty"
    if isinstance(value, list | tuple | set):
        return 'write {"name": function} for each, and add(data, name="name")'
    if isinstance(value, str):
        return "import the function, and pass it instead of its name"
    return "pass the function itself, without calling it"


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
