"""Finds handlers that cannot work."""

import dis
import inspect
from annotationlib import Format
from collections.abc import Mapping
from itertools import pairwise
from types import CodeType, FunctionType, MethodType
from typing import Any

from .._runtime import caller, warn_once


def check_handlers(handler: object, around: object) -> None:
    functions = {"handler": handler}
    if isinstance(handler, Mapping):
        functions = {f"the handler for {name!r}": one for name, one in handler.items()}
        for name in handler:
            if not isinstance(name, str):
                raise TypeError(
                    f"the handler for {name!r} would never run: a job's name is a string"
                )
    for one in functions.values() or [handler]:
        if not _is_handler(one):
            rule = "handler must be a function, a coroutine function, or a dict of them"
            raise TypeError(f"{rule}; {_advice_for_handler(one)}")
    for name, function in functions.items():
        _check_signature(function, name)
        if isinstance(function, type):
            raise TypeError(
                f"{name} is a class, so only its constructor would run; pass a function"
            )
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
        # An annotation may use a name that is imported only for type checking.
        return inspect.signature(function, annotation_format=Format.FORWARDREF)
    except TypeError, ValueError:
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
        # One instruction may load two variables.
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
