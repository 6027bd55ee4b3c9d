"""Encodes an application's value as JSON, or says how to make that possible."""

import dataclasses
import inspect
import re
from collections.abc import Iterator
from itertools import islice

from .._arguments.values import describe
from .._models import Encoder, Job, Message, NewJob, encode_json
from .._runtime import warn_once

_ENCODER = "an encoder=, which is a subclass of json.JSONEncoder"
_NUMERIC_KEY = re.compile(r'\{"-?[0-9]')
_SEARCHED_CHARACTERS = 1000
_SEARCHED_VALUES = 50


def check_encoder(encoder: Encoder | None) -> None:
    try:
        is_valid = isinstance(encode_json(None, encoder), str)
    except TypeError, AttributeError:
        is_valid = False
    if not is_valid:
        rule = "encoder must be a subclass of json.JSONEncoder, not an instance or a function"
        raise TypeError(f"{rule}, but is {describe(encoder)}")


def encode_data(value: object, name: str, encoder: Encoder | None = None) -> str:
    # An encoder that falls back on `str` would store a coroutine's address.
    if encoder is not None and inspect.iscoroutine(value):
        raise TypeError(f"{name} is {describe(value)}")
    try:
        text = encode_json(value, encoder)
    except TypeError as error:
        raise TypeError(f"{name} must be what JSON can hold: {error}; {_advice(value)}") from error
    except ValueError as error:
        advice = "; write None for NaN and infinity" if "Out of range" in str(error) else ""
        raise ValueError(f"{name} must be what JSON can hold: {error}{advice}") from error
    # A walk of every value would slow each call, so the start of the text decides on one.
    if _NUMERIC_KEY.search(text, 0, _SEARCHED_CHARACTERS) and _has_numeric_key(value):
        advice = "write str(key), or send list(mapping.items())"
        warn_once(f"JSON turns a number that is a key in {name} into a string; {advice}")
    # UTF-8 cannot hold a lone surrogate, but JSON can, with the same escape as Python's.
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def _has_numeric_key(value: object) -> bool:
    """Looks at the first key of each dict, among the outermost values."""
    values = [value]
    for one in values:
        room = _SEARCHED_VALUES - len(values)
        if isinstance(one, dict):
            if isinstance(next(iter(one), None), int | float):
                return True
            values += islice(one.values(), room)
        elif isinstance(one, (list, tuple)):
            values += one[:room]
    return False


def _advice(value: object) -> str:
    first = value[0] if isinstance(value, list | tuple) and value else value
    if isinstance(first, NewJob):
        return "add_bulk() takes a list of NewJob"
    if isinstance(value, Job | Message):
        return "pass job.data or message.json()"
    if inspect.isawaitable(value):
        return "await it first"
    if callable(value):
        return 'write add(data, name="task"), and give the function to work({"task": function})'
    if dataclasses.is_dataclass(value):
        return f"pass dataclasses.asdict(value), or give {_ENCODER}"
    if hasattr(value, "model_dump"):
        return f'pass value.model_dump(mode="json"), or give {_ENCODER}'
    if isinstance(value, bytes | bytearray):
        return "decode it, or send bytes with Client.publish()"
    if isinstance(value, Iterator | set | frozenset | range):
        return "pass list(value), or use add_bulk() for a job for each item"
    return f"convert it to a string, a number, a list or a dict, or give {_ENCODER}"
