"""Sentry as the manual sets it up. Its events go to standard output, after a delay."""

import logging
import os
import threading

import sentry_sdk
from sentry_sdk.integrations.dedupe import DedupeIntegration
from sentry_sdk.integrations.logging import LoggingIntegration
from sentry_sdk.transport import Transport


class Printing(Transport):
    """Like the real one, it loses the events of a process that ends without a flush."""

    def __init__(self, options=None):
        super().__init__(options)
        self._timers = []

    def capture_envelope(self, envelope):
        if (event := envelope.get_event()) is None:
            return
        error = event["exception"]["values"][-1]
        frames = error.get("stacktrace", {}).get("frames", [{}])
        place, user = frames[-1].get("function"), event.get("user", {}).get("id")
        line = f"> event: {error['type']} in {place} for {user}\n"
        self._timers.append(timer := threading.Timer(0.2, os.write, [1, line.encode()]))
        timer.start()

    def flush(self, timeout, callback=None):
        for timer in self._timers:
            timer.join()


sentry_sdk.init(
    dsn="http://key@127.0.0.1/1",
    transport=Printing,
    default_integrations=False,
    integrations=[LoggingIntegration(event_level=logging.ERROR), DedupeIntegration()],
)
