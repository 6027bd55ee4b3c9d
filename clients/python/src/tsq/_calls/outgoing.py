"""Checks the arguments of an add or a publish, and turns them into a message."""

import time
import uuid
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from .._models import Added, AddStatus, Json, NewJob, encode_json, format_duration, seconds_of
from .declaration import format_retry

_MAX_ATTEMPTS = 65_535
_SETTING_FOR = {
    "##priority": "priorities",
    "##max_attempts": "message_retries",
    "##retry": "message_retries",
}


@dataclass(slots=True)
class Outgoing:
    """A message. It always has an id, by which nsqd can recognize a repeated request."""

    body: bytes
    id: str
    key: str | None
    delay: float | None
    headers: dict[str, str]
    replace: bool | str
    token: str | None
    """Identifies this call, if the id is the application's and so may be used by others.

    Without it, a repeated request could bring back a job that was cancelled after the first.
    """

    def placement(self) -> dict[str, str]:
        fields = {} if self.key is None else {"key": self.key}
        if self.delay is not None:
            fields["defer"] = format_duration(self.delay)
        return fields

    def job_headers(self) -> dict[str, str]:
        return self.headers if self.token is None else self.headers | {"##once": self.token}

    def query(self, headers: dict[str, str]) -> dict[str, str]:
        """The parameters of `/pub`."""
        query = {"id": self.id, **self.placement()}
        if headers:
            query["headers_json"] = encode_json(headers)
        return query

    def batch_entry(self) -> bytes:
        entry: Json = {"body": self.body.decode(), "id": self.id, **self.placement()}
        if headers := self.job_headers():
            entry["headers"] = headers
        return encode_json(entry).encode()

    def result(self, status: AddStatus) -> Added:
        if status == "duplicate" and self.token is None:
            status = "added"  # Only an earlier request of this call can have had a random id.
        return Added(self.id, status == "duplicate", status)


def outgoing(job: NewJob, body: bytes) -> Outgoing:
    for name, value in ("id", job.id), ("key", job.key):
        if value is not None and not (isinstance(value, str) and value):
            raise ValueError(f"{name} must be a string that is not empty, not {value!r}")
    if job.replace not in (True, False, "after"):
        raise ValueError(f'replace must be True, False or "after", not {job.replace!r}')
    if job.replace and job.id is None:
        raise ValueError("replace needs an id")
    headers = dict(job.headers or {})
    if job.name is not None:
        headers["name"] = job.name
    if job.priority:
        headers["##priority"] = format(job.priority)
    if job.attempts is not None:
        if not isinstance(job.attempts, int) or not 1 <= job.attempts <= _MAX_ATTEMPTS:
            raise ValueError(f"attempts must be an integer from 1 to {_MAX_ATTEMPTS}")
        headers["##max_attempts"] = f"{job.attempts:d}"
    if job.retry is not None:
        headers["##retry"] = format_retry(job.retry)
    delay = job.delay
    if isinstance(delay, datetime):
        if delay.tzinfo is None:
            raise ValueError("a datetime for delay needs a time zone")
        due = delay.timestamp()
        delay = max(due - time.time(), 0)
        if delay > 0:
            headers["##due"] = str(round(due * 1000))
    seconds = None if delay is None else seconds_of(delay, "delay")
    unique = str(uuid.uuid4())
    return Outgoing(
        body, job.id or unique, job.key, seconds, headers, job.replace, job.id and unique
    )


def settings_for(headers: Iterable[str]) -> frozenset[str]:
    """The settings without which nsqd would ignore some of these headers."""
    return frozenset(_SETTING_FOR[name] for name in headers if name in _SETTING_FOR)
