"""The methods of `Queue` and `AsyncQueue` that change, follow, count and list existing jobs."""

import builtins
from collections import deque
from collections.abc import AsyncGenerator, Generator
from datetime import datetime
from types import EllipsisType
from typing import TYPE_CHECKING, Any

from ._arguments.calls import explained
from ._arguments.durations import run_time_of
from ._arguments.values import id_of
from ._calls import double, operations
from ._calls.data import encode_data
from ._calls.following import Changes, Updates, result_of
from ._calls.hold import Hold
from ._calls.jobs import Jobs
from ._calls.queue_channel import QueueChannel
from ._found import FoundJob, JobCounts, JobPage, ListedState, Outcome
from ._http.transport import timeout_of
from ._http.waiting import AsyncWaiter, Waiter, run_blocking
from ._models import Duration, Encoder, Json, Retry
from ._runtime import warn_once

_READ_OUTBOX = "pass a connection as transaction=, so that the call reads the outbox too"


class _Methods:
    _channel: QueueChannel
    _encoder: Encoder | None
    _outbox_ids: deque[str]
    """The ids of the latest jobs that this queue has added in a transaction."""
    _direct_ids: deque[str] | None
    """Those of the latest that it has added without one. None unless it names an outbox."""

    if TYPE_CHECKING:

        @property
        def _jobs(self) -> Jobs | double.Topic: ...

    async def _result(
        self, waiter: Waiter, id: str, timeout: Duration | None, transaction: object
    ) -> Any:
        id, seconds = id_of(id), timeout_of(timeout)
        return await result_of(self._follow(id, "result", transaction), waiter, id, seconds)

    def _changes(self, id: str, transaction: object) -> Changes:
        id = id_of(id)
        return Changes(self._follow(id, "changes", transaction), id)

    def _follow(self, id: str, kind: str, transaction: object) -> Updates:
        if transaction is None:
            self._check_not_in_outbox(id, _READ_OUTBOX)
        return self._jobs.follow(id, kind, transaction)

    async def _find(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None:
        id = id_of(id)
        if transaction is None:
            self._check_not_in_outbox(id, _READ_OUTBOX)
        return await self._jobs.find(waiter, id, transaction)

    def _check_not_in_outbox(self, id: str, advice: str) -> None:
        """nsqd does not know the outbox's rows, and would take an earlier job for the latest."""
        if id in self._outbox_ids:
            raise ValueError(f"job {id!r} was added in a transaction; {advice}")
        if self._direct_ids is not None and id not in self._direct_ids:
            raise ValueError(f"another process may have job {id!r} in the outbox; {advice}")

    async def _update(self, waiter: Waiter, id: str, data: object, options: Json) -> Outcome:
        body = None if data is ... else encode_data(data, "data", self._encoder)
        changes = operations.Update(id_of(id), body, options)
        self._check_not_in_outbox(id_of(id), "add it again with replace=True and transaction=")
        outcome, earlier = await operations.update(self._jobs, waiter, changes)
        if not outcome:
            return outcome
        if options["max_run_time"] is not None:
            self._channel.warn_of_run_time(run_time_of(options["max_run_time"]))
        order_by = self._channel.settings_in_effect.get("order_by", "off")
        is_ordered = order_by != "off" and (order_by != "key" or "key" in earlier)
        # A job that waits for a retry holds up its key, unlike one that was added with a delay.
        had_place = earlier["state"] == "waiting" or earlier.get("attempts")
        if is_ordered and had_place and not options["delay"]:
            warn_once("update() moves a job behind the other jobs with its order_by value")
        return outcome


@explained()
class JobMethods[Data](_Methods):
    def result(
        self, id: str, *, timeout: Duration | None = None, transaction: object = None
    ) -> Any:
        """Wait for a job, through its retries, and return what its handler has returned.

        The queue needs `keep_results`. All waits of a process share one request.

        Args:
            timeout: How long to wait; without a limit by default. The job goes on afterwards.
            transaction: A connection, as `add` takes it, whose own transaction has committed. It
                is needed for a job that was added in a transaction, and on a queue with
                `outbox_table` for every job that this queue has not added itself.

        Raises:
            ResultError: The job has no result, or none in time. Its `reason` says why.
            UnavailableError: No node could answer within the queue's `timeout`.
        """
        return run_blocking(self._result(Waiter(), id, timeout, transaction))

    def watch(self, id: str, *, transaction: object = None) -> Generator[FoundJob]:
        """Yield a job without its data, now and after each change, until it has ended.

        A loop that is slower than the job gets the latest change, and always the last one. It
        raises `ResultError` if there is no such job. `transaction` is as for `result`.
        """
        return _each_of(self._changes(id, transaction))

    def update(
        self,
        id: str,
        *,
        data: Data | EllipsisType = ...,
        delay: Duration | datetime | None = None,
        priority: int | None = None,
        attempts: int | None = None,
        retry: Retry | None = None,
        max_run_time: Duration | None = None,
    ) -> Outcome:
        """Change a waiting or delayed job. Returns `"updated"`, or else the job's state.

        The options are those of `add`, and a `delay` counts from this call. The job keeps the
        others and its due time. It goes behind the jobs that are waiting, with all its attempts.
        """
        options = _options_of(delay, priority, attempts, retry, max_run_time)
        return run_blocking(self._update(Waiter(), id, data, options))

    def promote(self, id: str) -> Outcome:
        """End the delay of a job or of its retry. Returns `"promoted"`, or else the job's state."""
        return run_blocking(operations.change(self._jobs, Waiter(), "promote", id))

    def retry(self, id: str) -> Outcome:
        """Run a dead job again, with all its attempts. Returns `"retried"`, or else its state.

        Of the jobs that have had a reused id, only the latest counts, as for `find`.
        """
        return run_blocking(operations.change(self._jobs, Waiter(), "retry", id))

    def rerun(self, id: str) -> Outcome:
        """Run a job again from its record. Returns `"added"`, or else the job's state.

        It needs the setting `keep_finished`. The job runs at once, with its data and options.
        """
        return run_blocking(operations.change(self._jobs, Waiter(), "rerun", id))

    def drop(self, id: str) -> Outcome:
        """Delete the dead jobs with this id. Returns `"dropped"`, or else the job's state."""
        return run_blocking(operations.change(self._jobs, Waiter(), "drop", id))

    def children_of(self, id: str) -> builtins.list[FoundJob]:
        """A job's children in the order given, each with its `state`, and its `result` or `error`.

        Raises:
            ResultError: With the reason `not_found`, if nsqd does not know the job.
            Postpone: In the job's own handler, if a child is being retried. Let it pass.
        """
        return run_blocking(operations.children(self._jobs, Waiter(), self._channel.topic, id))

    def counts(self) -> JobCounts:
        """Count the jobs in each state."""
        return run_blocking(operations.count(self._jobs, Waiter()))

    def pause(self) -> None:
        """Start no more jobs, on any worker, until `resume`. Running jobs continue."""
        run_blocking(self._jobs.set_paused(Waiter(), True))

    def resume(self) -> None:
        """End a pause."""
        run_blocking(self._jobs.set_paused(Waiter(), False))

    def is_paused(self) -> bool:
        """Whether `pause` or an operator has paused the queue. A hold is not a pause."""
        return self.counts().paused

    def hold(self, delay: Duration | datetime | None) -> None:
        """Start no job, on any worker, for this long or until this time. Running jobs continue.

        An earlier hold that lasts longer stays in effect, and None ends any hold but an operator's.
        """
        run_blocking(self._jobs.set_hold(Waiter(), None if delay is None else Hold.of(delay)))

    def records_since(self) -> datetime | None:
        """How far back the records of `keep_finished` go without a gap; None while there are none.

        A job that `find` does not know may have ended before this time.
        """
        return self.counts().records_since

    def list(
        self,
        state: ListedState = "pending",
        *,
        where: str | None = None,
        name: str | None = None,
        limit: int = 100,
        after: str | None = None,
    ) -> JobPage:
        """List a page of jobs, in the order in which they were added or have died.

        Args:
            state: `pending` stands for `waiting`, `delayed` and `running`. `finished` lists the
                records of the setting `keep_finished`, newest first.
            where: Only jobs with this value in their data, such as `json:/customer/id=c7`.
            name: Only jobs with this name.
            limit: The size of the page, up to 1,000. It also ends after 16 MiB of data.
            after: The `next` of the previous page.
        """
        return run_blocking(
            operations.list_jobs(self._jobs, Waiter(), state, where, name, limit, after)
        )


@explained()
class AsyncJobMethods[Data](_Methods):
    async def result(
        self, id: str, *, timeout: Duration | None = None, transaction: object = None
    ) -> Any:
        """Wait for what a job's handler returns. See `Queue.result`."""
        return await self._result(AsyncWaiter(), id, timeout, transaction)

    def watch(self, id: str, *, transaction: object = None) -> AsyncGenerator[FoundJob]:
        """Yield a job's changes, for `async for`. See `Queue.watch`."""
        return _each_of_async(self._changes(id, transaction))

    async def update(
        self,
        id: str,
        *,
        data: Data | EllipsisType = ...,
        delay: Duration | datetime | None = None,
        priority: int | None = None,
        attempts: int | None = None,
        retry: Retry | None = None,
        max_run_time: Duration | None = None,
    ) -> Outcome:
        """Change a waiting or delayed job. See `Queue.update`."""
        options = _options_of(delay, priority, attempts, retry, max_run_time)
        return await self._update(AsyncWaiter(), id, data, options)

    async def promote(self, id: str) -> Outcome:
        """End the delay of a job. See `Queue.promote`."""
        return await operations.change(self._jobs, AsyncWaiter(), "promote", id)

    async def retry(self, id: str) -> Outcome:
        """Run a dead job again. See `Queue.retry`."""
        return await operations.change(self._jobs, AsyncWaiter(), "retry", id)

    async def rerun(self, id: str) -> Outcome:
        """Run a job again from its record. See `Queue.rerun`."""
        return await operations.change(self._jobs, AsyncWaiter(), "rerun", id)

    async def drop(self, id: str) -> Outcome:
        """Delete the dead jobs with this id. See `Queue.drop`."""
        return await operations.change(self._jobs, AsyncWaiter(), "drop", id)

    async def children_of(self, id: str) -> builtins.list[FoundJob]:
        """A job's children in the order given. See `Queue.children_of`."""
        return await operations.children(self._jobs, AsyncWaiter(), self._channel.topic, id)

    async def counts(self) -> JobCounts:
        """Count the jobs in each state. See `Queue.counts`."""
        return await operations.count(self._jobs, AsyncWaiter())

    async def pause(self) -> None:
        """Start no more jobs. See `Queue.pause`."""
        await self._jobs.set_paused(AsyncWaiter(), True)

    async def resume(self) -> None:
        """End a pause. See `Queue.resume`."""
        await self._jobs.set_paused(AsyncWaiter(), False)

    async def is_paused(self) -> bool:
        """Whether the queue is paused. See `Queue.is_paused`."""
        return (await self.counts()).paused

    async def hold(self, delay: Duration | datetime | None) -> None:
        """Start no job for a while. See `Queue.hold`."""
        await self._jobs.set_hold(AsyncWaiter(), None if delay is None else Hold.of(delay))

    async def records_since(self) -> datetime | None:
        """How far back the records go. See `Queue.records_since`."""
        return (await self.counts()).records_since

    async def list(
        self,
        state: ListedState = "pending",
        *,
        where: str | None = None,
        name: str | None = None,
        limit: int = 100,
        after: str | None = None,
    ) -> JobPage:
        """List a page of jobs. See `Queue.list`."""
        waiter = AsyncWaiter()
        return await operations.list_jobs(self._jobs, waiter, state, where, name, limit, after)


def _each_of(changes: Changes) -> Generator[FoundJob]:
    try:
        while (job := run_blocking(changes.next(Waiter()))) is not None:
            yield job
    finally:
        changes.close()


async def _each_of_async(changes: Changes) -> AsyncGenerator[FoundJob]:
    try:
        while (job := await changes.next(AsyncWaiter())) is not None:
            yield job
    finally:
        changes.close()


def _options_of(
    delay: object, priority: object, attempts: object, retry: object, max_run_time: object
) -> Json:
    return {
        "delay": delay,
        "priority": priority,
        "attempts": attempts,
        "retry": retry,
        "max_run_time": max_run_time,
    }
