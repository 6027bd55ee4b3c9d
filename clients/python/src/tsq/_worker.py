"""Receives messages, renews their leases and reports their outcomes, on the background thread."""

import asyncio
import os
import socket
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ._background import background
from ._channel import Channel
from ._errors import RefusedError, TsqError
from ._models import Delivery, Json, format_duration
from ._transport import Node, TokensPending, log

Response = tuple[str, Json]
"""A route, with its parameters other than the token."""

FINISH: Response = ("/finish", {})
GIVE_BACK: Response = ("/postpone", {})
_TOO_LONG: Response = ("/requeue", {"error": "the handler ran longer than max_run_time"})

_LINGER = 0.005
"""How long the next request waits for the handlers of a batch, to finish their messages with it."""


@dataclass(eq=False, slots=True)
class Lease:
    """A message, from its arrival until nsqd has confirmed the response."""

    received: Json
    node: Node
    renewed_at: float
    is_lost: bool = False
    """Whether the handler is to stop. nsqd may still honour the token, as after its restart."""
    is_overdue: bool = False
    run_limit: asyncio.TimerHandle | None = None
    response: Response | None = None
    delivery: Delivery | None = None
    task: asyncio.Task[object] | None = None

    @property
    def id(self) -> str:
        return str(self.received.get("publish_id") or self.received["id"])


class Worker:
    """Asks for as many messages as it has free slots, with one request at a time.

    Messages that succeed between two requests are finished by the second, so a busy worker needs
    one request per batch. Any other response is sent by itself, and keeps its slot until nsqd
    confirms it.
    """

    def __init__(
        self,
        channel: Channel,
        concurrency: int,
        start: Callable[[list[Lease]], None],
        is_stopping: Callable[[], bool],
    ) -> None:
        self._channel = channel
        self._transport = channel.transport
        self._topic = channel.names["topic"]
        self._concurrency = concurrency
        self._start = start
        self._is_stopping = is_stopping
        self._fields = {
            "lease": format_duration(self._transport.lease),
            "client_id": f"{socket.gethostname()[:50]}-{os.getpid()}",
        }
        self._held: set[Lease] = set()  # The leases to renew.
        self._busy: set[Lease] = set()  # The leases that take a slot.
        self._batch: set[Lease] = set()  # The last batch's leases whose handlers are running.
        self._finished: list[Lease] = []  # The leases that the next request will finish.
        self._next_node: Node | None = None  # None unless that request is about to be sent.
        self._changed = asyncio.Event()
        self._has_warned_of_scope = False

    async def run(self) -> None:
        renewals = background().spawn(self._keep_renewing())
        try:
            await self._poll()
        finally:
            for lease in self._take_finished():
                self._respond(lease, FINISH)
            await self._until(lambda: not self._busy)
            renewals.cancel()

    def handled(self, lease: Lease, response: Response) -> None:
        """Take the outcome of a handler."""
        if lease.run_limit is not None:
            lease.run_limit.cancel()
        if lease.is_overdue:
            response = _TOO_LONG
        lease.response = response
        self._batch.discard(lease)
        self._busy.discard(lease)
        self._changed.set()
        if lease not in self._held:
            return
        if response is FINISH and lease.node is self._next_node:
            self._finished.append(lease)
        else:
            self._respond(lease, response)

    async def _poll(self) -> None:
        transport = self._transport
        node = transport.nodes[0]
        pauses = transport.pauses()
        has_received = False
        empty_polls = 0
        move_at = 0.0
        while True:
            await self._until(lambda: len(self._busy) < self._concurrency)
            if self._is_stopping():
                return
            node = transport.pick(node)
            # Without partitions each node has its own messages, so wait only if all were empty.
            count = len(transport.nodes)
            wait = transport.interval / count if empty_polls >= count - 1 else 0
            try:
                leases = await self._receive(node, wait)
            except TsqError as error:
                if transport.may_retry(error):
                    await asyncio.sleep(next(pauses))
                elif has_received:
                    log.error("%s: cannot receive, and will try again: %s", self._topic, error)
                    node = transport.after(node)
                    await asyncio.sleep(transport.request_timeout)
                else:
                    raise
                continue
            has_received = True
            pauses = transport.pauses()
            empty_polls = 0 if leases else empty_polls + 1
            if not leases or time.monotonic() >= move_at:
                node = transport.after(node)
                move_at = time.monotonic() + transport.interval
            self._next_node = node
            await self._dispatch(leases)

    async def _receive(self, node: Node, wait: float) -> list[Lease]:
        timeout = self._transport.request_timeout
        finished = self._take_finished()
        if finished:
            wait = 0  # Their outcome must be known in time to repeat them.
        fields = self._fields | {
            "max": self._concurrency - len(self._busy),
            "wait": format_duration(wait),
            "finish": _tokens(finished),
        }
        try:
            await node.info(timeout)
            reply = await self._channel.receive(node, wait + timeout, fields)
        except TsqError:
            for lease in finished:
                self._respond(lease, FINISH, is_repeat=True)
            raise
        self._held.difference_update(finished)
        for lease, result in zip(finished, reply.get("results", ()), strict=False):
            if result["outcome"] != "ok":
                self._warn_unconfirmed(lease, "its lease had ended")
        if reply.get("scope") == "node" and not reply["messages"]:
            await self._look_elsewhere(node)
        now = time.monotonic()
        leases = [Lease(received, node, now) for received in reply["messages"]]
        # nsqd ends no lease within its first period, so a shorter limit is the worker's to enforce.
        if limit_ms := reply.get("max_run_time_ms"):
            loop = asyncio.get_running_loop()
            for lease in leases:
                lease.run_limit = loop.call_later(limit_ms / 1000, self._end_run, lease)
        return leases

    def _end_run(self, lease: Lease) -> None:
        lease.is_overdue = True
        self._lose(lease, "it has reached max_run_time")

    async def _look_elsewhere(self, node: Node) -> None:
        """Other nodes may have messages. A load balancer may choose one for a new connection."""
        info = await node.info(self._transport.request_timeout)
        if len(self._transport.nodes) > len(info.get("peers", ())):
            return
        node.disconnect()
        if not self._has_warned_of_scope:
            self._has_warned_of_scope = True
            advice = "partition it, or list the address of every node"
            log.warning("%s: each node has its own messages of this topic; %s", self._topic, advice)

    async def _dispatch(self, leases: list[Lease]) -> None:
        self._held.update(leases)
        if not leases or self._is_stopping():
            for lease in leases:
                self._respond(lease, GIVE_BACK)
            return
        self._busy.update(leases)
        self._batch = set(leases)
        self._start(leases)
        timer = asyncio.get_running_loop().call_later(_LINGER, self._stop_lingering)
        await self._until(lambda: not self._batch)
        timer.cancel()

    def _stop_lingering(self) -> None:
        self._batch.clear()
        self._changed.set()

    def _take_finished(self) -> list[Lease]:
        finished, self._finished, self._next_node = self._finished, [], None
        return finished

    def _respond(self, lease: Lease, response: Response, is_repeat: bool = False) -> None:
        async def respond() -> None:
            try:
                if problem := await self._send_response(lease, response, is_repeat):
                    self._warn_unconfirmed(lease, problem)
            finally:
                self._held.discard(lease)
                self._busy.discard(lease)
                self._changed.set()

        lease.response = response
        self._busy.add(lease)
        background().spawn(respond())

    async def _send_response(self, lease: Lease, response: Response, is_repeat: bool) -> str | None:
        """Repeat a response until nsqd confirms it. Returns the reason if it does not."""
        transport = self._transport
        path, fields = response
        fields = fields | {"tokens": _tokens([lease])}
        began = time.monotonic()
        pauses = transport.pauses()
        while True:
            node = transport.pick(lease.node)
            try:
                reply = await node.send_json("POST", path, transport.request_timeout, None, fields)
            except TsqError as error:
                is_invalid = isinstance(error, RefusedError) and error.code.startswith("INVALID")
                leases = 1 if self._is_stopping() or error.code == "WRONG_NODE" else 10
                if is_invalid or time.monotonic() - began > leases * transport.lease:
                    return str(error)
            else:
                # A repeat gets `lost` also if the earlier request was applied.
                is_confirmed = is_repeat or reply["results"][0]["outcome"] == "ok"
                return None if is_confirmed else "its lease had ended"
            is_repeat = True
            await asyncio.sleep(next(pauses))

    def _warn_unconfirmed(self, lease: Lease, reason: str) -> None:
        log.warning("%s: %s may run again: %s", self._topic, lease.id, reason)

    async def _keep_renewing(self) -> None:
        """No renewal waits for an earlier one, which may have gone to a silent node."""
        transport = self._transport
        while True:
            await asyncio.sleep(transport.interval)
            due: dict[Node, list[Lease]] = {}
            for lease in self._held:
                age = time.monotonic() - lease.renewed_at
                if age >= transport.lease - transport.interval:
                    self._lose(lease, "nsqd has not confirmed its renewals")
                if age >= transport.interval / 2:
                    due.setdefault(lease.node, []).append(lease)
            for node, leases in due.items():
                background().spawn(self._renew(transport.pick(node), leases))

    async def _renew(self, node: Node, leases: list[Lease]) -> None:
        sent_at = time.monotonic()
        timeout = self._transport.request_timeout
        fields = {"tokens": _tokens(leases)}
        try:
            results = (await node.send_json("POST", "/extend", timeout, None, fields))["results"]
        except TokensPending as error:
            results = error.results
        except TsqError as error:
            if isinstance(error, RefusedError):
                log.error("%s: cannot renew leases: %s", self._topic, error)
            return
        for lease, result in zip(leases, results, strict=True):
            if result["outcome"] == "ok":
                lease.renewed_at = max(lease.renewed_at, sent_at)
            elif result["outcome"] == "lost":
                self._held.discard(lease)
                self._lose(lease, "it has expired or reached max_run_time, or its message is gone")

    def _lose(self, lease: Lease, reason: str) -> None:
        if lease.is_lost or lease.response is not None:
            return
        log.warning("%s: lease lost for %s: %s", self._topic, lease.id, reason)
        # A handler's thread sets `delivery` and `task` before it reads `is_lost`.
        lease.is_lost = True
        if lease.delivery is not None:
            lease.delivery.lease_lost = True
        if (task := lease.task) is not None:
            task.get_loop().call_soon_threadsafe(task.cancel)

    async def _until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._changed.clear()
            await self._changed.wait()


def _tokens(leases: Sequence[Lease]) -> list[str]:
    return [lease.received["token"] for lease in leases]
