"""Adding and declaring. A test with `any_queue` also shows that `FakeServer` agrees with nsqd."""

import asyncio
import json
import pickle
import re
from contextlib import nullcontext
from dataclasses import asdict, replace
from datetime import timedelta
from decimal import Decimal
from unittest.mock import Mock, patch

import pytest
from support import TESTS, get, reaches, until, working

from tsq import (
    Added,
    Client,
    Job,
    NewJob,
    Postpone,
    Queue,
    RefusedError,
    Reject,
    Schedule,
    UnavailableError,
)
from tsq.testing import FakeServer


@pytest.fixture(params=[nullcontext, FakeServer])
def any_queue(request, queue):
    with request.param():
        yield queue


def test_ids_replacing_and_cancelling(any_queue):
    queue = any_queue
    assert queue.add(1, id="a", delay=60, replace=True).status == "added"
    assert queue.add(1, id="a") == Added("a", True, "duplicate")
    assert queue.find("a").state == "delayed"
    assert queue.add("ü", id="a", name="n", replace=True).status == "replaced"
    found = queue.find("a")
    assert (found.state, found.data, found.name) == ("waiting", "ü", "n")
    assert [queue.cancel("a"), queue.cancel("a"), queue.find("a")] == [True, False, None]
    assert queue.add(3, id="a") == Added("a", False, "added")


def test_a_bulk_has_a_result_for_each_job(any_queue):
    jobs = [NewJob(1, id="a"), NewJob(1, id="a"), NewJob(3, id="a", replace=True), NewJob(4)]
    statuses = [added.status for added in any_queue.add_bulk(jobs)]
    assert statuses == ["added", "duplicate", "replaced", "added"]
    assert any_queue.add_bulk([]) == []
    with pytest.raises(ValueError, match="replace needs an id"):
        any_queue.add_bulk([NewJob(1, id="b"), NewJob(1, replace=True)])
    assert any_queue.find("b") is None


def test_a_bulk_of_several_requests_keeps_its_order(queue):
    queue.add_bulk(NewJob([i, '"' * (400_000 if i == 50 else 0)]) for i in range(1200))
    seen = []

    async def handle(job):
        seen.append(job.data[0])

    with working(queue, handle, concurrency=100):
        until(lambda: len(seen) >= 1200)
    assert seen == list(range(1200))


def test_a_job_has_its_own_attempts_and_retry(queue):
    queue.add(1, id="a", attempts=3, retry=timedelta(milliseconds=10))
    with working(queue, lambda job: 1 / 0):
        assert reaches(queue, "a", "dead").attempts == 3


def test_a_failed_call_reveals_its_ids(listener_url):
    queue = Queue("mail", listener_url)
    with pytest.raises(UnavailableError) as one:
        queue.add(1, enqueue_timeout=0.05)
    assert len(pickle.loads(pickle.dumps(one.value)).id) == 36
    with pytest.raises(UnavailableError) as many:
        queue.add_bulk([NewJob(1, id="a"), NewJob(2, id="b")], enqueue_timeout=0.05)
    assert many.value.ids == ["a", "b"]


@pytest.mark.parametrize("hour", [3600, 3600.0, timedelta(hours=1), "1h"])
def test_every_duration_in_the_reference_takes_seconds(url, topic, hour):
    reference = (TESTS.parents[2] / "docs/reference/settings.md").read_text()
    names = re.findall(r"(?m)^\| `(\w+)` +\| \w+ +\| (?:\w+, or )?a duration", reference)
    assert "ttl" in names
    settings = dict.fromkeys(names, hour)
    Queue(topic, url, settings=settings, retry=hour).declare()
    Client(url).declare(f"{topic}2", "workers", settings | {"retry": hour})
    for name in topic, f"{topic}2":
        stored = get(f"{url}/topic/settings?topic={name}")["settings"]
        stored |= get(f"{url}/topic/settings?topic={name}&channel=workers")["settings"]
        assert {stored[name] for name in names} == {"1h"}
        assert stored["retry"] == "1h..1h"


@pytest.mark.parametrize(
    ("name", "value", "stored"),
    [
        ("retry", "no", "off"),
        ("retry", "1s…1m", "1s..1m"),
        ("fair_weights", {"high": 8}, "high:8"),
    ],
)
def test_a_setting_takes_the_spellings_of_nsqd(url, topic, name, value, stored):
    Queue(topic, url, settings={"fair_by": "key", name: value}).declare()
    settings = get(f"{url}/topic/settings?topic={topic}")["settings"]
    settings |= get(f"{url}/topic/settings?topic={topic}&channel=workers")["settings"]
    assert settings[name] == stored


def test_a_failed_bulk_names_the_index(queue):
    with pytest.raises(RefusedError, match=r"MSG_TOO_BIG.*the job at index 2\); the first 2 were"):
        queue.add_bulk([NewJob(0), NewJob(1), NewJob("x" * 2**20)])
    with pytest.raises(RefusedError, match=r"the jobs at index 0 to 1\)"):
        queue.add_bulk([NewJob(0), NewJob(1, delay=10**9)])


def test_an_encoder_applies_to_jobs_and_messages():
    class Encoder(json.JSONEncoder):
        def default(self, value):
            return str(value)

    with FakeServer() as server:
        Queue("a", encoder=Encoder).add(Decimal("1.10"))
        Client(encoder=Encoder).publish("b", [Decimal("1.10")])
    assert (server.jobs("a")[0].data, server.messages("b")[0].json()) == ("1.10", ["1.10"])


def test_an_older_version_changes_no_schedule(url, topic, caplog):
    Queue(topic, url, version=2, schedules={"a": Schedule(1, every=3600, priority=1)}).declare()
    assert caplog.messages == []
    Queue(topic, url, version=1, schedules={}).declare()
    assert get(f"{url}/schedule?name={topic}.a")["priority"] == 1
    settings = get(f"{url}/topic/settings?topic={topic}&channel=workers")["settings"]
    assert (settings["priorities"], str(settings["max_attempts"])) == ("yes", "5")


def test_a_result_is_a_plain_dataclass(any_queue):
    assert asdict(any_queue.add(1, id="a")) == {"id": "a", "duplicate": False, "status": "added"}


def test_a_key_is_refused_until_the_queue_has_a_use_for_it(any_queue, url):
    queue, cursor = any_queue, Mock(spec=["execute"])
    for add in (
        lambda: queue.add(1, id="a", key="ann", transaction=cursor),
        lambda: queue.add(1, id="a", key="ann"),
        lambda: queue.add(1, id="a", key="ann", replace=True),
        lambda: queue.add_bulk([NewJob(1, id="a"), *[NewJob(2)] * 1500, NewJob(3, key="ann")]),
    ):
        with pytest.raises(ValueError, match='order_by="key"'):
            add()
    assert queue.find("a") is None and not cursor.execute.called
    Queue(queue.name, url, settings={"fair_by": "key"}).declare()
    assert queue.add(1, key="ann").status == "added"


def test_a_transaction_waits_only_once_to_learn_whether_its_key_has_a_use(listener_url):
    queue, cursor = Queue("mail", listener_url, lease=1), Mock(spec=["execute"])
    with patch.object(queue._channel, "declare_soon"):
        queue.add(1, key="ann", transaction=cursor)
        with patch.object(queue._channel, "call") as call:
            queue.add(2, key="ann", transaction=cursor)
    assert (cursor.execute.call_count, call.called) == (2, False)


@pytest.mark.parametrize(("settings", "count"), [({}, 1), ({"dedupe_by": "off"}, 2)])
def test_the_fake_server_stores_a_message_with_an_id_once(settings, count):
    with FakeServer() as server:
        Client().declare("orders", "billing", settings)
        for _ in range(2):
            Client().publish("orders", 1, id="a")
    assert len(server.messages("orders")) == count


def test_a_coroutine_that_a_handler_only_returns_is_run():
    async def reject():
        raise Reject

    async def handle(job):
        return reject()

    with FakeServer() as server:
        (queue := Queue("mail")).add(1, id="a")
        server.run("mail", handle)
        assert queue.find("a").state == "dead"


def test_a_job_is_a_plain_dataclass():
    job = Job({"a": 1}, id="x", lease_lost=True)
    assert pickle.loads(pickle.dumps(job)) == replace(job) == job
    assert [asdict(one)["lease_lost"] for one in (job, Job(1))] == [True, False]


@pytest.mark.parametrize("is_async", [False, True])
def test_the_fake_server_runs_the_jobs_that_are_due(is_async):
    queue, seen = Queue("mail"), []
    errors = {"reject": Reject(), "postpone": Postpone(90), "late": KeyError()}

    async def handle(job):
        seen.append(job.id)
        if job.id in errors:
            raise errors[job.id]

    def run():
        asyncio.run(server.run_async("mail", handle)) if is_async else server.run("mail", handle)

    with FakeServer() as server:
        queue.add_bulk(NewJob(1, id=id, delay=60 * (id == "late")) for id in errors)
        queue.add(1, id="urgent", priority=-1)
        run()
        assert seen == ["urgent", "reject", "postpone"]
        server.advance(60)
        with pytest.raises(KeyError):
            run()
        assert [queue.find(id).state for id in seen] == ["finished", "dead", "delayed", "waiting"]
