"""Reads the options that a job, a schedule and a queue have in common."""

import re
from datetime import timedelta
from functools import wraps
from typing import Any

from .._runtime import caller, warn_once
from .durations import MAX_DELAY, format_duration, parse_duration, seconds_of
from .values import check_unicode, describe, integer_of

MAX_ATTEMPTS = 65_535
_MAX_PRIORITY = 2**21
_MIN_RETRY = 0.01
_OFF = re.compile(r"(?i)\s*(?:off|no|false|n|f|0)\s*")
_RANGE_DOTS = re.compile(r"\.\.(?:\s*\.)*|…")
_RETRY_RULE = (
    'retry must be a delay from 10 ms such as "30s", or the first and the longest such as '
    '"10s..1h"; attempts= sets the number of runs'
)
_PRIORITY_ADVICE = "; the lowest runs first, so write priority=-1 for an urgent job"


def attempts_of(attempts: object) -> int:
    advice = "; it counts the first run, and a queue's setting max_attempts=0 has no limit"
    return integer_of(attempts, "attempts", 1, MAX_ATTEMPTS, advice)


def warns_if_attempts_is_none[C: type](cls: C) -> C:
    """In Celery, None means no limit. Only a wrapper can tell it from an omitted argument."""
    initialize = vars(cls)["__init__"]

    @wraps(initialize)
    def check_and_initialize(*args: Any, **options: Any) -> None:
        initialize(*args, **options)
        is_none = "attempts" in options and options["attempts"] is None
        if is_none and not str(caller().f_globals.get("__name__")).startswith("tsq.django"):
            advice = 'to retry without a limit, write settings={"max_attempts": 0}'
            warn_once(f"attempts=None keeps the queue's limit, which is 5 by default; {advice}")

    cls.__init__ = check_and_initialize  # type: ignore[misc]
    return cls


def priority_of(priority: object) -> int:
    return integer_of(priority or 0, "priority", -_MAX_PRIORITY, _MAX_PRIORITY, _PRIORITY_ADVICE)


def check_job_name(name: object) -> None:
    if not isinstance(name, str):
        advice = 'a worker maps it to a function, as in work({"welcome": send_welcome})'
        raise TypeError(f"name must be a string, not {describe(name)}; {advice}")
    check_unicode(name, "name")


def attempts_meant_by(retry: object, attempts: int | None) -> int | None:
    """nsqd would read `retry=False` as no delay, and at once repeat a job that must run once."""
    if retry is not False or attempts is not None:
        return attempts
    warn_once("retry=False is read as attempts=1; write that, since retry is only the delay")
    return 1


def check_retry_intent(retry: object, attempts: object) -> None:
    """`retry` is only the delay, but other libraries count or prevent retries under that name.

    Whoever gives `attempts` as well knows the difference.
    """
    if retry is None or attempts == 1:
        return
    without_delay = "only removes the delay before a retry; to run a job once, write attempts=1"
    if retry is False:
        warn_once(f'retry=False {without_delay}. To retry at once, write retry="off" and attempts=')
    elif attempts is None and _is_off(retry):
        warn_once(f'retry=0 or "off" {without_delay}')
    elif attempts is None and isinstance(retry, int) and retry is not True:
        advice = 'write attempts= for the number of runs, or a delay such as retry="30s"'
        warn_once(f"a number for retry is a delay in seconds, not a count; {advice}")


def format_retry(retry: object) -> str:
    text = _retry_range(retry)
    if text is None:
        raise ValueError(f"{_RETRY_RULE}. It is {retry!r}")
    return text


def _retry_range(retry: object) -> str | None:
    """In nsqd's syntax, or None if nsqd could not use it."""
    if _is_off(retry):
        return "off"
    is_text = isinstance(retry, str)
    if isinstance(retry, str):
        given = _RANGE_DOTS.split(retry)
    else:
        given = list(retry) if isinstance(retry, tuple | list) else [retry]
    try:
        delays = [
            parse_duration(one) or 0 if is_text else seconds_of(one, "retry") for one in given
        ]
    except TypeError:
        raise TypeError(f"{_RETRY_RULE}. It is {describe(retry)}") from None
    if len(delays) not in (1, 2) or not _MIN_RETRY <= delays[0] <= delays[-1] <= MAX_DELAY:
        return None
    if isinstance(retry, list) and delays[0] != delays[-1]:
        warn_once(
            "a list for retry is not one interval for each retry: the delay starts at the first"
            ' value and doubles up to the second; write such a range as retry="1s..30s"'
        )
    if is_text:
        return f"{given[0]}..{given[-1]}"
    return f"{format_duration(delays[0])}..{format_duration(delays[-1])}"


def _is_off(retry: object) -> bool:
    if isinstance(retry, str):
        return _OFF.fullmatch(retry) is not None
    return retry in (0, timedelta(0))
