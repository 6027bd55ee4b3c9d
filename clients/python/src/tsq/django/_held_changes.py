"""The changes that have no row in the outbox, and so wait for the commit in every backend."""

import json
from collections.abc import Callable, Hashable
from datetime import datetime
from functools import partial
from typing import Any

from .._arguments.values import id_of
from .._calls import schedules
from .._calls.data import encode_data
from .._calls.hold import Hold
from .._calls.outgoing import outgoing
from .._found import Outcome
from .._http.waiting import Waiter, run
from .._models import Duration, Json, NewJob
from .._queue import Queue
from .._runtime import log, printable
from ._commit import held_calls, send_after_commit, transactions_to_await

ON_COMMIT = Outcome("on_commit")
_STATES_FOR = {
    "update": ("waiting", "delayed"),
    "promote": ("delayed",),
    "retry": ("dead",),
    "drop": ("dead",),
    "rerun": ("finished", "cancelled", "replaced", "expired", "dropped"),
}
"""The states of a job to which each call applies."""


class HeldChanges(Queue):
    """Within a transaction, each change is checked at once, and is sent after the commit."""

    def promote(self, id: str) -> Outcome:
        return self._change_job("promote", id, super().promote)

    def retry(self, id: str) -> Outcome:
        return self._change_job("retry", id, super().retry)

    def rerun(self, id: str) -> Outcome:
        return self._change_job("rerun", id, super().rerun)

    def drop(self, id: str) -> Outcome:
        return self._change_job("drop", id, super().drop)

    async def _update(self, waiter: Waiter, id: str, data: object, options: Json) -> Outcome:
        update = super()._update
        if not transactions_to_await():
            return await update(waiter, id, data, options)
        given = {name: value for name, value in options.items() if value is not None}
        outgoing(NewJob(None, id=id_of(id), **given), b"")
        # The caller may go on changing its object before the commit.
        copy = data if data is ... else json.loads(encode_data(data, "data", self._encoder))
        return self._change_job("update", id, lambda id: run(update(Waiter(), id, copy, options)))

    def _change_job(self, operation: str, id: str, change: Callable[[str], Outcome]) -> Outcome:
        if not (databases := transactions_to_await()):
            return change(id)
        id = id_of(id)
        # The job's state says nothing while earlier calls about it still wait for the commit.
        is_known = not held_calls(databases, self.name, id)
        if is_known and (state := self._state_against(operation, id)) is not None:
            return state

        def send() -> None:
            if not (outcome := change(id)) and is_known:
                text = "%s: the transaction has committed too late to %s %s, which is %s"
                log.warning(text, self.name, operation, printable(id), outcome)

        send_after_commit(databases, self.name, {id}, f"{operation}({id!r})", send)
        return ON_COMMIT

    def _state_against(self, operation: str, id: str) -> Outcome | None:
        """What the call would answer now, unless it would change the job."""
        find = {"op": "find", "id": id}
        reply = run(self._jobs.answer(Waiter(), find))
        job = reply.get("job", {})
        lacks_record = operation == "rerun" and "finished" not in job
        if job.get("state") in _STATES_FOR[operation] and not lacks_record:
            return None
        return Outcome(reply["result"])

    async def _store_schedule(self, waiter: Waiter, id: str, definition: Json) -> Any:
        store = partial(super()._store_schedule, id=id, definition=definition)
        if self._hold_back(_of_schedule(id), f"schedule({id!r})", lambda: run(store(Waiter()))):
            return ON_COMMIT
        return await store(waiter)

    def unschedule(self, id: str) -> Any:
        if not (databases := transactions_to_await()):
            return super().unschedule(id)
        id = schedules.schedule_id_of(id)
        may_exist = held_calls(databases, self.name, _of_schedule(id)) or self.find_schedule(id)
        self._hold_back(_of_schedule(id), f"unschedule({id!r})", partial(super().unschedule, id))
        return ON_COMMIT if may_exist else False

    def pause(self) -> None:
        self._now_or_on_commit("pause()", super().pause)

    def resume(self) -> None:
        self._now_or_on_commit("resume()", super().resume)

    def hold(self, delay: Duration | datetime | None) -> None:
        if delay is not None:
            Hold.of(delay)
        self._now_or_on_commit("hold()", partial(super().hold, delay))

    def _now_or_on_commit(self, label: str, send: Callable[[], object]) -> None:
        if not self._hold_back("", label, send):
            send()

    def _hold_back(self, target: Hashable, label: str, send: Callable[[], object]) -> bool:
        """Returns whether there is a transaction, after whose commit `send` is called."""
        if databases := transactions_to_await():
            send_after_commit(databases, self.name, {target}, label, send)
        return bool(databases)


def _of_schedule(id: str) -> tuple[str, str]:
    """A schedule may have the same id as a job."""
    return "schedule", id
