"""Waits for a job's result, and watches its changes, for both blocking and asynchronous queues."""

import json
import math
import time
from collections.abc import Awaitable, Callable
from typing import Any, Protocol

from .._errors import RefusedError, ResultError, TsqError, UnavailableError
from .._found import FoundJob, read_found
from .._http.node import Node
from .._http.waiting import Waiter
from .._http.watcher import PATH, Watch, Watcher
from .._models import PENDING, Json
from .._runtime import printable
from .queue_channel import UNDECLARED, QueueChannel

_SHOWN = ("state", "attempts", "progress_json", "stopping", "due", "children")


class Updates(Protocol):
    """The updates of one job, from nsqd or a `FakeServer`."""

    async def next(self, waiter: Waiter, deadline: float) -> Json | None:
        """An update with the outcome `changed` or `ended`, or None at the deadline."""

    def close(self) -> None: ...


class Source(Protocol):
    """What `NodeUpdates` needs from `Jobs`."""

    async def locate(self, waiter: Waiter) -> Node: ...

    async def answer(self, waiter: Waiter, call: Json) -> Json: ...

    def watcher_at(self, node: Node, waiter: Waiter) -> Watcher: ...


async def result_of(updates: Updates, waiter: Waiter, id: str, timeout: float | None) -> Any:
    deadline = time.monotonic() + (timeout or math.inf)
    try:
        while (update := await updates.next(waiter, deadline)) and update["outcome"] == "changed":
            pass
    finally:
        updates.close()
    if update is None:
        raise ResultError(id, "timeout", f"no result after {timeout:g} s")
    if "failure" in update:
        raise _failure_of(id, update)
    return json.loads(update["job"]["result_json"] or "null")


class Changes:
    """A watch that begins again repeats the job's state, which its caller is spared."""

    def __init__(self, updates: Updates, id: str) -> None:
        self.close = updates.close
        self._updates = updates
        self._id = id
        self._shown: list[object] = []
        self._has_ended = False

    async def next(self, waiter: Waiter) -> FoundJob | None:
        """None after the job's end."""
        while not self._has_ended and (update := await self._updates.next(waiter, math.inf)):
            if "job" not in update:
                raise _failure_of(self._id, update)
            self._has_ended = update["outcome"] == "ended"
            shown = [update["job"].get(name) for name in _SHOWN]
            if shown != self._shown:
                self._shown = shown
                return read_found(update["job"])
        return None


def _failure_of(id: str, update: Json) -> ResultError:
    error = ResultError(id, update["failure"]["reason"], update["failure"]["detail"])
    error.job = read_found(update["job"]) if "job" in update else None
    return error


def refusal_of(update: Json) -> RefusedError:
    advice = "; give Queue() keep_results=True" if update["code"] == "RESULTS_NOT_KEPT" else ""
    return RefusedError(update["code"], printable(update["detail"]) + advice)


class NodeUpdates:
    """Watches a job again after each failure, for as long as nsqd shows it as pending."""

    def __init__(
        self,
        source: Source,
        channel: QueueChannel,
        fields: Json,
        is_in_outbox: Callable[[Waiter], Awaitable[bool]] | None,
    ) -> None:
        self._source = source
        self._transport = channel.transport
        self._fields = channel.call_fields | fields | {"identify": True}
        self._find: Json = {"op": "find", "id": fields["id"]}
        self._is_in_outbox = is_in_outbox
        self._has_read_outbox = False
        self._pauses = self._transport.pauses()
        self._failing_since = math.inf
        self._current: tuple[Node, Watcher, Watch] | None = None

    async def next(self, waiter: Waiter, deadline: float) -> Json | None:
        while time.monotonic() < deadline:
            try:
                update = await self._step(waiter, deadline)
            except UnavailableError:
                if time.monotonic() < deadline:
                    raise
                return None
            if update is not None:
                return update
        return None

    def close(self) -> None:
        if self._current is not None:
            _, watcher, watch = self._current
            self._current = None
            watcher.end(watch)

    async def _step(self, waiter: Waiter, deadline: float) -> Json | None:
        id = self._fields["id"]
        # nsqd cannot tell of a job that it has not received.
        if self._is_in_outbox is not None:
            if self._has_read_outbox:
                await self._pause(waiter, deadline)
            self._has_read_outbox = True
            if await self._is_in_outbox(waiter):
                return {"outcome": "changed", "job": {"id": id, "state": "outbox", "attempts": 0}}
            self._is_in_outbox = None
        if self._current is None:
            node = await self._source.locate(self._limited(waiter, deadline))
            watcher = self._source.watcher_at(node, waiter)
            self._current = node, watcher, watcher.begin(dict(self._fields))
        node, watcher, watch = self._current
        update = await watcher.take(watch, waiter, deadline - time.monotonic())
        if update is None or (isinstance(update, dict) and "code" not in update):
            return update
        self._current = None
        if message_id := watch.fields.get("message_id"):  # Its id may have passed to a later job.
            self._fields["message_id"] = message_id
            self._find = {"op": "find", "message_id": message_id}
        await self._recover(_error_of(update, node), waiter, deadline)
        return None

    async def _recover(self, error: TsqError, waiter: Waiter, deadline: float) -> None:
        if error.code in (*UNDECLARED, "WATCHER_NOT_FOUND"):
            error = UnavailableError(error.code, error.detail)
        now = time.monotonic()
        self._failing_since = min(self._failing_since, now)
        is_late = now - self._failing_since >= self._transport.call_seconds
        if is_late or not self._transport.may_retry(error):
            raise error
        await self._pause(waiter, deadline)
        if time.monotonic() < deadline:
            # This call waits for a failover, and declares a deleted queue again.
            found = await self._source.answer(self._limited(waiter, deadline), self._find)
            if found["result"] in PENDING:
                self._failing_since = math.inf

    async def _pause(self, waiter: Waiter, deadline: float) -> None:
        await waiter.sleep(min(next(self._pauses), deadline - time.monotonic()))

    def _limited(self, waiter: Waiter, deadline: float) -> Waiter:
        left = max(deadline - time.monotonic(), 0.001)
        return type(waiter)(call_timeout=left if left < self._transport.call_seconds else None)


def _error_of(failure: Json | Exception, node: Node) -> TsqError:
    if isinstance(failure, TsqError):
        return type(failure)(failure.code, failure.detail)  # Other callers have the same one.
    if isinstance(failure, Exception):
        raise failure
    if failure["outcome"] == "refused" and failure["status"] < 500:
        return refusal_of(failure)
    return UnavailableError(failure["code"], printable(f"{failure['detail']} ({node.url}{PATH})"))
