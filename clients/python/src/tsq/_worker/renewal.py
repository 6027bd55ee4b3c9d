"""Renews a queue's declared schedules, so that they outlast the start of an older release."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from .._calls.channel import Channel
from .._calls.queue_channel import QueueChannel
from .._errors import TsqError
from .._http.waiting import Waiter, run

_INTERVAL = 10.0


@contextmanager
def renewing_schedules(channel: Channel) -> Iterator[None]:
    ended = threading.Event()

    def renew(channel: QueueChannel) -> None:
        while not ended.wait(_INTERVAL):
            # The worker reports an nsqd that it cannot reach, and the next renewal tries again.
            with suppress(TsqError):
                run(channel.renew_schedules(Waiter(call_timeout=_INTERVAL)))

    if isinstance(channel, QueueChannel) and channel.declares_schedules:
        threading.Thread(target=renew, args=[channel], name="tsq-schedules", daemon=True).start()
    try:
        yield
    finally:
        ended.set()
