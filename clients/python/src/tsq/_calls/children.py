"""Jobs with children: their checks, and the forms in which nsqd and the outbox take them."""

import json
from collections.abc import Callable, Iterable
from dataclasses import replace

from .._arguments.values import describe
from .._models import Json, NewJob, encode_json
from .outgoing import Outgoing

MAX_CHILDREN = 10_000
FAMILY_HEADER = "##with_children"
NEEDS_RESULTS = "a job with children reads their results, so its queue needs keep_results=True"
NEEDS_NO_ORDER = "children run side by side, so they need a queue without order_by"
IN_FAMILY = "is a parent or a child, and an update would take it out of its family"


def children_of(parent: NewJob, encode: Callable[[NewJob], Outgoing]) -> list[Outgoing]:
    given = parent.children
    if not isinstance(given, Iterable) or isinstance(given, str | bytes | dict):
        rule = 'children must be a list such as [NewJob(data, name="page")]'
        raise TypeError(f"{rule}, not {describe(given)}")
    if parent.delay is not None:
        raise ValueError("a job with children runs when they have ended; give them the delay")
    children: list[Outgoing] = []
    for child in given:
        if not isinstance(child, NewJob):
            advice = 'write children=[NewJob(data, name="page") for data in items]'
            raise TypeError(f"each child must be a tsq.NewJob, not {describe(child)}; {advice}")
        if child.id is not None or child.replace or child.reuse_id or child.skip_if_taken:
            raise ValueError("nsqd names a child; the parent's id makes the add safe to repeat")
        if child.children is not None:
            raise ValueError("a child has no children; let the parent's handler add the next stage")
        if len(children) == MAX_CHILDREN:
            raise ValueError(f"a job has at most {MAX_CHILDREN} children")
        children.append(encode(child))
    return children


def child_fields(children: list[Outgoing]) -> list[Json]:
    return [_fields_of(child) for child in children]


def _fields_of(child: Outgoing) -> Json:
    fields: Json = {"body": child.body.decode()}
    if headers := child.headers | ({} if child.key is None else {"##key": child.key}):
        fields["headers_json"] = encode_json(headers)
    if child.delay:
        fields["delay_ms"] = max(round(child.delay * 1000), 1)
    return fields


def problem_with(settings: Json) -> str | None:
    """Why a queue with these settings takes no job with children."""
    if settings.get("order_by", "off") not in ("off", False, None):
        return NEEDS_NO_ORDER
    return None if settings.get("keep_results") in (True, "yes", "true") else NEEDS_RESULTS


def as_row(job: Outgoing, settings: Json) -> Outgoing:
    """In the outbox, a family is one message. nsqd cannot be asked whether it will take that."""
    if job.children is None:
        return job
    if (problem := problem_with(settings)) is not None:
        raise ValueError(problem)
    family = {"body": job.body.decode(), "children": child_fields(job.children)}
    headers = job.headers | {FAMILY_HEADER: "true"}
    return replace(job, body=encode_json(family).encode(), headers=headers, children=None)


def family_in(body: str, headers: Json) -> Json | None:
    """The parent's `body` and its `children`, if a row of the outbox is a family."""
    return json.loads(body) if FAMILY_HEADER in headers else None
