"""What nsqd did with each message of a request, and the error for those whose ids are taken."""

from collections.abc import Awaitable, Sequence
from typing import Literal, cast

from .._errors import IdTakenError
from .._http.node import MessagesRefused
from .._models import Added, AddStatus, Json, new_added
from .outgoing import Outgoing

Outcome = Literal["added", "duplicate", "taken"]
Status = AddStatus | Literal["taken"]

_SHOWN_IDS = 10
_ADVICE = {
    "job": (
        "give the job another id, or pass skip_if_taken=True to skip it, replace=True to replace"
        " the earlier job, or reuse_id=True to use an id again once its job has ended"
    ),
    "message": (
        "give each message its own id, or pass skip_if_taken=True to skip this one; only the jobs"
        " of a Queue can replace another or reuse its id"
    ),
}


async def outcome_of(request: Awaitable[bytes]) -> Outcome:
    """For a request to `/pub` with `answer=id`."""
    try:
        return "duplicate" if await request == b"OK" else "added"
    except MessagesRefused:
        return "taken"


async def outcomes_of(request: Awaitable[Json]) -> list[Outcome]:
    """For a request to `/pub/batch`."""
    try:
        results = (await request)["results"]
    except MessagesRefused as refusal:
        results = refusal.messages
    return [_outcome_in(result) for result in results]


def _outcome_in(result: Json) -> Outcome:
    if result.get("taken"):
        return "taken"
    return "duplicate" if result["duplicate"] else "added"


def results_of(
    noun: str, messages: Sequence[Outgoing], statuses: Sequence[Status | None]
) -> list[Added]:
    """The results of a call. Raises for all of its jobs or messages whose ids are taken."""
    if "taken" in statuses:
        raise _error_of(noun, [message.id for message in messages], statuses)
    given = zip(messages, cast(Sequence[AddStatus], statuses), strict=True)
    if noun == "job":
        return [job.result(status) for job, status in given]
    return [new_added(message.id, status) for message, status in given]


def _error_of(noun: str, ids: list[str], statuses: Sequence[object]) -> IdTakenError:
    indexes = [index for index, status in enumerate(statuses) if status == "taken"]
    shown = ", ".join(repr(ids[index]) for index in indexes[:_SHOWN_IDS])
    more = f" and {len(indexes) - _SHOWN_IDS} more" if len(indexes) > _SHOWN_IDS else ""
    subject = f"the id {shown} is" if len(indexes) == 1 else f"the ids {shown}{more} are"
    detail = f"{subject} taken by another {noun} with different content"
    if len(ids) > 1:
        places = ", ".join(map(str, indexes[:_SHOWN_IDS])) + (more and ", …")
        detail += f" (at index {places}; no other {noun} of the call was refused)"
    error = IdTakenError("ID_TAKEN", f"{detail}; {_ADVICE[noun]}")
    error.ids, error.indexes = ids, indexes
    return error


def exceptions_in(statuses: Sequence[object]) -> str:
    """Completes the sentence that the first of a call's messages were stored."""
    places = ", ".join(str(index) for index, status in enumerate(statuses) if status == "taken")
    return places and f", except those at index {places}, whose ids are taken"
