"""The calls about the schedules that a queue stores. See docs/reference/job-calls.md#schedules."""

import json
from dataclasses import dataclass
from datetime import datetime

from .._arguments.calls import explained
from .._arguments.values import check_text, id_of, integer_of
from .._found import time_of
from .._http.waiting import Waiter
from .._models import Json, Schedule
from .._runtime import printable, warn_once
from .operations import Server, new_token
from .outgoing import settings_for

OPERATIONS = frozenset(["schedule", "unschedule", "find_schedule", "list_schedules"])

_MAX_ID_BYTES = 200
_MAX_PAGE = 1_000
_FIELD_NAMES = {"job_name": "name", "max_attempts": "attempts"}


@explained({})
@dataclass(frozen=True)
class FoundSchedule:
    """A schedule of a queue."""

    id: str
    schedule: Schedule
    """With nsqd's defaults. `Queue.schedule` takes it again."""
    next: datetime | None
    """The oldest due time that has not run yet."""
    last: datetime | None
    """The last due time that has made a job."""
    skipped: int
    """Counts the due times at which its job was pending, and the outages that have cost runs."""
    declared: bool = False
    """Whether it comes from `schedules=`. Its id then begins with the queue's name and a dot."""
    paused: bool = False
    """Whether an operator has paused it."""


@explained({})
@dataclass(frozen=True)
class SchedulePage:
    """A page of `Queue.list_schedules`, in the order of the ids."""

    schedules: list[FoundSchedule]
    next: str | None
    """Pass it as `after` for the next page. None on the last one."""
    total: int
    """How many schedules have the prefix, on all pages together."""


def schedule_id_of(value: object) -> str:
    id = id_of(value)
    if len(id.encode()) > _MAX_ID_BYTES:
        raise ValueError(f"a schedule's id must have at most {_MAX_ID_BYTES} bytes")
    return id


async def store(server: Server, waiter: Waiter, id: str, definition: Json) -> Json:
    call = {"op": "schedule", "id": id, "definition": definition, "token": new_token()}
    reply = await server.answer(waiter, call, settings_for(f"##{name}" for name in definition))
    for warning in reply.get("warnings", ()):
        warn_once(f"a schedule: {printable(warning)}")
    return reply


async def remove(server: Server, waiter: Waiter, id: str) -> bool:
    reply = await server.answer(waiter, {"op": "unschedule", "id": id, "token": new_token()})
    return bool(reply["result"] == "removed")


async def find(server: Server, waiter: Waiter, id: object) -> FoundSchedule | None:
    reply = await server.answer(waiter, {"op": "find_schedule", "id": schedule_id_of(id)})
    return _read(reply["schedule"]) if "schedule" in reply else None


async def list_page(
    server: Server, waiter: Waiter, prefix: object, limit: object, after: object
) -> SchedulePage:
    call: Json = {"op": "list_schedules", "limit": integer_of(limit, "limit", 1, _MAX_PAGE)}
    for option, value in ("prefix", prefix), ("after", after):
        if value is not None and value != "":
            check_text(value, option, "digest:")
            call[option] = value
    page = (await server.answer(waiter, call))["schedule_page"]
    return SchedulePage([_read(one) for one in page["schedules"]], page.get("next"), page["total"])


def _read(view: Json) -> FoundSchedule:
    fields = {_FIELD_NAMES.get(name, name): value for name, value in view["definition"].items()}
    try:
        data = json.loads(fields["body"])
    except ValueError:
        data = None  # Another client's body is not JSON.
    known = {name: fields[name] for name in fields.keys() & Schedule.__dataclass_fields__.keys()}
    times = time_of(view.get("next")), time_of(view.get("last"))
    state = view.get("skipped", 0), view.get("declared", False), view.get("paused", False)
    return FoundSchedule(view["id"], Schedule(data, **known), *times, *state)
