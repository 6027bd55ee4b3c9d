"""What people write who know another library. `test_walk.py` covers every call in general."""

import asyncio
import inspect
import json
import re
import signal
import sqlite3
import threading
import uuid
from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest

import tsq
from tsq import (
    AsyncQueue,
    Client,
    Job,
    Message,
    NewJob,
    NewMessage,
    Postpone,
    Queue,
    RefusedError,
    Schedule,
)
from tsq._arguments.durations import parse_duration
from tsq.testing import FakeServer

DATA = {"id": "user-17"}
NOW = datetime.now(UTC)


@pytest.fixture
def server():
    with FakeServer() as server:
        yield server


@pytest.mark.parametrize(
    ("guess", "advice"),
    [
        (lambda q: q.add("welcome", DATA), "add(data, name='welcome')"),
        (lambda q: q.add("welcome", data=DATA), "add(data, name='welcome')"),
        (lambda q: q.add(DATA, NOW), "delay="),
        (lambda q: q.add(print, 1), 'name="task"'),
        (lambda q: q.add(print), 'name="task"'),
        (lambda q: q.add([NewJob(1)]), "add_bulk"),
        (lambda q: q.add(DATA, countdown=5), "write delay="),
        (lambda q: q.add(DATA, eta=NOW), "write delay="),
        (lambda q: q.add(DATA, dealy=5), "write delay="),
        (lambda q: q.add(DATA, delay=datetime.now()), "time zone"),
        (lambda q: q.add(DATA, max_retries=3), "write attempts="),
        (lambda q: q.add(DATA, jobId="a"), "write id="),
        (lambda q: q.add(DATA, _job_id="a"), "write id="),
        (lambda q: q.add(DATA, id=uuid.uuid4()), "id=str("),
        (lambda q: q.add(DATA, expires=5), '"ttl"'),
        (lambda q: q.add(DATA, time_limit=5), "write max_run_time="),
        (lambda q: q.add(DATA, maxRunTime=5), "write max_run_time="),
        (lambda q: q.add(DATA, max_run_time=0), "1 second to 7 days"),
        (lambda q: q.add(DATA, max_run_time="8d"), "1 second to 7 days"),
        (lambda q: Queue("mail", retry="exponential"), "10s..1h"),
        (lambda q: Queue("mail", schedules={"a": Schedule(1, every=5, priority=True)}), "=-1"),
        (lambda q: q.add_bulk("ab"), "NewJob(data)"),
        (lambda q: q.add_bulk([NewJob(1), NewJob(2, timeout=5)]), "write max_run_time="),
        (lambda q: q.find(tsq.Added("a", False, "added")), ".id"),
        (lambda q: q.cancel(""), "id of one job"),
        (lambda q: q.work(print, 5), "concurrency=5"),
        (lambda q: q.work(print, prefetch_count=5), "write concurrency="),
        (lambda q: q.apply_async(), "add(data)"),
        (lambda q: q.addBulk([]), "add_bulk"),
        (lambda q: Queue("mail", connection=object()), "write url="),
        (lambda q: Queue("mail", rate_limit="1/s"), 'settings={"rate"'),
        (lambda q: Queue("mail", default_timeout=60), 'settings={"max_run_time"'),
        (lambda q: Queue("http://127.0.0.1:1"), "url="),
        (lambda q: Client().publish("orders", DATA, 5000), "delay="),
        (lambda q: Client().publish(exchange="orders", body=DATA), "write topic="),
        (lambda q: Client().publish("shop", DATA, routing_key="order.paid"), "channel's filter"),
        (lambda q: Client().basic_publish, "publish(topic, body)"),
        (lambda q: Job(DATA)["id"], "job.data['id']"),
        (lambda q: Job(DATA).attemptsMade, "use attempts"),
        (lambda q: Message(b"").ack(), "return from the handler"),
        (lambda q: tsq.Added("a", False, "added").get(), "result(id)"),
        (lambda q: tsq.EventBus, "write Client"),
        (lambda q: q.add(DATA, job_id="a"), "added in the last hour"),
        (lambda q: tsq.Reject("no", requeue=True), "raise an exception"),
        (lambda q: tsq.Reject("no", True), "Postpone(seconds)"),
        (lambda q: q.add(DATA, timeout=5), "write enqueue_timeout="),
        (lambda q: q.add_bulk([NewJob(1)], timeout=5), "max_run_time="),
        (lambda q: Client().publish("orders", DATA, timeout=5), "write enqueue_timeout="),
        (lambda q: q.add(DATA, delay=True), "number of seconds"),
        (lambda q: q.add(DATA, attempts=True), "an integer"),
        (lambda q: q.add(DATA, retry=True), "10s..1h"),
        (lambda q: q.add(DATA, retry=""), "10s..1h"),
        (lambda q: q.add(DATA, retry=[]), "10s..1h"),
        (lambda q: q.work(print, signals=[signal.SIGTERM]), "True or False"),
        (lambda q: q.work({1: print}), "name is a string"),
        (lambda q: q.work(NewJob), "is a class"),
        (lambda q: Queue("mail", settings={"max_run_time": 1_800_000}), "give a timedelta"),
        (lambda q: Queue("mail", settings={"max_attempts": False}), "1 for no retry"),
        (lambda q: Queue("mail", durability="synced"), 'settings={"durability"'),
        (lambda q: Queue("mail", ["https://a", "b:4151"], secret="a:b"), "without TLS"),
        (lambda q: exec("from tsq import Worker"), "work(handler)"),
    ],
)
def test_a_refusal_says_what_to_write_and_stores_nothing(server, guess, advice):
    errors = TypeError, ValueError, AttributeError, ImportError
    with pytest.raises(errors, match=re.escape(advice)):
        guess(Queue("mail"))
    assert server.jobs("mail") == server.messages("orders") == []


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"delay": 5000}, "not milliseconds"),
        ({"delay": NOW.timestamp()}, "fromtimestamp"),
        ({"retry": 3}, "not a count"),
        ({"retry": 0}, "attempts=1"),
        ({"retry": False, "attempts": 3}, "attempts=1"),
    ],
)
def test_a_harmless_guess_works_and_is_logged_once(server, caplog, options, advice):
    for _ in range(2):
        Queue("mail").add(DATA, **options)
    assert len(server.jobs("mail")) == 2
    assert [advice in message for message in caplog.messages] == [True]


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"priority": -1.5}, "priority=-1"),
        ({"priority": "high"}, "priority=-1"),
        ({"priority": True}, "priority=-1"),
        ({"headers": {"##priority": "high"}}, "priority=-1"),
        ({"headers": {"##max_attempts": "many"}}, "an integer"),
        ({"priority": 2**22}, "2097152"),
        ({"retry": "exponential"}, "10s..1h"),
        ({"retry": "1h..1s"}, "10s..1h"),
        ({"retry": [10, 30, 60]}, "10s..1h"),
        ({"retry": 0.001}, "10 ms"),
    ],
)
def test_an_option_that_nsqd_would_ignore_is_refused(server, options, advice):
    with pytest.raises(ValueError, match=re.escape(advice)):
        Queue("mail").add_bulk([NewJob(DATA), NewJob(DATA, **options)])
    assert server.jobs("mail") == []


def test_retry_false_runs_a_job_once_unless_attempts_are_given(server, caplog):
    Queue("mail").add(DATA, retry=False)
    assert server.jobs("mail")[0].headers["##max_attempts"] == "1"
    schedules = {"b": Schedule(1, every=5, retry=False)}
    channel = Queue("mail", retry=False, schedules=schedules)._channel
    assert channel.settings["max_attempts"] == channel._schedules["mail.b"]["max_attempts"] == 1
    assert ["is read as attempts=1" in message for message in caplog.messages] == [True]
    assert Queue("mail", retry=False, attempts=3)._channel.settings["max_attempts"] == 3
    assert "max_attempts" not in Queue("mail", settings={"retry": False})._channel.settings


@pytest.mark.parametrize(
    ("options", "headers"),
    [
        ({"priority": -10 / 2}, {"##priority": "-5"}),
        ({"priority": "3"}, {"##priority": "3"}),
        ({"priority": None, "delay": 18_000, "enqueue_timeout": "2s"}, {}),
        ({"attempts": "3", "retry": 30}, {"##max_attempts": "3", "##retry": "30000ms..30000ms"}),
        ({"attempts": 1, "retry": False}, {"##max_attempts": "1", "##retry": "off"}),
        ({"retry": ("1s", timedelta(minutes=1))}, {"##retry": "1000ms..60000ms"}),
        ({"retry": "1 min...PT2H"}, {"##retry": "1 min..PT2H"}),
        ({"max_run_time": "1m30s"}, {"##max_run_time": "90000ms"}),
        ({"max_run_time": 1.1}, {"##max_run_time": "1100ms"}),
    ],
)
def test_an_ordinary_spelling_works_without_a_word(server, caplog, options, headers):
    Queue("mail").add(DATA, **options)
    assert (server.jobs("mail")[0].headers, caplog.messages) == (headers, [])


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        *[(text, 90) for text in ("90s", "1.5m", "1m 30 sec", "0:01:30", "PT1M30S", "90000ms")],
        ("2 days, 0:00:01", 172_801),
        *[(text, None) for text in ("", "90", "1M", "s", "1h30", "soon", "P", "1..2s")],
    ],
)
def test_a_duration_has_the_syntax_of_a_setting(text, seconds):
    assert parse_duration(text) == seconds


def test_a_coroutine_is_not_stored_even_by_an_encoder_that_takes_anything(server):
    class Lenient(json.JSONEncoder):
        def default(self, value):
            return str(value)

    for encoder in None, Lenient:
        with closing(asyncio.sleep(0)) as coroutine, pytest.raises(TypeError, match="await"):
            Queue("mail", encoder=encoder).add(coroutine)


@pytest.mark.parametrize("delay", [0, "0", -1, timedelta(seconds=-1), NOW])
def test_a_postponement_until_the_past_runs_the_job_again_at_once(server, delay):
    attempts = []

    def handle(job):
        attempts.append(job.attempts)
        if len(attempts) == 1:
            raise Postpone(delay)

    Queue("mail").add(DATA)
    server.run("mail", handle)
    assert attempts == [1, 1]


def test_replacing_a_running_job_runs_the_new_one_afterwards(server, caplog):
    (queue := Queue("mail")).add(1, id="a")
    seen = []

    def handle(job):
        seen.append(job.data)
        if job.data == 1:
            seen.append(queue.add(2, id="a", replace=True).status)

    server.run("mail", handle)
    assert (seen, caplog.text) == ([1, "replaced", 2], "")


def test_a_blocking_call_on_an_event_loop_names_the_other_class(server, caplog):
    async def handle(job):
        raise AssertionError

    async def main():
        async with Queue("mail") as queue:
            queue.add(DATA)
        with pytest.raises(RuntimeError, match="AsyncQueue"):
            queue.work(handle)
        with pytest.raises(RuntimeError, match="run_async"):
            server.run("mail", handle)

    asyncio.run(main())
    assert ["AsyncQueue" in message for message in caplog.messages] == [True]


def test_a_forgotten_await_or_with_is_reported(server, caplog):
    with AsyncQueue("mail") as queue, pytest.warns(RuntimeWarning, match="AsyncQueue.add.*awaited"):
        queue.add(DATA)
    FakeServer().jobs("mail")
    assert "with FakeServer()" in caplog.text


@pytest.mark.parametrize(("settings", "count"), [({}, 1), ({"max_run_time": 60}, 0)])
def test_a_worker_says_that_the_timeout_of_its_queue_limits_no_job(server, caplog, settings, count):
    with pytest.raises(RuntimeError, match="FakeServer"):
        Queue("mail", timeout=60, settings=settings).work(print)
    assert caplog.text.count("max_run_time") == count


def test_the_explanations_do_not_mislead_introspection():
    assert inspect.iscoroutinefunction(AsyncQueue.add)
    assert not hasattr(tsq, "Worker")


def test_a_type_error_inside_a_call_is_left_alone(server):
    Queue("mail").add(DATA)
    with pytest.raises(TypeError, match="has no len"):
        server.run("mail", len)


def test_a_transaction_of_another_database_is_refused(listener_url):
    with closing(sqlite3.connect(":memory:")) as db, pytest.raises(TypeError, match="PostgreSQL"):
        Queue("mail", listener_url, lease=1).add(DATA, transaction=db)


def test_a_refusal_by_nsqd_says_what_to_write(url, topic):
    with pytest.raises(RefusedError, match=r'settings={"max_run_time"'):
        Queue(topic, url, settings={"time_limit": 60}).declare()
    with pytest.raises(RefusedError, match="letters, digits"):
        Queue("two words", url).declare()


def check_a_priority_needs_its_setting(url, topic):
    client = Client(url)
    client.declare(topic, "audit")
    for publish in (
        lambda: client.publish(topic, DATA, priority=-1),
        lambda: client.publish_bulk(topic, [DATA, NewMessage(DATA, priority=-1)]),
    ):
        with pytest.raises(RefusedError, match="lacks the setting priorities") as refusal:
            publish()
        assert refusal.value.code == "OPTION_UNUSED"
    client.declare(topic, "billing", {"priorities": True})
    assert client.publish(topic, DATA, priority=-1).status == "added"
    Queue(f"{topic}2", url).add(DATA, priority=1)
    assert client.publish(f"{topic}2", DATA, priority=-1).status == "added"


def test_a_priority_that_a_topic_would_ignore_is_refused(url, topic):
    check_a_priority_needs_its_setting(url, topic)
    with FakeServer():
        check_a_priority_needs_its_setting(url, topic)


def check_a_key_needs_an_order(client, topic):
    for publish in (
        lambda: client.publish(topic, DATA, key="a"),
        lambda: client.publish_bulk(topic, [DATA, NewMessage(DATA, key="a")]),
    ):
        with pytest.raises(RefusedError, match="the key orders nothing") as refusal:
            publish()
        assert refusal.value.code == "KEY_UNUSED"
    client.declare(topic, "billing", {"order_by": "key"})
    assert client.publish(topic, DATA, key="a").status == "added"


def test_a_key_that_orders_nothing_is_refused(url, topic):
    check_a_key_needs_an_order(Client(url), topic)
    with FakeServer():
        check_a_key_needs_an_order(Client(url), topic)


def test_an_id_is_reported_only_if_the_topic_has_turned_deduplication_off(url, topic, caplog):
    Client(url).publish(topic, DATA, id="a")
    assert caplog.messages == []
    Client(url).declare(topic, "audit", {"dedupe_by": "off"})
    Client(url).publish(topic, DATA, id="a")
    assert ["dedupe_by" in message for message in caplog.messages] == [True]


@pytest.mark.parametrize("setting", ["order_by", "fair_by"])
@pytest.mark.parametrize(
    ("source", "key", "advice"),
    [
        ("json:/data/user", None, "no string or number at json:/data/user"),
        ("json:/items", None, "no string or number at json:/items"),
        ("key", None, "reads the argument key"),
        ("json:/items/0/a~1b", None, None),
        ("json:/data/user", "ann", None),
    ],
)
def test_a_key_that_the_first_job_lacks_is_named(url, topic, caplog, setting, source, key, advice):
    queue = Queue(topic, url, settings={setting: source})
    for data in {"user": "ann", "key": "a", "items": [{"a/b": 0}]}, {}:
        queue.add(data, key=key)
    assert [advice in message for message in caplog.messages] == ([True] if advice else [])


def test_attempts_of_none_says_how_to_retry_without_a_limit(caplog):
    Queue("mail")
    assert caplog.messages == []
    AsyncQueue("mail", attempts=None)
    assert '{"max_attempts": 0}' in caplog.text


@pytest.mark.parametrize(
    ("name", "handler", "count"),
    [
        (None, lambda job: job.name, 1),
        (None, lambda job: job.data.name, 0),
        ("report", lambda job: job.name, 0),
    ],
)
def test_a_handler_that_reads_the_name_of_an_unnamed_schedule_is_told(
    url, topic, caplog, name, handler, count
):
    stop = threading.Event()
    stop.set()
    schedules = {"nightly": Schedule({}, every="1h", name=name)}
    Queue(topic, url, schedules=schedules).work(handler, stop=stop)
    assert caplog.text.count("and not its key") == count
