"""The queue of a backend that enqueues after the commit."""

from collections.abc import Callable
from functools import partial
from typing import Any

from .._arguments.values import id_of
from .._queue import Queue
from .._runtime import log, printable
from ._commit import held_calls, send_after_commit, transactions_to_await


class CommitQueue(Queue):
    """A cancellation within a transaction waits for the commit, in order with the enqueues."""

    def cancel(self, id: str, *, running: bool = False, transaction: object = None) -> Any:
        if transaction is not None or not (databases := transactions_to_await()):
            return super().cancel(id, running=running, transaction=transaction)
        cancel = partial(super().cancel, running=running)
        return cancel_after_commit(databases, self, id, cancel, running) and "on_commit"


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

    send_after_commit(databases, queue.name, id, f"cancelling {id}", send, cancels=earlier)
    return not earlier[-1].is_cancellation if earlier else is_waiting
