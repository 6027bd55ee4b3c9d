"""What makes two jobs or messages with one id the same work, for `FakeServer`."""

import json
from decimal import Decimal

from ._calls.outgoing import Outgoing


def content_of(job: Outgoing) -> object:
    """What nsqd compares: the body as a JSON value, the name, the key and the children."""
    children = None if job.children is None else [content_of(child) for child in job.children]
    key = job.key or job.headers.get("##key")
    return _value_of(job.body), job.headers.get("name"), key, children


def _value_of(body: bytes) -> object:
    try:
        return json.loads(body.decode(), parse_int=_number, parse_float=_number)
    except ValueError, RecursionError:
        return body


def _number(text: str) -> tuple[Decimal]:
    """A tuple, because Python takes the number 1 for True."""
    return (Decimal(text),)
