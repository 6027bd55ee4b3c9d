"""Sends a queue's jobs to nsqd or the outbox, and its calls to any node of its connection."""

from collections.abc import Iterator
from functools import partial

from .._errors import RefusedError, TsqError
from .._found import FoundJob, read_found
from .._http.node import MessagesRefused, Node
from .._http.shared_calls import send_call
from .._http.waiting import AsyncWaiter, Waiter
from .._http.watcher import Watcher
from .._models import Added, Json
from .._runtime import PerProcess
from . import operations
from .children import as_row
from .effects import warn_of_missing_key
from .following import NodeUpdates, Updates
from .hold import Hold, set_hold
from .outbox import Outbox
from .outgoing import Outgoing, settings_for
from .queue_channel import Needs, QueueChannel
from .shared_adds import MAX_JOB_BYTES, SharedAdds
from .sizes import SizeLimit
from .taken_ids import Outcome, Status, exceptions_in, outcomes_of, results_of

BATCH_JOBS = 1_000
BATCH_BYTES = 256 * 1024
NO_BATCHES = ("NOT_FOUND", "BODY_TOO_BIG", "HTTP_413")
"""A proxy may not pass the route on, and it or nsqd may have a low limit."""


class Jobs:
    def __init__(self, channel: QueueChannel, outbox: Outbox) -> None:
        self._channel = channel
        self._transport = channel.transport
        self.outbox = outbox
        self._size_limit = SizeLimit(channel.transport)
        self._target = {"topic": channel.topic, "declared": "true", "existing": channel.name}
        self._has_checked_key = False
        self._shared_adds = SharedAdds(partial(_send_batch, self._target))
        self._watchers: PerProcess[dict[Node, Watcher]] = PerProcess(dict)

    async def declare(self, waiter: Waiter) -> None:
        await self._channel.declare_now(waiter)

    async def check_key_in_transaction(self, waiter: Waiter) -> None:
        await self._channel.check_key_in_transaction(waiter)

    async def check_size(self, waiter: Waiter, jobs: list[Outgoing]) -> None:
        await self._size_limit.check(waiter, jobs)

    async def order_by(self, waiter: Waiter) -> str:
        if not self._channel.settings_in_effect:
            await self._channel.call(waiter, _chosen_node)  # This declares the queue.
        return str(self._channel.settings_in_effect.get("order_by", "off"))

    async def add(self, waiter: Waiter, jobs: list[Outgoing], transaction: object) -> list[Added]:
        members = jobs
        if any(job.children for job in jobs):
            members = [*job.family for job in jobs]
        has_key = any(job.key for job in members)
        if transaction is not None:
            if has_key:
                await self.check_key_in_transaction(waiter)
            rows = [as_row(job, self._channel.known_settings) for job in jobs]
            await self.check_size(waiter, rows)
            needs = settings_for(name for job in members for name in job.headers)
            self._channel.declare_soon(needs)
            await self.outbox.write(waiter, transaction, rows)
            return [job.result("outbox") for job in jobs]
        results = results_of("job", jobs, await self._send(waiter, jobs, has_key))
        self._channel.warn_of_run_time(max((job.max_run_time or 0 for job in members), default=0))
        # A mistyped path misses the first job too, and nsqd reports one that stops matching later.
        if jobs and not self._has_checked_key:
            self._has_checked_key = True
            warn_of_missing_key(self._channel.topic, self._channel.settings_in_effect, jobs[0])
        return results

    async def _send(self, waiter: Waiter, jobs: list[Outgoing], has_key: bool) -> list[Status]:
        results: list[Status] = []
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
                error.detail += exceptions_in(results)
            raise

    async def _add_one(self, waiter: Waiter, job: Outgoing) -> Status:
        try:
            return await (self._add_by_call if job.is_call else self._publish)(waiter, job)
        except MessagesRefused:
            return "taken"

    async def _publish(self, waiter: Waiter, job: Outgoing) -> Status:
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
        return "duplicate" if is_duplicate else "added"

    async def _add_batch(
        self, waiter: Waiter, jobs: list[Outgoing], entries: list[bytes]
    ) -> list[Outcome] | None:
        """Returns None if the jobs must be sent one by one."""
        body = b'{"messages":[%b]}' % b",".join(entries)
        try:
            return await self._channel.call(
                waiter,
                lambda node, waiter: outcomes_of(
                    node.send_json("POST", "/pub/batch", waiter, self._target, body)
                ),
                needs=settings_for(name for job in jobs for name in job.headers),
            )
        except RefusedError as error:
            if error.code not in NO_BATCHES:
                raise
            return None

    async def _add_by_call(self, waiter: Waiter, job: Outgoing) -> Status:
        call = operations.replacement_of(job, {"body": job.body.decode()})
        call["op"] = "replace" if job.replace else "add"
        needs = settings_for(name for one in job.family for name in one.headers)
        status: Status = (await self.answer(waiter, call, needs))["result"]
        return status

    async def find(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None:
        found = await self._latest(waiter, id, transaction)
        if not isinstance(found, dict):
            return found
        if set_aside := await self.outbox.find_set_aside(waiter, transaction, id):
            set_aside.check(found)
        return read_found(found)

    async def latest(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None:
        """Like `find`, but without regard to the jobs that were set aside."""
        found = await self._latest(waiter, id, transaction)
        return read_found(found) if isinstance(found, dict) else found

    async def _latest(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | Json | None:
        """A job that a failed row may hide is returned as nsqd shows it."""
        if transaction is None:
            return await operations.find(self, waiter, id)
        # A row is deleted only after nsqd has its job, so in this order a job cannot be missed.
        row = await self.outbox.find(waiter, transaction, id)
        if row is not None and row.state == "outbox":
            return row
        view = await operations.view_of(self, waiter, id)
        if row is not None and view is not None and view["state"] in ("waiting", "delayed"):
            view = view.get("running")  # Its cancellation is on the way.
        return view

    async def cancel_in(self, waiter: Waiter, transaction: object, id: str) -> None:
        self._channel.declare_soon(frozenset())
        await self.outbox.cancel(waiter, transaction, id)

    async def answer(self, waiter: Waiter, call: Json, needs: Needs = frozenset()) -> Json:
        """Implements `operations.Server`."""
        send = partial(send_call, call | self._channel.call_fields)
        return await self._channel.call(waiter, send, needs=needs)

    def follow(self, id: str, kind: str, transaction: object) -> Updates:
        in_outbox = None if transaction is None else partial(self._is_in_outbox, id, transaction)
        return NodeUpdates(self, self._channel, {"id": id, "for": kind}, in_outbox)

    async def _is_in_outbox(self, id: str, transaction: object, waiter: Waiter) -> bool:
        """Raises if nsqd would answer for an earlier job than one that the relay has set aside."""
        if await self.outbox.has_job(id, transaction, waiter):
            return True
        if set_aside := await self.outbox.find_set_aside(waiter, transaction, id):
            set_aside.check(await operations.view_of(self, waiter, id))
        return False

    async def locate(self, waiter: Waiter) -> Node:
        """Where to watch a job."""
        return await self._channel.call(waiter, _chosen_node)

    def watcher_at(self, node: Node, waiter: Waiter) -> Watcher:
        """Keeping the latest one saves the next wait a request."""
        watcher = Watcher.at(node, waiter, self._transport.request_timeout)
        self._watchers.get()[node] = watcher
        return watcher

    async def set_paused(self, waiter: Waiter, is_paused: bool) -> None:
        path = "/channel/pause" if is_paused else "/channel/unpause"
        query = self._channel.names | {"cluster": "true", "request_id": operations.new_token()}
        await self._channel.call(
            waiter, lambda node, waiter: node.send("POST", path, waiter, query)
        )

    async def set_hold(self, waiter: Waiter, hold: Hold | None) -> None:
        await set_hold(self._channel, waiter, hold)


async def _chosen_node(node: Node, _: Waiter) -> Node:
    return node


async def _send_batch(target: Json, node: Node, waiter: Waiter, jobs: list[Outgoing]) -> list[bool]:
    body = b'{"messages":[%b]}' % b",".join(job.batch_entry() for job in jobs)
    reply = await node.send_json("POST", "/pub/batch", waiter, target, body)
    return [result["duplicate"] for _, result in zip(jobs, reply["results"], strict=True)]


def _batches(jobs: list[Outgoing]) -> Iterator[tuple[list[Outgoing], list[bytes]]]:
    """A replacement goes alone, and so does a job with children."""
    batch: list[Outgoing] = []
    entries: list[bytes] = []
    size = 0
    for job in jobs:
        entry = job.batch_entry()
        is_full = len(batch) == BATCH_JOBS or size + len(entry) > BATCH_BYTES
        if batch and (is_full or job.is_call or batch[0].is_call):
            yield batch, entries
            batch, entries, size = [], [], 0
        batch.append(job)
        entries.append(entry)
        size += len(entry)
    yield batch, entries
