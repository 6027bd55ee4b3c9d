"""The queue of a backend that enqueues through the outbox."""

from collections import deque
from collections.abc import Generator, Iterable
from functools import partial
from typing import Any

from django.db import connections

from .._arguments.values import id_of
from .._calls import double
from .._calls.outgoing import Outgoing
from .._errors import UnavailableError
from .._found import FoundJob, Outcome
from .._http.waiting import Waiter, run, run_blocking
from .._models import Added, NewJob
from .._runtime import warn_once
from ._advice import TAKEN_ID
from ._commit import is_in_test_case, transactions_to_await
from ._commit_queue import add_after_commit, cancel_after_commit
from ._held_changes import HeldChanges


def faked_transactions(database: str) -> list[Any]:
    """A `FakeServer` writes no rows that could roll back, so its calls wait for the commit."""
    if double.active() is None:
        return []
    db = connections[database]
    return [db] if db.in_atomic_block and db.commit_on_exit and not is_in_test_case(db) else []


class OutboxQueue(HeldChanges):
    """Its calls go through Django's connection, and so are part of its transaction.

    Those for which the outbox has no kind of row wait for the commit instead.
    """

    def __init__(self, database: str, **arguments: Any) -> None:
        super().__init__(**arguments)
        self._database = database
        # Each of its calls reads the outbox itself.
        self._outbox_ids, self._direct_ids = deque(maxlen=0), None

    def add_bulk(
        self, jobs: Iterable[NewJob], *, transaction: object = None, **options: Any
    ) -> list[Added]:
        return super().add_bulk(jobs, transaction=self._or_default(transaction), **options)

    async def _store_jobs(
        self, waiter: Waiter, jobs: list[Outgoing], transaction: object
    ) -> list[Added]:
        if jobs and (databases := faked_transactions(self._database)):
            return add_after_commit(databases, self, waiter, jobs, "outbox")
        return await super()._store_jobs(waiter, jobs, transaction)

    def find(self, id: str, *, transaction: object = None) -> FoundJob | None:
        return super().find(id, transaction=self._or_default(transaction))

    def result(self, id: str, *, transaction: object = None, **options: Any) -> Any:
        return super().result(id, transaction=self._or_default(transaction), **options)

    def watch(self, id: str, *, transaction: object = None) -> Generator[FoundJob]:
        return super().watch(id, transaction=self._or_default(transaction))

    def cancel(self, id: str, *, running: bool = False, transaction: object = None) -> Any:
        if transaction is not None:
            return super().cancel(id, running=running, transaction=transaction)
        if running and self._in_outbox(id) is None:
            return self._stop(id)
        if databases := faked_transactions(self._database):
            return cancel_after_commit(databases, self, id, super().cancel) and "outbox"
        try:
            job = run_blocking(self._jobs.latest(Waiter(), id_of(id), connections[self._database]))
        except UnavailableError:
            if not self._is_in_transaction():
                raise
        else:
            # A row would free the id of a job that has run, so that a repeated enqueue ran again.
            if job is None or job.state not in ("outbox", "waiting", "delayed"):
                if job is not None:
                    # The relay would drop a following enqueue of this id, and nobody would be told.
                    warn_once(f"it is too late to cancel a task, and {TAKEN_ID}")
                return False
            if job.state != "outbox" and not self._is_in_transaction():
                return super().cancel(id)  # nsqd can tell at once whether it was in time.
        return super().cancel(id, transaction=connections[self._database])

    def _stop(self, id: str) -> Any:
        """A row cannot stop a job, so a stop inside a transaction waits for the commit instead."""
        stop = partial(super().cancel, running=True)
        if not (databases := transactions_to_await()):
            return stop(id)
        targets = [id] if double.active() is not None else self._message_ids(id)

        def stop_targets(_: str) -> bool:
            outcomes = [stop(target) for target in targets]
            return any(outcomes)

        return cancel_after_commit(databases, self, id, stop_targets, running=True) and "on_commit"

    def _message_ids(self, id: str) -> list[str]:
        """Unlike the id, these cannot name a later task that the relay publishes meanwhile."""
        job = run(self._jobs.answer(Waiter(), {"op": "find", "id": id_of(id)})).get("job", {})
        return [one["message_id"] for one in (job, job.get("running")) if one]

    def update(self, id: str, **changes: Any) -> Outcome:
        outcome = self._in_outbox(id)
        return super().update(id, **changes) if outcome is None else outcome

    def promote(self, id: str) -> Outcome:
        return super().promote(id) if (outcome := self._in_outbox(id)) is None else outcome

    def retry(self, id: str) -> Outcome:
        return super().retry(id) if (outcome := self._in_outbox(id)) is None else outcome

    def rerun(self, id: str) -> Outcome:
        return super().rerun(id) if (outcome := self._in_outbox(id)) is None else outcome

    def _in_outbox(self, id: str) -> Outcome | None:
        """A change in nsqd would overtake the rows that the outbox has for this id."""
        if double.active() is not None:
            return None
        outbox, db = self._real_jobs.outbox, connections[self._database]
        return (
            None
            if run_blocking(outbox.find(Waiter(), db, id_of(id))) is None
            else Outcome("outbox")
        )

    def _or_default(self, transaction: object) -> object:
        return connections[self._database] if transaction is None else transaction

    def _is_in_transaction(self) -> bool:
        db = connections[self._database]
        # `get_autocommit` would connect, which a test without a database may not.
        return not (db.settings_dict["AUTOCOMMIT"] if db.connection is None else db.autocommit)
