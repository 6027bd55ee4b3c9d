"""Background jobs and messages on tsq, over HTTP.

`Queue` adds and runs jobs, and `Client` publishes to and consumes any topic. Both block and are
thread-safe. `AsyncQueue` and `AsyncClient` have the same methods for asyncio.
"""

from ._client import AsyncClient, Client
from ._errors import Postpone, RefusedError, Reject, TsqError, UnavailableError
from ._models import Added, FoundJob, Job, Message
from ._queue import AsyncQueue, Queue

__all__ = [
    "Added",
    "AsyncClient",
    "AsyncQueue",
    "Client",
    "FoundJob",
    "Job",
    "Message",
    "Postpone",
    "Queue",
    "RefusedError",
    "Reject",
    "TsqError",
    "UnavailableError",
]
