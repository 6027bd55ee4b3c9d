"""What handlers and callers get, and how it is read from nsqd's JSON."""

import json
from base64 import b64decode
from collections.abc import Callable, Iterable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from datetime import UTC, datetime, timedelta, tzinfo
from functools import cached_property
from typing import TYPE_CHECKING, Any, Literal, overload

from ._arguments import foreign
from ._arguments.assignments import warn_of_assignment
from ._arguments.calls import explained
from ._arguments.durations import format_duration as format_duration
from ._arguments.durations import seconds_of as seconds_of
from ._parsing import parse
from ._reports import Encoder as Encoder
from ._reports import TooLarge, report_text, result_fields
from ._reports import encode_json as encode_json
from ._runtime import log

Duration = timedelta | float | str
"""A `timedelta`, a number of seconds, or text such as `"90s"` or `"1h30m"`."""

Retry = Duration | tuple[Duration, Duration]
"""The first and the longest delay before a retry, as `"10s..1h"` or a pair, or one fixed delay."""

JobState = Literal[
    "waiting",
    "delayed",
    "running",
    "finished",
    "finished_or_removed",
    "dead",
    "cancelled",
    "replaced",
    "expired",
    "dropped",
    "outbox",
    "lost",
]
PENDING = ("waiting", "delayed", "running")
AddStatus = Literal["added", "duplicate", "replaced", "running", "outbox", "on_commit"]
Setting = Retry | datetime | dict[str, int] | None
Settings = Mapping[str, Setting]
Json = dict[str, Any]


@dataclass(slots=True)
class Notices:
    """What a worker and a running handler have told each other."""

    is_stopping: bool = False
    is_lost: bool = False
    must_end: bool = False
    """Whether the handler is about to be abandoned, which kills a child process."""
    has_seen_loss: bool = False
    """A handler that has not seen it cannot have stopped halfway, so its result still counts."""
    is_cancelled: bool = False
    """Whether `is_lost` is due to a cancellation, after which the job does not run again."""
    is_last_attempt: bool = False
    keeps_result: bool = False
    encoder: Encoder | None = None
    result: dict[str, str] | None = None
    """The fields for its finish."""
    progress: str | None = None
    has_lost_progress: bool = False
    on_progress: Callable[[], object] | None = None
    has_value: bool = False
    """Whether the handler has returned anything but None."""
    has_completed: bool = False
    """Whether the handler has called `mark_completed`."""
    message_id: str = ""
    """nsqd's own id, for spans."""

    @property
    def has_outrun_cancellation(self) -> bool:
        """Whether the job is cancelled, but its handler must be left to return."""
        return self.is_cancelled and (self.has_value or self.has_completed)

    @property
    def may_be_half_done(self) -> bool:
        """For a handler that has returned."""
        return self.has_seen_loss and not (self.is_cancelled and self.has_completed)

    def keep(self, value: object) -> None:
        """Take what the handler has returned. The first value counts."""
        self.has_value |= value is not None
        if self.keeps_result and self.result is None:
            self.result = result_fields(value, self.encoder)


class _LeaseLost:
    """The field `lease_lost`, which records that the handler has seen it become true."""

    def __get__(self, delivery: Delivery | None, owner: object = None) -> bool:
        if delivery is None or not delivery._notices.is_lost:
            return False
        delivery._notices.has_seen_loss = True
        return True

    def __set__(self, delivery: Delivery, value: object) -> None:
        if value is not self:  # A dataclass passes the descriptor itself as the default.
            delivery._notices.is_lost = bool(value)


_DELIVERY_FIELDS = frozenset(
    [
        "body",
        "channel",
        "data",
        "headers",
        "id",
        "key",
        "lease_lost",
        "name",
        "published_ms",
        "stopping",
        "topic",
        "_notices",
    ]
)


@dataclass(kw_only=True)
class Delivery:
    """What a job and a message have in common."""

    id: str = ""
    """The id that the publisher gave it, or else nsqd's. It is the same in every attempt."""
    key: str | None = None
    attempts: int = 1
    """Which attempt this is, from 1."""
    headers: Mapping[str, Any] = field(default_factory=dict)
    """Names that begin with `##` are tsq's own."""
    published_ms: int | None = field(default=None, compare=False)
    """When nsqd has stored it, in Unix milliseconds."""
    lease_lost: _LeaseLost = field(default=_LeaseLost(), repr=False, compare=False)
    """True once another worker may get it, or it is cancelled. Raise or return then."""

    if not TYPE_CHECKING:

        def __setattr__(self, name, value):
            # A test may set up a job of its own in any way. Only one from nsqd has this time.
            if name not in _DELIVERY_FIELDS and self.published_ms is not None:
                warn_of_assignment(type(self), name, foreign.DELIVERY_ASSIGNMENTS)
            object.__setattr__(self, name, value)

    @property
    def user_headers(self) -> dict[str, Any]:
        """A copy of `headers` without the name and tsq's own, to pass on to `add` or `publish`."""
        return {
            name: value
            for name, value in self.headers.items()
            if name != "name" and not name.startswith("##")
        }

    @property
    def published_at(self) -> datetime | None:
        """`published_ms` as a time in UTC."""
        if self.published_ms is None:
            return None
        return datetime.fromtimestamp(self.published_ms / 1000, UTC)

    @cached_property
    def _notices(self) -> Notices:
        return Notices()

    @property
    def stopping(self) -> bool:
        """Whether the worker is shutting down.

        Returning still finishes the job. To leave the rest to another worker, `raise Postpone(0)`.
        """
        return self._notices.is_stopping

    @stopping.setter
    def stopping(self, value: bool) -> None:
        self._notices.is_stopping = value


@explained(foreign.MESSAGE_ATTRIBUTES)
@dataclass
class Message(Delivery):
    """A message of a topic.

    ``id`` and ``key`` are the options of the publish. If the topic takes them from the body,
    read them from the body.
    """

    body: bytes
    _: KW_ONLY
    topic: str = field(default="", compare=False)
    channel: str = field(default="", compare=False)

    def json(self) -> Any:
        """Parse the body as JSON."""
        return json.loads(self.body)

    @overload
    def parse[Model](self, model: type[Model]) -> Model: ...
    @overload
    def parse(self, model: object) -> Any: ...
    def parse(self, model: object) -> Any:
        """Read the body as a Pydantic model, a dataclass, or a union such as `Paid | Refunded`.

        It raises `ValueError` if the body does not fit.
        """
        return parse(self.body, model)

    if not TYPE_CHECKING:
        __iter__ = None  # Otherwise the next method would make it iterable.

        def __getitem__(self, key):
            advice = f"write message.json()[{key!r}]"
            raise TypeError(f"a handler gets the Message, not its body; {advice}")


@explained(foreign.JOB_ATTRIBUTES)
@dataclass
class Job[Data = Any](Delivery):
    """A job of a queue. To test a handler, call it with `Job(data)`."""

    data: Data
    name: str | None = None

    @property
    def parent(self) -> str | None:
        """The id of the job whose child this is."""
        return self.headers.get("##parent")

    @property
    def cancelled(self) -> bool:
        """Whether a caller has cancelled the job while it runs.

        To stop, raise or return. The job then ends as cancelled, whatever the handler returns,
        unless it has called `mark_completed`.
        """
        return self._notices.is_cancelled and self.lease_lost

    @property
    def is_last_attempt(self) -> bool:
        """Whether the job becomes a dead letter if this attempt fails."""
        return self._notices.is_last_attempt

    def mark_completed(self) -> None:
        """Declare that the work is done, as after a commit.

        Returning then finishes the job, even if it was cancelled meanwhile.
        """
        self._notices.has_completed = True

    def update_progress(self, progress: object) -> None:
        """Show a JSON value of up to 4 KiB to `find` and `watch`.

        It does not wait, so a coroutine calls it without `await`, and so may a tight loop.
        A larger value is left out and logged, so that it does not fail the job.
        """
        notices = self._notices
        try:
            notices.progress = report_text("progress", progress, notices.encoder)
        except TooLarge as error:
            if not notices.has_lost_progress:
                log.error("job %s keeps its earlier progress: %s", self.id, error)
            notices.has_lost_progress = True
            return
        if notices.on_progress is not None:
            notices.on_progress()

    if not TYPE_CHECKING:
        __iter__ = None  # Otherwise the next method would make it iterable.

        def __getitem__(self, key):
            raise TypeError(f"a handler gets the Job, not its data; write job.data[{key!r}]")


@explained()
@dataclass
class NewJob[Data = Any]:
    """A job for `Queue.add_bulk`, or a child. The fields are the arguments of `Queue.add`."""

    data: Data
    _: KW_ONLY
    id: str | None = None
    key: str | None = None
    delay: Duration | datetime | None = None
    priority: int = 0
    headers: Mapping[str, str] | None = None
    name: str | None = None
    attempts: int | None = None
    retry: Retry | None = None
    max_run_time: Duration | None = None
    replace: bool | Literal["after"] = False
    reuse_id: bool = False
    skip_if_taken: bool = False
    children: Iterable[NewJob[Any]] | None = None
    allow_failed_children: bool = False


@explained()
@dataclass
class NewMessage:
    """A message for `Client.publish_bulk`. The fields are the arguments of `Client.publish`."""

    body: object
    _: KW_ONLY
    id: str | None = None
    key: str | None = None
    delay: Duration | datetime | None = None
    priority: int = 0
    headers: Mapping[str, str] | None = None
    skip_if_taken: bool = False


@explained()
@dataclass
class Schedule:
    """A job that nsqd adds again and again. Give either `cron` or `every`."""

    data: object
    """`{{due}}` in a string is replaced by the due time."""
    _: KW_ONLY
    cron: str | None = None
    zone: str | tzinfo | None = None
    """The time zone of `cron`, such as `Europe/Berlin`; UTC by default."""
    every: Duration | None = None
    id: str | None = None
    """The id of each job. A tick is skipped while a job with this id is pending."""
    name: str | None = None
    key: str | None = None
    priority: int = 0
    attempts: int | None = None
    retry: Retry | None = None
    max_run_time: Duration | None = None
    missed: Literal["once", "skip", "all"] | None = None
    """Which of the times that nsqd has missed get a job; the latest by default."""
    max_missed: int | None = None


@explained(foreign.RESULT_ATTRIBUTES)
@dataclass(frozen=True)
class Added:
    """The result of adding a job, or of publishing a message."""

    id: str
    duplicate: bool
    """Whether nsqd already had this id from another call."""
    status: AddStatus
    """`running` comes only from nsqd 0.9.0, which does not replace a job that has started."""


def new_added(id: str, status: AddStatus) -> Added:
    """Like `Added(…)`, without the cost of explaining a wrong call."""
    added = object.__new__(Added)
    vars(added).update(id=id, duplicate=status == "duplicate", status=status)
    return added


def read_message(received: Json) -> Message:
    text = received.get("body")
    return Message(
        b64decode(received["body_base64"]) if text is None else text.encode(),
        topic=received.get("topic", ""),
        channel=received.get("channel", ""),
        id=received.get("publish_id") or received["id"],
        key=received.get("key"),
        attempts=received["attempts"],
        headers=received["headers"],
        published_ms=received["published_ms"],
    )


def parse_body(message: Json) -> Any:
    """Skip a byte order mark, as nsqd's filters do. ``json`` skips it only in bytes."""
    text = message.get("body")
    if text is None:
        return json.loads(b64decode(message["body_base64"]))
    return json.loads(text.removeprefix("\ufeff"))


def read_job(received: Json) -> Job:
    return Job(
        parse_body(received),
        received["headers"].get("name"),
        id=received.get("publish_id") or received["id"],
        key=received.get("key"),
        attempts=received["attempts"],
        headers=received["headers"],
        published_ms=received["published_ms"],
    )
