"""Queues of background jobs."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Generic, Literal, overload

from ._calls import fake
from ._calls.declaration import format_schedules, format_settings
from ._calls.jobs import Jobs
from ._calls.outbox import DEFAULT_TABLE, Outbox
from ._calls.outgoing import outgoing
from ._calls.queue_channel import QueueChannel
from ._http.closing import AsyncClosing, Closing
from ._http.node import DEFAULT_URL, Tls
from ._http.transport import DEFAULT_LEASE, Transport, timeout_of
from ._http.waiting import AsyncWaiter, Waiter, run
from ._models import (
    Added,
    Data,
    Duration,
    Encoder,
    FoundJob,
    Job,
    NewJob,
    Retry,
    Schedule,
    Settings,
    encode_json,
    read_job,
)
from ._worker.handlers import Around, Handler, Handlers
from ._worker.session import Session
from ._worker.signals import Stop

if TYPE_CHECKING:
    from .testing import _FakeTopic

_Cancelled = bool | Literal["outbox"]


class _BaseQueue:
    def __init__(
        self,
        name: str,
        url: str | Sequence[str] = DEFAULT_URL,
        *,
        secret: str | None = None,
        tls: Tls | None = None,
        lease: Duration = DEFAULT_LEASE,
        timeout: Duration | None = None,
        channel: str = "workers",
        attempts: int | None = None,
        retry: Retry | None = None,
        order_by: str | None = None,
        settings: Settings | None = None,
        schedules: Mapping[str, Schedule] | None = None,
        version: int = 0,
        encoder: Encoder | None = None,
        outbox_table: str = DEFAULT_TABLE,
    ) -> None:
        """Create a queue. Its first call declares it to nsqd, and it need not be closed.

        An omitted setting keeps the value that another program has declared. `url`, `secret`,
        `tls`, `lease`, `timeout` and `encoder` are those of `Client`.

        Args:
            name: The name of the queue's topic.
            channel: The channel that workers consume.
            attempts: How many times a job runs before it becomes a dead letter; 5 by default.
            retry: The first and the longest delay before a retry; `10s..1h` by default.
            order_by: With `key`, jobs with the same key run one at a time and in order.
            settings: Other settings of the topic and the channel, such as `rate`. A duration is a
                `timedelta`, a number of seconds, or text such as `"1h"`.
            schedules: Recurring jobs, by name. Those that were declared earlier and are missing
                here are deleted.
            version: A program changes nothing that one with a higher version has declared.
            outbox_table: The table of `tsq outbox create`, for jobs in a transaction.
        """
        if attempts is not None and attempts < 1:
            raise ValueError("attempts must be at least 1; the setting max_attempts=0 has no limit")
        declared = dict(settings or {})
        for setting, value in ("max_attempts", attempts), ("retry", retry), ("order_by", order_by):
            if value is not None and declared.setdefault(setting, value) != value:
                raise ValueError(f"{setting} is given both as an argument and in settings")
        self.name = name
        self._transport = Transport(url, secret, tls, lease, timeout)
        self._encoder = encoder
        definitions = None if schedules is None else format_schedules(name, schedules, encoder)
        self._channel = QueueChannel(
            self._transport, name, channel, format_settings(declared), definitions, version
        )
        self._real_jobs = Jobs(self._channel, Outbox(name, outbox_table))

    @property
    def _jobs(self) -> "Jobs | _FakeTopic":
        return fake.servers[-1]._topic(self.name) if fake.servers else self._real_jobs

    async def _add(
        self, waiter: Waiter, jobs: Iterable[NewJob], transaction: object
    ) -> list[Added]:
        checked = []
        for job in jobs:
            if not isinstance(job, NewJob):
                raise TypeError(f"each job must be a tsq.NewJob(data), not a {type(job).__name__}")
            checked.append(outgoing(job, encode_json(job.data, self._encoder).encode()))
        return await self._jobs.add(waiter, checked, transaction)

    async def _cancel(
        self, waiter: Waiter, id: str, transaction: object, key: str | None
    ) -> _Cancelled:
        if transaction is None:
            return await self._jobs.cancel(waiter, id)
        await self._jobs.cancel_in(waiter, transaction, id, key)
        return "outbox"


class Queue(_BaseQueue, Closing, Generic[Data]):
    """A queue of jobs, shared with the queues of that name in Node and Go.

    It may be shared by threads, and survives a fork. `Queue[Mail]` gives its data a type.
    """

    def add(
        self,
        data: Data,
        *,
        id: str | None = None,
        key: str | None = None,
        delay: Duration | datetime | None = None,
        priority: int = 0,
        headers: Mapping[str, str] | None = None,
        name: str | None = None,
        attempts: int | None = None,
        retry: Retry | None = None,
        replace: bool | Literal["after"] = False,
        transaction: object = None,
        timeout: Duration | None = None,
    ) -> Added:
        """Add a job, and return once nsqd has stored it.

        Args:
            data: Any value that JSON can hold.
            id: A job is not added if one with its id is pending, or was added in the last hour.
                An id must be unique in the queue, not only within a key, and a repeat must have
                the same key. It is random by default.
            key: The key for `order_by` and `fair_by`.
            delay: How long the job waits, or until when.
            priority: The lowest runs first.
            headers: Text that travels beside the data, such as a trace context.
            name: The kind of job, by which a worker chooses its handler.
            attempts: Replaces the queue's `attempts` for this job.
            retry: Replaces the queue's `retry` for this job.
            replace: Replace the waiting or delayed job with this id. If that is running, nothing
                changes, but with `"after"` the new job runs after it. In a `transaction`, `True`
                adds the new job beside the running one.
            transaction: A PostgreSQL connection, cursor or session of psycopg, asyncpg, Django or
                SQLAlchemy. The job is written to the outbox, and runs only if that commits.
            timeout: Replaces the queue's `timeout`, so that a web request can fail quickly.

        Raises:
            RefusedError: For example with the code `TOPIC_FULL` or `AUTH_FAILED`.
            UnavailableError: The job may be stored. It is safe to add it with the error's `id`.
        """
        job = NewJob(
            data,
            id=id,
            key=key,
            delay=delay,
            priority=priority,
            headers=headers,
            name=name,
            attempts=attempts,
            retry=retry,
            replace=replace,
        )
        return self.add_bulk([job], transaction=transaction, timeout=timeout)[0]

    def add_bulk(
        self,
        jobs: Iterable[NewJob[Data]],
        *,
        transaction: object = None,
        timeout: Duration | None = None,
    ) -> list[Added]:
        """Add many jobs in order, with one request for up to 1,000. `timeout` applies to each.

        A call that fails may have added some. It is safe to add all with the error's `ids`.
        """
        return run(self._add(Waiter(call_timeout=timeout_of(timeout)), jobs, transaction))

    def declare(self) -> None:
        """Declare the queue with its settings and schedules now, instead of at its first use."""
        run(self._jobs.declare(Waiter()))

    def find(self, id: str, *, transaction: object = None) -> FoundJob | None:
        """Look a job up. Returns None only if every node was asked, and none knows it.

        A job that is still in the outbox is found only with a `transaction`, as `add` takes it.
        """
        return run(self._jobs.find(Waiter(), id, transaction))

    @overload
    def cancel(self, id: str) -> bool: ...
    @overload
    def cancel(self, id: str, *, transaction: object, key: str | None = None) -> _Cancelled: ...
    def cancel(self, id: str, *, transaction: object = None, key: str | None = None) -> _Cancelled:
        """Remove a waiting or delayed job. Returns False if there is none; `find` tells why.

        With a `transaction`, the cancellation is written to the outbox, where it also meets a job
        that the relay has not published yet. The result is then `"outbox"`, since the job may
        start before the relay applies it. An ordered queue in a cluster needs the job's `key` for
        that while a node runs nsqd 0.6.0.
        """
        return run(self._cancel(Waiter(), id, transaction, key))

    def work(
        self,
        handler: Handler[Job[Data]],
        *,
        concurrency: int = 1,
        stop: Stop | None = None,
        signals: bool = True,
        shutdown_timeout: Duration | None = None,
        around: Around[Job[Data]] | None = None,
        processes: bool = False,
        max_jobs_per_child: int | None = None,
    ) -> None:
        """Run jobs until SIGTERM or SIGINT, and return when the running ones have ended.

        A job is finished when its handler returns, and retried if that raises an exception other
        than `Reject` and `Postpone`. If its lease is lost, `job.lease_lost` becomes true and a
        coroutine is cancelled.

        Args:
            handler: A function, which runs on a thread, or a coroutine function. With a dict of
                them by job name, a job with another name is left to other workers.
            concurrency: How many jobs run at a time, up to 1,000.
            stop: An event that stops the worker instead of the signals.
            signals: With False, signals are left alone even without `stop`.
            shutdown_timeout: How long a stopping worker waits for its jobs; without a limit by
                default. It then gives them back, which uses no attempt.
            around: Takes a job, and returns a context manager in which its handler runs.
            processes: Run each handler in a forked child process, which is killed if it hangs.
            max_jobs_per_child: Replace a child after this many jobs, to free leaked memory.

        Raises:
            RefusedError: nsqd has refused the first request. Later failures are logged and retried.
        """
        handlers = Handlers(self.name, read_job, handler, around)
        session = Session(
            self._channel, handlers, concurrency, shutdown_timeout, processes, max_jobs_per_child
        )
        session.run(stop, signals)


class AsyncQueue(_BaseQueue, AsyncClosing, Generic[Data]):
    """`Queue` for asyncio. It is not bound to an event loop."""

    async def add(
        self,
        data: Data,
        *,
        id: str | None = None,
        key: str | None = None,
        delay: Duration | datetime | None = None,
        priority: int = 0,
        headers: Mapping[str, str] | None = None,
        name: str | None = None,
        attempts: int | None = None,
        retry: Retry | None = None,
        replace: bool | Literal["after"] = False,
        transaction: object = None,
        timeout: Duration | None = None,
    ) -> Added:
        """Add a job. See `Queue.add`."""
        job = NewJob(
            data,
            id=id,
            key=key,
            delay=delay,
            priority=priority,
            headers=headers,
            name=name,
            attempts=attempts,
            retry=retry,
            replace=replace,
        )
        return (await self.add_bulk([job], transaction=transaction, timeout=timeout))[0]

    async def add_bulk(
        self,
        jobs: Iterable[NewJob[Data]],
        *,
        transaction: object = None,
        timeout: Duration | None = None,
    ) -> list[Added]:
        """Add many jobs. See `Queue.add_bulk`."""
        return await self._add(AsyncWaiter(call_timeout=timeout_of(timeout)), jobs, transaction)

    async def declare(self) -> None:
        """Declare the queue now. See `Queue.declare`."""
        await self._jobs.declare(AsyncWaiter())

    async def find(self, id: str, *, transaction: object = None) -> FoundJob | None:
        """Look a job up. See `Queue.find`."""
        return await self._jobs.find(AsyncWaiter(), id, transaction)

    @overload
    async def cancel(self, id: str) -> bool: ...
    @overload
    async def cancel(
        self, id: str, *, transaction: object, key: str | None = None
    ) -> _Cancelled: ...
    async def cancel(
        self, id: str, *, transaction: object = None, key: str | None = None
    ) -> _Cancelled:
        """Remove a waiting or delayed job. See `Queue.cancel`."""
        return await self._cancel(AsyncWaiter(), id, transaction, key)

    async def work(
        self,
        handler: Handler[Job[Data]],
        *,
        concurrency: int = 1,
        stop: Stop | None = None,
        signals: bool = True,
        shutdown_timeout: Duration | None = None,
        around: Around[Job[Data]] | None = None,
    ) -> None:
        """Like `Queue.work`, with coroutines on the caller's event loop.

        Cancelling it also stops the worker, and waits for the running jobs. Inside another
        program, such as a web server, pass `signals=False`.
        """
        handlers = Handlers(self.name, read_job, handler, around)
        session = Session(self._channel, handlers, concurrency, shutdown_timeout)
        await session.run_async(stop, signals)
