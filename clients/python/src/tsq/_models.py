"""What handlers and callers get, and how it is read from nsqd's JSON."""

import json
import math
from base64 import b64decode
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from typing import Any

Duration = timedelta | float
"""A `timedelta`, or a number of seconds."""

Settings = Mapping[str, str | float | None]
Json = dict[str, Any]

_STATES = {"deferred": "delayed", "in_flight": "running"}


@dataclass(kw_only=True, slots=True)
class Delivery:
    """What a job and a message have in common."""

    id: str = ""
    """The id that the publisher gave it, or else nsqd's. It is the same in every attempt."""
    key: str | None = None
    attempts: int = 1
    """Which attempt this is, from 1."""
    headers: Mapping[str, Any] = field(default_factory=dict)
    """Names that begin with `##` are tsq's own."""
    lease_lost: bool = False
    """Becomes true when another worker may get it. Return or raise then: it will run again."""


@dataclass(slots=True)
class Message(Delivery):
    """A message of a topic."""

    body: bytes

    def json(self) -> Any:
        """Parse the body as JSON."""
        return json.loads(self.body)


@dataclass(slots=True)
class Job(Delivery):
    """A job of a queue. To test a handler, call it with `Job(data)`."""

    data: Any
    name: str | None = None


@dataclass(frozen=True, slots=True)
class Added:
    """The result of adding a job."""

    id: str
    duplicate: bool
    """Whether nsqd already had this id from another call."""


@dataclass(frozen=True, slots=True)
class FoundJob:
    """What nsqd knows of a job. A field is None if it is unknown."""

    id: str
    state: str
    """`waiting`, `delayed`, `running`, `finished` or `dead`. With the setting `keep_finished`,
    also `cancelled`, `replaced`, `expired` or `dropped`."""
    completed: bool
    """Whether a handler is known to have succeeded. `finished` alone does not prove that."""
    data: Any
    name: str | None
    key: str | None
    attempts: int | None
    due: datetime | None
    error: str | None


def seconds_of(duration: Duration, name: str) -> float:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if not isinstance(seconds, int | float):
        raise TypeError(f"{name} must be a timedelta or a number of seconds, not {duration!r}")
    if not 0 <= seconds < math.inf:
        raise ValueError(f"{name} must be finite and not negative, but is {duration!r}")
    return seconds


def format_duration(seconds: float) -> str:
    return f"{math.ceil(seconds * 1000)}ms"


def encode_json(value: object) -> bytes:
    # Other languages cannot read NaN.
    return json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":")).encode()


def read_message(received: Json) -> Message:
    text = received.get("body")
    return Message(
        b64decode(received["body_base64"]) if text is None else text.encode(),
        id=received.get("publish_id") or received["id"],
        key=received.get("key"),
        attempts=received["attempts"],
        headers=received["headers"],
    )


def read_job(received: Json) -> Job:
    text = received.get("body")
    return Job(
        json.loads(b64decode(received["body_base64"]) if text is None else text),
        received["headers"].get("name"),
        id=received.get("publish_id") or received["id"],
        key=received.get("key"),
        attempts=received["attempts"],
        headers=received["headers"],
    )


def merge_ended(statuses: list[Json]) -> Json:
    """Merge what several nodes know of ended jobs with one id, as nsqd does for a cluster."""
    latest_first = sorted(statuses, key=_recency, reverse=True)
    channels = [channel for status in latest_first for channel in status["channels"]]
    return latest_first[0] | {"channels": channels}


def _recency(status: Json) -> tuple[float, bool]:
    """A job without any known time may be the latest. In a tie, a dead job counts as earlier."""
    own = status["channels"][0]
    is_dead = own["state"] == "dead"
    headers = status.get("headers", {})
    end = headers.get("##dead_at") if is_dead else own.get("record", {}).get("finished")
    try:
        time_ms = round(datetime.fromisoformat(str(end).replace("Z", "+00:00")).timestamp() * 1000)
    except ValueError:
        time_ms = status.get("published", math.inf)
    return time_ms, not is_dead


def read_found(id: str, status: Json) -> FoundJob | None:
    if not status["channels"] and not status["stored"]:
        return None
    # A job that is in no channel yet waits in its topic, which may be paused.
    own: Json = status["channels"][0] if status["channels"] else {"state": "waiting"}
    outcome = own.get("record", {}).get("outcome", "unknown")
    state: str = own["state"] if outcome in ("completed", "unknown") else outcome
    if "record" in own:
        completed = outcome == "completed"
    else:
        # Several nodes may have had a job with this id. Without a record, all must agree.
        completed = state == "finished" and all(one.get("completed") for one in status["channels"])
    headers = status.get("headers", {})
    due_ms = own.get("due") if state == "deferred" else None
    try:
        data = json.loads(b64decode(status["body_base64"]))
    except (KeyError, ValueError):
        data = None  # The body is no longer stored, or another client's is not JSON.
    return FoundJob(
        id=id,
        state=_STATES.get(state, state),
        completed=completed,
        data=data,
        name=headers.get("name"),
        key=headers.get("##key"),
        attempts=own.get("attempts"),
        due=None if due_ms is None else datetime.fromtimestamp(due_ms / 1000, timezone.utc),
        error=own.get("error"),
    )
