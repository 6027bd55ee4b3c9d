"""The schedules that a queue stores, and the renewal of those that it declares."""

import asyncio
import gc
import threading
from contextlib import nullcontext

import pytest
from support import get, until, working

from tsq import AsyncQueue, Queue, RefusedError, Schedule
from tsq._calls import renewal
from tsq._http import shared_calls
from tsq.testing import FakeServer

DAILY = Schedule({"user": 7}, cron="0 9 * * *", zone="Europe/Berlin", name="digest", attempts=2)


@pytest.mark.parametrize("server", [nullcontext, FakeServer])
def test_schedules_are_added_replaced_listed_and_removed(queue, server):
    with server():
        assert [queue.schedule("d:7", DAILY) for _ in range(2)] == ["added", "unchanged"]
        found = queue.find_schedule("d:7").schedule
        assert (found.data, found.name, found.attempts) == ({"user": 7}, "digest", 2)
        assert queue.schedule("d:7", found) == "unchanged"
        assert queue.schedule("d:7", Schedule(1, every=3600)) == "replaced"
        for id in "d:8", "e:1":
            queue.schedule(id, DAILY)
        first = queue.list_schedules(prefix="d:", limit=1)
        second = queue.list_schedules(prefix="d:", after=first.next)
        assert [one.id for one in first.schedules + second.schedules] == ["d:7", "d:8"]
        assert (second.next, second.total) == (None, 2)
        assert [queue.unschedule("d:7") for _ in range(2)] == [True, False]
        assert queue.find_schedule("d:7") is None


def test_a_call_is_repeated_while_its_partition_has_no_leader(queue, monkeypatch):
    failures = [{"outcome": "unknown", "code": "INCOMPLETE", "detail": "no leader"}] * 3
    send = shared_calls._send

    async def fail_first(*arguments):
        return [failures.pop()] if failures else await send(*arguments)

    monkeypatch.setattr(shared_calls, "_send", fail_first)
    assert (queue.schedule("a", DAILY), failures) == ("added", [])


def test_a_schedule_adds_jobs(queue, topic, url):
    ran = []
    tick = Schedule("tick", every=1, priority=2)
    assert asyncio.run(AsyncQueue(topic, url).schedule("a", tick)) == "added"
    with working(queue, ran.append):
        until(lambda: ran)
    assert ran[0].data == "tick"
    found = queue.find_schedule("a")
    assert found.last < found.next
    queue.unschedule("a")


def test_wrong_schedules_are_refused(queue):
    with pytest.raises(TypeError, match="write schedule"):
        queue.schedule("a", {"cron": "0 9 * * *"})
    with pytest.raises(ValueError, match="either cron or every"):
        queue.schedule("a", Schedule(1))
    with pytest.raises(RefusedError, match="INVALID_SCHEDULE"):
        queue.schedule("a", Schedule(1, cron="0 25 * * *"))


@pytest.mark.parametrize("server", [nullcontext, FakeServer])
def test_a_declared_schedule_takes_no_key_that_its_queue_ignores(topic, url, server):
    schedules = {"daily": Schedule(1, every=3600, key="ann")}
    with server():
        with pytest.raises(RefusedError, match="orders nothing"):
            Queue(topic, url, schedules=schedules).declare()
        assert Queue(topic, url, schedules=schedules, order_by="key").add(1).status == "added"


def test_a_worker_restores_the_schedule_that_an_older_release_deletes(topic, url, monkeypatch):
    def is_stored():
        return any(one["topic"] == topic for one in get(f"{url}/schedules")["schedules"])

    monkeypatch.setattr(renewal, "_INTERVAL", 0.05)
    with working(Queue(topic, url, schedules={"daily": DAILY}), print):
        until(is_stored)
        Queue(topic, url, schedules={}).declare()
        until(is_stored)


@pytest.mark.parametrize("is_closed", [True, False])
def test_a_queue_that_only_adds_renews_while_it_is_in_use(topic, url, monkeypatch, is_closed):
    monkeypatch.setattr(renewal, "_INTERVAL", 0.05)
    others = set(threading.enumerate())
    queue = Queue(topic, url, schedules={"daily": DAILY})
    queue.add(1)
    [thread] = [one for one in set(threading.enumerate()) - others if one.name == "tsq-schedules"]
    with Queue(topic, url, schedules={}) as older:
        older.declare()
    until(lambda: any(one["topic"] == topic for one in get(f"{url}/schedules")["schedules"]))
    if is_closed:
        queue.close()
    else:
        del queue
    until(lambda: gc.collect() >= 0 and not thread.is_alive())
