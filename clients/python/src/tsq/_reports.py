"""Turns a handler's result and progress into the JSON that nsqd stores."""

import json
from typing import Any, Literal

Encoder = type[json.JSONEncoder]

_MAX_BYTES = {"result": 1024 * 1024, "progress": 4096}
# Other languages cannot read NaN.
_JSON_OPTIONS: dict[str, Any] = {
    "allow_nan": False,
    "ensure_ascii": False,
    "separators": (",", ":"),
}
_PLAIN_ENCODER = json.JSONEncoder(**_JSON_OPTIONS)


class TooLarge(ValueError):
    """A result or a progress is beyond its limit."""


def encode_json(value: object, encoder: Encoder | None = None) -> str:
    return (_PLAIN_ENCODER if encoder is None else encoder(**_JSON_OPTIONS)).encode(value)


def report_text(kind: Literal["result", "progress"], value: object, encoder: Encoder | None) -> str:
    try:
        text = encode_json(value, encoder)
    except (TypeError, ValueError) as error:
        problem = f"the {kind} must be what JSON can hold: {error}"
        raise (TypeError if isinstance(error, TypeError) else ValueError)(problem) from error
    # UTF-8 cannot hold a lone surrogate, but JSON can, with the same escape as Python's.
    encoded = text.encode(errors="backslashreplace")
    if len(encoded) > (limit := _MAX_BYTES[kind]):
        problem = f"the {kind} has {len(encoded)} bytes as JSON, and the limit is {limit}"
        raise TooLarge(f"{problem}; store it elsewhere, and report its address")
    return text if text.isascii() else encoded.decode()


def result_fields(value: object, encoder: Encoder | None) -> dict[str, str]:
    """The job has done its work, so a value that cannot be stored is no failure."""
    try:
        return {"result_json": "" if value is None else report_text("result", value, encoder)}
    except Exception as error:  # An application's encoder may raise anything.
        return {"result_error": shortened(str(error) or type(error).__name__)}


def shortened(text: str) -> str:
    """nsqd cuts the middle out of a long error, so it needs both ends."""
    return text if len(text) <= 2048 else f"{text[:1024]}…{text[-1024:]}"
