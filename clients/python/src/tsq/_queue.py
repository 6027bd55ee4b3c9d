"""Queues of background jobs."""

import uuid
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime

from ._background import run, run_async
from ._channel import QueueChannel, publish_query
from ._handlers import Handlers
from ._models import Added, Duration, FoundJob, Job, Settings, encode_json, read_job
from ._signals import Stop
from ._transport import DEFAULT_LEASE, DEFAULT_URL, Tls, Transport


class _BaseQueue:
    def __init__(
        self,
        name: str,
        url: str | Sequence[str] = DEFAULT_URL,
        *,
        secret: str | None = None,
        tls: Tls | None = None,
        lease: Duration = DEFAULT_LEASE,
        timeout: Duration | None = None,
        channel: str = "workers",
        attempts: int | None = None,
        retry: str | None = None,
        order_by: str | None = None,
        settings: Settings | None = None,
    ) -> None:
        """Create a queue. Its first call declares it to nsqd, and it need not be closed.

        An omitted setting keeps the value that another program has declared. `url`, `secret`,
        `tls`, `lease` and `timeout` are those of `Client`.

        Args:
            name: The name of the queue's topic.
            channel: The channel that workers consume.
            attempts: How many times a job runs before it becomes a dead letter; 5 by default.
            retry: The first and the longest delay before a retry; `10s..1h` by default.
            order_by: With `key`, jobs with the same key run one at a time and in order.
            settings: Other settings of the topic and the channel, such as `rate`.
        """
        if attempts is not None and attempts < 1:
            raise ValueError("attempts must be at least 1; the setting max_attempts=0 has no limit")
        declared = dict(settings or {})
        for setting, value in ("max_attempts", attempts), ("retry", retry), ("order_by", order_by):
            if value is not None and declared.setdefault(setting, value) != value:
                raise ValueError(f"{setting} is given both as an argument and in settings")
        self.name = name
        transport = Transport(url, secret, tls, lease, timeout)
        self._channel = QueueChannel(transport, name, channel, declared)


class Queue(_BaseQueue):
    """A queue of jobs, shared with the queues of that name in Node and Go.

    It may be shared by threads, and survives a fork.
    """

    def add(
        self,
        data: object,
        *,
        id: str | None = None,
        key: str | None = None,
        delay: Duration | datetime | None = None,
        priority: int = 0,
        headers: Mapping[str, str] | None = None,
        name: str | None = None,
    ) -> Added:
        """Add a job, and return once nsqd has stored it.

        Args:
            data: Any value that JSON can hold.
            id: A job is not added if one with its id is pending, or was added in the last hour.
                An id must be unique in the queue, not only within a key, and a repeat must have
                the same key. It is random by default.
            key: The key for `order_by` and `fair_by`.
            delay: How long the job waits, or until when.
            priority: The lowest runs first.
            headers: Text that travels beside the data, such as a trace context.
            name: The kind of job, by which a worker in Node chooses its handler.

        Raises:
            RefusedError: For example with the code `TOPIC_FULL` or `AUTH_FAILED`.
            UnavailableError: The job may be stored. It is safe to add it again with the same id.
        """
        query = publish_query(self.name, id, key, delay, priority, _headers(headers, id, name))
        return run(self._channel.add(query, encode_json(data), id is not None))

    def find(self, id: str) -> FoundJob | None:
        """Look a job up. Returns None only if every node was asked, and none knows it."""
        return run(self._channel.find(id))

    def cancel(self, id: str) -> bool:
        """Remove a waiting or delayed job. Returns False if there is none; `find` tells why."""
        return run(self._channel.cancel(id))

    def work(
        self, handler: Callable[[Job], object], *, concurrency: int = 1, stop: Stop | None = None
    ) -> None:
        """Run jobs until SIGTERM or SIGINT, and return when the running ones have ended.

        A job is finished when its handler returns, and retried if that raises an exception other
        than `Reject` and `Postpone`. If its lease is lost, `job.lease_lost` becomes true and a
        coroutine is cancelled.

        Args:
            handler: A function, which runs on a thread, or a coroutine function.
            concurrency: How many jobs run at a time, up to 1,000.
            stop: An event that stops the worker instead of the signals.

        Raises:
            RefusedError: nsqd has refused the first request. Later failures are logged and retried.
        """
        Handlers(self._channel, read_job, handler, concurrency).run(stop)


class AsyncQueue(_BaseQueue):
    """`Queue` for asyncio. It is not bound to an event loop."""

    async def add(
        self,
        data: object,
        *,
        id: str | None = None,
        key: str | None = None,
        delay: Duration | datetime | None = None,
        priority: int = 0,
        headers: Mapping[str, str] | None = None,
        name: str | None = None,
    ) -> Added:
        """Add a job. See `Queue.add`."""
        query = publish_query(self.name, id, key, delay, priority, _headers(headers, id, name))
        return await run_async(self._channel.add(query, encode_json(data), id is not None))

    async def find(self, id: str) -> FoundJob | None:
        """Look a job up. See `Queue.find`."""
        return await run_async(self._channel.find(id))

    async def cancel(self, id: str) -> bool:
        """Remove a waiting or delayed job. See `Queue.cancel`."""
        return await run_async(self._channel.cancel(id))

    async def work(
        self, handler: Callable[[Job], object], *, concurrency: int = 1, stop: Stop | None = None
    ) -> None:
        """Like `Queue.work`, with coroutines on the caller's event loop.

        Cancelling it also stops the worker, and waits for the running jobs.
        """
        await Handlers(self._channel, read_job, handler, concurrency).run_async(stop)


def _headers(given: Mapping[str, str] | None, id: str | None, name: str | None) -> dict[str, str]:
    headers = dict(given or {})
    if name is not None:
        headers["name"] = name
    if id is not None:
        # Without this, a retry could bring back a job that was cancelled after the first request.
        headers["##once"] = str(uuid.uuid4())
    return headers
