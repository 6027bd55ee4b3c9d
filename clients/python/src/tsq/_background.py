"""The thread that does all network I/O of a process.

No code of the application runs on it, so leases are renewed while a handler blocks. The blocking
and the asyncio classes both submit their work to it, and so share one implementation.
"""

import asyncio
import atexit
import os
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, TypeVar

import aiohttp

T = TypeVar("T")


class _NameLookups(ThreadPoolExecutor):
    """Replaces asyncio's executor, which refuses work once the main thread has ended."""

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future: Future[T] = Future()
        future.set_running_or_notify_cancel()

        def look_up() -> None:
            try:
                future.set_result(fn(*args, **kwargs))
            except Exception as error:
                future.set_exception(error)

        threading.Thread(target=look_up, name="tsq-lookup", daemon=True).start()
        return future


class Background:
    """An event loop on a daemon thread, with its open sessions and its tasks."""

    def __init__(self) -> None:
        self.sessions: set[aiohttp.ClientSession] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None

    def submit(self, work: Coroutine[Any, Any, T]) -> Future[T]:
        """Start a coroutine from any thread."""
        if self._loop is None:
            with self._lock:
                if self._loop is None:
                    self._loop = asyncio.new_event_loop()
                    self._loop.set_default_executor(_NameLookups())
                    threading.Thread(target=self._loop.run_forever, name="tsq", daemon=True).start()
        return asyncio.run_coroutine_threadsafe(work, self._loop)

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Start a task from this thread, and keep it from being garbage-collected."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def close(self, *sessions: aiohttp.ClientSession) -> None:
        await asyncio.gather(*(session.close() for session in sessions))
        self.sessions.difference_update(sessions)


# A forked child needs a thread of its own. It keeps its parent's objects, because finalizing them
# would unregister the parent's sockets from the selector that both processes share.
_backgrounds = [Background()]
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: _backgrounds.append(Background()))


def background() -> Background:
    return _backgrounds[-1]


def run(work: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine in the background, and block until it ends."""
    future = background().submit(work)
    try:
        return future.result()
    finally:
        future.cancel()  # Takes effect after KeyboardInterrupt.


async def run_async(work: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine in the background, and await it on the caller's event loop."""
    return await asyncio.wrap_future(background().submit(work))


@atexit.register
def _close_sessions() -> None:
    if background().sessions:
        run(background().close(*background().sessions))
