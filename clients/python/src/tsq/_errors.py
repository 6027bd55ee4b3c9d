"""The exceptions that the library raises, and those with which a handler responds."""

from collections.abc import Sequence
from datetime import datetime

from ._arguments.calls import explained
from ._arguments.durations import (
    hold_seconds_of,
    seconds_until,
    signed_seconds_of,
    warn_if_timestamp,
)
from ._found import FoundJob
from ._models import Duration
from ._runtime import running_job


@explained()
class TsqError(Exception):
    """A call has failed. `code` is nsqd's error code, such as `TOPIC_FULL`, or the library's."""

    ids: Sequence[str] = ()
    """After an add or a publish: the id of each job, with which it is safe to add it again."""

    def __init__(self, code: str, detail: str) -> None:
        super().__init__(code, detail)
        self.code = code
        self.detail = detail

    @property
    def id(self) -> str | None:
        """The one id in `ids`, if the call had one job."""
        return self.ids[0] if len(self.ids) == 1 else None

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}"


class RefusedError(TsqError):
    """The request was refused, and repeating it at once would not help."""


class IdTakenError(RefusedError):
    """An id belongs to a job or message with other content. Its `code` is `ID_TAKEN`.

    The content is the data, the name, the key and the children. All other jobs of a bulk are added.
    """

    indexes: Sequence[int] = ()
    """The position of each refused job or message in its call, and in `ids`."""


class UnavailableError(TsqError):
    """No node has confirmed the request in time. It may have taken effect."""


@explained()
class ResultError(TsqError):
    """A job has no result, or none yet. Its `code` is `NO_RESULT`.

    `reason` is `dead`, `cancelled`, `replaced`, `expired`, `dropped`, `not_found`,
    `invalid_result`, `no_result`, `unknown` or `timeout`.
    """

    job: FoundJob | None = None
    """The job as it has ended, without its data."""
    _set_aside: FoundJob | None = None
    """The job's row, if the outbox's relay has set that aside."""

    def __init__(self, id: str, reason: str, detail: str) -> None:
        super().__init__("NO_RESULT", detail)
        self.args = (id, reason, detail)
        self.ids = [id]
        self.reason = reason

    def __str__(self) -> str:
        return f"job {self.id}: {self.detail}"


@explained()
class Reject(Exception):
    """Raise this in a handler to make the job a dead letter, without further attempts."""

    def __init__(self, *reason: object) -> None:
        super().__init__(*reason)
        # Celery's Reject has `requeue` after the reason.
        if any(one is True for one in reason):
            advice = "to run the job again, raise another exception, or Postpone(seconds)"
            raise TypeError(f"Reject always makes a dead letter, so it takes no True; {advice}")
        _note_response()


@explained()
class Postpone(Exception):
    """Raise this in a handler to run the job again after `delay`, without using an attempt.

    `delay` may also be a time. With 0, or a time that has passed, the job runs again at once.
    """

    def __init__(self, delay: Duration | datetime) -> None:
        super().__init__(delay)
        _note_response()
        if isinstance(delay, datetime):
            self.seconds = seconds_until(delay, "delay")
        else:
            self.seconds = max(signed_seconds_of(delay, "delay"), 0)
            warn_if_timestamp(self.seconds)


@explained()
class HoldQueue(Postpone):
    """Like `Postpone`, and no worker starts any job of the queue until then. See `Queue.hold`.

    Raise this when a service asks you to slow down. `delay` may be the seconds of a `Retry-After`
    header, as text.
    """

    def __init__(self, delay: Duration | datetime) -> None:
        hold_seconds_of(delay)
        super().__init__(delay)


def _note_response() -> None:
    if (job := running_job.get()) is not None:
        job.has_response = True
