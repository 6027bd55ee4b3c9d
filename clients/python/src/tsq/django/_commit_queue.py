"""The queue of a backend that enqueues after the commit."""

from collections.abc import Callable
from functools import partial
from typing import Any

from .._arguments.values import id_of
from .._calls.children import problem_with
from .._calls.outgoing import Outgoing
from .._http.waiting import Waiter, run
from .._models import Added, AddStatus
from .._queue import Queue
from .._runtime import log, printable
from ._commit import held_calls, send_after_commit, transactions_to_await
from ._held_changes import HeldChanges


class CommitQueue(HeldChanges):
    """Every change within a transaction waits for the commit, in order with the enqueues."""

    async def _store_jobs(
        self, waiter: Waiter, jobs: list[Outgoing], transaction: object
    ) -> list[Added]:
        if transaction is not None or not jobs or not (databases := transactions_to_await()):
            return await super()._store_jobs(waiter, jobs, transaction)
        return add_after_commit(databases, self, waiter, jobs, "on_commit")

    def cancel(self, id: str, *, running: bool = False, transaction: object = None) -> Any:
        if transaction is not None or not (databases := transactions_to_await()):
            return super().cancel(id, running=running, transaction=transaction)
        cancel = partial(super().cancel, running=running)
        return cancel_after_commit(databases, self, id, cancel, running) and "on_commit"


def check_jobs(queue: Queue, jobs: list[Outgoing]) -> None:
    """Raise for a mistake while the transaction can still roll back."""
    has_children = any(job.children is not None for job in jobs)
    if has_children and (problem := problem_with(queue._channel.known_settings)):
        raise ValueError(problem)
    if any(one.key for job in jobs for one in job.family):
        run(queue._jobs.check_key_in_transaction(Waiter()))
    run(queue._jobs.check_size(Waiter(), [*job.family for job in jobs]))


def add_after_commit(
    databases: list[Any], queue: Queue, waiter: Waiter, jobs: list[Outgoing], status: AddStatus
) -> list[Added]:
    check_jobs(queue, jobs)
    others = f" and {len(jobs) - 1} more" if len(jobs) > 1 else ""
    send_after_commit(
        databases,
        queue.name,
        {job.id for job in jobs},
        f"adding {jobs[0].id}{others}",
        lambda: run(queue._jobs.add(Waiter(call_timeout=waiter.call_timeout), jobs, None)),
        "other" if others else "enqueue",
    )
    return [job.result(status) for job in jobs]


def cancel_after_commit(
    databases: list[Any],
    queue: Queue,
    id: str,
    cancel: Callable[[str], object],
    running: bool = False,
) -> bool:
    """Returns whether there is a task to cancel now."""
    id = id_of(id)
    earlier = held_calls(databases, queue.name, id)
    job = None if earlier else queue.find(id)
    states = ("waiting", "delayed", "running") if running else ("waiting", "delayed")
    is_waiting = job is not None and job.state in states

    def send() -> None:
        if not cancel(id) and is_waiting:
            text = "%s: the transaction has committed too late to cancel %s"
            log.warning(text, queue.name, printable(id))

    send_after_commit(databases, queue.name, {id}, f"cancelling {id}", send, "cancel", earlier)
    return earlier[-1].kind != "cancel" if earlier else is_waiting
