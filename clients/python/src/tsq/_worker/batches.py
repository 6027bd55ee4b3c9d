"""Gathers a consumer's messages into batches, and finds the messages that make a batch fail.

To the worker, each message has a handler of its own, which waits for the message's batch. Leases,
limits, responses and logs are therefore those of single messages.
"""

import asyncio
import concurrent.futures
import inspect
import queue
import random
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import nullcontext, suppress
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from functools import partial
from types import TracebackType
from typing import Any

from .._arguments.calls import explained
from .._arguments.values import describe, integer_of
from .._errors import Postpone, Reject
from .._models import Duration, Message, seconds_of
from .._runtime import start_thread
from .._tracing import Process
from .context import own_copy
from .handlers import unwrap
from .mistakes import check_handlers
from .results import check_result, complete

MAX_MESSAGES = 1000
"""How many messages a consumer can hold."""
_MAX_WAIT = 60
_STOP_CHECK = 0.05
_MAX_WAIT_ALONE = 0.5
"""Half of the shortest max_run_time. After this, a message that must run alone is postponed."""
_FAILURES_BEFORE_SINGLES = 3
"""After these failed calls in a row, single messages are tried. One bad message causes two."""
_OUTAGE_FAILURES = 11
_OUTAGE_FAILURES_AFTER_SUCCESS = 32

Outcomes = list[BaseException | None]


@explained()
class Batch:
    """A handler for `consume` that gets a list of messages.

    If the function returns a list with an item for each message, `False` or an exception there
    settles its message as if a handler had returned it. If the function raises, it is called again
    with parts of the batch until the bad messages fail alone, so it must be safe to repeat.
    """

    def __init__(
        self, handler: Callable[[list[Message]], object], *, size: int = 100, wait: Duration = 0.1
    ) -> None:
        """A batch starts when it has `size` messages, or when its first has waited for `wait`."""
        if not callable(handler):
            rule = "handler must be a function that takes a list of messages"
            raise TypeError(f"{rule}, not {describe(handler)}")
        check_handlers(handler, None)
        self._handler = handler
        self._size = integer_of(size, "size", 1, MAX_MESSAGES)
        self._wait = seconds_of(wait, "wait")
        if self._wait > _MAX_WAIT:
            raise ValueError(f"wait must be at most {_MAX_WAIT} seconds, not {describe(wait)}")


async def outcomes_of(result: object, count: int) -> Outcomes:
    """What a batch's handler has returned, for each message. Raises a failure of the whole."""
    result = await complete(result)
    if isinstance(result, list | tuple) and len(result) == count:
        return [_failure_in(item) for item in result]
    if isinstance(result, list | tuple) and any(item is False for item in result):
        raise ValueError(f"the handler has returned {len(result)} outcomes for {count} messages")
    _check_outcome(result)
    return [None] * count


def _check_outcome(result: object) -> None:
    if result is False:
        raise ValueError("the handler has returned False, which counts as a failure")
    check_result(result)


def _failure_in(item: object) -> BaseException | None:
    try:
        _check_outcome(item)
    except BaseException as error:
        return error
    return None


@dataclass(eq=False, slots=True)
class _Member:
    message: Message
    due: float
    outcome: asyncio.Future[BaseException | None]
    batch: list[_Member] = field(default_factory=list)
    task: asyncio.Task[None] | None = None
    is_cancelled: bool = False
    traceback: TracebackType | None = None

    def would_die_of(self, error: BaseException) -> bool:
        return self.message._notices.is_last_attempt or isinstance(unwrap(error), Reject)

    def settle(self, error: BaseException | None) -> None:
        if not self.outcome.done():
            self.traceback = None if error is None else error.__traceback__
            self.outcome.set_result(error)


class Batcher:
    """`concurrency` is the number of batches that run at a time."""

    def __init__(self, batch: Batch, process: Process | None) -> None:
        self.concurrency = 1
        self.size = batch._size
        self._batch = batch
        self._process = process
        self._context = copy_context()
        self._threads = _Threads()
        self._waiting: list[_Member] = []
        self._alone: list[_Member] = []
        """Those on their last retry. Another message may have hung their earlier batches."""
        self._tasks: set[asyncio.Task[None]] = set()
        self._timer: asyncio.TimerHandle | None = None

    def close(self) -> None:
        self._threads.close()

    async def handle(self, message: Message) -> None:
        loop = asyncio.get_running_loop()
        member = _Member(message, loop.time() + self._batch._wait, loop.create_future())
        if runs_alone := message._notices.is_last_attempt and message.attempts > 1:
            member.due = loop.time() + _MAX_WAIT_ALONE
        (self._alone if runs_alone else self._waiting).append(member)
        if runs_alone or len(self._waiting) >= self.size:
            self._start_due()
        elif self._timer is None:
            self._timer = loop.call_later(min(self._batch._wait, _STOP_CHECK), self._start_due)
        try:
            error = await asyncio.shield(member.outcome)
        except asyncio.CancelledError:
            await self._withdraw(member)
            raise
        if error is not None:
            # Several messages may share the error, and each raise would lengthen its traceback.
            raise error.with_traceback(member.traceback)

    async def _withdraw(self, member: _Member) -> None:
        """It waits for the running call, since a response lets the next message of its key go."""
        if member.task is None:
            for line in self._waiting, self._alone:
                if member in line:
                    line.remove(member)
            return
        member.is_cancelled = True
        if all(one.is_cancelled or one.outcome.done() for one in member.batch):
            member.task.cancel()
        await asyncio.wait([member.outcome])

    def _start_due(self) -> None:
        loop, waiting = asyncio.get_running_loop(), self._waiting
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        while self._alone:
            if len(self._tasks) < self.concurrency:
                self._start([self._alone.pop(0)])
            elif self._alone[0].due <= loop.time():
                # The current context may be that of another message, which is not postponed.
                self._alone.pop(0).settle(Context().run(Postpone, _MAX_WAIT_ALONE))
            else:
                self._timer = loop.call_later(_STOP_CHECK, self._start_due)
                return
        while waiting:
            left = 0 if waiting[0].message.stopping else waiting[0].due - loop.time()
            has_room = len(self._tasks) < self.concurrency
            if not has_room or (len(waiting) < self.size and left > 0):
                pause = min(left, _STOP_CHECK) if has_room else _STOP_CHECK
                self._timer = loop.call_later(pause, self._start_due)
                return
            batch, waiting[: self.size] = waiting[: self.size], []
            self._start(batch)

    def _start(self, batch: list[_Member]) -> None:
        context = own_copy(self._context, shares_containers=True)
        self._tasks.add(task := context.run(asyncio.create_task, self._run(batch)))
        task.add_done_callback(partial(self._ended, batch))
        for member in batch:
            member.batch, member.task = batch, task

    def _ended(self, batch: list[_Member], task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        for member in batch:
            member.settle(error)
        self._start_due()

    async def _run(self, batch: list[_Member]) -> None:
        messages = [member.message for member in batch]
        with nullcontext() if self._process is None else self._process(messages, True):
            await _search(batch, self._call)

    async def _call(self, messages: list[Message]) -> Outcomes:
        handler, count = self._batch._handler, len(messages)
        if inspect.iscoroutinefunction(handler):
            return await outcomes_of(handler(messages), count)
        call = partial(_call_in, copy_context(), handler, messages)
        result, error = await asyncio.wrap_future(self._threads.submit(call))
        if error is not None:
            if isinstance(error, Exception):
                raise error
            raise RuntimeError(f"the handler has raised {error!r}") from error
        return await outcomes_of(result, count)


def _call_in(context: Context, handler: Callable[[Any], object], messages: object) -> object:
    return own_copy(context).run(handler, messages)


async def _search(
    batch: list[_Member], call: Callable[[list[Message]], Awaitable[Outcomes]]
) -> None:
    """Settle each member, and raise the last failure that counts.

    A failed part is halved. If calls keep failing, single messages drawn at random tell many bad
    messages from an outage, in which the rest fail without being tried. That is an estimate, so a
    message that would become a dead letter is still tried.
    """
    parts = deque([batch])
    failures, limit = 0, _OUTAGE_FAILURES
    counted: Exception | None = None
    while parts:
        part = parts.popleft()
        if failures >= _FAILURES_BEFORE_SINGLES and len(part) > 1:
            single = random.choice(part)
            parts.append([member for member in part if member is not single])
            part = [single]
        for member in part:
            if member.is_cancelled:
                member.settle(None)
        if not (part := [member for member in part if not member.is_cancelled]):
            continue
        try:
            outcomes = await call([member.message for member in part])
            failures, limit = 0, _OUTAGE_FAILURES_AFTER_SUCCESS
        except Exception as error:
            failures += 1
            if isinstance(unwrap(error), Postpone):
                raise
            if failures >= limit:
                rest = [*one for one in parts]
                parts = deque([[member for member in rest if member.would_die_of(error)]])
                for member in rest:
                    if not member.would_die_of(error):
                        member.settle(error)
            if len(part) > 1:
                middle = (len(part) + 1) // 2
                parts += part[:middle], part[middle:]
                continue
            outcomes, counted = [error], error
        for member, outcome in zip(part, outcomes, strict=True):
            member.settle(outcome)
    if counted is not None:
        raise counted


class _Threads:
    """Keeps its threads, and so their database connections. They do not delay the exit."""

    def __init__(self) -> None:
        self._idle: queue.SimpleQueue[queue.SimpleQueue[Any]] = queue.SimpleQueue()
        self._inboxes: list[queue.SimpleQueue[Any]] = []

    def submit(self, call: Callable[[], object]) -> concurrent.futures.Future[Any]:
        """The result is what the call has returned, and what it has raised."""
        if self._idle.empty():
            self._inboxes.append(inbox := queue.SimpleQueue[Any]())
            start_thread("batch", self._serve, inbox)
        else:
            inbox = self._idle.get()
        inbox.put((call, future := concurrent.futures.Future[Any]()))
        return future

    def close(self) -> None:
        for inbox in self._inboxes:
            inbox.put(None)

    def _serve(self, inbox: queue.SimpleQueue[Any]) -> None:
        for call, future in iter(inbox.get, None):
            try:
                outcome: tuple[object, BaseException | None] = call(), None
            except BaseException as error:
                outcome = None, error
            self._idle.put(inbox)
            with suppress(concurrent.futures.InvalidStateError):  # Its batch is abandoned.
                future.set_result(outcome)
