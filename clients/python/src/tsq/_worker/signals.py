"""Stops workers at SIGTERM, SIGINT or SIGHUP."""

import os
import signal
import threading
from collections.abc import Generator
from contextlib import contextmanager
from types import FrameType
from typing import Any, Protocol

from .._runtime import warn_once


class Stop(Protocol):
    """An event of `threading`, `asyncio` or `multiprocessing`."""

    def is_set(self) -> bool: ...


_HANGUP: int | None = getattr(signal, "SIGHUP", None)
_workers: dict[threading.Event, threading.Thread] = {}
_previous: dict[int, Any] = {}
_has_stopped_main = threading.Event()


@contextmanager
def stop_on_signals() -> Generator[Stop]:
    """Yield an event that the first signal sets. A second signal ends the process.

    Python lets only the main thread handle signals, so workers on other threads are stopped only
    while one runs there too.
    """
    thread = threading.current_thread()
    is_main = thread is threading.main_thread()
    if is_main and _has_stopped_main.is_set():
        warn_once(
            "work() blocks, so this worker starts only now that a signal has stopped the one before"
            " it; to serve two queues in one process, gather the work() of two AsyncQueues"
        )
    event = threading.Event()
    _workers[event] = thread
    if is_main and not _previous:
        for number in signal.SIGTERM, signal.SIGINT:
            _previous[number] = signal.signal(number, _on_signal)
        # `nohup` ignores it, and an application may use it for a reload. A program with its own
        # handler of SIGTERM, such as a web server, would go on without its worker.
        is_hosted = callable(_previous[signal.SIGTERM])
        if _HANGUP is not None and not is_hosted and signal.getsignal(_HANGUP) == signal.SIG_DFL:
            _previous[_HANGUP] = signal.signal(_HANGUP, _on_signal)
    try:
        yield event
    finally:
        _workers.pop(event, None)
        if is_main and event.is_set():
            _has_stopped_main.set()
        if is_main and thread not in list(_workers.values()):
            _restore_handlers()


def _restore_handlers() -> None:
    while _previous:
        number, handler = _previous.popitem()
        if signal.getsignal(number) is _on_signal:
            signal.signal(number, handler or signal.SIG_DFL)


def _on_signal(number: int, frame: FrameType | None) -> None:
    events = list(_workers)
    is_second = all(event.is_set() for event in events)
    for event in events:
        event.set()
    previous = _previous.get(number)
    if callable(previous) and previous is not signal.default_int_handler:
        previous(number, frame)  # Such as that of a web server, which is to stop too.
    elif is_second and number != _HANGUP:  # A closing terminal may send that twice.
        signal.signal(number, signal.SIG_DFL)
        signal.raise_signal(number)
        os._exit(128 + number)  # The first process of a container is immune to that.


# A process that a handler forks has no workers, and must still end at SIGTERM.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_workers.clear)
    os.register_at_fork(after_in_child=_restore_handlers)
