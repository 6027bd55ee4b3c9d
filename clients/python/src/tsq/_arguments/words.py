"""Strings that warn when they are compared with another library's word, which they never equal.

Only listed words get a warning, since a correct program may compare with a marker of its own.
"""

from collections.abc import Mapping
from typing import ClassVar

from .._runtime import warn_once


def _by_word(advice: Mapping[str, str]) -> dict[str, str]:
    return {word: text for words, text in advice.items() for word in words.split()}


class _Word(str):
    __slots__ = ()
    _subject: ClassVar[str]
    _instead: ClassVar[Mapping[str, str]]
    """The right word for each known one, in lower case. A right word maps to itself."""

    def __eq__(self, other: object) -> bool:
        if isinstance(other, str):
            right = self._instead.get(other.lower())
            if right is not None and str.__ne__(right, other):
                warn_once(f'{self._subject} is never "{other}"; write "{right}"')
        return str.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        is_equal = self.__eq__(other)
        return is_equal if is_equal is NotImplemented else not is_equal

    __hash__ = str.__hash__

    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        """A pickle or a copy is a plain string, which any release and any serializer can read."""
        return str, (str(self),)


class State(_Word):
    __slots__ = ()
    _subject = "a job's state"
    _instead = _by_word(
        {
            "waiting queued pending enqueued ready available created received wait": "waiting",
            "delayed scheduled deferred retry retrying retryable postponed": "delayed",
            "running active started processing executing in_flight in_progress": "running",
            "finished completed complete done success succeeded successful": "finished",
            "dead failed failure error errored rejected discarded archived": "dead",
            "cancelled canceled revoked aborted": "cancelled",
        }
    )


class Status(_Word):
    __slots__ = ()
    _subject = "the status of an add"
    _instead = _by_word(
        {
            "added ok success created queued enqueued pending waiting scheduled delayed": "added",
            "duplicate duplicated exists skipped ignored": "duplicate",
            "replaced updated": "replaced",
        }
    )
