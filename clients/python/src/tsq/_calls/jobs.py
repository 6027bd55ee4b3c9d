"""Adds, replaces, finds and cancels the jobs of a queue."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial

from .._errors import RefusedError, TsqError, UnavailableError
from .._http.node import Node
from .._http.transport import Attempt
from .._http.waiting import AsyncWaiter, Waiter
from .._models import Added, FoundJob, Json, encode_json, merge_ended, read_found
from .effects import warn_of_missing_key
from .outbox import Outbox
from .outgoing import Outgoing, settings_for
from .queue_channel import QueueChannel
from .shared_adds import MAX_JOB_BYTES, SharedAdds

_MAX_BODY_BYTES = 2**30
_BATCH_JOBS = 1_000
_BATCH_BYTES = 256 * 1024
_NO_BATCHES = ("NOT_FOUND", "BODY_TOO_BIG", "HTTP_413")
"""A proxy may not pass the route on, and it or nsqd may have a low limit."""
_PENDING = ("waiting", "delayed", "running")
_WITHOUT_EFFECT = ("UNREACHABLE", "INCOMPLETE", "TOO_MANY_ATTEMPTS")


class Jobs:
    def __init__(self, channel: QueueChannel, outbox: Outbox) -> None:
        self._channel = channel
        self._transport = channel.transport
        self._outbox = outbox
        self._target = {"topic": channel.topic, "declared": "true", "existing": channel.name}
        self._has_checked_key = False
        self._shared_adds = SharedAdds(partial(_send_batch, self._target))

    async def declare(self, waiter: Waiter) -> None:
        await self._channel.declare_now(waiter)

    async def check_key_in_transaction(self, waiter: Waiter) -> None:
        await self._channel.check_key_in_transaction(waiter)

    async def add(self, waiter: Waiter, jobs: list[Outgoing], transaction: object) -> list[Added]:
        has_key = any(job.key for job in jobs)
        if transaction is not None:
            if has_key:
                await self.check_key_in_transaction(waiter)
            self._channel.declare_soon(settings_for(name for job in jobs for name in job.headers))
            await self._outbox.write(waiter, transaction, jobs)
            return [job.result("outbox") for job in jobs]
        results = await self._send(waiter, jobs, has_key)
        self._channel.warn_of_run_time(max((job.max_run_time or 0 for job in jobs), default=0))
        # A mistyped path misses the first job too, and nsqd reports one that stops matching later.
        if jobs and not self._has_checked_key:
            self._has_checked_key = True
            warn_of_missing_key(self._channel.topic, self._channel.settings_in_effect, jobs[0])
        return results

    async def _send(self, waiter: Waiter, jobs: list[Outgoing], has_key: bool) -> list[Added]:
        results: list[Added] = []
        count = 1  # Of the jobs in the current request.
        try:
            if has_key:
                await self._channel.check_key(waiter)
            if len(jobs) == 1:
                return [await self._add_one(waiter, jobs[0])]
            for batch, entries in _batches(jobs):
                count = len(batch)
                # A single job may be too large for a batch.
                if count > 1 and (added := await self._add_batch(waiter, batch, entries)):
                    results += added
                    continue
                count = 1
                for job in batch:
                    results.append(await self._add_one(waiter, job))
            return results
        except TsqError as error:
            error.ids = [job.id for job in jobs]
            if count > 1:
                error.detail += f" (the jobs at index {len(results)} to {len(results) + count - 1})"
            elif len(jobs) > 1:
                error.detail += f" (the job at index {len(results)})"
            if results:
                error.detail += f"; the first {len(results)} were added, so do not add them again"
            raise

    async def _add_one(self, waiter: Waiter, job: Outgoing) -> Added:
        if job.replace:
            return await self._replace(waiter, job)
        query = {**self._target, **job.query(job.job_headers()), "answer": "id"}
        may_share = isinstance(waiter, AsyncWaiter) and len(job.body) <= MAX_JOB_BYTES

        async def send_alone(node: Node, waiter: Waiter) -> bool:
            return await node.send("POST", "/pub", waiter, query, job.body) == b"OK"

        async def send_shared(node: Node, waiter: Waiter) -> bool:
            nonlocal may_share
            if not may_share:
                return await send_alone(node, waiter)
            may_share = False
            return await self._shared_adds.add(node, waiter, job, partial(send_alone, node, waiter))

        is_duplicate = await self._channel.call(
            waiter,
            send_shared if may_share else send_alone,
            needs=settings_for(job.headers) if job.headers else frozenset(),
        )
        return job.result("duplicate" if is_duplicate else "added")

    async def _add_batch(
        self, waiter: Waiter, jobs: list[Outgoing], entries: list[bytes]
    ) -> list[Added] | None:
        """Returns None if the jobs must be sent one by one."""
        body = b'{"messages":[%b]}' % b",".join(entries)
        try:
            reply = await self._channel.call(
                waiter,
                lambda node, waiter: node.send_json(
                    "POST", "/pub/batch", waiter, self._target, body
                ),
                needs=settings_for(name for job in jobs for name in job.headers),
            )
        except RefusedError as error:
            if error.code not in _NO_BATCHES:
                raise
            return None
        return [
            job.result("duplicate" if result["duplicate"] else "added")
            for job, result in zip(jobs, reply["results"], strict=True)
        ]

    async def _replace(self, waiter: Waiter, job: Outgoing) -> Added:
        scopes = await self._transport.scopes(waiter)
        scope = scopes[0]
        if scope is not None:
            holder, _ = await self._search(waiter, scopes, job.id, 1)
            scope = holder or scope
        query = {"topic": self._channel.topic, "publish_id": job.id, "token": str(job.token)}
        query |= {"existing": self._channel.name} | job.placement() | _cluster(scope)
        if job.replace == "after":
            query["after_run"] = "true"
        body = encode_json({"body": job.body.decode(), "headers": job.headers}).encode()

        async def send(node: Node, waiter: Waiter) -> Json:
            return await node.send_json("POST", "/message/replace", waiter, query, body)

        reply = await self._channel.call(waiter, send, scope, needs=settings_for(job.headers))
        # `duplicate` means that an earlier request of this call has been applied.
        return job.result("replaced" if reply["result"] == "duplicate" else reply["result"])

    async def find(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None:
        # A row is deleted only after nsqd has its job, so in this order a job cannot be missed.
        row = None if transaction is None else await self._outbox.find(waiter, transaction, id)
        if row is not None and row.state == "outbox":
            return row
        scopes = await self._transport.scopes(waiter)
        _, found = await self._search(waiter, scopes, id, _MAX_BODY_BYTES)
        if row is not None and found is not None and found.state in ("waiting", "delayed"):
            return None  # Its cancellation is on the way.
        return found

    async def _search(
        self, waiter: Waiter, scopes: Sequence[Node | None], id: str, max_bytes: int
    ) -> tuple[Node | None, FoundJob | None]:
        """Find a job, and the scope in which it is pending."""
        ended: list[Json] = []
        failure = None
        for scope in scopes:
            try:
                status = await self._status(waiter, scope, {"publish_id": id}, max_bytes)
                if status is None and _is_message_id(id):
                    status = await self._status(waiter, scope, {"id": id}, max_bytes)
            except UnavailableError as error:
                failure = error  # It does not matter if another node has the job pending.
                continue
            if status is None or (found := read_found(id, status)) is None:
                continue
            if found.state in _PENDING:
                return scope, found
            ended.append(status)
        if failure is not None:
            raise failure
        return None, read_found(id, merge_ended(ended)) if ended else None

    async def cancel_in(self, waiter: Waiter, transaction: object, id: str) -> None:
        self._channel.declare_soon(frozenset())
        await self._outbox.cancel(waiter, transaction, id)

    async def cancel(self, waiter: Waiter, id: str) -> bool:
        scopes = await self._transport.scopes(waiter)
        failure = None
        for index, scope in enumerate(scopes):
            try:
                if await self._cancel_by_either_id(waiter, scope, id):
                    await self._cancel_copies(waiter, scopes[index + 1 :], id)
                    return True
            except UnavailableError as error:
                failure = error  # It does not matter if another node has the job.
        if failure is not None:
            raise failure
        return False

    async def _cancel_by_either_id(self, waiter: Waiter, scope: Node | None, id: str) -> bool:
        if await self._cancel(waiter, scope, {"publish_id": id}):
            return True
        # Cancelling by nsqd's id needs a further permission, so it is not tried blindly.
        exists = _is_message_id(id) and await self._status(waiter, scope, {"id": id}, 1) is not None
        return exists and await self._cancel(waiter, scope, {"id": id})

    async def _cancel_copies(self, waiter: Waiter, scopes: list[Node | None], id: str) -> None:
        """Without replication, an add that was repeated at another node is stored on both.

        The job has been found, so each node gets one attempt, and its failure is only logged.
        """
        query = {"topic": self._channel.topic, "publish_id": id}
        waiter.timeout = self._transport.request_timeout
        for node in filter(None, scopes):
            with suppress(TsqError):
                await node.send("POST", "/message/cancel", waiter, query)

    async def _status(
        self, waiter: Waiter, scope: Node | None, target: Json, max_bytes: int
    ) -> Json | None:
        query = self._channel.names | target | _cluster(scope) | {"max_bytes": str(max_bytes)}
        return await self._ask(
            waiter, scope, lambda node, waiter: node.send_json("GET", "/message", waiter, query)
        )

    async def _cancel(self, waiter: Waiter, scope: Node | None, target: Json) -> bool:
        query = {"topic": self._channel.topic} | target | _cluster(scope)
        doubts: list[str] = []

        async def send(node: Node, waiter: Waiter) -> Json:
            try:
                return await node.send_json("POST", "/message/cancel", waiter, query)
            except UnavailableError as error:
                if error.code not in _WITHOUT_EFFECT:
                    doubts.append(str(error))
                raise

        # nsqd may wait for a silent node, and giving up would leave the outcome in doubt.
        reply = await self._ask(waiter, scope, send, patience=3)
        if reply is not None and self._channel.name in reply["cancelled"]:
            return True
        if doubts:
            detail = "the job is not waiting, but it is unknown whether this call has cancelled it"
            raise UnavailableError("OUTCOME_UNKNOWN", f"{detail}, after {doubts[-1]}")
        return False

    async def _ask(
        self, waiter: Waiter, scope: Node | None, send: Attempt[Json], patience: int = 1
    ) -> Json | None:
        """Make a call about one message. Returns None if nsqd does not know it."""
        try:
            return await self._channel.call(waiter, send, scope, patience)
        except RefusedError as error:
            if error.code == "MESSAGE_NOT_FOUND":
                return None
            raise


async def _send_batch(target: Json, node: Node, waiter: Waiter, jobs: list[Outgoing]) -> list[bool]:
    body = b'{"messages":[%b]}' % b",".join(job.batch_entry() for job in jobs)
    reply = await node.send_json("POST", "/pub/batch", waiter, target, body)
    return [result["duplicate"] for _, result in zip(jobs, reply["results"], strict=True)]


def _batches(jobs: list[Outgoing]) -> Iterator[tuple[list[Outgoing], list[bytes]]]:
    """A replacement goes alone."""
    batch: list[Outgoing] = []
    entries: list[bytes] = []
    size = 0
    for job in jobs:
        entry = job.batch_entry()
        is_full = len(batch) == _BATCH_JOBS or size + len(entry) > _BATCH_BYTES
        if batch and (is_full or job.replace or batch[0].replace):
            yield batch, entries
            batch, entries, size = [], [], 0
        batch.append(job)
        entries.append(entry)
        size += len(entry)
    yield batch, entries


def _cluster(scope: Node | None) -> dict[str, str]:
    return {"cluster": "true"} if scope is None else {}


def _is_message_id(id: str) -> bool:
    """A job from a schedule or another client may have no id of its own, and goes by nsqd's."""
    return re.fullmatch("[0-9a-f]{16}", id) is not None
