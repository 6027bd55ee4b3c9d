"""Lets simultaneous calls share a step that each needs first, such as a declaration.

The first caller takes the step, and the others wait for its outcome, each within its own time. If
the first is cancelled, one of the others takes the step. The threads of a process share with each
other, and so do the coroutines of each event loop, since a loop may be blocked or stopped.
"""

import threading
import time
from collections.abc import Awaitable, Callable, Hashable
from copy import copy
from dataclasses import dataclass, field

from .._errors import TsqError, UnavailableError
from .._runtime import PerProcess
from .waiting import Signal, Waiter


@dataclass(slots=True)
class _Step:
    thread: int
    signals: list[Signal] = field(default_factory=list)
    has_succeeded: bool = False
    failure: TsqError | None = None


class _Steps:
    def __init__(self) -> None:
        self.lock = threading.RLock()  # A signal handler may make a call too.
        self.by_key: dict[Hashable, _Step] = {}


_steps = PerProcess(_Steps)


async def share_step(
    name: Hashable, url: str, waiter: Waiter, take: Callable[[], Awaitable[None]]
) -> None:
    """Call `take`, unless a step with this name is under way. `url` is where it is sent."""
    steps, loop = _steps.get(), waiter.loop()
    key, own = (name, loop), _Step(threading.get_ident())
    end = time.monotonic() + waiter.limit(waiter.timeout)
    while True:
        with steps.lock:
            if (step := steps.by_key.setdefault(key, own)) is own:
                break
            step.signals.append(signal := waiter.new_signal())
        if loop is None and step.thread == own.thread:
            await take()  # A handler of a signal or of the log has interrupted that step.
            return
        if not await signal.wait(max(end - time.monotonic(), 0)):
            raise UnavailableError("TIMEOUT", f"no response from {url} in {waiter.timeout:.1f} s")
        if step.failure is not None:
            raise copy(step.failure)  # Each caller adds its own ids to its error.
        if step.has_succeeded:
            return
    try:
        await take()
        own.has_succeeded = True
    except TsqError as error:
        own.failure = copy(error)
        raise
    finally:
        with steps.lock:
            del steps.by_key[key]
        for signal in own.signals:
            signal.set()
