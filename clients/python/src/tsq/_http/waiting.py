"""The only difference between a blocking call and one for asyncio: how it waits.

Calls are written once, as coroutines that do all their waiting through a `Waiter`. The blocking
`Waiter` never suspends, so `run` completes such a coroutine without an event loop. Sockets are
non-blocking and belong to no loop, so any thread or loop can reuse a connection.
"""

import asyncio
import math
import queue
import select
import socket
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from contextvars import Context
from typing import Any, cast
from weakref import WeakValueDictionary

from .._errors import UnavailableError
from .._runtime import start_thread, warn_once

MAX_CALLS = 64
"""How many calls of one client send requests at the same time."""

Background = Callable[[], Coroutine[Any, Any, None]]
_tasks: set[asyncio.Task[None]] = set()  # asyncio itself holds tasks weakly.


def run[T](call: Coroutine[Any, Any, T]) -> T:
    """Complete a coroutine that uses a blocking `Waiter`."""
    try:
        call.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    call.close()
    raise RuntimeError("a blocking call has tried to use an event loop")


def is_on_event_loop() -> bool:
    return asyncio._get_running_loop() is not None


def check_blocking_worker(needs_own_loop: bool) -> None:
    if needs_own_loop and is_on_event_loop():
        advice = "await the same method of AsyncQueue or AsyncClient"
        raise RuntimeError(f"a blocking worker cannot run coroutines in an event loop; {advice}")
    warn_if_on_event_loop()


def warn_if_on_event_loop() -> None:
    if is_on_event_loop():
        advice = "use AsyncQueue or AsyncClient there, whose methods are awaited"
        warn_once(f"a call of Queue or Client blocks the running event loop; {advice}")


def run_blocking[T](call: Coroutine[Any, Any, T]) -> T:
    """Like `run`, for a call that the application makes."""
    warn_if_on_event_loop()
    return run(call)


def is_ready(sock: socket.socket, to_write: bool, seconds: float) -> bool:
    """Block until a socket is ready. `select` is looked up each time, since gevent patches it."""
    if not hasattr(select, "poll"):
        readers, writers = ([], [sock]) if to_write else ([sock], [])
        return any(select.select(readers, writers, [sock], seconds))
    poll = select.poll()
    poll.register(sock.fileno(), select.POLLOUT if to_write else select.POLLIN)
    return bool(poll.poll(math.ceil(seconds * 1000)))


def too_many_calls() -> UnavailableError:
    return UnavailableError("TIMEOUT", "too many calls were ahead of this one")


class CallLimit:
    """The semaphores for `MAX_CALLS`. That of an event loop exists only while a call uses it."""

    def __init__(self) -> None:
        # A queue of permits is much faster than `threading.Semaphore`.
        self.threads: queue.SimpleQueue[None] = queue.SimpleQueue()
        for _ in range(MAX_CALLS):
            self.threads.put(None)
        self.loops: WeakValueDictionary[object, asyncio.Semaphore] = WeakValueDictionary()


class Signal:
    """Lets one thread wake another, once."""

    def __init__(self) -> None:
        self.is_abandoned = False
        """Whether the waiting has ended without the signal."""
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        self._lock.release()

    async def wait(self, seconds: float) -> bool:
        is_set = False
        try:
            is_set = self._lock.acquire(timeout=seconds)
            return is_set
        finally:
            self.is_abandoned = not is_set


class AsyncSignal(Signal):
    """The same for two coroutines of one event loop."""

    def __init__(self) -> None:
        self._woken: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self.is_abandoned = False

    def set(self) -> None:
        self._wake(True)

    def _wake(self, is_set: bool) -> None:
        if not self._woken.done():
            self._woken.set_result(is_set)

    async def wait(self, seconds: float) -> bool:
        timer = self._woken.get_loop().call_later(seconds, self._wake, False)
        is_set = False
        try:
            is_set = await self._woken
            return is_set
        finally:
            timer.cancel()
            self.is_abandoned = not is_set


class Waiter:
    """Waits on the caller's thread, and holds the time limits of one call, in seconds."""

    def __init__(self, timeout: float = 0, call_timeout: float | None = None) -> None:
        self.timeout = timeout
        """How long a request may go without progress."""
        self.call_timeout = call_timeout
        """The application's limit for this call, if it has given one."""
        self.deadline = math.inf
        """When even a request that makes progress is given up."""

    def limit(self, seconds: float) -> float:
        return max(min(seconds, self.deadline - time.monotonic()), 0)

    async def until_ready(self, sock: socket.socket, to_write: bool, seconds: float) -> None:
        if not await self._is_ready(sock, to_write, self.limit(seconds)):
            raise TimeoutError("timed out")

    async def _is_ready(self, sock: socket.socket, to_write: bool, seconds: float) -> bool:
        return is_ready(sock, to_write, seconds)

    async def sleep(self, seconds: float) -> None:
        time.sleep(max(seconds, 0))

    def loop(self) -> object:
        """Callers with the same value can wake each other."""
        return None

    def new_signal(self) -> Signal:
        return Signal()

    @staticmethod
    def start(work: Background, on_cancelled: Callable[[], None]) -> None:
        """Run a coroutine beside the caller. It must wait through this class."""
        start_thread("watch", lambda: run(work()))

    async def in_turn[T](
        self, limit: CallLimit, seconds: float, call: Callable[[], Awaitable[T]]
    ) -> T:
        """Make a call once there is room for it, if that is within `seconds`."""
        try:
            limit.threads.get(timeout=seconds)
        except queue.Empty:
            raise too_many_calls() from None
        try:
            return await call()
        finally:
            limit.threads.put(None)


class AsyncWaiter(Waiter):
    """Waits on the caller's event loop."""

    async def _is_ready(self, sock: socket.socket, to_write: bool, seconds: float) -> bool:
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[bool] = loop.create_future()

        def wake(result: bool) -> None:
            if not woken.done():
                woken.set_result(result)

        descriptor = sock.fileno()
        try:
            (loop.add_writer if to_write else loop.add_reader)(descriptor, wake, True)
        except NotImplementedError:  # The default event loop of Windows.
            return await asyncio.to_thread(is_ready, sock, to_write, seconds)
        timer = loop.call_later(seconds, wake, False)
        try:
            # A loop that was blocked may run the timer first, although the response has arrived.
            return await woken or is_ready(sock, to_write, 0)
        finally:
            timer.cancel()
            (loop.remove_writer if to_write else loop.remove_reader)(descriptor)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def loop(self) -> object:
        return asyncio.get_running_loop()

    def new_signal(self) -> Signal:
        return AsyncSignal()

    @staticmethod
    def start(work: Background, on_cancelled: Callable[[], None]) -> None:
        def on_done(task: asyncio.Task[None]) -> None:
            _tasks.discard(task)
            if task.cancelled():
                on_cancelled()

        # It serves other callers too, so it must not count as a part of this one's job.
        _tasks.add(task := asyncio.create_task(work(), context=Context()))
        task.add_done_callback(on_done)

    async def in_turn[T](
        self, limit: CallLimit, seconds: float, call: Callable[[], Awaitable[T]]
    ) -> T:
        semaphore = limit.loops.setdefault(asyncio.get_running_loop(), asyncio.Semaphore(MAX_CALLS))
        if semaphore.locked():
            try:
                await asyncio.wait_for(semaphore.acquire(), seconds)
            except TimeoutError:
                raise too_many_calls() from None
        else:
            await semaphore.acquire()
        try:
            return await call()
        finally:
            semaphore.release()
