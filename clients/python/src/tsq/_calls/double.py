"""The seam at which a test double takes the place of nsqd, for existing queues and clients too.

The library asks `active()`, and knows a double only by the protocols here. `tsq.testing` implements
them.
"""

import sys
from collections.abc import Callable
from typing import Protocol

from .._found import FoundJob
from .._http.waiting import Waiter
from .._models import Added, Json
from .following import Updates
from .hold import Hold
from .outgoing import Outgoing


class Topic(Protocol):
    """The methods of `Jobs` that a queue calls."""

    async def check_key_in_transaction(self, waiter: Waiter) -> None: ...

    async def check_size(self, waiter: Waiter, jobs: list[Outgoing]) -> None: ...

    async def order_by(self, waiter: Waiter) -> str: ...

    async def declare(self, waiter: Waiter) -> None: ...

    async def add(
        self, waiter: Waiter, jobs: list[Outgoing], transaction: object
    ) -> list[Added]: ...

    async def find(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None: ...

    async def latest(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None: ...

    async def answer(self, waiter: Waiter, call: Json, needs: frozenset[str] = ...) -> Json: ...

    def follow(self, id: str, kind: str, transaction: object) -> Updates: ...

    async def set_paused(self, waiter: Waiter, is_paused: bool) -> None: ...

    async def set_hold(self, waiter: Waiter, hold: Hold | None) -> None: ...

    async def cancel_in(self, waiter: Waiter, transaction: object, id: str) -> None: ...


class Server(Protocol):
    """What queues and clients call in place of nsqd."""

    def _queue(self, name: str, settings: Json, schedules: dict[str, Json]) -> Topic: ...

    def _publish(
        self, topic: str, messages: list[Outgoing], transaction: object
    ) -> list[Added]: ...

    def _declare(self, topic: str, channel: str, settings: Json) -> None: ...


servers: list[Server | None] = []
"""The servers that tests have chosen, with None for the real nsqd. The last gets all calls."""

_of_django_test: Callable[[], Server]


def use_in_django_tests(server_of_test: Callable[[], Server]) -> None:
    """Set where a Django test that has chosen no server gets one."""
    global _of_django_test
    _of_django_test = server_of_test


def active() -> Server | None:
    """The double that gets the calls, or None if they go to nsqd."""
    if servers:
        return servers[-1]
    # Django's runner and pytest-django set this, when they replace the mailbox.
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    if state is None or not hasattr(state, "saved_data"):
        return None
    return _of_django_test()
