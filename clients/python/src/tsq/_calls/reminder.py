"""Warns of schedules that never reach nsqd, because their queue is never used."""

import os
import sys
import weakref
from collections.abc import Callable

from .._runtime import printable, warn_once

is_test = False
"""Whether this process has used a test double, and so need not declare anything."""


def remind_of_schedules(owner: object, topic: str) -> Callable[[], object]:
    """Warn when `owner` is collected or the program ends. Returns what cancels that.

    Settings get no such warning, since they matter only once a job is added, which declares them.
    """
    return weakref.finalize(owner, _warn, topic, os.getpid()).detach


def _warn(topic: str, pid: int) -> None:
    has_crashed = hasattr(sys, "last_value") and not hasattr(sys, "ps1")
    if pid == os.getpid() and not is_test and not has_crashed:
        warn_once(
            f"{printable(topic)}: this process has not sent the queue's schedules to nsqd, since it"
            " has not used the queue; unless a worker declares them, call declare()"
        )
