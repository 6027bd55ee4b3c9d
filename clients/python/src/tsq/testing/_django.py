"""Gives each of Django's tests an empty `FakeServer`, as Django gives it an empty mailbox."""

import os
from functools import cache, wraps
from typing import Any

lazy from django.test import SimpleTestCase

from .._calls import double, reminder
from ._server import FakeServer

_current: list[FakeServer] = []
"""Has the server of the current test, once that has needed one."""
_pytest_test = ""


def fake_server() -> FakeServer:
    """In a test, the `FakeServer` that has its tasks. Each test begins with an empty one."""
    if not isinstance(server := double.active(), FakeServer):
        raise RuntimeError("tasks go to nsqd, since this is outside a test or within a RealServer")
    return server


def server_of_test() -> FakeServer:
    global _pytest_test
    # pytest names the running test here, followed by its phase.
    test = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    if test != _pytest_test:
        _pytest_test = test
        _current.clear()
    if not _current:
        _clear_before_each_test_case()
        reminder.is_test = True
        _current.append(FakeServer())
    return _current[0]


@cache
def _clear_before_each_test_case() -> None:
    """Django has no signal for the start of a test."""
    call = SimpleTestCase.__call__

    @wraps(call)
    def clear_and_call(*args: Any, **options: Any) -> Any:
        _current.clear()
        return call(*args, **options)

    SimpleTestCase.__call__ = clear_and_call
