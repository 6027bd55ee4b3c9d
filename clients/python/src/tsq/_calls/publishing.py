"""Sends the messages of a publish to nsqd, in order."""

from base64 import b64encode
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from functools import partial

from .._errors import RefusedError, TsqError
from .._http.node import Node
from .._http.transport import Transport
from .._http.waiting import Waiter
from .._models import Json, encode_json
from .effects import TopicEffects
from .jobs import BATCH_BYTES, BATCH_JOBS, NO_BATCHES
from .outgoing import Outgoing
from .taken_ids import Outcome, outcome_of, outcomes_of
from .topic import DeclaredTopic

_MAY_HAVE_STORED = ("TIMEOUT", "DISCONNECTED", "BAD_RESPONSE", "TOPIC_FULL", "HTTP_5", "PUB_FAILED")
_Request = Callable[[Node, Waiter, Json], Awaitable[list[Outcome]]]
"""Takes the query, and returns the outcome of each message."""


@dataclass(slots=True)
class Event:
    """A message, and what has become of it."""

    message: Outgoing
    status: Outcome | None = None
    may_be_stored: bool = False
    """Whether a request has had no clear outcome. A duplicate may then be of that request."""


class Publisher:
    def __init__(self, transport: Transport, declared: dict[str, DeclaredTopic]) -> None:
        self.transport = transport
        self._declared = declared
        self._effects = TopicEffects()

    async def send(self, waiter: Waiter, topic: str, events: list[Event]) -> None:
        """Send those that have no status yet."""
        events = [event for event in events if event.status is None]
        for batch, entries in [(events, [])] if len(events) < 2 else _batches(events):
            if len(batch) > 1:
                try:
                    await self._call(waiter, topic, batch, partial(_send_batch, entries))
                    continue
                except RefusedError as error:
                    if error.code not in NO_BATCHES:
                        raise
            for event in batch:
                await self._call(waiter, topic, [event], partial(_send_one, event.message))

    async def _call(self, waiter: Waiter, name: str, events: list[Event], send: _Request) -> None:
        query = {"topic": name, "durable": "true"}
        if topic := self._declared.get(name):
            query["existing"] = topic.channels

        async def attempt(node: Node, waiter: Waiter) -> None:
            try:
                outcomes = await send(node, waiter, query)
            except BaseException as error:
                if not isinstance(error, TsqError) or error.code.startswith(_MAY_HAVE_STORED):
                    for event in events:
                        event.may_be_stored = True
                raise
            for event, outcome in zip(events, outcomes, strict=True):
                is_own = outcome == "duplicate" and event.may_be_stored
                event.status = "added" if is_own else outcome
            for event in events:
                await self._effects.check(node, waiter, name, event.message)

        await self.transport.call(
            waiter, partial(topic.while_declared, attempt) if topic else attempt
        )


async def _send_one(message: Outgoing, node: Node, waiter: Waiter, query: Json) -> list[Outcome]:
    query = {**query, **message.query(message.headers), "answer": "id"}
    return [await outcome_of(node.send("POST", "/pub", waiter, query, message.body))]


async def _send_batch(
    entries: list[bytes], node: Node, waiter: Waiter, query: Json
) -> list[Outcome]:
    body = b'{"messages":[%b]}' % b",".join(entries)
    return await outcomes_of(node.send_json("POST", "/pub/batch", waiter, query, body))


def _batches(events: list[Event]) -> Iterator[tuple[list[Event], list[bytes]]]:
    batch: list[Event] = []
    entries: list[bytes] = []
    size = 0
    for event in events:
        entry = _entry_of(event.message)
        if batch and (len(batch) == BATCH_JOBS or size + len(entry) > BATCH_BYTES):
            yield batch, entries
            batch, entries, size = [], [], 0
        batch.append(event)
        entries.append(entry)
        size += len(entry)
    yield batch, entries


def _entry_of(message: Outgoing) -> bytes:
    entry: Json = {"id": message.id, "headers": message.headers, **message.placement()}
    try:
        entry["body"] = message.body.decode()
    except UnicodeDecodeError:
        entry["body_base64"] = b64encode(message.body).decode()
    return encode_json(entry).encode()
