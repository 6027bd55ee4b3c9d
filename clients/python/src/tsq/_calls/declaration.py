"""Turns settings and schedules into nsqd's syntax."""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta, timezone

from .._models import (
    Encoder,
    Json,
    Retry,
    Schedule,
    Settings,
    encode_json,
    format_duration,
    seconds_of,
)
from .._runtime import log

_DAY = 86_400
_MAX_SECONDS = {
    "alert_after": 3650 * _DAY,
    "dedupe_for": _DAY,
    "keep_dead_for": 3650 * _DAY,
    "max_delay": 3650 * _DAY,
    "max_run_time": 7 * _DAY,
    "retain_for": 3650 * _DAY,
    "ttl": 3650 * _DAY,
}
"""For these settings, a number means seconds. nsqd would read it as milliseconds."""


def format_settings(settings: Settings | None) -> Json:
    return {name: _format_setting(name, value) for name, value in (settings or {}).items()}


def _format_setting(name: str, value: Retry | datetime | None) -> object:
    if value is None or isinstance(value, bool | dict):
        return value
    if isinstance(value, datetime):
        if value.tzinfo is None:
            raise ValueError(f"a datetime for {name} needs a time zone")
        return value.astimezone(timezone.utc).isoformat("T", "milliseconds").replace("+00:00", "Z")
    if name == "retry":
        return format_retry(value)
    if isinstance(value, str):
        return value
    if not isinstance(value, timedelta | int | float):
        raise TypeError(f"{name} must be a string, a number or a timedelta, not {value!r}")
    limit = _MAX_SECONDS.get(name.replace("-", "_"))
    if isinstance(value, timedelta) or limit:
        seconds = seconds_of(value, name)
        # Release 0.6.0 passed a number on as milliseconds, and such a program must still start.
        if limit and seconds > limit and seconds % 1000 == 0 and not isinstance(value, timedelta):
            advice = "so it is read as milliseconds; give a timedelta"
            log.warning("%s=%s is above the limit of %d seconds, %s", name, value, limit, advice)
            return value
        return format_duration(seconds) if seconds else 0
    return value


def format_retry(retry: Retry) -> str:
    if retry in ("off", "0", 0, timedelta(0)):
        return "off"
    if isinstance(retry, str):
        is_one_delay = re.search(r"\d", retry) and not re.search(r"\.\.|…", retry)
        return f"{retry}..{retry}" if is_one_delay else retry
    delays = retry if isinstance(retry, tuple | list) else (retry, retry)
    return "..".join(format_duration(seconds_of(delay, "retry")) for delay in delays)


def format_schedules(
    topic: str, schedules: Mapping[str, Schedule], encoder: Encoder | None
) -> Json:
    return {f"{topic}.{name}": _definition(name, one, encoder) for name, one in schedules.items()}


def _definition(name: str, schedule: Schedule, encoder: Encoder | None) -> Json:
    if not isinstance(schedule, Schedule):
        raise TypeError(f"schedule {name!r} must be a tsq.Schedule, not {schedule!r}")
    if (schedule.cron is None) == (schedule.every is None):
        raise ValueError(f"schedule {name!r} needs either cron or every")
    every = schedule.every
    if every is not None and not isinstance(every, str):
        every = format_duration(seconds_of(every, "every"))
    fields = {
        "body": encode_json(schedule.data, encoder),
        "cron": schedule.cron,
        "zone": schedule.zone and str(schedule.zone),
        "every": every,
        "job_name": schedule.name,
        "key": schedule.key,
        "priority": schedule.priority or None,
        "max_attempts": schedule.attempts,
        "retry": None if schedule.retry is None else format_retry(schedule.retry),
        "missed": schedule.missed,
        "max_missed": schedule.max_missed,
    }
    return {field: value for field, value in fields.items() if value is not None}
