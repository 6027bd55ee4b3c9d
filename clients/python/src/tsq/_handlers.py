"""Runs an application's handlers: functions on threads, and coroutines on the caller's loop."""

import asyncio
import builtins
import inspect
import sys
import threading
import traceback
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from queue import SimpleQueue
from types import AsyncGeneratorType, GeneratorType
from typing import Generic, TypeVar

from ._background import background
from ._channel import Channel
from ._errors import Postpone, Reject
from ._models import Delivery, Json, format_duration
from ._signals import Stop, stop_on_signals
from ._transport import log
from ._worker import FINISH, GIVE_BACK, Lease, Response, Worker

D = TypeVar("D", bound=Delivery)

MAX_CONCURRENCY = 1000
"""The most messages that nsqd puts in one response."""


class Handlers(Generic[D]):
    """One call of `work` or `consume`."""

    _loop: asyncio.AbstractEventLoop
    _worker_loop: asyncio.AbstractEventLoop
    _worker: Worker
    _sentinel: asyncio.Future[None]
    """Cancelled when all tasks are, as at the end of the loop, before any of them has resumed.

    A task of its own awaits it. A handler's task could not tell, since timeouts cancel it too.
    """

    def __init__(
        self,
        channel: Channel,
        read: Callable[[Json], D],
        handler: Callable[[D], object],
        concurrency: int,
    ) -> None:
        is_generator = inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler)
        if is_generator or not callable(handler):
            raise TypeError("handler must be a function or a coroutine function")
        if not isinstance(concurrency, int) or not 1 <= concurrency <= MAX_CONCURRENCY:
            raise ValueError(f"concurrency must be an integer from 1 to {MAX_CONCURRENCY}")
        self._channel = channel
        self._read = read
        self._handler = handler
        self._concurrency = concurrency
        self._threads = 0 if inspect.iscoroutinefunction(handler) else concurrency
        self._inbox: SimpleQueue[Lease | None] = SimpleQueue()
        self._outbox: deque[tuple[Lease, Response]] = deque()
        self._is_flush_due = False
        self._is_cancelled = False

    def run(self, stop: Stop | None) -> None:
        # Outside `asyncio.run`, whose own handler of SIGINT would raise KeyboardInterrupt.
        with stop_on_signals() if stop is None else nullcontext(stop) as event:
            asyncio.run(self.run_async(event))

    async def run_async(self, stop: Stop | None) -> None:
        self._loop = asyncio.get_running_loop()
        with stop_on_signals() if stop is None else nullcontext(stop) as event:
            for _ in range(self._threads):
                threading.Thread(target=self._serve, name="tsq-handler", daemon=True).start()
            self._sentinel = self._loop.create_future()
            watching = self._loop.create_task(self._watch())
            working = asyncio.wrap_future(background().submit(self._work(event)))
            working.add_done_callback(lambda _: watching.cancel())
            try:
                await asyncio.shield(working)
            except asyncio.CancelledError:
                self._is_cancelled = True
                try:
                    await asyncio.shield(working)
                except asyncio.CancelledError:
                    if self._sentinel.cancelled():
                        await asyncio.shield(working)  # Until the jobs have been given back.
                raise

    async def _watch(self) -> None:
        await self._sentinel

    async def _work(self, stop: Stop) -> None:
        def is_stopping() -> bool:
            return self._is_cancelled or self._sentinel.cancelled() or stop.is_set()

        self._worker_loop = asyncio.get_running_loop()
        self._worker = Worker(self._channel, self._concurrency, self._start, is_stopping)
        try:
            await self._worker.run()
        finally:
            for _ in range(self._threads):
                self._inbox.put(None)

    def _start(self, leases: list[Lease]) -> None:
        if self._threads == 0:
            self._loop.call_soon_threadsafe(self._call_all, leases)
            return
        for lease in leases:
            self._inbox.put(lease)

    def _call_all(self, leases: list[Lease]) -> None:
        for lease in leases:
            if (pending := self._call(lease)) is not None:
                self._await(lease, pending)

    def _serve(self) -> None:
        while (lease := self._inbox.get()) is not None:
            # A lambda or a decorator may hide a coroutine function.
            if (pending := self._call(lease)) is not None:
                self._loop.call_soon_threadsafe(self._await, lease, pending)

    def _call(self, lease: Lease) -> Awaitable[object] | None:
        """Call the handler. Reports its outcome, unless it returns something to await."""
        try:
            lease.delivery = delivery = self._read(lease.received)
            if lease.is_lost:
                self._report(lease, GIVE_BACK)
                return None
            result = self._handler(delivery)
            if isinstance(result, (GeneratorType, AsyncGeneratorType)):
                raise TypeError("the handler has returned a generator, which nothing runs")
        except BaseException as error:
            self._report(lease, self._response_to(lease, error))
            return None
        if result is not None and inspect.isawaitable(result):
            return result
        self._report(lease, FINISH)
        return None

    def _await(self, lease: Lease, pending: Awaitable[object]) -> None:
        async def outcome() -> Response:
            try:
                await pending
            except BaseException as error:
                if self._sentinel.cancelled() and not isinstance(error, Postpone):
                    return GIVE_BACK
                return self._response_to(lease, error)
            # The handler may have caught its cancellation, and returned with its work half done.
            return GIVE_BACK if self._sentinel.cancelled() else FINISH

        def report(task: asyncio.Task[Response]) -> None:
            lease.task = None
            response = GIVE_BACK if task.cancelled() else task.result()
            # `sys.exit(1)` in a handler's subtask ends the loop. As after a crash, the running jobs
            # use an attempt, or that job would end one worker after another.
            ending = sys.exc_info()[1]
            if response is GIVE_BACK and isinstance(ending, SystemExit) and ending.code:
                response = self._response_to(lease, ending)
            self._report(lease, response)

        lease.task = task = self._loop.create_task(outcome())
        task.add_done_callback(report)
        if lease.is_lost or self._sentinel.cancelled():
            task.cancel()

    def _response_to(self, lease: Lease, error: BaseException) -> Response:
        error = _unwrap(error)
        if isinstance(error, Postpone):
            return "/postpone", {"delay": format_duration(error.seconds)}
        if lease.is_lost:
            return GIVE_BACK
        log.error("%s: %s has failed", self._channel.names["topic"], lease.id, exc_info=error)
        return "/reject" if isinstance(error, Reject) else "/requeue", {
            "error": "".join(traceback.format_exception_only(error)).strip()[:1024],
            "stack": "".join(traceback.format_exception(error))[-4096:],
        }

    def _report(self, lease: Lease, response: Response) -> None:
        """Pass an outcome to the worker. Waking its thread is slow, so one wake-up takes many."""
        # A handler that was told to stop may have returned with its work half done.
        if response is FINISH and lease.is_lost:
            response = GIVE_BACK
        self._outbox.append((lease, response))
        if not self._is_flush_due:
            self._is_flush_due = True
            self._worker_loop.call_soon_threadsafe(self._flush)

    def _flush(self) -> None:
        self._is_flush_due = False
        while self._outbox:
            self._worker.handled(*self._outbox.popleft())


def _unwrap(error: BaseException) -> BaseException:
    """Take a lone `Postpone` or `Reject` out of the group in which a `TaskGroup` raises it."""
    inner = error
    if sys.version_info >= (3, 11):
        while isinstance(inner, builtins.BaseExceptionGroup) and len(inner.exceptions) == 1:
            inner = inner.exceptions[0]
    return inner if isinstance(inner, Postpone | Reject) else error
