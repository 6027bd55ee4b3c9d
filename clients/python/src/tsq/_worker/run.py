"""The state of one run of a handler, and where that handler is at the moment."""

import asyncio
import sys
import threading
import time
from collections.abc import Callable
from contextvars import Context
from dataclasses import dataclass, field
from types import FrameType, TracebackType
from typing import Any

from .._models import Notices

TOO_LONG_TEXT = "the handler ran longer than max_run_time"
_CALLERS = ("tsq._worker.", "tsq.django._running")
"""The modules that call handlers. Their frames tell the application nothing."""


@dataclass(eq=False, slots=True)
class Run(Notices):
    """A job in a child process has one on each side, which messages keep in step.

    A run that reaches its limit is reported once. If its handler ends in time, that happens where
    the handler ran, as for any exception. Otherwise the worker abandons the run and reports it.
    """

    created_at: float = field(default_factory=time.time)
    limit_reached: float | None = None
    """The limit in seconds, once the run has reached it."""
    overrun: TimeoutError | None = None
    """The error to report then. Its traceback shows where the handler was at the limit."""
    is_reporting: bool = False
    """Whether the handler has ended after its limit, so that only the report remains."""
    is_abandoned: bool = False
    is_signalled: bool = False
    """Whether its child process has got a stop signal, as its subprocesses then have."""
    context: Context | None = None
    thread: int | None = None
    task: asyncio.Task[Any] | None = None
    on_reporting: Callable[[], object] | None = None
    cancel_queries: Callable[[], object] | None = None
    """Set by a handler that knows the database connections of its thread. It must not block."""

    def __reduce__(self) -> tuple[object, ...]:
        """A handler may send its job to another process, where only the notices have a meaning."""
        told = self.is_stopping, self.is_lost, self.must_end, self.has_seen_loss
        return Notices, (*told, self.is_cancelled, self.is_last_attempt)

    def enter_thread(self) -> None:
        self.thread = threading.get_ident()

    def enter_task(self) -> None:
        self.thread, self.task = threading.get_ident(), asyncio.current_task()

    def reach_limit(self, seconds: float) -> TimeoutError:
        """Call this before the handler is told to stop, while it is still where it was stuck."""
        error = TimeoutError(f"{TOO_LONG_TEXT} ({seconds:g}s)")
        self.limit_reached = seconds
        self.overrun = error.with_traceback(_traceback_of(self._frames()))
        return error

    def begin_report(self, error: BaseException | None) -> TimeoutError | None:
        """Take what the handler has ended with. Returns the error to report instead, if any."""
        if self.overrun is not None and not self.is_reporting:
            self.has_seen_loss = self.is_reporting = True
            if self.on_reporting is not None:
                self.on_reporting()
            # A failure of its cleanup is worth showing, but the interruption itself is not.
            self.overrun.__cause__ = error if isinstance(error, Exception) else None
        return self.overrun

    def _frames(self) -> list[FrameType]:
        """The innermost comes first."""
        frames: list[FrameType] = []
        awaited: Any = self.task and self.task.get_coro()
        if awaited is not None and not getattr(awaited, "cr_running", False):
            while (frame := getattr(awaited, "cr_frame", None)) is not None:
                frames.insert(0, frame)
                awaited = awaited.cr_await
            return frames
        frame = sys._current_frames().get(self.thread or 0)
        while frame is not None:
            frames.append(frame)
            frame = frame.f_back
        return frames


def _traceback_of(frames: list[FrameType]) -> TracebackType | None:
    result = None
    for frame in frames:
        if frame.f_globals.get("__name__", "").startswith(_CALLERS):
            break
        result = TracebackType(result, frame, frame.f_lasti, frame.f_lineno or 0)
    return result
