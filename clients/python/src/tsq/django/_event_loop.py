"""One event loop for all asynchronous tasks of a process, since their clients are bound to it."""

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from contextvars import ContextVar
from typing import Any
from weakref import WeakSet

from asgiref.sync import SyncToAsync, async_to_sync

from .._runtime import PerProcess, log, start_thread
from .._worker import child

_CLEANUP_SECONDS = 5.0
_started: ContextVar[WeakSet[asyncio.Task[Any]]] = ContextVar("tsq_started")
"""The asyncio tasks that the current job has created, directly or not."""


def _create_task(loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> Any:
    task = asyncio.Task(coroutine, loop=loop, **options)
    if (started := _started.get(None)) is not None:
        started.add(task)
    return task


def _start_loop() -> asyncio.AbstractEventLoop:
    loop, started = asyncio.new_event_loop(), threading.Event()

    def serve() -> None:
        while True:
            with suppress(SystemExit, KeyboardInterrupt):  # The task that has raised it fails.
                loop.run_forever()

    loop.set_task_factory(_create_task)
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


async def without_leftovers(run: Awaitable[object]) -> object:
    """Await a job's run, and if that raises, cancel the asyncio tasks that it has left behind.

    `gather` leaves the others running when one fails, and they would overlap with the retry.
    """
    started: WeakSet[asyncio.Task[Any]] = WeakSet()
    token = _started.set(started)
    try:
        return await run
    except BaseException:
        if left := [task for task in started if not task.done()]:
            child.is_spent = True  # One of them may belong to a client that later jobs share.
            for task in left:
                task.cancel()
            _, pending = await asyncio.wait(left, timeout=_CLEANUP_SECONDS)
            if pending:
                log.warning(
                    "%d coroutines of a failed task ignore their cancellation", len(pending)
                )
        raise
    finally:
        _started.reset(token)
