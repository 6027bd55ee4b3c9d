"""The log, threads, and state that must not cross a fork."""

import logging
import os
import sys
import threading
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from types import FrameType

log = logging.getLogger("tsq")
_warned: set[str] = set()
_MAX_WARNINGS = 1000


def warn_once(text: str) -> None:
    """Log a mistake in the program. The text is kept, so it must not vary from job to job."""
    if text not in _warned and len(_warned) < _MAX_WARNINGS:
        _warned.add(text)
        log.warning("%s", text)


@dataclass(slots=True)
class RunningJob:
    topic: str
    id: str
    headers: object = None
    message_id: str | None = None
    has_response: bool = False
    """Whether its handler has created a `Reject` or a `Postpone`."""


running_job: ContextVar[RunningJob | None] = ContextVar("tsq_running_job", default=None)
"""The job or message in whose context this code runs."""


def caller() -> FrameType:
    """The innermost frame outside the library's private modules."""
    frame = sys._getframe(1)
    while frame.f_back and str(frame.f_globals.get("__name__")).startswith("tsq._"):
        frame = frame.f_back
    return frame


class PerProcess[T]:
    """A value that each process creates at its first use.

    It goes by the process id, because uWSGI forks without running Python's fork hooks. Creating
    locks and sockets late also gives gevent the time to replace them.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[int, T] = {}

    def get(self) -> T:
        pid = os.getpid()
        if (value := self._values.get(pid)) is None:
            value = self._values.setdefault(pid, self._create())
            self._values = {pid: value}
        return value

    def __reduce__(self) -> tuple[object, ...]:
        """A pickle is for another process."""
        return type(self), (self._create,)


def start_thread(name: str, target: Callable[..., object], *args: object) -> threading.Thread:
    """Start a thread that does not keep the process from exiting."""
    thread = threading.Thread(target=target, args=args, name=f"tsq-{name}", daemon=True)
    thread.start()
    return thread


def printable(text: str) -> str:
    """Escape line breaks and control characters, for a log."""
    if text.isprintable():
        return text
    return "".join(one if one.isprintable() else repr(one)[1:-1] for one in text)
