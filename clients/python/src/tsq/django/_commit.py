"""Holds enqueues and other changes back until their transactions have committed."""

from collections.abc import Callable, Generator, Hashable, Set
from contextlib import contextmanager, nullcontext
from contextvars import ContextVar
from functools import partial
from itertools import count
from typing import Any, Literal
from weakref import WeakKeyDictionary

from django.db import connections
from django.db.transaction import TransactionManagementError

from .._calls import double
from .._errors import UnavailableError
from .._runtime import log, printable

_WITHOUT_AUTOCOMMIT = (
    "a task cannot wait for the commit while autocommit is off, so it could run after a rollback;"
    " commit and turn autocommit on first, use the outbox ('outbox_table' in 'OPTIONS'), or set"
    " 'ENQUEUE_ON_COMMIT' to False in TASKS to send tasks at once"
)

_is_sending = ContextVar("tsq_is_sending", default=False)

_Kind = Literal["enqueue", "cancel", "other"]
"""An `enqueue` adds one task, and is left out if its transaction cancels that task."""


@contextmanager
def at_once() -> Generator[None]:
    """Within this block, no call waits for a commit."""
    token = _is_sending.set(True)
    try:
        yield
    finally:
        _is_sending.reset(token)


def is_in_test_case(db: Any) -> bool:
    """A `TestCase` never commits, not even the blocks within its own."""
    return any(getattr(block, "_from_testcase", False) for block in db.atomic_blocks)


def transactions_to_await() -> list[Any]:
    """This thread's connections that a task must wait for."""
    found: list[Any] = []
    if _is_sending.get():
        return found
    for db in connections.all(initialized_only=True):
        if is_in_test_case(db):
            continue
        if db.in_atomic_block and db.commit_on_exit:
            found.append(db)
        elif db.connection is not None and not db.autocommit:
            raise TransactionManagementError(_WITHOUT_AUTOCOMMIT)
    return found


class _Batch:
    """The tasks of one transaction."""

    def __init__(self) -> None:
        self.has_begun = False
        self.unavailable: dict[str, UnavailableError] = {}
        """By queue, so that a request does not wait out the timeout for each of its tasks."""


_batches: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()
_committed: WeakKeyDictionary[Any, set[_HeldCall]] = WeakKeyDictionary()
"""By connection, the calls that have committed and are still to be sent."""
_numbers = count()
_failures: ContextVar[list[Exception]] = ContextVar("tsq_failures")
"""Of the commit whose callbacks are running. A callback may have transactions of its own."""


def _raise_after_callbacks(db: Any) -> None:
    """Django drops the remaining callbacks when one raises, so a failure waits for the last."""
    if "run_and_clear_commit_hooks" in vars(db):
        return

    def run_callbacks() -> None:
        failures: list[Exception] = []
        token = _failures.set(failures)
        try:
            type(db).run_and_clear_commit_hooks(db)
        finally:
            _failures.reset(token)
        if failures:
            raise failures[0]

    db.run_and_clear_commit_hooks = run_callbacks


class _HeldCall:
    """An enqueue or another change, which has two callbacks on each connection.

    `note_commit` precedes all of the application's callbacks, so that the call is known to have
    committed even if one of those raises. `take_turn` keeps the call's place among them.
    """

    def __init__(
        self,
        batch: _Batch,
        commits: int,
        queue: str,
        targets: Set[Hashable],
        label: str,
        send: Callable[[], object],
        kind: _Kind,
        cancels: list[_HeldCall],
    ) -> None:
        self.number = next(_numbers)
        self.queue = queue
        self.targets = targets
        """What it changes, such as the ids of tasks."""
        self.kind = kind
        self._cancels = [call for call in cancels if call.kind == "enqueue"]
        self._is_cancelled = False
        self._batch = batch
        self._commits = commits
        self._label = label
        self._send = send
        self._fake_server = double.active()

    def note_commit(self, db: Any) -> None:
        self._commits -= 1
        if self._commits > 0:
            return
        self._batch.has_begun = True
        _committed.setdefault(db, set()).add(self)
        # If they were sent, a worker could start them before the cancellation arrives.
        for call in self._cancels:
            call._is_cancelled = True

    def take_turn(self, db: Any) -> None:
        if self in _committed.get(db, ()):
            self.send(db)

    def send(self, db: Any) -> None:
        batch, queue = self._batch, self.queue
        _committed[db].discard(self)
        if self._is_cancelled:
            return
        if (error := batch.unavailable.get(queue) or self._try_to_send()) is not None:
            text = "%s: the transaction has committed, but %s has failed"
            log.error(text, queue, printable(self._label), exc_info=error)
            _failures.get([]).append(error)

    def _try_to_send(self) -> Exception | None:
        # A test's task must not reach nsqd, even if its FakeServer has ended before the commit.
        server: Any = self._fake_server
        try:
            with nullcontext() if server is None or server is double.active() else server:
                self._send()
        except Exception as error:
            if isinstance(error, UnavailableError):
                self._batch.unavailable[self.queue] = error
            return error
        return None


class _Guard:
    """Wraps a callback. If it raises, this sends the calls whose callbacks Django then skips."""

    def __init__(
        self, db: Any, callback: Callable[[], object], call: _HeldCall | None = None
    ) -> None:
        self.call = call
        self._db = db
        self._callback = callback

    def __call__(self) -> None:
        try:
            self._callback()
        except BaseException:
            for call in sorted(_committed.get(self._db, ()), key=lambda call: call.number):
                call.send(self._db)
            raise


def _guard_earlier_callbacks(db: Any) -> None:
    for index in reversed(range(len(db.run_on_commit))):
        savepoints, callback, is_robust = db.run_on_commit[index]
        if isinstance(callback, _Guard):
            return  # So are all before it.
        if not is_robust:
            db.run_on_commit[index] = savepoints, _Guard(db, callback), is_robust


def held_calls(databases: list[Any], queue: str, target: Hashable) -> list[_HeldCall]:
    """The calls about one task or schedule that wait for these connections, in order."""
    calls = {
        callback.call
        for db in databases
        for _, callback, _ in db.run_on_commit
        if isinstance(callback, _Guard) and callback.call
        if callback.call.queue == queue and target in callback.call.targets
    }
    return sorted(calls, key=lambda call: call.number)


def send_after_commit(
    databases: list[Any],
    queue: str,
    targets: Set[Hashable],
    label: str,
    send: Callable[[], object],
    kind: _Kind = "other",
    cancels: list[_HeldCall] | None = None,
) -> None:
    """Call `send` once all of these connections have committed.

    A cancellation gives the `held_calls` of its task as `cancels`.
    """
    batch = _batches.get(databases[0])
    if batch is None or batch.has_begun:
        batch = _batches[databases[0]] = _Batch()
    call = _HeldCall(batch, len(databases), queue, targets, label, send, kind, cancels or [])
    for db in databases:
        _raise_after_callbacks(db)
        _guard_earlier_callbacks(db)
        db.on_commit(_Guard(db, partial(call.take_turn, db), call))
        db.on_commit(partial(call.note_commit, db))
        db.run_on_commit.insert(0, db.run_on_commit.pop())
