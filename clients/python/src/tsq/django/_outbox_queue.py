"""The queue of a backend that enqueues through the outbox."""

from typing import Any

from django.db import connections

from .._models import FoundJob
from .._queue import Queue


class OutboxQueue(Queue):
    """Also finds and cancels the tasks that the relay has not published yet."""

    def __init__(self, database: str, **arguments: Any) -> None:
        super().__init__(**arguments)
        self._database = database

    def find(self, id: str, *, transaction: object = None) -> FoundJob | None:
        if transaction is None:
            transaction = connections[self._database]
        return super().find(id, transaction=transaction)

    def cancel(self, id: str, *, transaction: object = None, key: str | None = None) -> Any:
        if transaction is None and (job := self.find(id)) and job.state == "outbox":
            transaction, key = connections[self._database], job.key
        return super().cancel(id, transaction=transaction, key=key)
