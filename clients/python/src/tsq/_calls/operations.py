"""The calls about a queue's jobs, for both blocking and asynchronous queues.

nsqd decides each of them, as docs/reference/job-calls.md describes. This module only checks the
arguments, and reads the replies.
"""

import json
import os
from dataclasses import dataclass
from typing import Protocol, get_args

from .._arguments.values import check_text, describe, id_of, integer_of
from .._errors import Postpone, ResultError, UnavailableError
from .._found import (
    FoundJob,
    JobCounts,
    JobPage,
    ListedState,
    Outcome,
    read_counts,
    read_found,
    read_page,
    time_of,
)
from .._http.waiting import Waiter
from .._models import Json, NewJob
from .._runtime import running_job
from .children import IN_FAMILY, child_fields
from .outgoing import Outgoing, outgoing, settings_for

_WHOLE_BODY = 2**30
_MAX_PAGE = 1_000
_MAX_UPDATE_ROUNDS = 100
"""An update begins again only if another call has changed the job, so one of them gets on."""
_HEADER_FOR = {
    "priority": "##priority",
    "attempts": "##max_attempts",
    "retry": "##retry",
    "max_run_time": "##max_run_time",
}
_STATE_ADVICE = "an active job is running, a failed one dead, and a completed one finished"


class Server(Protocol):
    """nsqd, or a `FakeServer`."""

    async def answer(self, waiter: Waiter, call: Json, needs: frozenset[str] = ...) -> Json:
        """Reply to a call that lacks its topic and channel, once the queue has these settings."""


async def find(server: Server, waiter: Waiter, id: str) -> FoundJob | None:
    reply = await server.answer(waiter, {"op": "find", "id": id, "max_bytes": _WHOLE_BODY})
    return read_found(reply["job"]) if "job" in reply else None


async def view_of(server: Server, waiter: Waiter, id: str) -> Json | None:
    """A job as nsqd shows it, with its headers."""
    call = {"op": "find", "id": id, "max_bytes": _WHOLE_BODY, "headers": True}
    view: Json | None = (await server.answer(waiter, call)).get("job")
    return view


async def change(
    server: Server, waiter: Waiter, operation: str, id: object, **options: object
) -> Outcome:
    """Cancel, promote, retry, rerun or drop a job."""
    call = {"op": operation, "id": id_of(id), "token": new_token(), **options}
    reply = await server.answer(waiter, call)
    return Outcome(reply["result"])


async def children(server: Server, waiter: Waiter, topic: str, id: object) -> list[FoundJob]:
    target = {"id": id_of(id)}
    job = running_job.get()
    is_own = job is not None and (job.topic, job.id) == (topic, id)
    # A replacement may have taken the id of the job whose handler asks.
    if is_own and job is not None and job.message_id:
        target = {"message_id": job.message_id}
    call = {"op": "children", "max_bytes": _WHOLE_BODY}
    found: list[FoundJob] = []
    while True:
        reply = await server.answer(waiter, call | target)
        if "page" not in reply:
            raise ResultError(id_of(id), "not_found", "there is no such job, or no record of it")
        if is_own and (wait_ms := reply["page"].get("wait_ms")):
            raise Postpone(f"{wait_ms}ms")
        found += map(read_found, reply["page"]["jobs"])
        if "next" not in reply["page"]:
            return found
        target = {"message_id": reply["job"]["message_id"], "after": reply["page"]["next"]}


async def count(server: Server, waiter: Waiter) -> JobCounts:
    return read_counts(await server.answer(waiter, {"op": "counts"}))


async def list_jobs(
    server: Server,
    waiter: Waiter,
    state: object,
    where: object,
    name: object,
    limit: object,
    after: object,
) -> JobPage:
    if state not in (states := get_args(ListedState)):
        rule = f"state must be one of {', '.join(states)}"
        raise ValueError(f"{rule}, not {describe(state)}; {_STATE_ADVICE}")
    call = {"op": "list", "state": state, "max_bytes": _WHOLE_BODY}
    call["limit"] = integer_of(limit, "limit", 1, _MAX_PAGE)
    for option, value, example in (
        ("where", where, "json:/customer/id=c7"),
        ("name", name, "welcome"),
        ("after", after, "the next of a page"),
    ):
        if value is not None:
            check_text(value, option, example)
            if not value:
                raise ValueError(f"{option} must not be empty; to leave it out, give None")
            call[option] = value
    return read_page((await server.answer(waiter, call))["page"])


def replacement_of(job: Outgoing, body: Json) -> Json:
    """The call that replaces the job with this one's id."""
    call = {"op": "replace", "id": job.id, "token": new_token(), **body}
    if job.headers:
        call["headers_json"] = json.dumps(job.headers, ensure_ascii=True, separators=(",", ":"))
    if job.key is not None:
        call["key"] = job.key
    if job.delay:
        call["delay_ms"] = max(round(job.delay * 1000), 1)
    if job.replace == "after":
        call["after_run"] = True
    if job.children is not None:
        call["children"] = child_fields(job.children)
    return call


@dataclass(slots=True)
class Update:
    """The changes to a job. An option that is None keeps its value."""

    id: str
    body: str | None
    options: Json


async def update(server: Server, waiter: Waiter, changes: Update) -> tuple[Outcome, Json]:
    """Read a job, and replace exactly the message that was read. Also returns what was read.

    Replacing any other could bring back a job that has run, or undo another update.
    """
    id = changes.id
    given = {name: value for name, value in changes.options.items() if value is not None}
    outgoing(NewJob(None, id=id, **given), b"")  # An invalid option is refused without a job too.
    read = {"op": "find", "id": id, "max_bytes": _WHOLE_BODY, "headers": True}
    for _ in range(_MAX_UPDATE_ROUNDS):
        found = await server.answer(waiter, read)
        if found["result"] not in ("waiting", "delayed"):
            return Outcome(found["result"]), {}
        job = found["job"]
        if "children" in job or "parent" in job:
            raise ValueError(f"job {id} {IN_FAMILY}; add the parent again with replace=True")
        headers = json.loads(job.get("headers_json", "{}"))
        if str(headers.get("##id")) != id:
            raise ValueError(f"job {id} was added without an id of its own, so it cannot change")
        due = time_of(job.get("due")) if job["state"] == "delayed" else None
        options = {"delay": due, "key": job.get("key"), **given}
        new = outgoing(NewJob(None, id=id, **options), b"")
        kept = _kept_of(headers, given)
        if "##due_in" in kept:  # A retry of the add is recognized by it.
            new.headers.pop("##due_in", None)
        new.headers = kept | new.headers
        new.replace = "after" if "running" in job else True
        stored = {name: job[name] for name in ("body", "body_base64") if name in job}
        call = replacement_of(new, stored if changes.body is None else {"body": changes.body})
        call["if_id"] = job["message_id"]
        if (await server.answer(waiter, call, settings_for(new.headers)))["outcome"] == "done":
            return Outcome("updated"), job
    raise UnavailableError(
        "KEEPS_CHANGING", f"job {id} is not updated, since other calls keep changing it"
    )


def _kept_of(headers: Json, given: Json) -> Json:
    """The other headers that begin with `##` describe one publish, and not the job."""
    kept = {"##ttl", *(header for option, header in _HEADER_FOR.items() if option not in given)}
    if "delay" not in given:
        kept |= {"##due", "##due_in"}
    return {
        name: value for name, value in headers.items() if name in kept or not name.startswith("##")
    }


def new_token() -> str:
    """By it nsqd recognizes a repeated change, and gives the answer to the first."""
    return os.urandom(16).hex()
