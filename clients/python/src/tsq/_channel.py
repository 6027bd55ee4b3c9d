"""The calls for one channel of a topic. They run on the background thread."""

import re
import time
import uuid
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import TypeVar

from ._errors import RefusedError, TsqError, UnavailableError
from ._models import (
    Added,
    Duration,
    FoundJob,
    Json,
    encode_json,
    format_duration,
    merge_ended,
    read_found,
    seconds_of,
)
from ._transport import Node, Transport, log

T = TypeVar("T")

_MAX_BODY_BYTES = 2**30
_UNDECLARED = ("IDS_NOT_TRACKED", "INVALID_ARG_PUBLISH_ID", "TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND")
_WITHOUT_EFFECT = ("UNREACHABLE", "INCOMPLETE", "UPGRADE_PENDING", "TOO_MANY_ATTEMPTS")


def publish_query(
    topic: str,
    id: str | None,
    key: str | None,
    delay: Duration | datetime | None,
    priority: int,
    headers: Mapping[str, str] | None,
) -> dict[str, str]:
    """The parameters of `/pub`. They always have an id, by which nsqd can recognize a retry."""
    for name, value in ("id", id), ("key", key):
        if value is not None and not (isinstance(value, str) and value):
            raise ValueError(f"{name} must be a string that is not empty, not {value!r}")
    query = {"topic": topic, "id": id or str(uuid.uuid4())}
    if isinstance(delay, datetime):
        if delay.tzinfo is None:
            raise ValueError("a datetime for delay needs a time zone")
        due = delay.timestamp()
        delay = max(due - time.time(), 0)
        if delay > 0:
            headers = {**(headers or {}), "##due": str(round(due * 1000))}
    if delay is not None:
        query["defer"] = format_duration(seconds_of(delay, "delay"))
    if key is not None:
        query["key"] = key
    if priority:
        query["priority"] = str(priority)
    if headers:
        query["headers_json"] = encode_json(dict(headers)).decode()
    return query


class Channel:
    """A channel that is used as it is."""

    def __init__(self, transport: Transport, topic: str, name: str) -> None:
        self.transport = transport
        self.names = {"topic": topic, "channel": name}

    async def receive(self, node: Node, timeout: float, fields: Json) -> Json:
        return await node.send_json("POST", "/receive", timeout, fields=self.names | fields)

    async def declare(self, node: Node, timeout: float, declaration: Json, **query: str) -> Json:
        query |= {**self.names, "cluster": "true"}
        declared = await node.send_json("PUT", "/channel/declare", timeout, query, declaration)
        for warning in declared["warnings"]:
            log.warning("%s: %s", self.names["topic"], warning)
        return declared

    async def scopes(self) -> list[Node | None]:
        """Whom to ask so that every node is covered. None stands for any node of a cluster."""
        transport = self.transport
        if len(transport.nodes) == 1 or "peers" in await transport.call(Node.info):
            return [None]
        return [*transport.starting_at(transport.pick())]


class QueueChannel(Channel):
    """A queue's channel. It is declared at each address before its use, and after a deletion."""

    def __init__(self, transport: Transport, topic: str, name: str, settings: Json) -> None:
        super().__init__(transport, topic, name)
        self._settings = settings
        self._incarnation: str | None = None
        self._declared: set[Node] = set()
        self._prioritized: set[Node] = set()

    async def receive(self, node: Node, timeout: float, fields: Json) -> Json:
        send = partial(super().receive, fields=fields | {"declared": "true"})
        return await self._while_declared(send, node, timeout)

    async def add(self, query: dict[str, str], body: bytes, has_own_id: bool) -> Added:
        query = query | {"declared": "true", "existing": self.names["channel"], "answer": "id"}

        async def send(node: Node, timeout: float) -> bytes:
            # The setting has a cost, so the first job that needs it turns it on.
            if "priority" in query and node not in self._prioritized:
                declared = await self.declare(node, timeout, {"defaults": {"priorities": "yes"}})
                if declared["settings"]["priorities"] != "yes":
                    log.warning("%s: priority has no effect with priorities=no", query["topic"])
                self._prioritized.add(node)
            return await node.send("POST", "/pub", timeout, query, body)

        reply = await self.transport.call(partial(self._while_declared, send))
        return Added(query["id"], duplicate=has_own_id and reply == b"OK")

    async def find(self, id: str) -> FoundJob | None:
        ended: list[Json] = []
        failure = None
        for scope in await self.scopes():
            try:
                status = await self._status(scope, {"publish_id": id}, _MAX_BODY_BYTES)
                if status is None and _is_message_id(id):
                    status = await self._status(scope, {"id": id}, _MAX_BODY_BYTES)
            except UnavailableError as error:
                failure = error  # It does not matter if another node has the job pending.
                continue
            if status is None or (found := read_found(id, status)) is None:
                continue
            if found.state in ("waiting", "delayed", "running"):
                return found
            ended.append(status)
        if failure is not None:
            raise failure
        return read_found(id, merge_ended(ended)) if ended else None

    async def cancel(self, id: str) -> bool:
        scopes = await self.scopes()
        failure = None
        for index, scope in enumerate(scopes):
            try:
                if await self._cancel_by_either_id(scope, id):
                    await self._cancel_copies(scopes[index + 1 :], id)
                    return True
            except UnavailableError as error:
                failure = error  # It does not matter if another node has the job.
        if failure is not None:
            raise failure
        return False

    async def _cancel_by_either_id(self, scope: Node | None, id: str) -> bool:
        if await self._cancel(scope, {"publish_id": id}):
            return True
        # Cancelling by nsqd's id needs a further permission, so it is not tried blindly.
        exists = _is_message_id(id) and await self._status(scope, {"id": id}, 1) is not None
        return exists and await self._cancel(scope, {"id": id})

    async def _cancel_copies(self, scopes: list[Node | None], id: str) -> None:
        """Without replication, an add that was repeated at another node is stored on both.

        The job has been found, so each node gets one attempt, and its failure is only logged.
        """
        query = {"topic": self.names["topic"], "publish_id": id}
        timeout = self.transport.request_timeout
        for node in filter(None, scopes):
            with suppress(TsqError):
                await node.send("POST", "/message/cancel", timeout, query)

    async def _status(self, scope: Node | None, target: Json, max_bytes: int) -> Json | None:
        query = self.names | target | _cluster(scope) | {"max_bytes": str(max_bytes)}
        return await self._ask(
            scope, lambda node, timeout: node.send_json("GET", "/message", timeout, query)
        )

    async def _cancel(self, scope: Node | None, target: Json) -> bool:
        query = {"topic": self.names["topic"]} | target | _cluster(scope)
        doubts: list[str] = []

        async def send(node: Node, timeout: float) -> Json:
            try:
                return await node.send_json("POST", "/message/cancel", timeout, query)
            except UnavailableError as error:
                if error.code not in _WITHOUT_EFFECT:
                    doubts.append(str(error))
                raise

        # nsqd may wait for a silent node, and giving up would leave the outcome in doubt.
        reply = await self._ask(scope, send, patience=3)
        if reply is not None and self.names["channel"] in reply["cancelled"]:
            return True
        if doubts:
            detail = "the job is not waiting, but it is unknown whether this call has cancelled it"
            raise UnavailableError("OUTCOME_UNKNOWN", f"{detail}, after {doubts[-1]}")
        return False

    async def _ask(
        self, scope: Node | None, send: Callable[[Node, float], Awaitable[Json]], patience: int = 1
    ) -> Json | None:
        """Make a call about one message. Returns None if nsqd does not know it."""
        try:
            return await self.transport.call(partial(self._while_declared, send), scope, patience)
        except RefusedError as error:
            if error.code == "MESSAGE_NOT_FOUND":
                return None
            raise

    async def _while_declared(
        self, send: Callable[[Node, float], Awaitable[T]], node: Node, timeout: float
    ) -> T:
        if node not in self._declared:
            # With `repeat`, nsqd keeps what newer code has declared in the meantime.
            repeat = {} if self._incarnation is None else {"repeat": self._incarnation}
            declaration = {"settings": self._settings}
            declared = await self.declare(node, timeout, declaration, queue="true", **repeat)
            self._incarnation = declared["incarnation"]
            self._declared.add(node)
        try:
            return await send(node, timeout)
        except RefusedError as error:
            if error.code not in _UNDECLARED:
                raise
            # The topic was deleted, or a node behind a load balancer has yet to learn of it.
            self._incarnation = None
            self._declared.clear()
            self._prioritized.clear()
            raise UnavailableError(error.code, error.detail) from error


def _cluster(scope: Node | None) -> dict[str, str]:
    return {"cluster": "true"} if scope is None else {}


def _is_message_id(id: str) -> bool:
    """A job from a schedule or another client may have no id of its own, and goes by nsqd's."""
    return re.fullmatch("[0-9a-f]{16}", id) is not None
