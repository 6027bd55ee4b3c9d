"""Lets `tsq.testing` take the place of nsqd, for queues and clients that already exist.

`tsq.testing` imports this module, so the types here describe its classes without importing them.
"""

from typing import Protocol

from .._http.waiting import Waiter
from .._models import Added, FoundJob
from .outgoing import Outgoing


class Topic(Protocol):
    """A fake topic: `append` for a client, and the methods of `Jobs` for a queue."""

    def append(self, job: Outgoing) -> None: ...

    async def declare(self, waiter: Waiter) -> None: ...

    async def add(
        self, waiter: Waiter, jobs: list[Outgoing], transaction: object
    ) -> list[Added]: ...

    async def find(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None: ...

    async def cancel(self, waiter: Waiter, id: str) -> bool: ...

    async def cancel_in(
        self, waiter: Waiter, transaction: object, id: str, key: str | None
    ) -> None: ...


class Server(Protocol):
    """What queues and clients need from a `FakeServer`."""

    def _topic(self, name: str) -> Topic: ...


servers: list[Server] = []
"""The fake servers that are active. The last server gets all calls."""

was_used = False
"""Whether this process is a test, which need not declare anything."""
