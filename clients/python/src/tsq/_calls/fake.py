"""Lets `tsq.testing` take the place of nsqd, for queues and clients that already exist.

`tsq.testing` imports this module, so the types here describe its classes without importing them.
"""

import os
import sys
from collections.abc import Iterable
from functools import cache, wraps
from importlib import import_module
from typing import Any, Protocol

from .._found import FoundJob
from .._http.waiting import Waiter
from .._models import Added, Json
from .following import Updates
from .hold import Hold
from .outgoing import Outgoing
from .taken_ids import Status


class Topic(Protocol):
    """A fake topic: `publish` for a client, and the methods of `Jobs` for a queue."""

    def configure(self, settings: Json) -> None: ...

    def check_schedules(self, declared: dict[str, Json]) -> None: ...

    def check_event_key(self) -> None: ...

    def check_event_options(self, settings: Iterable[str]) -> None: ...

    def publish(self, message: Outgoing) -> Status: ...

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
    """What queues and clients need from a `FakeServer`."""

    def _topic(self, name: str) -> Topic: ...

    def _declare(self, topic: str, channel: str, settings: Json) -> None: ...


servers: list[Server | None] = []
"""The servers that tests have chosen, with None for the real nsqd. The last gets all calls."""

was_used = False
"""Whether this process is a test, which need not declare anything."""

_of_django_test: list[Server] = []
"""Has the server of the current test, once that has needed one."""
_pytest_test = ""


def active() -> Server | None:
    """The fake server that gets the calls, or None if they go to nsqd."""
    if servers:
        return servers[-1]
    # Django's runner and pytest-django set this, when they replace the mailbox.
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    if state is None or not hasattr(state, "saved_data"):
        return None
    return _server_of_django_test()


def _server_of_django_test() -> Server:
    """Each test has its own, as it has an empty mailbox."""
    global was_used, _pytest_test
    # pytest names the running test here, followed by its phase.
    test = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    if test != _pytest_test:
        _pytest_test = test
        _of_django_test.clear()
    if not _of_django_test:
        _clear_before_each_test_case()
        was_used = True
        _of_django_test.append(import_module("tsq.testing").FakeServer())
    return _of_django_test[0]


@cache
def _clear_before_each_test_case() -> None:
    """Django has no signal for the start of a test."""
    test_case = import_module("django.test").SimpleTestCase
    call = test_case.__call__

    @wraps(call)
    def clear_and_call(*args: Any, **options: Any) -> Any:
        _of_django_test.clear()
        return call(*args, **options)

    test_case.__call__ = clear_and_call
