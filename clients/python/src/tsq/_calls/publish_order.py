"""Keeps the publishes of an event loop to one topic in the order of their calls.

The calls form a line, since a message's key may be in its body, where only nsqd looks. The first
call in the line sends its messages together with those of the calls behind it. Each call keeps its
own deadline and error: if the first fails or is cancelled, the next takes over.
"""

import asyncio
import time
from collections import deque
from dataclasses import dataclass
from itertools import islice

from .._errors import RefusedError, TsqError, UnavailableError
from .._http.waiting import Signal, Waiter
from .jobs import BATCH_BYTES, BATCH_JOBS
from .publishing import Event, Publisher


@dataclass(eq=False, slots=True)
class _Call:
    events: list[Event]
    woken: Signal
    goes_alone: bool = False
    """Whether it has shared a request that was refused, perhaps for another call's message."""
    is_in_line: bool = True

    @property
    def is_done(self) -> bool:
        return self.events[-1].status is not None


class PublishOrder:
    def __init__(self, publisher: Publisher) -> None:
        self._publisher = publisher
        self._lines: dict[tuple[asyncio.AbstractEventLoop, str], deque[_Call]] = {}

    async def send(self, waiter: Waiter, topic: str, events: list[Event]) -> None:
        name = asyncio.get_running_loop(), topic
        line = self._lines.setdefault(name, deque())
        line.append(call := _Call(events, waiter.new_signal()))
        try:
            if line[0] is not call:
                await self._wait(waiter, call)
            while not call.is_done:
                await self._lead(waiter, topic, line)
        finally:
            if call.is_in_line:
                _leave(line, call)
                if not line:
                    del self._lines[name]

    async def _wait(self, waiter: Waiter, call: _Call) -> None:
        seconds = waiter.call_timeout or self._publisher.transport.call_seconds
        deadline = time.monotonic() + seconds
        await call.woken.wait(seconds)
        waiter.call_timeout = deadline - time.monotonic()
        if not call.is_done and (call.woken.is_abandoned or waiter.call_timeout <= 0):
            raise UnavailableError("TIMEOUT", "nsqd has not confirmed an earlier publish in time")

    async def _lead(self, waiter: Waiter, topic: str, line: deque[_Call]) -> None:
        calls = _calls_that_share(line)
        try:
            await self._publisher.send(waiter, topic, [*call.events for call in calls])
        except TsqError as error:
            if isinstance(error, RefusedError) and len(calls) > 1:
                for call in calls:
                    call.goes_alone = True
            elif not calls[0].is_done:
                raise


def _calls_that_share(line: deque[_Call]) -> list[_Call]:
    count = size = 0
    for index, call in enumerate(line):
        count += len(call.events)
        size += sum(len(event.message.body) for event in call.events)
        if call.goes_alone or count > BATCH_JOBS or size > BATCH_BYTES:
            return list(islice(line, max(index, 1)))
    return list(line)


def _leave(line: deque[_Call], call: _Call) -> None:
    was_first = line[0] is call
    line.remove(call)
    while was_first and line:
        line[0].woken.set()
        if not line[0].is_done:
            break
        line.popleft().is_in_line = False
