"""Runs handlers in the worker's process: functions on threads, and coroutines on an event loop."""

import asyncio
import queue
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context
from functools import partial
from typing import Any

from .._runtime import start_thread
from .handlers import Handlers, Remainder
from .lease import GIVE_BACK, INTERRUPTED, Lease, Response
from .worker import Worker


class LoopRunner:
    """Runs coroutines. A blocking `work` starts its event loop only when the first one appears."""

    can_kill = False

    def __init__(self, worker: Worker, handlers: Handlers, on_need: Callable[[], None]) -> None:
        self._worker = worker
        self._handlers = handlers
        self._on_need = on_need
        self._attached = threading.Event()
        self._loop: asyncio.AbstractEventLoop
        self._tasks: set[asyncio.Task[Any]] = set()  # asyncio itself holds tasks weakly.
        self._sentinel: asyncio.Future[None] | None = None
        """Cancelled when all tasks are, as at the end of the loop, before any of them has resumed.

        A task of its own awaits it. A handler's task could not tell, since timeouts cancel it too.
        """

    @property
    def is_loop_ending(self) -> bool:
        return self._sentinel is not None and self._sentinel.cancelled()

    def attach(self) -> asyncio.Task[None]:
        """Use the running loop. Returns a task to cancel when the worker has ended."""
        self._loop = asyncio.get_running_loop()
        self._sentinel = sentinel = self._loop.create_future()

        async def watch() -> None:
            await sentinel

        self._attached.set()
        return self._loop.create_task(watch())

    def start(self, leases: list[Lease]) -> None:
        self._submit(leases, partial(self._start_all, leases))

    def resume(self, lease: Lease, remainder: Remainder, context: Context) -> None:
        """Take over a run that has begun on a thread."""
        self._submit([lease], partial(self._spawn, lease, remainder, context))

    def abandon(self, lease: Lease) -> None:
        """It has been cancelled, and a loop has room for any number of tasks."""

    def close(self) -> None:
        """The loop belongs to the caller."""

    def _submit(self, leases: list[Lease], callback: Callable[[], None]) -> None:
        if not self._attached.is_set():
            self._on_need()
            self._attached.wait()
        try:
            self._loop.call_soon_threadsafe(callback)
        except RuntimeError:  # The loop is closed.
            for lease in leases:
                self._worker.handled(lease, GIVE_BACK)

    def _start_all(self, leases: list[Lease]) -> None:
        for lease in leases:
            # As with any task, the handler sees the variables of its creator, but cannot set them.
            lease.run.context = self._handlers.new_context(shares_containers=True)
            self._spawn(lease, None, lease.run.context)

    def _spawn(self, lease: Lease, remainder: Remainder | None, context: Context) -> None:
        run = self._start(lease) if remainder is None else self._complete(lease, remainder)
        task = self._loop.create_task(run, context=context)
        self._tasks.add(task)
        task.add_done_callback(partial(self._report, lease))

        def cancel_if_lost() -> None:
            if lease.run.has_outrun_cancellation:
                return
            if lease.run.is_lost and not lease.run.has_seen_loss and task.cancel():
                lease.run.has_seen_loss = True

        def on_notice() -> None:
            with suppress(RuntimeError):
                self._loop.call_soon_threadsafe(cancel_if_lost)

        lease.on_notice = on_notice
        if lease.run.is_lost:
            on_notice()
        if self.is_loop_ending:
            task.cancel()

    async def _start(self, lease: Lease) -> Response:
        if not self._worker.begin(lease):
            return GIVE_BACK
        result = self._handlers.start(lease.received, lease.run)
        return result if isinstance(result, tuple) else await self._complete(lease, result)

    async def _complete(self, lease: Lease, remainder: Remainder) -> Response:
        lease.run.enter_task()
        try:
            try:
                await remainder()
            finally:
                # The handler may have caught its cancellation, with its work half done.
                lease.run.has_seen_loss |= self.is_loop_ending
        except BaseException as error:
            return self._handlers.outcome(lease.received, lease.run, error)
        return self._handlers.outcome(lease.received, lease.run, None)

    def _report(self, lease: Lease, task: asyncio.Task[Response]) -> None:
        self._tasks.discard(task)
        if task.cancelled():
            self._worker.begin(lease)
        response = GIVE_BACK if task.cancelled() else task.result()
        # `sys.exit(1)` in a handler's subtask ends the loop. The running jobs use an attempt, or
        # that job would end one worker after another.
        ending = sys.exc_info()[1]
        if response is INTERRUPTED and isinstance(ending, SystemExit) and ending.code:
            lease.run.has_seen_loss = False
            response = self._handlers.outcome(lease.received, lease.run, ending)
        self._worker.handled(lease, response)


class ThreadRunner:
    """Has a thread for each slot, and one more for each abandoned handler."""

    can_kill = False

    def __init__(self, worker: Worker, handlers: Handlers, count: int, loop: LoopRunner) -> None:
        self._worker = worker
        self._handlers = handlers
        self._count = 0
        self._loop = loop
        self._inbox: queue.SimpleQueue[Lease | None] = queue.SimpleQueue()
        # Whoever removes a lease from here first decides whether its thread is replaced.
        self._calling: dict[Lease, bool] = {}
        self.grow_to(count)

    def grow_to(self, count: int) -> None:
        while self._count < count:
            self._count += 1
            start_thread("handler", self._serve)

    def start(self, leases: list[Lease]) -> None:
        for lease in leases:
            self._inbox.put(lease)

    def abandon(self, lease: Lease) -> None:
        if self._calling.pop(lease, False):
            start_thread("handler", self._serve)

    def close(self) -> None:
        for _ in range(self._count):
            self._inbox.put(None)

    def _serve(self) -> None:
        is_needed = True
        while is_needed and (lease := self._inbox.get()) is not None:
            self._calling[lease] = True
            if self._worker.begin(lease):
                context = lease.run.context = self._handlers.new_context()
                result = context.run(self._handlers.start, lease.received, lease.run)
                if isinstance(result, tuple):
                    self._worker.handled(lease, result)
                else:
                    self._loop.resume(lease, result, context)
            is_needed = self._calling.pop(lease, False)
