"""A consumer that runs beside other work, as in a web server."""

import asyncio
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Self

from ._arguments.calls import explained
from ._arguments.values import integer_of
from ._calls import double
from ._calls.channel import Channel
from ._http.waiting import warn_if_on_event_loop
from ._models import Duration, Message, read_message
from ._runtime import start_thread
from ._tracing import Tracing, process_of
from ._worker.batches import MAX_MESSAGES, Batch, Batcher
from ._worker.handlers import Around, Handlers
from ._worker.session import Session

EventHandler = Callable[[Message], object] | Batch
_POLL = 0.005


class Consumption:
    """The worker of a channel, for a handler of single messages or of batches."""

    def __init__(
        self,
        channel: Channel,
        tracing: Tracing | None,
        handler: EventHandler,
        around: Around[Message] | None,
        concurrency: int,
        shutdown_timeout: Duration | None,
        processes: bool = False,
        max_jobs_per_child: int | None = None,
    ) -> None:
        process = process_of(tracing, channel.topic, channel.name)
        self._batcher = None
        if isinstance(handler, Batch):
            if around is not None or processes:
                raise ValueError("a Batch takes neither around= nor processes=")
            self._batcher = Batcher(handler, process)
            handler, process = self._batcher.handle, None
        self.handlers = Handlers(channel.topic, read_message, handler, around, process=process)
        self.handlers.label = f"{channel.topic}/{channel.name}"
        slots = self._slots_for(concurrency)
        self.session = Session(
            channel, self.handlers, slots, shutdown_timeout, processes, max_jobs_per_child
        )
        if (batcher := self._batcher) is not None:
            self.session.ended.add_done_callback(lambda _: batcher.close())

    def set_concurrency(self, concurrency: int) -> None:
        self.session.resize(self._slots_for(concurrency))

    def _slots_for(self, concurrency: int) -> int:
        size = 1 if self._batcher is None else self._batcher.size
        advice = f"; a consumer holds up to {MAX_MESSAGES} messages in its batches" * (size > 1)
        self.concurrency = integer_of(concurrency, "concurrency", 1, MAX_MESSAGES // size, advice)
        if self._batcher is not None:
            self._batcher.concurrency = self.concurrency
        return self.concurrency * size


@explained(dict.fromkeys(["start", "run", "stop", "close"], "use it in `with` or `async with`"))
class Consumer:
    """The result of `Client.consumer`. It consumes during its `with` or `async with` block.

    The block begins once the first request has ended, so the channel exists unless nsqd is
    unavailable. The consumer then keeps trying. The end of the block waits for running handlers.
    With a `FakeServer` it counts as connected, and receives nothing.
    """

    __slots__ = ("_consumption", "_is_fake", "_running", "_stop", "_worker")

    def __init__(self, consumption: Consumption) -> None:
        self._consumption = consumption
        self._worker = consumption.session.worker
        self._worker.is_in_background = True
        self._stop = threading.Event()
        self._running: Future[None] | asyncio.Task[None] | None = None
        self._is_fake = False

    @property
    def is_connected(self) -> bool:
        """Whether it runs, and nsqd has answered its latest request. It is for a health probe."""
        return not self._stop.is_set() and (self._is_fake or self._worker.is_connected)

    @property
    def is_paused(self) -> bool:
        return self._worker.is_paused

    @property
    def concurrency(self) -> int:
        """How many handlers run at a time. Lowering it stops no running handler."""
        return self._consumption.concurrency

    @concurrency.setter
    def concurrency(self, count: int) -> None:
        self._consumption.set_concurrency(count)

    def pause(self) -> None:
        """Take no more messages until `resume`. Running handlers and other consumers continue."""
        self._worker.set_paused(True)

    def resume(self) -> None:
        self._worker.set_paused(False)

    def __enter__(self) -> Self:
        if self._needs_start():
            warn_if_on_event_loop()
            self._running = ended = Future[None]()
            start_thread("consumer", self._run, ended)
            try:
                while self._is_starting(ended):
                    time.sleep(_POLL)
            except BaseException:
                self._stop.set()
                raise
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        if isinstance(self._running, Future):
            self._running.result()

    async def __aenter__(self) -> Self:
        if self._needs_start():
            run = self._consumption.session.run_async(self._stop, False)
            self._running = task = asyncio.create_task(run)
            try:
                while self._is_starting(task):
                    await asyncio.sleep(_POLL)
            except BaseException:
                self._stop.set()
                raise
        return self

    async def __aexit__(self, *_: object) -> None:
        self._stop.set()
        if isinstance(self._running, asyncio.Task):
            await self._running

    def _needs_start(self) -> bool:
        if self._running is not None or self._stop.is_set():
            raise RuntimeError("a consumer runs only once; call consumer() again for another")
        self._is_fake = double.active() is not None
        return not self._is_fake

    def _is_starting(self, running: Future[None] | asyncio.Task[None]) -> bool:
        if running.done():
            running.result()  # Raises nsqd's refusal.
            return False
        return self._worker.has_answer is None

    def _run(self, ended: Future[None]) -> None:
        try:
            self._consumption.session.run(self._stop, False)
        except BaseException as error:
            ended.set_exception(error)
        else:
            ended.set_result(None)
