"""Coroutines that add jobs while another add is in flight share their next request.

Each caller keeps its own deadline, retries and error: only one attempt of a call is shared. If the
shared request fails, every caller goes on alone. That is safe even if nsqd has stored some of the
jobs, since it recognizes a repeated add by its id.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from .._errors import TsqError, UnavailableError
from .._http.node import Node
from .._http.waiting import AsyncWaiter, Waiter
from .outgoing import Outgoing

MAX_JOB_BYTES = 4096
"""A larger job goes alone. `MAX_CALLS` limits the number of jobs in a request."""
_MAX_WAIT = 0.002
"""How long an add waits for the request before it, which may be slow or lost."""
_WITHOUT_RESPONSE = ("TIMEOUT", "DISCONNECTED", "UNREACHABLE")

SendBatch = Callable[[Node, Waiter, list[Outgoing]], Awaitable[list[bool]]]
"""Returns whether each job is a duplicate."""
_Outcome = asyncio.Future[bool | TsqError | None]
"""None if the job must be sent alone."""


@dataclass(slots=True)
class _Line:
    """The adds of one event loop to one address."""

    in_flight: int = 0
    waiting: list[tuple[Outgoing, _Outcome]] = field(default_factory=list)
    timer: asyncio.TimerHandle | None = None
    timeout: float = 0


class SharedAdds:
    def __init__(self, send_batch: SendBatch) -> None:
        self._send_batch = send_batch
        self._lines: dict[tuple[asyncio.AbstractEventLoop, Node], _Line] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    async def add(
        self, node: Node, waiter: Waiter, job: Outgoing, alone: Callable[[], Awaitable[bool]]
    ) -> bool:
        """Make one attempt, and return whether the job is a duplicate."""
        loop = asyncio.get_running_loop()
        line = self._lines.get((loop, node))
        if line is None:
            line = self._lines[loop, node] = _Line(in_flight=1)
            try:
                return await alone()
            finally:
                self._ended(loop, node, line)
        outcome: _Outcome = loop.create_future()
        line.waiting.append((job, outcome))
        if line.timer is None:
            line.timeout = waiter.timeout
            line.timer = loop.call_later(_MAX_WAIT, self._start_next, loop, node, line)
        try:
            seconds = waiter.limit(math.inf)
            result = await (outcome if seconds == math.inf else asyncio.wait_for(outcome, seconds))
        except TimeoutError:
            raise UnavailableError("TIMEOUT", f"{node.url}/pub/batch: timed out") from None
        if isinstance(result, TsqError):
            raise UnavailableError(result.code, result.detail) from result
        return await alone() if result is None else result

    def _ended(self, loop: asyncio.AbstractEventLoop, node: Node, line: _Line) -> None:
        line.in_flight -= 1
        self._start_next(loop, node, line)

    def _start_next(self, loop: asyncio.AbstractEventLoop, node: Node, line: _Line) -> None:
        if line.timer is not None:
            line.timer.cancel()
        # A caller that has given up has cancelled its future.
        adds = [(job, outcome) for job, outcome in line.waiting if not outcome.done()]
        line.waiting, line.timer = [], None
        if adds and not loop.is_closed():
            line.in_flight += 1
            task = loop.create_task(self._send(loop, node, line, adds))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        elif line.in_flight == 0:
            del self._lines[loop, node]

    async def _send(
        self,
        loop: asyncio.AbstractEventLoop,
        node: Node,
        line: _Line,
        adds: list[tuple[Outgoing, _Outcome]],
    ) -> None:
        results: list[bool | TsqError | None] = [None] * len(adds)
        try:
            jobs = [job for job, _ in adds]
            results = [*await self._send_batch(node, AsyncWaiter(line.timeout), jobs)]
        except TsqError as error:
            # A response may be about another job. Without one, a caller's next attempt may choose
            # another node.
            if error.code in _WITHOUT_RESPONSE:
                results = [error] * len(adds)
        finally:
            for (_, outcome), result in zip(adds, results, strict=True):
                if not outcome.done():
                    outcome.set_result(result)
            self._ended(loop, node, line)
