"""Queues of background jobs."""

import inspect
from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, overload

from ._arguments.assignments import check_class_attributes, check_fields, watch_assignments
from ._arguments.calls import explained
from ._arguments.foreign import QUEUE_ATTRIBUTES
from ._arguments.job import (
    attempts_meant_by,
    attempts_of,
    check_retry_intent,
    warns_if_attempts_is_none,
)
from ._arguments.values import check_name, check_text, describe, id_of, integer_of
from ._calls import double, operations
from ._calls.children import children_of
from ._calls.data import check_encoder, encode_data
from ._calls.declaration import format_schedules, format_settings, settings_of
from ._calls.jobs import Jobs
from ._calls.outbox import DEFAULT_TABLE, Outbox
from ._calls.outgoing import Outgoing, outgoing
from ._calls.queue_channel import QueueChannel
from ._found import FoundJob, Outcome
from ._http.address import DEFAULT_URL
from ._http.closing import AsyncClosing, Closing
from ._http.node import Tls
from ._http.transport import DEFAULT_LEASE, Transport, enqueue_timeout_of
from ._http.waiting import AsyncWaiter, Waiter, check_blocking_worker, run_blocking
from ._job_methods import AsyncJobMethods, JobMethods
from ._models import (
    Added,
    Duration,
    Encoder,
    Job,
    NewJob,
    Retry,
    Schedule,
    Settings,
    read_job,
)
from ._runtime import caller, printable, running_job, warn_once
from ._schedule_methods import AsyncScheduleMethods, ScheduleMethods
from ._tracing import Tracing, check_tracing, process_of, send_span
from ._worker.handlers import Around, Handler, Handlers
from ._worker.mistakes import check_not_decorating, may_read_name
from ._worker.session import Session
from ._worker.signals import Stop

_Cancelled = bool | Literal["outbox"] | Outcome
_MAX_VERSION = 2**53 - 1
_init_job = inspect.unwrap(NewJob.__init__)
"""`add` knows its arguments, and saves the cost of explaining a wrong call."""

_USE_OUTBOX = "pass a connection as transaction=, so that the call goes through the outbox too"
_MAX_OUTBOX_IDS = 1_000
_MAX_DIRECT_IDS = 10_000


@watch_assignments
@warns_if_attempts_is_none
@explained(QUEUE_ATTRIBUTES)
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
        keep_results: bool | None = None,
        settings: Settings | None = None,
        schedules: Mapping[str, Schedule] | None = None,
        version: int = 0,
        encoder: Encoder | None = None,
        outbox_table: str | None = None,
        tracing: Tracing | None = None,
    ) -> None:
        """Create a queue. Its first call declares it to nsqd, and it need not be closed.

        An omitted setting keeps the value that another program has declared. `url`, `secret`,
        `tls`, `lease`, `timeout`, `encoder` and `tracing` are those of `Client`.

        Args:
            name: The name of the queue's topic.
            channel: The channel that workers consume.
            attempts: How many times a job runs before it becomes a dead letter; 5 by default.
            retry: The first and the longest delay before a retry; `10s..1h` by default.
            order_by: With `key`, jobs with the same key run one at a time and in order.
            keep_results: Store what each handler returns, for `result`. It is kept for a day, or
                for as long as the setting `keep_finished` says.
            settings: Other settings of the topic and the channel, such as `max_run_time`,
                `durability`, or `rate`, which is the most jobs that start in a period, in the whole
                queue. A duration is a `timedelta`, a number of seconds, or text such as `"1h"`.
            schedules: Recurring jobs, by name. Those that were declared earlier and are missing
                here are deleted.
            version: A program changes nothing that one with a higher version has declared.
            outbox_table: The table of `tsq outbox create`, for jobs in a transaction;
                `tsq_outbox` by default. Give it in every process of a queue that uses the outbox,
                so that it refuses the calls without a `transaction` that could miss a row there.
        """
        check_name(name, "name", "mail")
        check_name(channel, "channel", "workers")
        check_encoder(encoder)
        check_tracing(tracing)
        check_class_attributes(
            type(self), attempts=attempts, retry=retry, schedules=schedules, settings=settings
        )
        if order_by:
            check_text(order_by, "order_by", "key")
        if not isinstance(keep_results, bool | None):
            advice = 'for how long, give settings={"keep_finished": "7d"}'
            raise TypeError(f"keep_results must be True or False; {advice}")
        version = integer_of(version or 0, "version", 0, _MAX_VERSION)
        attempts = None if attempts is None else attempts_of(attempts)
        declared = settings_of(settings)
        if not declared.keys() & {"max_attempts", "max-attempts"}:
            attempts = attempts_meant_by(retry, attempts)
        for setting, value in (
            ("max_attempts", attempts),
            ("retry", retry),
            ("order_by", order_by),
            ("keep_results", keep_results),
        ):
            if value is not None and declared.setdefault(setting, value) != value:
                raise ValueError(f"{setting} is given both as an argument and in settings")
        own = {setting.replace("-", "_"): value for setting, value in declared.items()}
        check_retry_intent(own.get("retry"), own.get("max_attempts"))
        self.name = name
        self._has_attempts = own.get("max_attempts") is not None
        self._runs_once = own.get("max_attempts") == 1
        self._has_only_call_timeout = timeout is not None and "max_run_time" not in own
        self._transport = Transport(url, secret, tls, lease, timeout)
        self._encoder = encoder
        self._tracing = tracing
        definitions = None
        if schedules is not None:
            definitions = format_schedules(name, schedules, encoder, self._runs_once)
        self._channel = QueueChannel(
            self._transport, name, channel, format_settings(declared), definitions, version
        )
        table = DEFAULT_TABLE if outbox_table is None else outbox_table
        self._real_jobs = Jobs(self._channel, Outbox(name, table))
        self._outbox_ids = deque[str](maxlen=_MAX_OUTBOX_IDS)
        self._direct_ids = None if outbox_table is None else deque[str](maxlen=_MAX_DIRECT_IDS)
        self._given_schedules = schedules if isinstance(schedules, dict) else {}
        # Django's checks make queues only to test their options, and its worker declares them.
        if not str(caller().f_globals.get("__name__")).startswith("tsq.django"):
            self._channel.expect_use()

    if not TYPE_CHECKING:

        def __bool__(self):
            return True  # Otherwise Python would ask the next method.

        def __len__(self):
            raise TypeError("a queue has no len(); write counts().waiting")

        def __contains__(self, id):
            raise TypeError("a queue does not support `in`; write find(id)")

    @property
    def _jobs(self) -> Jobs | double.Topic:
        if (server := double.active()) is None:
            return self._real_jobs
        return server._queue(self.name, self._channel.settings, self._channel.schedules())

    async def _add(
        self, waiter: Waiter, jobs: Iterable[NewJob], transaction: object
    ) -> list[Added]:
        if type(jobs) is not list and not isinstance(jobs, Iterable):
            rule = "jobs must be a list such as [NewJob(data), NewJob(data)]"
            raise TypeError(f"{rule}, not {describe(jobs)}")
        checked = []
        for job in jobs:
            if not isinstance(job, NewJob):
                advice = "write add_bulk([NewJob(data) for data in items])"
                raise TypeError(f"each of jobs must be a tsq.NewJob, not {describe(job)}; {advice}")
            checked.append(self._outgoing(job))
        if transaction is None:
            await self._check_not_overtaking(waiter, checked)
        with send_span(self._tracing, self.name, [one.headers for one in checked]):
            results = await self._store_jobs(waiter, checked, transaction)
        if transaction is not None:
            self._outbox_ids.extend(result.id for result in results)
        elif self._direct_ids is not None:
            self._direct_ids.extend(result.id for result in results if not result.duplicate)
        if running_job.get() is not None:
            for one, result in zip(checked, results, strict=True):
                # The relay would meet the same duplicate, and could not tell anyone.
                is_dropped = result.duplicate or (result.status == "outbox" and not one.replace)
                if is_dropped and self._is_running_here(one.id):
                    advice = "to run it again, write replace=True, or raise Postpone(seconds)"
                    warn_once(f"a job that adds its own id makes only a duplicate; {advice}")
        return results

    if TYPE_CHECKING:

        def _check_not_in_outbox(self, id: str, advice: str) -> None: ...

    async def _check_not_overtaking(self, waiter: Waiter, jobs: list[Outgoing]) -> None:
        """Without a connection, the queue cannot see the rows that the relay would apply later."""
        names_outbox = self._direct_ids is not None
        if not names_outbox and not self._outbox_ids:
            return
        for job in jobs:
            if job.replace and (names_outbox or job.id in self._outbox_ids):
                problem = f"an older row in the outbox could replace job {job.id!r} again"
                raise ValueError(f"{problem}; {_USE_OUTBOX}")
        due = [job for job in jobs if not job.delay]
        order_by = await self._jobs.order_by(waiter) if due else "off"
        if order_by != "off" and (order_by != "key" or any(job.key for job in due)):
            problem = "the job could overtake a row in the outbox with its order_by value"
            raise ValueError(f"{problem}; {_USE_OUTBOX}")

    async def _store_jobs(
        self, waiter: Waiter, jobs: list[Outgoing], transaction: object
    ) -> list[Added]:
        return await self._jobs.add(waiter, jobs, transaction)

    def _outgoing(self, job: NewJob) -> Outgoing:
        check_fields(job)
        if job.retry is False and not self._has_attempts:
            job = replace(job, attempts=attempts_meant_by(job.retry, job.attempts))
        if job.retry is not None:
            check_retry_intent(job.retry, job.attempts or self._runs_once or None)
        message = outgoing(job, encode_data(job.data, "data", self._encoder).encode())
        if job.children is not None:
            message.children = children_of(job, self._outgoing)
        return message

    def _is_running_here(self, id: str) -> bool:
        job = running_job.get()
        return job is not None and (job.topic, job.id) == (self.name, id)

    async def _cancel(
        self, waiter: Waiter, id: str, running: bool, transaction: object
    ) -> _Cancelled:
        id = id_of(id)
        if not isinstance(running, bool):
            raise TypeError(f"running must be True or False, not {describe(running)}")
        if running and transaction is not None:
            raise ValueError("running=True takes no transaction, since the outbox stops no job")
        if running:
            outcome = await operations.change(self._jobs, waiter, "cancel", id, running=True)
            if outcome == "not_found" and id in self._outbox_ids:
                advice = "call cancel(id, transaction=...), which covers the outbox too"
                raise ValueError(f"job {id!r} was added in a transaction; {advice}")
            return outcome
        if transaction is None:
            self._check_not_in_outbox(id, _USE_OUTBOX)
            is_cancelled = await operations.change(self._jobs, waiter, "cancel", id) == "cancelled"
            if not is_cancelled:
                self._explain_not_cancelled(id)
            return is_cancelled
        await self._jobs.cancel_in(waiter, transaction, id)
        return "outbox"

    def _explain_not_cancelled(self, id: str) -> None:
        if self._is_running_here(id):
            warn_once("cancel() does not end a running job; in its handler, return or raise Reject")
        elif {id, id.removeprefix(f"{self.name}.")} & self._channel.schedules().keys():
            advice = "leave it out of schedules=, which is {} without any, and declare the queue"
            warn_once(f"cancel() removes a job, not a schedule; to delete a schedule, {advice}")

    def _check_schedules(self, handler: object = None) -> None:
        schedules = self._channel.schedules()
        if {f"{name}" for name in self._given_schedules} - schedules.keys():
            warn_once("Queue() has copied its schedules, so one that is added later has no effect")
        for name, one in schedules.items():
            if "job_name" not in one and may_read_name(handler):
                problem = f"job.name is None for the jobs of schedule {name!r}, and not its key"
                warn_once(f"{printable(self.name)}: {problem}; give its Schedule() a name=")
            if isinstance(handler, Mapping) and "job_name" not in one:
                problem = f"the jobs of schedule {name!r} have no name, so no handler runs them"
                advice = "give its Schedule() a name= that is a key of the handlers"
                warn_once(f"{printable(self.name)}: {problem}; {advice}")

    def _handlers(self, handler: Handler[Job[Any]], around: Around[Job[Any]] | None) -> Handlers:
        self._check_schedules(handler)
        if self._has_only_call_timeout:
            advice = 'to limit how long they run, give settings={"max_run_time": "10m"}'
            warn_once(f"a queue's timeout limits its calls to nsqd, not its jobs; {advice}")
        process = process_of(self._tracing, self.name, self._channel.name)
        return Handlers(self.name, read_job, handler, around, None, self._encoder, process)


@explained()
class Queue[Data = Any](_BaseQueue, Closing, JobMethods[Data], ScheduleMethods):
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
        max_run_time: Duration | None = None,
        replace: bool | Literal["after"] = False,
        reuse_id: bool = False,
        skip_if_taken: bool = False,
        children: Iterable[NewJob[Any]] | None = None,
        allow_failed_children: bool = False,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> Added:
        """Add a job, and return once nsqd has stored it.

        Args:
            data: Any value that JSON can hold.
            id: It is taken while its job is pending, and for an hour after the add. The same job
                is then a duplicate, and another one is refused. It is random by default.
            key: The key for `order_by` and `fair_by`. A queue that has neither refuses it.
            delay: How long the job waits, or until when. A negative one means now.
            priority: The lowest runs first.
            headers: Text that travels beside the data, such as a trace context.
            name: The kind of job, by which a worker chooses its handler.
            attempts: Replaces the queue's `attempts` for this job.
            retry: Replaces the queue's `retry` for this job.
            max_run_time: How long each attempt may run, from 1 s to 7 days. It replaces the queue's
                setting of that name.
            replace: Replace the waiting or delayed job with this id. If that is running, the new
                job runs after it. `"after"` is the same as `True`.
            reuse_id: The id is taken only while an earlier job with it is waiting, delayed or
                running, and not for the rest of the hour.
            skip_if_taken: The job is a duplicate if its id is taken, even by other content.
            children: Up to 10,000 jobs without ids, which are added atomically with this one. This
                job runs once every child has finished, and its handler reads them with
                `children_of(job.id)`. If a child fails, this job becomes dead without running. The
                queue needs `keep_results`, and no `order_by`.
            allow_failed_children: Run the job even if some of its `children` are dead, cancelled,
                expired or lost.
            transaction: A PostgreSQL connection, cursor or session of psycopg, asyncpg, Django or
                SQLAlchemy. The job is written to the outbox, and runs only if that commits.
            enqueue_timeout: How long this call may take, so that a web request can fail quickly.
                It replaces the queue's `timeout`.

        Raises:
            IdTakenError: The id belongs to a job with other data, name, key or children.
            RefusedError: For example with the code `TOPIC_FULL` or `AUTH_FAILED`.
            UnavailableError: The job may be stored. It is safe to add it with the error's `id`.
        """
        job = object.__new__(NewJob)
        _init_job(
            job,
            data,
            id=id,
            key=key,
            delay=delay,
            priority=priority,
            headers=headers,
            name=name,
            attempts=attempts,
            retry=retry,
            max_run_time=max_run_time,
            replace=replace,
            reuse_id=reuse_id,
            skip_if_taken=skip_if_taken,
            children=children,
            allow_failed_children=allow_failed_children,
        )
        return self.add_bulk([job], transaction=transaction, enqueue_timeout=enqueue_timeout)[0]

    def add_bulk(
        self,
        jobs: Iterable[NewJob[Data]],
        *,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> list[Added]:
        """Add many jobs in order, with one request for up to 1,000.

        `enqueue_timeout` applies to each request. A call that fails may have added some jobs. It is
        safe to add all with the error's `ids`. An `IdTakenError` comes once all others are added.
        """
        waiter = Waiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        return run_blocking(self._add(waiter, jobs, transaction))

    def declare(self) -> None:
        """Declare the queue with its settings and schedules now, instead of at its first use."""
        self._check_schedules()
        run_blocking(self._jobs.declare(Waiter()))

    def find(self, id: str, *, transaction: object = None) -> FoundJob | None:
        """Look a job up. Returns None only if nsqd is sure that it has none.

        A job that is still in the outbox is found only with a `transaction`, as `add` takes it.
        Where `result` needs that argument, this needs it too.

        Raises:
            ResultError: The outbox's relay has set the job aside, and nsqd has an earlier one.
        """
        return run_blocking(self._find(Waiter(), id, transaction))

    @overload
    def cancel(self, id: str) -> bool: ...
    @overload
    def cancel(
        self, id: str, *, running: bool = False, transaction: object = None
    ) -> _Cancelled: ...
    def cancel(self, id: str, *, running: bool = False, transaction: object = None) -> _Cancelled:
        """Remove a waiting or delayed job. Returns False if there is none; `find` tells why.

        If the job waits for the run of one that it has replaced, it is removed, but the result is
        False, because that run goes on.

        With `running`, a job that has started is stopped too, and is never retried. The result is
        then `"cancelled"` or `"stopping"`, or else the job's state, which is false.

        With a `transaction`, the cancellation is written to the outbox, where it also meets a job
        that the relay has not published yet. The result is then `"outbox"`, since the job may
        start before the relay applies it. Where `result` needs that argument, this needs it too.
        """
        return run_blocking(self._cancel(Waiter(), id, running, transaction))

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
        """Block and run jobs until SIGTERM or SIGINT, and return when the running ones have ended.

        A job is finished when its handler returns, and retried if that raises an exception other
        than `Reject`, `Postpone` and `HoldQueue`. If its lease is lost or it is cancelled,
        `job.lease_lost` becomes true and a coroutine is cancelled. With `keep_results`, what the
        handler returns is the job's result.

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
        handlers = self._handlers(handler, around)
        check_not_decorating(handler)
        check_blocking_worker(handlers.are_coroutines and not processes)
        session = Session(
            self._channel, handlers, concurrency, shutdown_timeout, processes, max_jobs_per_child
        )
        session.run(stop, signals)


@explained()
class AsyncQueue[Data = Any](_BaseQueue, AsyncClosing, AsyncJobMethods[Data], AsyncScheduleMethods):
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
        max_run_time: Duration | None = None,
        replace: bool | Literal["after"] = False,
        reuse_id: bool = False,
        skip_if_taken: bool = False,
        children: Iterable[NewJob[Any]] | None = None,
        allow_failed_children: bool = False,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> Added:
        """Add a job. See `Queue.add`."""
        job = object.__new__(NewJob)
        _init_job(
            job,
            data,
            id=id,
            key=key,
            delay=delay,
            priority=priority,
            headers=headers,
            name=name,
            attempts=attempts,
            retry=retry,
            max_run_time=max_run_time,
            replace=replace,
            reuse_id=reuse_id,
            skip_if_taken=skip_if_taken,
            children=children,
            allow_failed_children=allow_failed_children,
        )
        return (
            await self.add_bulk([job], transaction=transaction, enqueue_timeout=enqueue_timeout)
        )[0]

    async def add_bulk(
        self,
        jobs: Iterable[NewJob[Data]],
        *,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> list[Added]:
        """Add many jobs. See `Queue.add_bulk`."""
        waiter = AsyncWaiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        return await self._add(waiter, jobs, transaction)

    async def declare(self) -> None:
        """Declare the queue now. See `Queue.declare`."""
        self._check_schedules()
        await self._jobs.declare(AsyncWaiter())

    async def find(self, id: str, *, transaction: object = None) -> FoundJob | None:
        """Look a job up. See `Queue.find`."""
        return await self._find(AsyncWaiter(), id, transaction)

    @overload
    async def cancel(self, id: str) -> bool: ...
    @overload
    async def cancel(
        self, id: str, *, running: bool = False, transaction: object = None
    ) -> _Cancelled: ...
    async def cancel(
        self, id: str, *, running: bool = False, transaction: object = None
    ) -> _Cancelled:
        """Remove a waiting or delayed job. See `Queue.cancel`."""
        return await self._cancel(AsyncWaiter(), id, running, transaction)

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
        handlers = self._handlers(handler, around)
        session = Session(self._channel, handlers, concurrency, shutdown_timeout)
        await session.run_async(stop, signals)
