"""Background jobs and messages on tsq, over HTTP.

`Queue` adds and runs jobs, and `Client` publishes to and consumes any topic. Both block and are
thread-safe. `AsyncQueue` and `AsyncClient` have the same methods for asyncio. `tsq.django` is a
backend for `django.tasks`, `tsq.otel` creates spans, and `tsq.testing` replaces nsqd in tests.
"""

import sys
from typing import TYPE_CHECKING

from ._arguments.foreign import MODULE_ATTRIBUTES as _ADVICE
from ._calls.double import use_in_django_tests as _use_in_django_tests
from ._calls.schedules import FoundSchedule, SchedulePage
from ._client import AsyncClient, Client
from ._consumer import Consumer
from ._errors import (
    HoldQueue,
    IdTakenError,
    Postpone,
    RefusedError,
    Reject,
    ResultError,
    TsqError,
    UnavailableError,
)
from ._found import ChildCounts, FoundJob, JobCounts, JobPage, Outcome
from ._models import Added, AddStatus, Job, JobState, Message, NewJob, NewMessage, Schedule
from ._queue import AsyncQueue, Queue
from ._worker.batches import Batch
lazy from .testing._django import server_of_test as _server_of_test

__all__ = [
    "AddStatus",
    "Added",
    "AsyncClient",
    "AsyncQueue",
    "Batch",
    "ChildCounts",
    "Client",
    "Consumer",
    "FoundJob",
    "FoundSchedule",
    "HoldQueue",
    "IdTakenError",
    "Job",
    "JobCounts",
    "JobPage",
    "JobState",
    "Message",
    "NewJob",
    "NewMessage",
    "Outcome",
    "Postpone",
    "Queue",
    "RefusedError",
    "Reject",
    "ResultError",
    "Schedule",
    "SchedulePage",
    "TsqError",
    "UnavailableError",
]

# Django's tests get a FakeServer even if they import only `tsq`. The lambda delays loading it.
_use_in_django_tests(lambda: _server_of_test())

if not TYPE_CHECKING:

    def __getattr__(name):
        problem = f"module 'tsq' has no attribute {name!r}"
        if name not in _ADVICE:
            raise AttributeError(problem)
        # `from tsq import …` would replace the text of an AttributeError, which `hasattr` needs.
        is_import = sys._getframe(1).f_code.co_name == "_handle_fromlist"
        raise (ImportError if is_import else AttributeError)(f"{problem}; {_ADVICE[name]}")
