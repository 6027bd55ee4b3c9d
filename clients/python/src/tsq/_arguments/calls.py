"""Explains a call that does not fit a method's signature, and an attribute that does not exist."""

import inspect
from collections.abc import Callable, Mapping
from datetime import date, timedelta
from functools import wraps
from typing import Any, NoReturn

from .foreign import advice_for_attribute, advice_for_option
from .values import describe


def explained[C: type](attributes: Mapping[str, str] | None = None) -> Callable[[C], C]:
    """Make a class explain the mistakes in calls of its constructor and its public methods.

    Python still binds the arguments, so a correct call is not inspected. `attributes` has advice
    for the names that other libraries use. Type checkers see the class as it is written.
    """

    def find_no_attribute(self: object, name: str) -> NoReturn:
        problem = f"{type(self).__name__!r} object has no attribute {name!r}"
        if not name.startswith("_"):
            known = [one for one in dir(self) if not one.startswith("_")]
            problem += f"; {advice_for_attribute(name, attributes or {}, known)}"
        raise AttributeError(problem)

    def decorate(cls: C) -> C:
        for name, member in list(vars(cls).items()):
            if inspect.isfunction(member) and (name == "__init__" or not name.startswith("_")):
                setattr(cls, name, _explaining(member))
        if attributes is not None:
            cls.__getattr__ = find_no_attribute  # type: ignore[attr-defined]
        return cls

    return decorate


def _explaining(method: Callable[..., Any]) -> Callable[..., Any]:
    def call(*args: Any, **options: Any) -> Any:
        try:
            return method(*args, **options)
        except TypeError as error:
            # With a further frame, the method has begun, and the error is not about its signature.
            if not args or error.__traceback__ is None or error.__traceback__.tb_next is not None:
                raise
        raise TypeError(_mistake_in(method, args[0], args[1:], options))

    async def call_async(*args: Any, **options: Any) -> Any:
        return await call(*args, **options)

    return wraps(method)(call_async if inspect.iscoroutinefunction(method) else call)


def _mistake_in(
    method: Callable[..., Any], owner: object, args: tuple[object, ...], options: dict[str, object]
) -> str:
    label = type(owner).__name__ + ("" if method.__name__ == "__init__" else f".{method.__name__}")
    home = method.__qualname__.rpartition(".")[0]
    if method.__name__ != "__init__" and home not in (one.__name__ for one in type(owner).__mro__):
        return f"{method.__qualname__}() is called on the class; create an instance first"
    _, *parameters = inspect.signature(method).parameters.values()
    names = [one.name for one in parameters if one.kind is not one.VAR_POSITIONAL]
    positional = [one.name for one in parameters if one.kind is one.POSITIONAL_OR_KEYWORD]
    required = [one.name for one in parameters if one.name in names and one.default is one.empty]
    missing = [name for name in required if name not in (*positional[: len(args)], *options)]
    usage = f"{label}({', '.join(positional)})"

    for name in options:
        if name not in names:
            problem = f"{label}() has no option {name!r}; {advice_for_option(name, names)}"
            if missing == ["data"]:
                problem += '. The data is one value, as in ({"to": "ann"})'
            return problem
    if missing:
        return f"{label}() needs {' and '.join(missing)}; write {usage}"
    repeated = [name for name in positional[: len(args)] if name in options]
    extra = options[repeated[0]] if repeated else args[len(positional)]
    problem = f"has got {repeated[0]} twice" if repeated else f"has no place for {describe(extra)}"
    advice = _advice_for_extra(label, names, args[0], extra)
    keywords = ", ".join(f"{name}=" for name in names[len(positional) :])
    advice = advice or (f"its options are {keywords}" if keywords else "it has no options")
    return f"{usage} {problem}; {advice}"


def _advice_for_extra(label: str, names: list[str], first: object, extra: object) -> str | None:
    is_job = names[:1] == ["data"] and "name" in names
    if is_job and callable(first):
        worker = 'give the function to work({"task": function})'
        return f'write {label}(data, name="task") with the arguments as its data, and {worker}'
    if "delay" in names[1:] and isinstance(extra, date | timedelta):
        return "write delay= before it"
    if is_job and isinstance(first, str):
        return f"the data comes first, so write {label}(data, name={first!r})"
    if "delay" in names[1:] and isinstance(extra, int | float):
        return "for a delay, write delay=, in seconds"
    if "concurrency" in names and isinstance(extra, int):
        return f"write concurrency={extra}"
    if "concurrency" in names and callable(extra):
        return 'for handlers by name, pass a dict such as {"welcome": send_welcome}'
    if callable(extra):
        return "a handler is given to work() or consume()"
    return None
