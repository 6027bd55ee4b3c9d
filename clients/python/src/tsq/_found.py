"""What the calls about jobs return, and how it is read from nsqd's replies."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Literal

from ._arguments import foreign
from ._arguments.calls import explained
from ._models import JobState, Json, parse_body

ListedState = Literal["pending", "waiting", "delayed", "running", "dead", "finished"]

_CHANGES = frozenset(
    ["promoted", "updated", "retried", "added", "dropped", "cancelled", "stopping", "on_commit"]
)


class Outcome(str):
    """What a call has done, such as `"promoted"`, or else the state of the job that it has left.

    It is a string that is true only if the call has made its change, or, as `"on_commit"` in
    Django, will make it after the commit.
    """

    __slots__ = ()

    def __bool__(self) -> bool:
        return self in _CHANGES


@explained({})
@dataclass(frozen=True)
class ChildCounts:
    """How many of a job's children have ended, in any way."""

    total: int
    ended: int


@explained(foreign.RESULT_ATTRIBUTES)
@dataclass(frozen=True)
class FoundJob:
    """What nsqd knows of a job. A field is None if it is unknown."""

    id: str
    state: JobState
    """`waiting`, `delayed`, `running`, `finished` or `dead`. With the setting `keep_finished`,
    also `cancelled`, `replaced`, `expired` or `dropped`. With a `transaction`, also `outbox`."""
    completed: bool
    """Whether a handler is known to have succeeded. `finished` alone does not prove that."""
    data: Any
    name: str | None
    key: str | None
    attempts: int | None
    due: datetime | None
    error: str | None
    priority: int = 0
    interruptions: int = 0
    """How many runs have ended with their worker, and so have used no attempt."""
    repeat: Literal["retry", "rerun"] | None = None
    """Whether the record is of a dead job that was retried, or of a rerun."""
    added: datetime | None = None
    started: datetime | None = None
    died: datetime | None = None
    finished: datetime | None = None
    """When the job has ended, if it has a record."""
    worker: str | None = None
    running: FoundJob | None = None
    """The earlier job with this id, if this one replaces it and waits for the end of its run."""
    result: Any = None
    """What its handler has returned, if the queue keeps results."""
    result_error: str | None = None
    """Why that could not be stored."""
    progress: Any = None
    """What the current run has last reported."""
    stopping: bool = False
    """Whether it is cancelled, but its run has not ended yet."""
    children: ChildCounts | None = None
    """Set if it was added with children. It is `delayed` until all of them have ended."""
    parent: str | None = None
    """The id of the job whose child it is."""


@explained({})
@dataclass(frozen=True)
class JobCounts:
    """How many jobs nsqd has in each state. Those in the outbox are not counted."""

    waiting: int
    delayed: int
    """Includes the jobs that wait for a retry, or for their children."""
    running: int
    dead: int
    finished: int | None = None
    """The number of records, if the queue has the setting `keep_finished`."""
    records_since: datetime | None = None
    """How far back the records go without a gap."""
    paused: bool = False
    waiting_for_children: int = 0
    """How many of the delayed jobs wait for their children."""


@explained({})
@dataclass(frozen=True)
class JobPage:
    """A page of `Queue.list`."""

    jobs: list[FoundJob]
    next: str | None = None
    """Pass it as `after` for the next page. None on the last one."""
    complete: bool = True
    """False if matching jobs may be missing."""
    warnings: tuple[str, ...] = ()
    """Why the page is not complete."""


def read_found(job: Json) -> FoundJob:
    """Fills the fields directly, which saves the cost of explaining a wrong call."""
    field = job.get
    state = job["state"]
    found = object.__new__(FoundJob)
    vars(found).update(
        id=job["id"],
        state=state,
        completed=field("outcome") == "completed",
        data=_data_of(job),
        name=field("name"),
        key=field("key"),
        attempts=field("attempts"),
        due=time_of(field("due")) if state == "delayed" else None,
        error=field("error"),
        priority=field("priority", 0),
        interruptions=field("interruptions", 0),
        repeat=field("repeat"),
        added=time_of(field("added")),
        started=time_of(field("started")),
        died=time_of(field("died")),
        finished=time_of(field("finished")),
        worker=field("worker"),
        running=read_found(job["running"]) if "running" in job else None,
        result=json.loads(text) if (text := field("result_json")) else None,
        result_error=field("result_error"),
        progress=json.loads(text) if (text := field("progress_json")) else None,
        stopping=field("stopping", False),
        children=ChildCounts(**job["children"]) if "children" in job else None,
        parent=field("parent"),
    )
    return found


def read_counts(reply: Json) -> JobCounts:
    given = reply["counts"]
    return JobCounts(
        given["waiting"],
        given["delayed"],
        given["running"],
        given["dead"],
        given.get("finished"),
        time_of(reply.get("records_since")),
        given["paused"],
        given.get("waiting_for_children", 0),
    )


def read_page(page: Json) -> JobPage:
    jobs = [read_found(job) for job in page["jobs"]]
    return JobPage(jobs, page.get("next"), page["complete"], tuple(page["warnings"]))


def time_of(milliseconds: float | None) -> datetime | None:
    if milliseconds is None:
        return None
    return datetime.fromtimestamp(milliseconds / 1000, UTC)


def _data_of(job: Json) -> Any:
    try:
        return parse_body(job)
    except KeyError, ValueError:
        return None  # The body is no longer stored, or another client's is not JSON.
