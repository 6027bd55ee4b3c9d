"""Renews a queue's declared schedules, so that they outlast the start of an older release."""

import threading
import time
import weakref
from contextlib import suppress
from typing import Protocol

from .._errors import TsqError
from .._http.transport import Transport
from .._http.waiting import Waiter, run
from .._runtime import start_thread

_INTERVAL = 10.0


class _Channel(Protocol):
    transport: Transport

    async def renew_schedules(self, waiter: Waiter) -> None: ...


class Renewal:
    """A thread that ends once its queue is garbage-collected, or is closed and has no worker."""

    def __init__(self) -> None:
        self._running = threading.Lock()

    def start(self, channel: _Channel) -> None:
        channel.transport.is_closed = False
        if self._running.acquire(blocking=False):
            with suppress(RuntimeError):  # Python starts no threads while it exits.
                start_thread("schedules", self._run, weakref.ref(channel))

    def _run(self, channel: weakref.ref[_Channel]) -> None:
        try:
            time.sleep(_INTERVAL)
            while _renew(channel()):
                time.sleep(_INTERVAL)
        finally:
            self._running.release()


def _renew(channel: _Channel | None) -> bool:
    """Return whether the queue is still in use."""
    if channel is None or (channel.transport.is_closed and not channel.transport.workers.get()):
        return False
    # Calls and workers report an nsqd that they cannot reach, and the next renewal tries again.
    with suppress(TsqError):
        run(channel.renew_schedules(Waiter(call_timeout=_INTERVAL)))
    return True
