"""What to write instead of the names of Celery and other task libraries."""

import re
from collections.abc import Collection, Mapping
from difflib import get_close_matches

Advice = Mapping[str, str]


def _table(rows: Mapping[str, str]) -> Advice:
    """A row may be for several names, which spaces separate."""
    return {name: advice for names, advice in rows.items() for name in names.split()}


_LIMITS = "time_limit soft_time_limit job_timeout task_timeout"
_ATTEMPTS = "max_retries retries max_attempts"
_BACKOFF = "retry_backoff retry_backoff_max retry_jitter retry_delay default_retry_delay backoff"
_LATER = "task.using(run_after=timezone.now() + timedelta(seconds=30))"
_QUEUE_SETTING = 'give the queue "settings": {%s} in the OPTIONS of TASKS'
_EVERY_EXCEPTION = "every exception is retried; raise tsq.Reject for one that should not be"
_NO_ACKS = "leave it out: a task is finished only after it has run, and none is fetched ahead"
_CHILDREN = "write job_options(parent, children=[tsq.django.child(task, ...), ...])"
_RESULTS = 'to store return values, write "keep_results": True in the OPTIONS of TASKS'

FOR_TASKS = _table(
    {
        f"{_LIMITS} max_run_time": "write job_options(max_run_time=seconds)",
        "timeout": "write job_options(max_run_time=seconds), or enqueue_timeout= for the enqueue",
        f"{_ATTEMPTS} attempts": "write job_options(attempts=5), which counts the first run too",
        f"{_BACKOFF} retry retry_kwargs retry_policy": 'write job_options(retry="10s..1h")',
        "task_id job_id id unique": "write job_options(id=...)",
        "key": "write job_options(key=...)",
        "replace": "write job_options(id=..., replace=True)",
        "skip_if_taken": "write job_options(id=..., skip_if_taken=True)",
        "reuse_id": "write job_options(id=..., reuse_id=True)",
        "headers": "write job_options(headers=...)",
        "enqueue_timeout": "write job_options(enqueue_timeout=seconds)",
        "countdown eta delay run_at run_after schedule": f"write {_LATER}",
        "queue routing_key queue_name": "write queue_name=..., in @task or task.using",
        "priority": "write priority=..., in @task or task.using",
        "backend": "write backend=..., in @task or task.using",
        "bind takes_context": "write @task(takes_context=True), with a first argument context",
        "autoretry_for dont_autoretry_for throws": _EVERY_EXCEPTION,
        "rate_limit rate": _QUEUE_SETTING % '"rate": "100/m"',
        "expires ttl": _QUEUE_SETTING % '"ttl": "1h"',
        "acks_late reject_on_worker_lost": _NO_ACKS,
        "ignore_result": _RESULTS,
        "result_ttl": _QUEUE_SETTING % '"keep_finished": "7d"',
        "track_started": "leave it out: a task's result shows that it is running",
        "name": "leave it out: a task's name is its import path",
        "args kwargs": "pass the arguments to enqueue",
        "link link_error": "let the task enqueue the next one",
        "children chord group depends_on": _CHILDREN,
        "on_commit": "write task.enqueue(...), which waits for the commit",
        "cron crontab every": 'add it to "schedules" in the OPTIONS of TASKS',
    }
)

FOR_METHODS = _table(
    {
        "delay send": "write task.enqueue(...)",
        "apply_async schedule": f"write task.enqueue(...), or {_LATER}.enqueue(...)",
        "delay_on_commit apply_async_on_commit": FOR_TASKS["on_commit"],
        "apply run": "write task.call(...)",
        "retry": "raise an exception, or tsq.Postpone(seconds), which never runs out of attempts",
        "request": "write tsq.django.current_job(), which has id and attempts",
        "s si signature": f"for a chord, {_CHILDREN}; for a chain, let a task enqueue the next one",
        "AsyncResult": "write task.get_result(id)",
        "update_state": "write tsq.django.current_job().update_progress(value)",
    }
)

FOR_OPTIONS = _table(
    {
        "broker broker_url host hosts port location urls connection": (
            'write "url", such as "http://127.0.0.1:4151"'
        ),
        "password token": 'write "secret"',
        f"{_LIMITS} default_timeout max_run_time": 'write "settings": {"max_run_time": "30m"}',
        _ATTEMPTS: 'write "attempts", which counts the first run too',
        _BACKOFF: 'write "retry", such as "10s..1h"',
        "rate rate_limit": 'write "settings": {"rate": "100/m"}',
        "expires ttl": 'write "settings": {"ttl": "1h"}',
        "durability durable": 'write "settings": {"durability": "synced"}',
        "beat_schedule schedule cron crontab": 'write "schedules"',
        "routes default_queue queue": 'write @task(queue_name=...), and list it in "QUEUES"',
        "concurrency workers": "start tsq_worker with --concurrency",
        "always_eager eager": 'give "BACKEND" the path of ImmediateBackend',
        "autoretry_for": _EVERY_EXCEPTION,
        "acks_late prefetch_multiplier visibility_timeout": _NO_ACKS,
        "result_backend ignore_result": _RESULTS,
        "result_expires": 'write "settings": {"keep_finished": "7d"}',
        "serializer accept_content": "leave it out: arguments are always JSON",
        "timezone": 'a schedule takes "zone", which is TIME_ZONE by default',
    }
)

FOR_SCHEDULES = _table(
    {
        "schedule crontab interval run_every minute hour day_of_week": (
            'write "cron": "0 2 * * *", or "every": "10m"'
        ),
        "timezone tz": 'write "zone"',
        f"{_LIMITS} timeout": 'write "max_run_time"',
        _ATTEMPTS: 'write "attempts", which counts the first run too',
        _BACKOFF: 'write "retry", such as "10s..1h"',
        "func name": 'write "task", with its import path',
        "task_id job_id unique overlap singleton": (
            'write "id", which skips a tick while the last task is pending'
        ),
        "queue queue_name": "a schedule uses its task's queue, so write @task(queue_name=...)",
        "options": 'give "priority", "attempts" and the like beside "task"',
        "expires": _QUEUE_SETTING % '"ttl": "1h"',
    }
)

FOR_FLAGS = _table(
    {
        "-Q -q --queue-name": "write --queues, with commas between the names",
        "-c --workers --autoscale": "write --concurrency",
        "-P --pool": "write --threads or --processes",
        "-l --loglevel": "write -v 2 to log each task",
        "--time-limit --soft-time-limit --timeout --max-run-time": (
            "write job_options(max_run_time=seconds), or " + _QUEUE_SETTING % '"max_run_time": 60'
        ),
        "-B --beat --with-scheduler": 'leave it out: nsqd runs the "schedules" of TASKS itself',
        "-A --app": "write --settings",
        "-b --broker --url": 'give "url" in the OPTIONS of TASKS',
        "--max-memory-per-child --max-tasks --max-jobs": "write --max-tasks-per-child",
        "--prefetch-multiplier -O": _NO_ACKS,
        "-n --hostname -E --events": "leave it out: the web UI shows workers and their tasks",
    }
)


def advice_for(name: object, table: Advice, known: Collection[str]) -> str:
    """`table` is asked also without the prefixes of Celery's settings, and in snake_case."""
    plain = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", str(name)).lower().replace("-", "_")
    for spelling in plain, re.sub(r"^(celery_)?(task_|worker_)?", "", plain):
        if spelling in known:
            return f"write {spelling!r}"
        if spelling in table:
            return table[spelling]
    if near := get_close_matches(plain, known, 1, 0.75):
        return f"did you mean {near[0]!r}?"
    return f"the options are {', '.join(known)}"


TAKEN_ID = (
    "a task's id stays taken while it is pending, and for an hour after its enqueue, even once it"
    " has run; to move or repeat a task, enqueue it with job_options(id=..., replace=True)"
)
