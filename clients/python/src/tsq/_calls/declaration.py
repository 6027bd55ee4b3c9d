"""Turns settings and schedules into nsqd's syntax."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta, tzinfo

from .._arguments.assignments import check_fields
from .._arguments.durations import (
    DAY,
    MAX_DELAY,
    MAX_RUN_TIME,
    format_duration,
    run_time_of,
    seconds_of,
    seconds_until,
)
from .._arguments.job import (
    attempts_meant_by,
    attempts_of,
    check_retry_intent,
    format_retry,
    priority_of,
)
from .._arguments.values import check_id, check_text, describe, dict_of, integer_of
from .._models import Encoder, Json, Schedule, Setting, Settings
from .data import encode_data

_MAX_MISSED = 1000
_MAX_SECONDS = {
    "alert_after": MAX_DELAY,
    "dedupe_for": DAY,
    "keep_dead_for": MAX_DELAY,
    "max_delay": MAX_DELAY,
    "max_run_time": MAX_RUN_TIME,
    "retain_for": MAX_DELAY,
    "ttl": MAX_DELAY,
}
"""For these settings, a number means seconds. nsqd would read it as milliseconds."""


def settings_of(settings: Settings | None) -> Json:
    given = dict_of(settings, "settings", '{"rate": "10/m"}')
    for name in given:
        check_text(name, "each name in settings", "rate")
    return given


def format_settings(settings: Settings | None) -> Json:
    return {name: _format_setting(name, value) for name, value in settings_of(settings).items()}


def _format_setting(name: str, value: Setting) -> object:
    if name == "retry" and value is not None:
        return format_retry(value)
    if name.replace("-", "_") == "max_attempts" and value is False:
        raise ValueError(
            "max_attempts in settings must be a number: 1 for no retry, 0 for no limit"
        )
    if value is None or isinstance(value, bool | str):
        return value
    if isinstance(value, dict):
        encode_data(value, f"{name} in settings")
        return value
    if isinstance(value, datetime):
        seconds_until(value, name)  # Refuses a time without a zone.
        return value.astimezone(UTC).isoformat("T", "milliseconds").replace("+00:00", "Z")
    if not isinstance(value, timedelta | int | float):
        forms = "a string, a number or a timedelta"
        raise TypeError(f"{name} in settings must be {forms}, not {describe(value)}")
    limit = _MAX_SECONDS.get(name.replace("-", "_"))
    if limit and not isinstance(value, timedelta) and value > limit:
        problem = f"a number for {name} in settings means seconds, up to {limit}, but is {value}"
        raise ValueError(f'{problem}; for milliseconds, give a timedelta or text such as "500ms"')
    if isinstance(value, timedelta) or limit:
        return format_duration(seconds) if (seconds := seconds_of(value, name)) else 0
    return value


def format_schedules(
    topic: str, schedules: Mapping[str, Schedule], encoder: Encoder | None, runs_once: bool = False
) -> Json:
    """`runs_once` is whether the queue has `attempts=1`."""
    example = '{"nightly": Schedule(data, cron="0 2 * * *")}'
    if not hasattr(schedules, "items"):
        raise TypeError(f"schedules must be a dict such as {example}, not {describe(schedules)}")
    definitions = {}
    for name, one in schedules.items():
        if not isinstance(one, Schedule):
            problem = f"schedule {name!r} must be a tsq.Schedule, not {describe(one)}"
            raise TypeError(f"{problem}; write schedules={example}")
        definitions[f"{topic}.{name}"] = format_schedule(name, one, encoder, runs_once, example)
    return definitions


def format_schedule(
    name: str, one: Schedule, encoder: Encoder | None, runs_once: bool, example: str
) -> Json:
    check_fields(one)
    if (one.cron is None) == (one.every is None):
        raise ValueError(f"schedule {name!r} needs either cron or every, as in {example}")
    try:
        if one.retry is False:
            one = replace(one, attempts=attempts_meant_by(one.retry, one.attempts))
        check_retry_intent(one.retry, one.attempts or runs_once or None)
        return _definition(one, encoder)
    except (TypeError, ValueError) as error:
        error.args = (f"schedule {name!r}: {error}",)
        raise


def _definition(schedule: Schedule, encoder: Encoder | None) -> Json:
    zone = str(schedule.zone) if isinstance(schedule.zone, tzinfo) else schedule.zone
    for name, value, example in (
        ("cron", schedule.cron, "0 2 * * *"),
        ("zone", zone, "Europe/Berlin"),
        ("name", schedule.name, "report"),
    ):
        if value is not None:
            check_text(value, name, example)
    if schedule.missed not in (None, "once", "skip", "all"):
        raise ValueError(f'missed must be "once", "skip" or "all", not {describe(schedule.missed)}')
    check_id(schedule.id, "id")
    check_id(schedule.key, "key")
    fields = {
        "body": encode_data(schedule.data, "data", encoder),
        "cron": schedule.cron,
        "zone": zone,
        "every": schedule.every,
        "id": schedule.id,
        "job_name": schedule.name,
        "key": schedule.key,
        "priority": priority_of(schedule.priority) or None,
        "missed": schedule.missed,
    }
    if schedule.every is not None and not isinstance(schedule.every, str):
        fields["every"] = format_duration(seconds_of(schedule.every, "every"))
    if schedule.attempts is not None:
        fields["max_attempts"] = attempts_of(schedule.attempts)
    if schedule.retry is not None:
        fields["retry"] = format_retry(schedule.retry)
    if schedule.max_run_time is not None:
        fields["max_run_time"] = format_duration(run_time_of(schedule.max_run_time))
    if schedule.max_missed is not None:
        fields["max_missed"] = integer_of(schedule.max_missed, "max_missed", 1, _MAX_MISSED)
    return {field: value for field, value in fields.items() if value is not None}
