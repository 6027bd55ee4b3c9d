"""`FakeServer` and `RealServer`, with which a test chooses where its calls go."""

import asyncio
import time
from collections.abc import Coroutine, Generator, Iterator
from contextlib import ExitStack, contextmanager
from contextvars import Context, copy_context
from heapq import nsmallest
from typing import Any

from .._arguments.calls import explained
from .._arguments.values import check_name
from .._calls import double, reminder
from .._calls.outgoing import Outgoing
from .._errors import HoldQueue, Postpone, Reject
from .._http.waiting import is_on_event_loop
from .._models import (
    Added,
    Duration,
    Job,
    Json,
    Message,
    Notices,
    read_job,
    read_message,
    seconds_of,
)
from .._runtime import warn_once
from .._worker.batches import Batch, Outcomes, outcomes_of
from .._worker.handlers import Around, Handler, Handlers, Remainder, unwrap
from ._topic import Clock, Entry, FakeTopic

_Runs = Iterator[tuple[Context, Coroutine[Any, Any, None], ExitStack]]
_MAX_RUNS = 10_000


@explained({})
class FakeServer:
    """Within `with`, it gets the calls of every queue and client, and keeps their jobs in memory.

    It knows ids, delays, priorities and every method of a queue but `work`. It runs no schedule,
    has no automatic retries or limits on run time, and adds a job with a `transaction` at once. Of
    the declared settings it reads only whether a job or a message may have a key, whether
    `dedupe_by` is off, and whether `keep_finished` or `keep_results` is set. For filters, use a
    `Broker`.
    """

    def __init__(self) -> None:
        self._clock = Clock(time.time())
        self._topics: dict[str, FakeTopic] = {}
        self._filters: dict[tuple[str, str], object] = {}
        self._was_entered = False

    def start(self) -> FakeServer:
        """Get the calls for the rest of the process, except within another server's `with`."""
        return self.__enter__()

    def __enter__(self) -> FakeServer:
        self._was_entered = reminder.is_test = True
        double.servers.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        double.servers.remove(self)

    async def __aenter__(self) -> FakeServer:
        return self.__enter__()

    async def __aexit__(self, *_: object) -> None:
        self.__exit__()

    def jobs(self, queue: str) -> list[Job]:
        """The waiting and delayed jobs of a queue, in the order in which they were added."""
        return [read_job(entry.received()) for entry in self._pending(queue, "queue")]

    def messages(self, topic: str) -> list[Message]:
        """The messages that were published to a topic."""
        entries = self._pending(topic, "topic")
        return [read_message(entry.received() | {"topic": topic}) for entry in entries]

    def advance(self, duration: Duration) -> None:
        """Move the server's clock, which otherwise stands still."""
        self._clock.now += seconds_of(duration, "duration")

    def run(
        self,
        queue: str,
        handler: Handler[Any] | Batch,
        *,
        channel: str | None = None,
        around: Around[Any] | None = None,
    ) -> None:
        """Run the jobs that are due on this thread, including those that they add.

        With `channel`, `queue` is a topic, and the handler is that of `consume`. Each channel gets
        every message of the topic.

        An exception other than `Reject`, `Postpone` and `HoldQueue` is raised here, and its job
        stays waiting. No job runs while the queue is paused or held.
        """
        for context, call, running in self._runs(queue, handler, channel, around):
            with running:
                if is_on_event_loop():
                    call.close()
                    raise RuntimeError("inside an event loop, write: await server.run_async(…)")
                context.run(asyncio.run, call)

    async def run_async(
        self,
        queue: str,
        handler: Handler[Any] | Batch,
        *,
        channel: str | None = None,
        around: Around[Any] | None = None,
    ) -> None:
        """Like `run`, with coroutines on the caller's event loop."""
        for context, call, running in self._runs(queue, handler, channel, around):
            with running:
                await context.run(asyncio.create_task, call)

    def _runs(self, name: str, handler: Any, channel: str | None, around: Any) -> _Runs:
        """Yields the part of each run that needs an event loop, and what must enclose it."""
        check_name(name, "queue", "mail")
        if channel is not None:
            check_name(channel, "channel", "billing")
            if self._filters.get((name, channel)) not in (None, False, "off"):
                raise ValueError("a FakeServer has no filters; test this channel with a Broker")
        if isinstance(handler, Batch):
            if channel is None or around is not None:
                raise ValueError("a Batch as handler needs channel=, and takes no around=")
            yield from self._batch_runs(name, channel, handler)
            return
        read: Any = read_job if channel is None else read_message
        handlers = Handlers(name, read, handler, around)
        names = {"topic": name, "channel": channel}
        for topic, (entry,) in self._due(name, channel, 1):
            with ExitStack() as stack:
                received = stack.enter_context(self._running(topic, entry))
                context = handlers.new_context()
                if remainder := context.run(handlers.call, received | names, entry.notices):
                    yield context, _complete(remainder, entry), stack.pop_all()

    def _batch_runs(self, name: str, channel: str, batch: Batch) -> _Runs:
        for topic, entries in self._due(name, channel, batch._size):
            names = {"topic": name, "channel": channel}
            messages = [read_message(entry.received() | names) for entry in entries]
            outcomes: Outcomes = []
            yield copy_context(), _call_batch(batch, messages, outcomes), ExitStack()
            for entry, outcome in zip(entries, outcomes, strict=True):
                with self._running(topic, entry):
                    if outcome is not None:
                        raise outcome

    def _queue(self, name: str, settings: Json, schedules: dict[str, Json]) -> FakeTopic:
        (topic := self._topic(name)).configure(settings)
        topic.check_schedules(schedules)
        return topic

    def _publish(self, topic: str, messages: list[Outgoing], transaction: object) -> list[Added]:
        return self._topic(topic).publish(messages, transaction)

    def _declare(self, topic: str, channel: str, settings: Json) -> None:
        self._topic(topic).configure(settings)
        if "filter" in settings:
            self._filters[topic, channel] = settings["filter"]

    def _topic(self, name: str) -> FakeTopic:
        return self._topics.setdefault(name, FakeTopic(self._clock, name))

    def _pending(self, name: str, parameter: str) -> list[Entry]:
        check_name(name, parameter, "mail")
        if not self._was_entered and self is not double.active():
            warn_once("a FakeServer gets calls only within `with FakeServer() as server:`")
        return self._topic(name).pending()

    def _due(
        self, queue: str, channel: str | None, count: int
    ) -> Iterator[tuple[FakeTopic, list[Entry]]]:
        topic = self._topic(queue if channel is None else f"{queue}/{channel}")
        for _ in range(_MAX_RUNS):
            topic.fail_parents()
            pending = self._pending(queue, "queue")
            if channel is not None:
                topic.follow_topic(self._topic(queue))
                pending = topic.pending()
            due = [one for one in pending if one.is_due(self._clock.now) and not one.awaited_run]
            if not due or topic.is_paused or topic.is_held:
                return
            yield topic, nsmallest(count, due, key=_rank)
        raise RuntimeError(f"{queue} still has jobs that are due, after {_MAX_RUNS} runs")

    @contextmanager
    def _running(self, topic: FakeTopic, entry: Entry) -> Generator[Json]:
        entry.notices = Notices()
        entry.state, entry.has_held, entry.is_replaced = "running", False, False
        entry.attempts += 1
        try:
            yield entry.received(topic.keeps_results)
        except BaseException as raised:
            if entry.notices.is_cancelled:
                topic.end_cancelled(entry)
                if isinstance(unwrap(raised), asyncio.CancelledError | Postpone | Reject):
                    return
                raise
            if isinstance(error := unwrap(raised), Postpone):
                topic.requeue(entry)
                if entry.is_replaced:
                    entry.error = "it was replaced while it ran, and that run did not finish"
                else:
                    entry.due = self._clock.now + error.seconds
                    entry.attempts -= 1
                if isinstance(error, HoldQueue):
                    entry.has_held = not entry.is_replaced
                    topic.hold_for(error.seconds)
                return
            entry.error = f"{type(error).__name__}: {error}"
            if not isinstance(error, Reject):
                topic.requeue(entry)
                raise
            entry.state = "dead"
        else:
            if entry.notices.may_be_half_done:
                topic.end_cancelled(entry)
                return
            entry.state = "finished"
        entry.ended = self._clock.now


@explained({})
class RealServer:
    """Within `with`, calls go to nsqd. That is for Django's tests, which get a `FakeServer`."""

    def __init__(self) -> None:
        """It has no options, since each queue and client knows its own address."""

    def start(self) -> RealServer:
        """Send calls to nsqd for the rest of the process, except within a `FakeServer`."""
        return self.__enter__()

    def __enter__(self) -> RealServer:
        double.servers.append(None)
        return self

    def __exit__(self, *_: object) -> None:
        del double.servers[max(i for i, server in enumerate(double.servers) if server is None)]


def _rank(entry: Entry) -> tuple[int, bool, float]:
    return int(entry.job.headers.get("##priority", 0)), not entry.has_held, entry.due


async def _call_batch(batch: Batch, messages: list[Message], outcomes: Outcomes) -> None:
    count = len(messages)
    try:
        outcomes += await outcomes_of(batch._handler(messages), count)
    except (Postpone, Reject) as error:
        outcomes += [error] * count


async def _complete(remainder: Remainder, entry: Entry) -> None:
    loop, task = asyncio.get_running_loop(), asyncio.current_task()

    def cancel() -> None:
        if entry.notices.has_outrun_cancellation:
            return
        if task is not None and not entry.notices.has_seen_loss and task.cancel():
            entry.notices.has_seen_loss = True

    entry.on_cancelled = lambda: loop.call_soon_threadsafe(cancel)
    try:
        await remainder()
    finally:
        entry.on_cancelled = None
