"""One event loop for all asynchronous tasks of a process, since their clients are bound to it."""

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any

from asgiref.sync import SyncToAsync, async_to_sync

from .._runtime import PerProcess, start_thread


def _start_loop() -> asyncio.AbstractEventLoop:
    loop, started = asyncio.new_event_loop(), threading.Event()

    def serve() -> None:
        while True:
            with suppress(SystemExit, KeyboardInterrupt):  # The task that has raised it fails.
                loop.run_forever()

    loop.call_soon(started.set)
    start_thread("loop", serve)
    started.wait()
    return loop


_loop = PerProcess(_start_loop)
_lock = PerProcess(lambda: threading.Lock())


def run_on_shared_loop(function: Callable[[], Coroutine[Any, Any, object]]) -> object:
    """Its queries still run on the calling thread, whose connections the worker looks after."""
    with _lock.get():
        loop = _loop.get()
    # This is how a thread under an ASGI server tells `async_to_sync` of the server's loop.
    state = vars(SyncToAsync.threadlocal)
    before = dict(state)
    state.update(main_event_loop=loop, main_event_loop_pid=os.getpid())
    try:
        return async_to_sync(function)()
    finally:
        state.clear()
        state.update(before)
