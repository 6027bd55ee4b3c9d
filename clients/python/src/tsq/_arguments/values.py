"""Reads integers, names, ids and mappings."""

import inspect
import re
import reprlib
from contextlib import suppress
from datetime import date, time, timedelta
from typing import Any

_SURROGATE = re.compile(r"[\ud800-\udfff]")


def describe(value: object) -> str:
    """For a message. A container or an object is not shown, since it may hold a password."""
    if value is None or isinstance(value, str | int | float):
        return reprlib.repr(value)
    if isinstance(value, date | time | timedelta):
        return f"the {type(value).__name__} {value}"
    if inspect.isawaitable(value):
        return "a coroutine or a future, which lacks an await"
    if isinstance(value, type):
        return f"the class {value.__name__}"
    return f"a value of type {type(value).__name__}"


def integer_of(value: Any, name: str, low: int, high: int, advice: str = "") -> int:
    """Also reads `10 / 2`, and digits from an environment variable."""
    if type(value) is int and low <= value <= high:
        return value
    number = None
    with suppress(TypeError, ValueError, OverflowError):
        if isinstance(value, str) or (not isinstance(value, bytes | bool) and value == int(value)):
            number = int(value)
    if number is None or not low <= number <= high:
        rule = f"{name} must be an integer from {low} to {high}"
        raise ValueError(f"{rule}, not {describe(value)}{advice}")
    return number


def check_text(value: object, name: str, example: str) -> None:
    if not isinstance(value, str):
        raise TypeError(f"{name} must be a string such as {example!r}, not {describe(value)}")
    check_unicode(value, name)


def check_unicode(text: str, name: str) -> None:
    if not text.isascii() and _SURROGATE.search(text):
        cause = "such as os.fsdecode() makes of bytes that are not UTF-8"
        advice = 'write text.encode(errors="backslashreplace").decode()'
        raise ValueError(f"{name} has a lone surrogate, {cause}; {advice}")


def check_name(value: object, name: str, example: str) -> None:
    """For a queue, a topic or a channel. nsqd judges the characters."""
    if isinstance(value, list | tuple | set):
        raise TypeError(f"{name} takes one name, such as {example!r}; make a call for each")
    check_text(value, name, example)
    if "://" in str(value):
        raise ValueError(f"{name} must be a name such as {example!r}; give an address as url=")


def check_id(value: object, name: str) -> None:
    """For the `id` or the `key` of a new job."""
    if isinstance(value, str) and value:
        check_unicode(value, name)
    elif value is not None:
        advice = f"; write {name}=str(value)" if _has_own_text(value) else ""
        raise ValueError(
            f"{name} must be a string that is not empty, not {describe(value)}{advice}"
        )


def id_of(value: object) -> str:
    """The id by which to look for a job. A number or a `UUID` stands for its text."""
    if isinstance(value, str) and value:
        check_unicode(value, "id")
        return value
    if _has_own_text(value):
        return str(value)
    advice = "; pass its .id" if hasattr(value, "id") else ""
    raise TypeError(
        f"id must be the id of one job, which is a string, not {describe(value)}{advice}"
    )


def _has_own_text(value: object) -> bool:
    if isinstance(value, str | bytes | bool):
        return False
    bases = type(value).__mro__[:-1]
    return isinstance(value, int) or any("__str__" in vars(base) for base in bases)


def dict_of(value: Any, name: str, example: str) -> dict[str, Any]:
    """A copy of a mapping or of a list of pairs, or an empty one for None."""
    if not value:
        return {}
    with suppress(TypeError, ValueError):
        return dict(value)
    raise TypeError(f"{name} must be a dict such as {example}, not {describe(value)}")
