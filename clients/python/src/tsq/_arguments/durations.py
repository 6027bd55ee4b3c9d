"""Reads durations, in seconds. As text, they have the syntax of nsqd's settings."""

import math
import re
import time
from datetime import datetime, timedelta

from .._runtime import warn_once
from .values import describe

DAY = 86_400
MAX_DELAY = 3650 * DAY
MAX_RUN_TIME = 7 * DAY

_UNITS = [
    (re.compile(names), seconds)
    for names, seconds in {
        "(?i)ns": 1e-9,
        "(?i)[u\u00b5\u03bc]s": 1e-6,
        "(?i)ms|msecs?|millis|milliseconds?": 1e-3,
        "(?i)s|secs?|seconds?": 1,
        "m|(?i:mins?|minutes?)": 60,  # A capital M often means months.
        "(?i)h|hrs?|hours?": 3600,
        "(?i)d|days?": DAY,
        "(?i)w|wks?|weeks?": 7 * DAY,
    }.items()
]
_NUMBER = r"\d+(?:\.\d*)?|\.\d+"
_PART = re.compile(rf"({_NUMBER})\s*([^\W\d]+)\s*")
_CLOCK = re.compile(r"(?:(\d+) days?, )?(\d+):(\d\d):(\d\d(?:\.\d+)?)")
_ISO_8601 = re.compile(r"(?i)P(?=.)(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:([\d.]+)S)?)?")
_MAX_LENGTH = 256


def parse_duration(text: str) -> float | None:
    """Read `90s`, `1h 30min`, `0:01:30` or `PT90S`. Returns None without a unit."""
    text = text.strip().removeprefix("+")
    if not 0 < len(text) <= _MAX_LENGTH:
        return None
    if fields := _CLOCK.fullmatch(text) or _ISO_8601.fullmatch(text):
        text = "{}d{}h{}m{}s".format(*fields.groups("0"))
    total, position = 0.0, 0
    while part := _PART.match(text, position):
        unit = next((seconds for names, seconds in _UNITS if names.fullmatch(part[2])), None)
        if unit is None:
            return None
        total, position = total + float(part[1]) * unit, part.end()
    return total if position == len(text) else None


def signed_seconds_of(duration: object, name: str) -> float:
    seconds = duration
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if isinstance(duration, str):
        # Digits alone come from an environment variable, or from the header Retry-After.
        is_number = re.fullmatch(_NUMBER, duration.strip())
        seconds = float(duration) if is_number else parse_duration(duration)
    if not isinstance(seconds, int | float) or isinstance(seconds, bool):
        forms = 'a timedelta, a number of seconds, or text such as "90s"'
        forms = f"a datetime, {forms}" if name == "delay" else forms
        raise TypeError(f"{name} must be {forms}, not {describe(duration)}")
    if not -math.inf < seconds < math.inf:
        raise ValueError(f"{name} must be finite, but is {duration!r}")
    # Hardly anyone waits for 5000 seconds on purpose, unlike 18000, which is five hours.
    if isinstance(duration, int) and duration % 1000 == 0 and duration % 3600 != 0:
        advice = 'a timedelta or text such as "5s" has a clear unit'
        warn_once(f"a number for {name} means seconds, not milliseconds; {advice}")
    return seconds


def seconds_of(duration: object, name: str) -> float:
    if (seconds := signed_seconds_of(duration, name)) < 0:
        raise ValueError(f"{name} must not be negative, but is {duration!r}")
    return seconds


def seconds_until(due: datetime, name: str) -> float:
    """A time that has passed gives 0."""
    if due.tzinfo is None:
        advice = "use datetime.now(timezone.utc), or .astimezone() for a local time"
        raise ValueError(f"a datetime for {name} needs a time zone; {advice}")
    return max(due.timestamp() - time.time(), 0)


def warn_if_timestamp(seconds: float) -> None:
    if seconds > MAX_DELAY:
        advice = "for a Unix time, write datetime.fromtimestamp(seconds, timezone.utc)"
        warn_once(f"a number for delay counts from now, and the limit is 10 years; {advice}")


def hold_seconds_of(delay: object) -> float:
    """A Unix time would stop the whole queue for decades, so a warning is not enough."""
    if isinstance(delay, datetime):
        return seconds_until(delay, "delay")
    if (seconds := signed_seconds_of(delay, "delay")) > MAX_DELAY:
        advice = "for a Unix time, write datetime.fromtimestamp(seconds, timezone.utc)"
        raise ValueError(f"a hold's delay counts from now, and the limit is 10 years; {advice}")
    return max(seconds, 0)


def run_time_of(duration: object) -> float:
    if not 1 <= (seconds := seconds_of(duration, "max_run_time")) <= MAX_RUN_TIME:
        raise ValueError(f"max_run_time must be from 1 second to 7 days, not {duration!r}")
    return seconds


def format_duration(seconds: float) -> str:
    # Rounding first keeps the error of a float from adding a millisecond.
    return f"{math.ceil(round(seconds * 1000, 6))}ms"
