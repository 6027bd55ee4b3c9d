"""What to write for the names of Celery, RQ, Dramatiq, Huey, arq, BullMQ, pika and Kafka."""

import re
from collections.abc import Collection, Mapping
from difflib import get_close_matches
from typing import NamedTuple


class _Option(NamedTuple):
    name: str
    aliases: str
    form: str
    """What its value is."""
    home: str
    """Where it is given, for a call that lacks it."""


def _by_name(advice: Mapping[str, str]) -> dict[str, str]:
    return {name: text for names, text in advice.items() for name in names.split()}


_JOB = "Queue.add() or NewJob()"
_SENDING = "Queue.add() or Client.publish()"
_CONNECTION = "Queue() or Client()"
_WORKER = "Queue.work() or Client.consume()"

# An alias may stand for several options. The first that the call has is named.
_OPTIONS = [
    _Option(
        "delay",
        "countdown eta at run_at run_after when due defer defer_by defer_until delay_ms"
        " delay_seconds seconds minutes hours days until schedule_at scheduled_at wait",
        "a timedelta, a number of seconds, or a datetime with a time zone",
        "Queue.add(), NewJob() or Client.publish()",
    ),
    _Option(
        "attempts",
        "max_retries retries max_attempts max_tries tries retry_count num_retries retry_limit",
        "the number of runs, which is one more than that of retries",
        "Queue(), Queue.add() or NewJob()",
    ),
    _Option(
        "retry",
        "backoff retry_backoff retry_backoff_max retry_delay default_retry_delay retry_policy"
        " min_backoff max_backoff retry_interval retry_intervals",
        'the first and the longest delay before a retry, such as "10s..1h"',
        "Queue(), Queue.add() or NewJob()",
    ),
    _Option(
        "id",
        "task_id job_id message_id unique unique_id unique_key dedupe dedupe_id deduplication"
        " deduplication_id idempotency_key",
        "a string; a job is not added if one with that id is pending or was added in the last hour",
        _JOB,
    ),
    _Option(
        "max_run_time",
        "timeout time_limit soft_time_limit job_timeout task_timeout default_timeout"
        " task_time_limit max_runtime run_time timeout_ms deadline",
        "how long a job may run, as a timedelta or in seconds",
        "Queue.add(), NewJob() or Schedule(), or in a queue's settings",
    ),
    _Option("timeout", "timeout_ms socket_timeout connect_timeout", "in seconds", _CONNECTION),
    _Option("topic", "exchange queue queue_name subject", "its name", "Client's calls"),
    _Option("channel", "queue group group_id consumer_group", "its name", "Queue()"),
    _Option(
        "name",
        "task task_name job_name func function f actor actor_name type kind",
        "a string, by which a worker chooses its handler",
        _JOB,
    ),
    _Option("data", "args kwargs payload body message value params", "one value for JSON", _JOB),
    _Option("body", "data payload message value msg json", "bytes, text or a value for JSON", _JOB),
    _Option(
        "key",
        "group group_id partition_key ordering_key message_group_id tenant",
        "the key for the queue's order_by and fair_by",
        _JOB,
    ),
    _Option("headers", "meta metadata properties attributes", "a dict of strings", _JOB),
    _Option("priority", "at_front lifo urgent", "an integer, of which the lowest runs first", _JOB),
    _Option("replace", "overwrite upsert debounce replace_existing", 'True or "after"', _JOB),
    _Option("children", "subtasks", "a list of NewJob, for which the job waits", _JOB),
    _Option("allow_failed_children", "ignore_dependency_on_failure", "True, with children", _JOB),
    _Option("reuse_id", "reuse reusable_id", "True, together with an id", _JOB),
    _Option("skip_if_taken", "skip_if_exists skip_existing", "True, together with an id", _JOB),
    _Option(
        "transaction", "tx session conn connection db using", "a database connection", _SENDING
    ),
    _Option(
        "url",
        "connection conn broker broker_url host hosts port address addresses urls nodes redis"
        " redis_url redis_settings nsqd nsqd_http_address nsqd_tcp_addresses lookupd"
        " lookupd_http_addresses bootstrap_servers server servers base_url endpoint",
        'nsqd\'s HTTP address, such as "http://127.0.0.1:4151", or a list of them',
        _CONNECTION,
    ),
    _Option(
        "secret",
        "password username user token auth auth_secret credentials api_key",
        'the login as "name:password"',
        _CONNECTION,
    ),
    _Option(
        "tls",
        "ssl ssl_context ssl_options verify ca cafile ca_file ca_certs cert",
        "the path of a CA certificate or an ssl.SSLContext, for an https URL",
        _CONNECTION,
    ),
    _Option(
        "lease",
        "visibility_timeout lock_duration msg_timeout ack_wait heartbeat lease_ms",
        "how long a job stays with a worker that has died, in seconds",
        _CONNECTION,
    ),
    _Option(
        "encoder",
        "serializer json_encoder value_serializer job_serializer",
        "a subclass of json.JSONEncoder",
        _CONNECTION,
    ),
    _Option(
        "keep_results",
        "backend result_backend ignore_result store_results keep_result",
        "True to store what handlers return, for result(id)",
        "Queue()",
    ),
    _Option("order_by", "ordered fifo", 'such as "key"', "Queue()"),
    _Option(
        "schedules",
        "schedule repeat cron cron_jobs crontab every interval beat_schedule periodic",
        'such as {"nightly": Schedule(data, cron="0 2 * * *")}',
        "Queue()",
    ),
    _Option("prefix", "startswith match", 'such as "digest:"', "Queue.list_schedules()"),
    _Option("cron", "pattern crontab schedule hour minute", 'such as "0 2 * * *"', "Schedule()"),
    _Option("every", "interval run_every period seconds minutes", "a timedelta", "Schedule()"),
    _Option("zone", "tz timezone time_zone tzinfo", 'such as "Europe/Berlin"', "Schedule()"),
    _Option(
        "handler",
        "callback on_message_callback on_message message_handler processor func function"
        " functions fn handlers target",
        "a function that takes the job, or a dict of them by name",
        _WORKER,
    ),
    _Option(
        "concurrency",
        "workers num_workers max_workers threads worker_threads max_jobs prefetch prefetch_count"
        " max_in_flight pool_size parallel",
        "how many jobs run at a time",
        _WORKER,
    ),
    _Option("processes", "pool fork prefork", "True for child processes", "Queue.work()"),
    _Option(
        "max_jobs_per_child",
        "max_tasks_per_child maxtasksperchild",
        "with processes=True",
        "Queue.work()",
    ),
    _Option(
        "shutdown_timeout",
        "close_timeout close_timeout_ms grace_period graceful_timeout",
        "how long a stopping worker waits for its jobs, in seconds",
        _WORKER,
    ),
    _Option(
        "start_from",
        "from from_ since offset start_at from_beginning auto_offset_reset",
        'where a new channel begins, such as "beginning" or "2h"',
        "Client.consume()",
    ),
    _Option("signals", "handle_signals install_signal_handlers", "True or False", _WORKER),
    _Option("enqueue_timeout", "", "in seconds", "Queue.add() or Client.publish()"),
    _Option("stop", "stop_event signal until", "a threading.Event or asyncio.Event", _WORKER),
    _Option(
        "around",
        "middleware hooks on_success on_failure on_error on_job_start on_job_end",
        "which takes a job and returns a context manager",
        _WORKER,
    ),
]

_RESULTS = "give Queue() keep_results=True, return the value, and wait for it with result(id)"
_PROGRESS = "write job.update_progress(value)"
_NO_CHAINS = "tsq has no chains, so add the next job in the handler"
_CHILDREN = "write add(data, children=[NewJob(data), …]), which runs when its children have ended"
_FAILING = "raise an exception to retry a job, or Reject to make it a dead letter"
_DECLARING = "declare(topic, channel) creates both, and each channel gets a copy of every message"


def _setting(name: str, example: str) -> str:
    return f'give settings={{"{name}": {example}}} to Queue() or Client.declare()'


_OTHER_OPTIONS = _by_name(
    {
        "expires expiration expire expires_in ttl max_age": _setting("ttl", '"1h"'),
        "rate rate_limit limiter throttle": _setting("rate", '"10/m"'),
        "max_depth maxsize max_size max_length": _setting("max_depth", "1000"),
        "fair_by": _setting("fair_by", '"key"'),
        "max_per_key": _setting("max_per_key", "1"),
        "filter": _setting("filter", '"json:/type in order.*"'),
        "dedupe_by": _setting("dedupe_by", '"id"'),
        "dedupe_for": _setting("dedupe_for", '"1h"'),
        "partitions": _setting("partitions", "6"),
        "keep_finished remove_on_complete result_ttl": _setting("keep_finished", '"7d"'),
        "keep_dead_for remove_on_fail failure_ttl": _setting("keep_dead_for", '"7d"'),
        "terminate force": "to stop a job that has started, write cancel(id, running=True)",
        "link link_error chain": _NO_CHAINS,
        "depends_on parent chord": _CHILDREN,
        "queue queue_name": "a job goes to the Queue on which add() is called",
        "exchange exchange_type": "a message goes to a topic, and to all its channels",
        "routing_key": "put it in the body or a header, where a channel's filter can select by it",
        "auto_ack no_ack acks_late ack": "a job is acknowledged when its handler returns",
        "autoretry_for retry_on throws retry_when requeue": _FAILING,
        "durable persistent delivery_mode": "every message is stored on disk; for more, "
        + _setting("durability", '"synced"'),
        "durability": _setting("durability", '"synced"'),
        "batch batch_size max_records": "give consume() the handler Batch(function, size=100)",
        "schema model": "call message.parse(Model) in the handler",
        "burst": "a worker runs until a signal comes, or until the event in stop= is set",
        "options opts job_options default_job_options": "give each option as a keyword argument",
    }
)

_UI = "use the command tsq or the web UI for that"

QUEUE_ATTRIBUTES = _by_name(
    {
        "delay apply_async enqueue enqueue_call enqueue_job send send_task put push submit"
        " publish add_job defer": "write add(data), with name= for the kind of job",
        "enqueue_in enqueue_at send_with_options": "write add(data, delay=…)",
        "enqueue_many add_many add_all add_jobs": "write add_bulk([NewJob(data), …])",
        "task actor job register": 'give the functions to work({"name": function}), and write'
        ' add(data, name="name")',
        "process run start consume worker listen subscribe get pop dequeue": "write work(handler)",
        "fetch_job get_job job_status status get_job_state": "write find(id)",
        "remove revoke delete abort cancel_job": "write cancel(id)",
        "upsert_job_scheduler add_schedule": "write schedule(id, Schedule(data, cron=…))",
        "remove_job_scheduler remove_schedule": "write unschedule(id)",
        "get_job_scheduler get_schedule": "write find_schedule(id)",
        "get_job_schedulers get_schedules": "write list_schedules()",
        "cron periodic_task repeat": "give Queue()"
        ' schedules={"nightly": Schedule(data, cron="0 2 * * *")}, or add() a delay=',
        "conf config configure options settings update_settings": "give options and settings="
        " to Queue()",
        "schedules beat_schedule add_periodic_task": "give Queue() all"
        " its schedules=, and those that are missing there are deleted",
        "join wait": "work() blocks until its worker stops, and result(id) waits for a job",
        "get_result wait_until_finished AsyncResult async_result": "write result(id)",
        "on": "a queue has no events; work() takes around=, and failures go to the logger tsq",
        "stop shutdown": "give work() an event as stop=, and set that",
        "connect ready wait_until_ready": "it connects by itself, or at once with declare()",
        "count size qsize get_job_counts stats": "write counts()",
        "paused": "write is_paused()",
        "rate_limit hold_queue": "write hold(seconds)",
        "jobs get_jobs": 'write list("waiting").jobs, or name another state',
        "requeue retry_job": "write retry(id)",
        "reschedule change_delay change_priority update_data": "write update(id, …)",
        "replace": "write add(data, id=…, replace=True), or update(id, …)",
        "unpause": "write resume()",
        "empty purge drain clean obliterate retry_jobs": _UI,
    }
)
CLIENT_ATTRIBUTES = _by_name(
    {
        "basic_publish send produce pub put emit": "write publish(topic, body)",
        "basic_consume start_consuming subscribe listen receive poll basic_get work on": "write"
        " consume(topic, channel, handler)",
        "queue_declare exchange_declare queue_bind create_topic create_channel": _DECLARING,
        "channel connect flush": "a client connects by itself, and publish() waits for nsqd",
        "publish_many publish_batch send_batch mpub": "write publish_bulk(topic, messages)",
        "consume_batch run_batch": "write consume(topic, channel, Batch(handler))",
        "basic_qos": "give consume() a concurrency=",
        "basic_ack": "a message is acknowledged when its handler returns",
        "add enqueue queue delay apply_async": 'jobs belong to a queue: Queue("mail").add(data)',
    }
)
_DELIVERY = {
    "ack finish done complete": "return from the handler to finish it",
    "nack retry requeue fail": "raise an exception to retry it, or Postpone(seconds) to run it"
    " later without using an attempt",
    "reject discard": "raise Reject(reason) to make it a dead letter",
    "postpone defer move_to_delayed": "raise Postpone(seconds)",
    "hold hold_queue rate_limit": "raise HoldQueue(seconds)",
    "touch extend extend_lock heartbeat": "the worker renews its lease by itself",
    "attempts_made retries job_try tries redelivered": "use attempts, which counts from 1",
    "job_id task_id message_id delivery_tag": "use id",
    "children get_children_values": "write queue.children_of(job.id), in a queue's handler",
    "progress set_progress update_state": _PROGRESS + ", in a queue's handler",
    "result": _RESULTS,
    "meta properties": "use headers",
}
JOB_ATTRIBUTES = _by_name(_DELIVERY | {"args kwargs payload body json value get": "use data"})
MESSAGE_ATTRIBUTES = _by_name(_DELIVERY | {"data payload value text get": "use body or json()"})
DELIVERY_ASSIGNMENTS = _by_name(
    {
        "state status failed finished done success error": _FAILING,
        "delay countdown eta run_at retry_in": "raise Postpone(seconds)",
        "attempts retry retries retries_left max_retries max_attempts": "give attempts= and"
        " retry= to Queue() or add(), or raise Reject to end the attempts",
        "progress meta": _PROGRESS,
        "result return_value": _RESULTS,
    }
)
_ASSIGNED = _by_name(
    {
        "conf config options defaults": "give each option to the constructor",
        "is_async eager always_eager task_always_eager immediate testing": "in a test, use"
        " tsq.testing.FakeServer",
        "running stopped stopping should_stop closed": "give work() or consume() an event as"
        " stop=, and set that",
        "paused": "call the queue's pause() or resume()",
        "jobs": "write add_bulk([NewJob(data), …])",
        "messages": "write publish_bulk(topic, messages)",
        "state where limit after": "it is an option of Queue.list()",
        "settings": "give settings= to Queue() or Client.declare()",
    }
)
RESULT_ATTRIBUTES = _by_name(
    {
        "get result wait return_value returnvalue wait_until_finished": "call the queue's"
        " result(id), which needs keep_results=True",
        "status state ready get_status get_state successful is_finished refresh": "the queue's"
        " find(id) returns the current state and completed",
        "revoke cancel remove abort delete": "call the queue's cancel(id)",
        "job_id task_id message_id": "use id",
    }
)
MODULE_ATTRIBUTES = _by_name(
    {
        "Worker": "write Queue(name).work(handler)",
        "Celery Huey task shared_task actor job": "write Queue(name), then add(data) and"
        " work(handler); Django's tasks use tsq.django",
        "Producer Publisher Writer publish": "write Client(url).publish(topic, body)",
        "Subscriber Reader": "write Client(url).consume(topic, channel, handler)",
        "EventBus Bus": "write Client(url), then publish(topic, body) and"
        " consume(topic, channel, handler)",
        "Connection BlockingConnection connect create_pool": "Queue and Client take a url=",
        "Retry": "give attempts= and retry= to a queue or a job, or raise Postpone(seconds)",
        "UnrecoverableError": "raise Reject(reason)",
        "RateLimitError": "raise HoldQueue(seconds)",
        "crontab cron": 'write Schedule(data, cron="0 2 * * *")',
        "chain": _NO_CHAINS,
        "group chord FlowProducer": _CHILDREN,
        "FakeServer": "import it from tsq.testing",
        "Admin": _UI,
    }
)


_SETTINGS = {
    "attempts": ("max_attempts", "5"),
    "max_run_time": ("max_run_time", '"10m"'),
    "order_by": ("order_by", '"key"'),
    "retry": ("retry", '"10s..1h"'),
}
"""The options that are also settings."""


def advice_for_option(given: str, known: Collection[str]) -> str:
    """What to write for an option that is not among the `known` ones of a call."""
    name = _snake_case(given)
    if name in known:
        return f"write {name}="
    if name == "timeout" and "enqueue_timeout" in known:
        where = "write max_run_time=" if "max_run_time" in known else "a job takes max_run_time="
        return f"write enqueue_timeout= to limit this call; to limit how long it runs, {where}"
    if advice := _advice_by_meaning(name, known):
        return advice
    if close := get_close_matches(name, known, 1, 0.75):
        return f"write {close[0]}="
    return f"it takes {', '.join(known) or 'none'}"


def advice_for_assignment(given: str, owner: str, known: Collection[str]) -> str | None:
    """None unless the name stands for an option. `known` are those of the constructor."""
    name = _snake_case(given)
    if name in known:
        return f"give {name}= to {owner}()"
    if name in _ASSIGNED:
        return _ASSIGNED[name]
    if (advice := _advice_by_meaning(name.removeprefix("task_"), known)) is None:
        advice = _advice_by_meaning(name, known)
    if advice is None and (close := get_close_matches(name, known, 1, 0.85)):
        advice = f"write {close[0]}="
    return f"in {owner}(), {advice}" if advice and advice.startswith("write") else advice


def advice_for_setting(given: str) -> str | None:
    """For a name that nsqd does not know as a setting."""
    return _advice_by_meaning(_snake_case(given), ["settings"])


def _advice_by_meaning(name: str, known: Collection[str]) -> str | None:
    meant = [one for one in _OPTIONS if name == one.name or name in one.aliases.split()]
    for option in meant:
        if option.name in known:
            return f"write {option.name}=, {option.form}"
    if name in _OTHER_OPTIONS or not meant:
        return _OTHER_OPTIONS.get(name)
    option = meant[0]
    if "settings" in known and option.name in _SETTINGS:
        return _setting(*_SETTINGS[option.name])
    return f"give {option.name}= to {option.home}: {option.form}"


def advice_for_attribute(given: str, advice: Mapping[str, str], known: Collection[str]) -> str:
    name = _snake_case(given)
    if name in advice:
        return advice[name]
    if close := get_close_matches(name, known, 1, 0.75):
        return f"use {close[0]}"
    return f"it has {', '.join(known)}"


def _snake_case(name: str) -> str:
    """Also drops the underscore with which arq's options begin."""
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).lower().strip("_")
