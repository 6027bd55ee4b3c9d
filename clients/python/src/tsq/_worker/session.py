"""One call of `work` or `consume`: starts a worker's threads, and waits for their end."""

import asyncio
import math
import sys
import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager, ExitStack, nullcontext

from .._arguments.values import describe, integer_of
from .._calls import double
from .._calls.channel import Channel
from .._models import Duration, seconds_of
from .._runtime import start_thread
from .handlers import Handlers
from .in_process import LoopRunner, ThreadRunner
from .processes import ForkServer, ProcessRunner
from .receiver import Receiver
from .signals import Stop, stop_on_signals
from .worker import Worker

MAX_CONCURRENCY = 1000
"""The most messages that nsqd puts in one response."""
MAX_JOBS = sys.maxsize
_TICK = 0.05
"""How often time limits and the stop event are checked. Only `is_set` is common to all events."""
_SIGNAL_CHECK = 0.2
"""How long the caller's thread sleeps at a time.

Python runs signal handlers only on the main thread, while that is awake. A signal does not wake it
if the signal reaches another thread, or arrives just before the main thread goes to sleep.
"""


class Session:
    def __init__(
        self,
        channel: Channel,
        handlers: Handlers,
        concurrency: int,
        shutdown_timeout: Duration | None,
        processes: bool = False,
        max_jobs_per_child: int | None = None,
    ) -> None:
        concurrency = integer_of(concurrency, "concurrency", 1, MAX_CONCURRENCY)
        if not isinstance(processes, bool):
            raise TypeError("processes must be True or False; their number is the concurrency")
        if max_jobs_per_child is not None:
            if not processes:
                raise ValueError("max_jobs_per_child needs child processes: add processes=True")
            max_jobs_per_child = integer_of(max_jobs_per_child, "max_jobs_per_child", 1, MAX_JOBS)
        limit = (
            math.inf
            if shutdown_timeout is None
            else seconds_of(shutdown_timeout, "shutdown_timeout")
        )
        self._channel = channel
        self._handlers = handlers
        self._concurrency = concurrency
        self._max_jobs = max_jobs_per_child
        self._stop: Stop = threading.Event()
        self._is_cancelled = False
        self._task: asyncio.Task[object] | None = None
        self._failure: BaseException | None = None
        self.ended: Future[None] = Future()
        self._needs_caller = threading.Event()  # To return, or to start an event loop.
        self.worker = Worker(channel, handlers, concurrency, limit, self._should_stop)
        self._coroutines = LoopRunner(self.worker, handlers, self._needs_caller.set)
        self._has_children = processes
        self._fork_server: ForkServer | None = None

    def run(self, stop: Stop | None, signals: bool) -> None:
        stop_event = _stop_event(stop, signals)
        self._prepare()
        # Outside `asyncio.run`, whose own handler of SIGINT would raise KeyboardInterrupt.
        with stop_event as self._stop:
            start_thread("worker", self._supervise)
            try:
                self._wait_until_needed()
            except BaseException:
                self._is_cancelled = True
                self._wait_until_needed()
                raise
            finally:
                if self._needs_caller.is_set() and not self.ended.done():
                    asyncio.run(self._serve_coroutines())
            self.ended.result()

    async def run_async(self, stop: Stop | None, signals: bool) -> None:
        stop_event = _stop_event(stop, signals)
        self._prepare()
        self._task = asyncio.current_task()
        with stop_event as self._stop:
            start_thread("worker", self._supervise)
            await self._serve_coroutines()

    @staticmethod
    def run_all(sessions: Sequence[Session]) -> None:
        """Run workers without coroutines until a signal comes, or one of them fails."""
        for session in sessions:
            session._prepare()
        with stop_on_signals() as stop:
            for session in sessions:
                session._stop = stop
                start_thread("worker", session._supervise)
            try:
                while not any(session._should_stop() for session in sessions):
                    time.sleep(_TICK)
            finally:
                for session in sessions:
                    session._is_cancelled = True
                for session in sessions:
                    session._wait_until_needed()
        for session in sessions:
            session.ended.result()

    def resize(self, concurrency: int) -> None:
        """Change the number of slots of a worker without child processes."""
        self._concurrency = concurrency
        if isinstance(runner := getattr(self.worker, "runner", None), ThreadRunner):
            runner.grow_to(concurrency)
        self.worker.set_concurrency(concurrency)

    def _prepare(self) -> None:
        """This forks, so call it before any worker starts a thread."""
        if double.active() is not None:
            advice = "call its run() instead, or reach nsqd within `with tsq.testing.RealServer():`"
            raise RuntimeError(f"a FakeServer has no workers; {advice}")
        if self._has_children:
            self._fork_server = ForkServer(self._handlers)

    def _wait_until_needed(self) -> None:
        while not self._needs_caller.wait(_SIGNAL_CHECK):
            pass

    def _keep_waking(self, loop: asyncio.AbstractEventLoop) -> None:
        """`signal.set_wakeup_fd` would need no timer, but it may be in use by the application."""
        if not self.ended.done():
            loop.call_later(_SIGNAL_CHECK, self._keep_waking, loop)

    async def _serve_coroutines(self) -> None:
        watching = self._coroutines.attach()
        self._keep_waking(asyncio.get_running_loop())
        working = asyncio.wrap_future(self.ended)
        working.add_done_callback(lambda _: watching.cancel())
        try:
            await asyncio.shield(working)
        except asyncio.CancelledError:
            self._is_cancelled = True
            try:
                await asyncio.shield(working)
            except asyncio.CancelledError:
                if self._coroutines.is_loop_ending:
                    await asyncio.shield(working)  # Until the jobs have been given back.
            raise

    def _should_stop(self) -> bool:
        return self._is_cancelled or self._coroutines.is_loop_ending or self._stop.is_set()

    def _is_asked_to_stop(self) -> bool:
        """A task learns of its cancellation only when the loop runs it again."""
        awaited = getattr(self._task, "_fut_waiter", None)
        is_cancelling = self._task is not None and (awaited is None or awaited.cancelled())
        return is_cancelling or self._should_stop()

    def _fail(self, error: BaseException) -> None:
        self._failure = self._failure or error
        self._is_cancelled = True

    def _supervise(self) -> None:
        worker = self.worker
        try:
            with ExitStack() as stack:
                (workers := self._channel.transport.workers.get()).add(self._is_asked_to_stop)
                stack.callback(workers.discard, self._is_asked_to_stop)
                if self._fork_server is not None:
                    stack.callback(self._fork_server.close)
                self._start_runner()
                stack.callback(worker.close)
                receiving = start_thread("receiver", self._receive)
                while not worker.has_ended(receiving.is_alive()):
                    time.sleep(_TICK)
                    worker.tick()
        except BaseException as error:
            self._fail(error)
        if self._failure is None:
            self.ended.set_result(None)
        else:
            self.ended.set_exception(self._failure)
        self._needs_caller.set()

    def _start_runner(self) -> None:
        worker, handlers, count = self.worker, self._handlers, self._concurrency
        if (server := self._fork_server) is not None:
            worker.runner = ProcessRunner(
                worker, server, handlers.topic, count, self._max_jobs, self._fail
            )
            return
        if handlers.are_coroutines:
            worker.runner = self._coroutines
        else:
            worker.runner = ThreadRunner(worker, handlers, count, self._coroutines)
        worker.backup.start()

    def _receive(self) -> None:
        try:
            Receiver(self._channel, self.worker).run()
        except BaseException as error:
            self._fail(error)


def _stop_event(stop: Stop | None, signals: bool) -> AbstractContextManager[Stop]:
    if not isinstance(signals, bool):
        advice = (
            "for other signals than SIGTERM and SIGINT, let their handler set an event in stop="
        )
        raise TypeError(f"signals must be True or False, not {describe(signals)}; {advice}")
    if stop is not None:
        if isinstance(stop, type) or not callable(getattr(stop, "is_set", None)):
            raise TypeError(f"stop must be an event, such as threading.Event(), not {stop!r}")
        return nullcontext(stop)
    return stop_on_signals() if signals else nullcontext(threading.Event())
