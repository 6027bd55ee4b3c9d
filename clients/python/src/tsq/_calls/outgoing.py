"""Checks the arguments of an add or a publish, and turns them into a message."""

import os
import time
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from .._arguments.durations import (
    format_duration,
    run_time_of,
    seconds_until,
    signed_seconds_of,
    warn_if_timestamp,
)
from .._arguments.job import MAX_ATTEMPTS, attempts_of, check_job_name, format_retry, priority_of
from .._arguments.values import check_id, check_unicode, describe, dict_of, integer_of
from .._models import Added, AddStatus, Json, NewJob, encode_json, new_added
from .._runtime import running_job, warn_once
from .data import encode_data

SKIP_HEADER = "##skip_if_taken"
DUE_TOLERANCE_MS = 60_000
"""nsqd takes two due times that are this close for the same."""
_SETTING_FOR = {
    "##priority": "priorities",
    "##max_attempts": "message_retries",
    "##retry": "message_retries",
}
_OPTION_FOR = {
    "name": "name",
    "##key": "key",
    "##priority": "priority",
    "##max_attempts": "attempts",
    "##retry": "retry",
    "##max_run_time": "max_run_time",
    "##reuse": "reuse_id",
    SKIP_HEADER: "skip_if_taken",
    "##allow_failed_children": "allow_failed_children",
}
_WITHOUT_EFFECT = ("##id", "##once", "##due", "##due_in")
_MARKS_OF_RECEIVED = frozenset(["##id", "##defer", "##trace_id"])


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
    max_run_time: float | None
    children: list[Outgoing] | None = None

    @property
    def is_call(self) -> bool:
        """Whether it is sent as a job call, which is no part of a batch."""
        return bool(self.replace) or self.children is not None

    @property
    def family(self) -> list[Outgoing]:
        return [self, *(self.children or ())]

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
        return new_added(self.id, status)


def outgoing(job: NewJob, body: bytes) -> Outgoing:
    if job.id is not None or job.key is not None:
        check_id(job.id, "id")
        check_id(job.key, "key")
    if job.replace not in (True, False, "after"):
        raise ValueError(f'replace must be True, False or "after", not {describe(job.replace)}')
    if job.replace and job.id is None:
        raise ValueError("replace needs an id")
    headers = _headers_of(job)
    if job.reuse_id is not False:
        if job.reuse_id is not True:
            raise TypeError(f"reuse_id must be True or False, not {describe(job.reuse_id)}")
        if job.id is None:
            raise ValueError("reuse_id needs an id")
        headers["##reuse"] = "true"
    if job.skip_if_taken is not False:
        _check_skip(job)
        headers[SKIP_HEADER] = "true"
    if job.allow_failed_children is not False:
        if job.allow_failed_children is not True:
            given = describe(job.allow_failed_children)
            raise TypeError(f"allow_failed_children must be True or False, not {given}")
        if job.children is None:
            raise ValueError("allow_failed_children needs children")
        headers["##allow_failed_children"] = "true"
    delay = run_time = None
    if isinstance(job.delay, datetime):
        delay = seconds_until(job.delay, "delay")
        # A time that has passed is sent too, since nsqd compares it with that of the id's holder.
        headers["##due"] = str(round(job.delay.timestamp() * 1000))
        headers["##due_in"] = str(round((job.delay.timestamp() - time.time()) * 1000))
    elif job.delay is not None:
        warn_if_timestamp(delay := max(signed_seconds_of(job.delay, "delay"), 0))
    if job.max_run_time is not None:
        run_time = run_time_of(job.max_run_time)
        headers["##max_run_time"] = format_duration(run_time)
    unique = _random_uuid()
    token = job.id and unique
    return Outgoing(body, job.id or unique, job.key, delay, headers, job.replace, token, run_time)


def _check_skip(job: NewJob) -> None:
    if job.skip_if_taken is not True:
        raise TypeError(f"skip_if_taken must be True or False, not {describe(job.skip_if_taken)}")
    if job.id is None:
        raise ValueError("skip_if_taken needs an id")
    if job.replace:
        raise ValueError("give either skip_if_taken or replace")


def outgoing_event(given: NewJob, body: bytes) -> Outgoing:
    """For a publish. A job's random id is how the job is found, so it has no such mark."""
    message = outgoing(given, body)
    if given.headers and "##once" in given.headers:  # A relay passes it on.
        message.headers["##once"] = given.headers["##once"]
    if message.token is None:
        message.id = _fallback_id()
    return message


def _fallback_id() -> str:
    """A random UUID of the form that nsqd ranks below an id in the body.

    It has version 8, and ends with "tsq" and a zero byte.
    """
    text = _random_uuid()
    return f"{text[:14]}8{text[15:28]}74737100"


def _random_uuid() -> str:
    """Like `str(uuid.uuid4())`, in a third of the time."""
    text = os.urandom(16).hex()
    variant = "89ab"[int(text[16], 16) % 4]
    return f"{text[:8]}-{text[8:12]}-4{text[13:16]}-{variant}{text[17:20]}-{text[20:]}"


def _headers_of(job: NewJob) -> dict[str, str]:
    headers = dict_of(job.headers, "headers", '{"source": "shop"}') if job.headers else {}
    if headers and "\\ud" in encode_data(headers, "headers"):
        check_unicode(encode_json(headers), "headers")
    if headers and _are_received(job.headers, headers):
        _warn_of_inherited(job, headers)
        # The id and the token belong to the call that has added the received job.
        headers.pop("##id", None)
        headers.pop("##once", None)
    elif headers:
        _check_option_headers(headers)
    if job.name is not None:
        check_job_name(job.name)
        headers["name"] = job.name
    if job.priority and (priority := priority_of(job.priority)):
        headers["##priority"] = str(priority)
    if job.attempts is not None:
        headers["##max_attempts"] = str(attempts_of(job.attempts))
    if job.retry is not None:
        headers["##retry"] = format_retry(job.retry)
    return headers


def _check_option_headers(headers: Json) -> None:
    """nsqd would store an invalid one, and ignore it."""
    if "##priority" in headers:
        priority_of(headers["##priority"])
    if "##max_attempts" in headers:
        integer_of(headers["##max_attempts"], "the header ##max_attempts", 0, MAX_ATTEMPTS)


def _are_received(given: object, names: Iterable[str]) -> bool:
    """Those of a message without an id have no mark, and are known only within its handler."""
    running = running_job.get()
    is_running = running is not None and given is running.headers
    return is_running or not _MARKS_OF_RECEIVED.isdisjoint(names)


def _warn_of_inherited(job: NewJob, headers: Iterable[str]) -> None:
    """They stay in effect, because a program that relays messages depends on them."""
    for header in headers:
        if header in _OPTION_FOR:
            is_inherited = not getattr(job, _OPTION_FOR[header])
        else:
            is_inherited = str(header).startswith("##") and header not in _WITHOUT_EFFECT
        if is_inherited:
            warn_once(
                "the headers of a received job or message include its name and nsqd's own, so the"
                " new one inherits options such as its attempts, priority and max_run_time;"
                " pass job.user_headers or message.user_headers, and give the options it needs"
            )
            return


def settings_for(headers: Iterable[str]) -> frozenset[str]:
    """The settings without which nsqd would ignore some of these headers."""
    return frozenset(_SETTING_FOR[name] for name in headers if name in _SETTING_FOR)
