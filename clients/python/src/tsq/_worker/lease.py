"""One delivery of a message, and the responses that end it."""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from .._http.node import Node
from .._models import Json
from .._runtime import printable
from .run import TOO_LONG_TEXT, Run

Response = tuple[str, Json]
"""A route, with its parameters other than the token."""

HOLD = "hold"
"""A field that is for the worker, and is not sent: for how many seconds to hold the channel."""

FINISH: Response = ("/finish", {})
GIVE_BACK: Response = ("/postpone", {})
"""For a job that has not started."""
INTERRUPTED: Response = ("/postpone", {"reason": "interrupted"})
TOO_LONG: Response = ("/requeue", {"error": TOO_LONG_TEXT})


@dataclass(eq=False, slots=True)
class Lease:
    """A message, from its arrival until nsqd has confirmed the response. Times are monotonic."""

    received: Json
    node: Node
    received_at: float
    renewed_at: float
    requested_at: float = math.inf
    """nsqd counts the run time from some moment between this and `received_at`."""
    run_limit: float | None = None
    """The job's own `max_run_time`, or a channel's that renewals do not report."""
    abandon_at: float = math.inf
    """When the worker stops waiting for a handler that it has told to stop."""
    failed_at: float = -math.inf
    """When the latest renewal that has failed was sent."""
    node_down_at: float = -math.inf
    """When nsqd was last seen to be down. It grants a whole lease when it is back."""
    is_pinned: bool = False
    """Whether another address has said that only `node` takes the token."""
    response: Response | None = None
    result: Json | None = None
    """The fields that its finish carries."""
    progress: str | None = None
    """The progress that was sent last, at `progress_at`."""
    progress_at: float = -math.inf
    run: Run = field(default_factory=Run)
    on_notice: Callable[[], object] | None = None
    """Passes the notices of `run` on to a coroutine or a child process. It must not block."""

    @property
    def label(self) -> str:
        return label_of(self.received)

    @property
    def result_size(self) -> int:
        return sum(map(len, self.result.values())) if self.result else 0

    def notify(self) -> None:
        if (on_notice := self.on_notice) is not None:
            on_notice()


def label_of(received: Json) -> str:
    """For the log. An id or a name may be made from a user's text."""
    name = f"{name}, " if (name := received["headers"].get("name")) else ""
    id = received.get("publish_id") or received["id"]
    return printable(f"{id} ({name}attempt {received['attempts']})")


def tokens_of(leases: Iterable[Lease], path: str) -> list[str | Json]:
    """For a route that takes a result or a progress, each token is listed together with that."""
    tokens: list[str | Json] = []
    for lease in leases:
        token = lease.received["token"]
        if path == "/progress":
            token = {"token": token, "progress_json": lease.progress}
        elif path == "/finish" and lease.result:
            token = {"token": token, **lease.result}
        tokens.append(token)
    return tokens
