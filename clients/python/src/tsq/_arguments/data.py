"""Encodes an application's value as JSON, or says how to make that possible."""

import dataclasses
import inspect
from collections.abc import Iterator

from .._models import Encoder, NewJob, encode_json
from .values import describe

_ENCODER = "an encoder=, which is a subclass of json.JSONEncoder"


def check_encoder(encoder: Encoder | None) -> None:
    try:
        is_valid = isinstance(encode_json(None, encoder), str)
    except (TypeError, AttributeError):
        is_valid = False
    if not is_valid:
        rule = "encoder must be a subclass of json.JSONEncoder, not an instance or a function"
        raise TypeError(f"{rule}, but is {describe(encoder)}")


def encode_data(value: object, name: str, encoder: Encoder | None = None) -> str:
    # An encoder that falls back on `str` would store a coroutine's address.
    if encoder is not None and inspect.iscoroutine(value):
        raise TypeError(f"{name} is {describe(value)}")
    try:
        return encode_json(value, encoder)
    except TypeError as error:
        raise TypeError(f"{name} must be what JSON can hold: {error}; {_advice(value)}") from error
    except ValueError as error:
        raise ValueError(f"{name} must be what JSON can hold: {error}") from error


def _advice(value: object) -> str:
    first = value[0] if isinstance(value, list | tuple) and value else value
    if isinstance(first, NewJob):
        return "add_bulk() takes a list of NewJob"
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
