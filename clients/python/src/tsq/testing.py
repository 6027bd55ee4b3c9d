"""Tests an application without nsqd.

with FakeServer() as server:
    sign_up("ann@example.com")
    assert [job.data for job in server.jobs("mail")] == [{"to": "ann@example.com"}]
    server.run("mail", send_mail)
"""

import asyncio
import time
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime, timezone

from ._arguments.calls import explained
from ._arguments.values import check_name
from ._calls import fake
from ._calls.effects import useless_key, uses_keys
from ._calls.outgoing import Outgoing
from ._errors import Postpone, Reject
from ._http.waiting import Waiter, is_on_event_loop
from ._models import (
    Added,
    AddStatus,
    Duration,
    FoundJob,
    Job,
    JobState,
    Json,
    Message,
    Notices,
    read_job,
    read_message,
    seconds_of,
)
from ._runtime import warn_once
from ._worker.handlers import Around, Handler, Handlers, Remainder, unwrap

__all__ = ["FakeServer", "RealServer"]

_JOB_ID_SECONDS = 3600
_MESSAGE_ID_SECONDS = 300
_MAX_RUNS = 10_000


@explained({})
class FakeServer:
    """Within `with`, it gets the calls of every queue and client, and keeps their jobs in memory.

    It knows ids, delays, priorities, `replace`, `find` and `cancel`. It has no schedules, retries
    or limits on run time, and a job with a `transaction` is added at once. Of the declared
    settings it reads only whether a job may have a key, and whether `dedupe_by` is off.
    """

    def __init__(self) -> None:
        self._now = time.time()
        self._topics: dict[str, _FakeTopic] = {}
        self._was_entered = False

    def start(self) -> "FakeServer":
        """Get the calls for the rest of the process, except within another server's `with`."""
        return self.__enter__()

    def __enter__(self) -> "FakeServer":
        self._was_entered = fake.was_used = True
        fake.servers.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        fake.servers.remove(self)

    async def __aenter__(self) -> "FakeServer":
        return self.__enter__()

    async def __aexit__(self, *_: object) -> None:
        self.__exit__()

    def jobs(self, queue: str) -> list[Job]:
        """The waiting and delayed jobs of a queue, in the order in which they were added."""
        return [read_job(entry.received()) for entry in self._pending(queue, "queue")]

    def messages(self, topic: str) -> list[Message]:
        """The messages that were published to a topic."""
        return [read_message(entry.received()) for entry in self._pending(topic, "topic")]

    def advance(self, duration: Duration) -> None:
        """Move the server's clock, which otherwise stands still."""
        self._now += seconds_of(duration, "duration")

    def run(self, queue: str, handler: Handler[Job], *, around: Around[Job] | None = None) -> None:
        """Run the jobs that are due on this thread, including those that they add.

        An exception other than `Reject` and `Postpone` is raised here, and its job stays waiting.
        """
        handlers = Handlers(queue, read_job, handler, around)
        for entry in self._due(queue):
            with self._running(entry):
                context = handlers.new_context()
                if remainder := context.run(handlers.call, entry.received(), Notices()):
                    if is_on_event_loop():
                        raise RuntimeError("inside an event loop, write: await server.run_async(…)")
                    context.run(asyncio.run, _complete(remainder))

    async def run_async(
        self, queue: str, handler: Handler[Job], *, around: Around[Job] | None = None
    ) -> None:
        """Like `run`, with coroutines on the caller's event loop."""
        handlers = Handlers(queue, read_job, handler, around)
        for entry in self._due(queue):
            with self._running(entry):
                context = handlers.new_context()
                if remainder := context.run(handlers.call, entry.received(), Notices()):
                    await context.run(asyncio.create_task, _complete(remainder))

    def _topic(self, name: str) -> "_FakeTopic":
        return self._topics.setdefault(name, _FakeTopic(self, name))

    def _pending(self, name: str, parameter: str) -> "list[_Entry]":
        check_name(name, parameter, "mail")
        if not self._was_entered and self is not fake.active():
            warn_once("a FakeServer gets calls only within `with FakeServer() as server:`")
        return self._topic(name).pending()

    def _due(self, queue: str) -> "Iterator[_Entry]":
        for _ in range(_MAX_RUNS):
            if not (due := [one for one in self._pending(queue, "queue") if one.due <= self._now]):
                return
            yield min(due, key=lambda one: (int(one.job.headers.get("##priority", 0)), one.due))
        raise RuntimeError(f"{queue} still has jobs that are due, after {_MAX_RUNS} runs")

    @contextmanager
    def _running(self, entry: "_Entry") -> Iterator[None]:
        entry.state = "running"
        entry.attempts += 1
        try:
            yield
        except BaseException as raised:
            if isinstance(error := unwrap(raised), Postpone):
                entry.state, entry.due = "waiting", self._now + error.seconds
                entry.attempts -= 1
                return
            entry.error = f"{type(error).__name__}: {error}"
            entry.state = "dead" if isinstance(error, Reject) else "waiting"
            if entry.state == "waiting":
                raise
        else:
            entry.state = "finished"


@explained({})
class RealServer:
    """Within `with`, calls go to nsqd. That is for Django's tests, which get a `FakeServer`."""

    def __init__(self) -> None:
        """It has no options, since each queue and client knows its own address."""

    def start(self) -> "RealServer":
        """Send calls to nsqd for the rest of the process, except within a `FakeServer`."""
        return self.__enter__()

    def __enter__(self) -> "RealServer":
        fake.servers.append(None)
        return self

    def __exit__(self, *_: object) -> None:
        del fake.servers[max(i for i, server in enumerate(fake.servers) if server is None)]


async def _complete(remainder: Remainder) -> None:
    await remainder()


@dataclass(eq=False)
class _Entry:
    job: Outgoing
    added: float
    due: float
    state: JobState = "waiting"
    attempts: int = 0
    error: str | None = None

    def received(self) -> Json:
        return {
            "id": self.job.id,
            "published_ms": round(self.added * 1000),
            "key": self.job.key,
            "headers": self.job.headers,
            "attempts": self.attempts + (self.state == "waiting"),
            "body_base64": b64encode(self.job.body),
        }


class _FakeTopic:
    """Implements `fake.Topic`."""

    def __init__(self, server: FakeServer, name: str) -> None:
        self._server = server
        self._name = name
        self._settings: Json = {}
        self._entries: list[_Entry] = []
        self._by_id: dict[str, _Entry] = {}

    def pending(self) -> list[_Entry]:
        return [entry for entry in self._entries if entry.state == "waiting"]

    def configure(self, settings: Json) -> None:
        self._settings |= {name.replace("-", "_"): value for name, value in settings.items()}

    def publish(self, message: Outgoing) -> None:
        earlier = self._by_id.get(message.id)
        is_recent = earlier is not None and self._server._now - earlier.added < _MESSAGE_ID_SECONDS
        if not is_recent or self._settings.get("dedupe_by") in (False, "off", "body"):
            self._append(message)

    def _append(self, job: Outgoing) -> None:
        now = self._server._now
        self._by_id[job.id] = entry = _Entry(job, now, now + (job.delay or 0))
        self._entries.append(entry)

    async def declare(self, waiter: Waiter) -> None:
        """`configure` has got the settings."""

    async def check_key_in_transaction(self, waiter: Waiter) -> None:
        if not uses_keys(self._settings):
            raise useless_key(self._name)

    async def add(self, waiter: Waiter, jobs: list[Outgoing], transaction: object) -> list[Added]:
        if any(job.key for job in jobs):
            await self.check_key_in_transaction(waiter)
        results = [job.result(self._add(job, transaction)) for job in jobs]
        return results if transaction is None else [job.result("outbox") for job in jobs]

    def _add(self, job: Outgoing, transaction: object = None) -> AddStatus:
        status: AddStatus = "added"
        if (earlier := self._by_id.get(job.id)) is not None:
            is_recent = self._server._now - earlier.added < _JOB_ID_SECONDS
            if not job.replace and (is_recent or earlier.state in ("waiting", "running")):
                return "duplicate"
            if earlier.state == "running" and job.replace != "after" and transaction is None:
                return "running"
            if earlier.state == "waiting":
                earlier.state = status = "replaced"
        self._append(job)
        return status

    async def find(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None:
        if (entry := self._by_id.get(id)) is None:
            return None
        job = read_job(entry.received())
        is_delayed = entry.due > self._server._now
        return FoundJob(
            id=id,
            state="delayed" if is_delayed else entry.state,
            completed=entry.state == "finished",
            data=job.data,
            name=job.name,
            key=job.key,
            attempts=entry.attempts,
            due=datetime.fromtimestamp(entry.due, timezone.utc) if is_delayed else None,
            error=entry.error,
        )

    async def cancel_in(self, waiter: Waiter, transaction: object, id: str) -> None:
        await self.cancel(waiter, id)

    async def cancel(self, waiter: Waiter, id: str) -> bool:
        if id not in self._by_id or self._by_id[id].state != "waiting":
            return False
        self._by_id.pop(id).state = "cancelled"
        return True
