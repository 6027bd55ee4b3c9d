"""What makes two jobs or messages with one id the same work, for `FakeServer`."""

import json
from decimal import Decimal

from .._calls.outgoing import DUE_TOLERANCE_MS, Outgoing

_DUE_HEADERS = ("##due", "##due_in")


def content_of(job: Outgoing) -> object:
    """What nsqd compares: the body as a JSON value, the name, the key and the children."""
    children = None if job.children is None else [content_of(child) for child in job.children]
    key = job.key or job.headers.get("##key")
    return _value_of(job.body), job.headers.get("name"), key, children


def has_other_due_time(job: Outgoing, earlier: Outgoing) -> bool:
    """A retry states either the same time again, or a time that is as far ahead."""
    try:
        due, ahead = (int(job.headers[name]) for name in _DUE_HEADERS)
        held_due, held_ahead = (int(earlier.headers[name]) for name in _DUE_HEADERS)
    except KeyError, ValueError:
        return False
    if ahead <= 0:  # This means "at once", which also suits a holder that is due by then.
        return min(held_ahead, held_due - (due - ahead)) > DUE_TOLERANCE_MS
    return min(abs(due - held_due), abs(ahead - max(held_ahead, 0))) > DUE_TOLERANCE_MS


def _value_of(body: bytes) -> object:
    try:
        return json.loads(body.decode(), parse_int=_number, parse_float=_number)
    except ValueError, RecursionError:
        return body


def _number(text: str) -> tuple[Decimal]:
    """A tuple, because Python takes the number 1 for True."""
    return (Decimal(text),)
