"""Holds tasks back until the transactions in which they were enqueued have committed."""

from collections.abc import Callable
from contextlib import nullcontext
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from django.db import connections

from .._calls import fake
from .._errors import UnavailableError
from .._runtime import log, printable, warn_once

_EARLY = "so a worker may run it before the commit, or after a rollback"
_OUTBOX = "or use the outbox ('outbox_table' in 'OPTIONS')"


def transactions_to_await(alias: str, wanted: bool | None) -> list[Any]:
    """This thread's connections that a task must wait for. `wanted` is None if nobody has said."""
    found = []
    for db in connections.all(initialized_only=True):
        if any(getattr(block, "_from_testcase", False) for block in db.atomic_blocks):
            continue  # A `TestCase` never commits, not even the blocks within its own.
        is_atomic = db.in_atomic_block and db.commit_on_exit
        if not is_atomic and (db.connection is None or db.autocommit):
            continue
        if wanted is None:
            warn_once(
                f"a task is enqueued inside a transaction, {_EARLY}; set 'ENQUEUE_ON_COMMIT' in"
                f" TASKS[{alias!r}] to True (or to False, if that is intended), {_OUTBOX}"
            )
        elif is_atomic:
            found.append(db)
        else:
            warn_once(
                f"ENQUEUE_ON_COMMIT cannot hold a task back while autocommit is off, {_EARLY};"
                f" enqueue it after the commit, {_OUTBOX}"
            )
    return found


class _Batch:
    """The tasks of one transaction.

    Django drops the remaining callbacks when one raises. So each failure is logged, and the first
    is raised only after the last task.
    """

    def __init__(self) -> None:
        self.waiting: WeakSet[_HeldTask] = WeakSet()
        """Django has the only reference to a task, and drops that at a rollback."""
        self.has_begun = False
        self.error: Exception | None = None
        self.unavailable: dict[str, UnavailableError] = {}
        """By queue, so that a request does not wait out the timeout for each of its tasks."""


_batches: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()


class _HeldTask:
    def __init__(
        self, batch: _Batch, commits: int, queue: str, label: str, send: Callable[[], object]
    ) -> None:
        self._batch = batch
        self._commits = commits
        self._queue = queue
        self._label = label
        self._send = send
        self._fake_server = fake.servers[-1] if fake.servers else None

    def on_commit(self) -> None:
        self._commits -= 1
        if self._commits > 0:
            return
        batch = self._batch
        batch.has_begun = True
        batch.waiting.discard(self)
        if (error := batch.unavailable.get(self._queue) or self._try_to_send()) is not None:
            text = "%s: the transaction has committed, but enqueueing %s has failed"
            log.error(text, self._queue, printable(self._label), exc_info=error)
            batch.error = batch.error or error
        if batch.error is not None and not batch.waiting:
            raise batch.error

    def _try_to_send(self) -> Exception | None:
        # A test's task must not reach nsqd, even if its FakeServer has ended before the commit.
        server: Any = self._fake_server
        try:
            with nullcontext() if server is None or server in fake.servers else server:
                self._send()
        except Exception as error:
            if isinstance(error, UnavailableError):
                self._batch.unavailable[self._queue] = error
            return error
        return None


def send_after_commit(
    databases: list[Any], queue: str, label: str, send: Callable[[], object]
) -> None:
    """Call `send` once all of these connections have committed."""
    batch = _batches.get(databases[0])
    if batch is None or batch.has_begun:
        batch = _batches[databases[0]] = _Batch()
    held = _HeldTask(batch, len(databases), queue, label, send)
    batch.waiting.add(held)
    for db in databases:
        db.on_commit(held.on_commit)
