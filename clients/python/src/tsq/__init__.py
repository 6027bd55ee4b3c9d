"""Background jobs and messages on tsq, over HTTP.

`Queue` adds and runs jobs, and `Client` publishes to and consumes any topic. Both block and are
thread-safe. `AsyncQueue` and `AsyncClient` have the same methods for asyncio. `tsq.django` is a
backend for `django.tasks`, and `tsq.testing` replaces nsqd in tests.
"""

from ._client import AsyncClient, Client
from ._errors import Postpone, RefusedError, Reject, TsqError, UnavailableError
from ._models import Added, AddStatus, FoundJob, Job, JobState, Message, NewJob, Schedule
from ._queue import AsyncQueue, Queue

__all__ = [
    "AddStatus",
    "Added",
    "AsyncClient",
    "AsyncQueue",
    "Client",
    "FoundJob",
    "Job",
    "JobState",
    "Message",
    "NewJob",
    "Postpone",
    "Queue",
    "RefusedError",
    "Reject",
    "Schedule",
    "TsqError",
    "UnavailableError",
]
