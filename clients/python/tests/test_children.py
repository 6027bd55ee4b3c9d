"""Jobs with children, on nsqd and on the fake server."""

import asyncio
import threading
from contextlib import ExitStack

import pytest
import sites
from support import working

from tsq import AsyncQueue, ChildCounts, NewJob, Queue, RefusedError, Reject, ResultError
from tsq.testing import FakeServer

site = sites.site


def pages(count):
    return [NewJob(page, name="page") for page in range(count)]


@pytest.fixture(params=["nsqd", "fake"])
def server(request):
    with ExitStack() as stack:
        yield stack.enter_context(FakeServer()) if request.param == "fake" else None


@pytest.fixture
def queue(topic, url, server):
    with Queue(topic, url, keep_results=True) as queue:
        yield queue


def test_a_parent_runs_after_its_children_and_reads_each(queue, server):
    def handle(job):
        if job.name == "merge":
            return [one.result or one.state for one in queue.children_of(job.id)]
        if job.data == 1:
            raise Reject("unreadable")
        return f"{job.parent} {job.data}"

    for status in "added", "duplicate":
        added = queue.add({}, id="doc", name="merge", children=pages(3), allow_failed_children=True)
        assert added.status == status
    found, counts = queue.find("doc"), queue.counts()
    assert (found.state, found.due, found.children) == ("delayed", None, ChildCounts(3, 0))
    assert (counts.waiting, counts.delayed, counts.waiting_for_children) == (3, 1, 1)
    with ExitStack() as stack:
        if server:
            server.run(queue.name, handle)
        else:
            stack.enter_context(working(queue, handle))
        assert queue.result("doc", timeout=10) == ["doc 0", "dead", "doc 2"]


def test_a_parent_dies_of_its_dead_child_and_runs_after_its_retry(queue, server):
    torn = {1}

    def handle(job):
        if job.name == "merge":
            return [one.result for one in queue.children_of(job.id)]
        if job.data in torn:
            raise Reject("unreadable")
        return job.data

    def result():
        if server:
            server.run(queue.name, handle)
        return queue.result("doc", timeout=10)

    queue.add({}, id="doc", name="merge", children=pages(3))
    child = queue.children_of("doc")[1].id
    with ExitStack() as stack:
        if not server:
            stack.enter_context(working(queue, handle))
        for retried in ["doc"], [child, "doc"]:
            with pytest.raises(ResultError, match=f"child {child} is dead: .*unreadable"):
                result()
            assert queue.find("doc").attempts == 0
            torn -= {1} if child in retried else set()
            assert all(queue.retry(id) for id in retried)
        assert result() == [0, 1, 2]


def test_a_parent_dies_of_its_cancelled_child(queue):
    queue.add({}, id="doc", children=pages(1))
    assert queue.cancel(queue.children_of("doc")[0].id)
    with pytest.raises(ResultError, match="was cancelled") as raised:
        queue.result("doc", timeout=10)
    assert raised.value.reason == "dead"


def test_a_parent_that_is_retried_with_its_child_waits_for_it(topic, url):
    is_repaired, has_looked = threading.Event(), threading.Event()

    def handle(job):
        if not is_repaired.is_set():
            raise Reject("down")
        if job.name == "page":
            return has_looked.wait(10)
        try:
            return [one.result for one in queue.children_of(job.id)]
        finally:
            has_looked.set()

    with Queue(topic, url, keep_results=True, attempts=1) as queue:
        queue.add({}, id="doc", children=pages(1), allow_failed_children=True)
        with working(queue, handle, concurrency=2):
            with pytest.raises(ResultError):
                queue.result("doc", timeout=10)
            is_repaired.set()
            for id in queue.children_of("doc")[0].id, "doc":
                queue.retry(id)
            assert queue.result("doc", timeout=10) == [True]


def test_replacing_or_cancelling_a_parent_cancels_its_children(queue):
    queue.add({}, id="doc", children=pages(3))
    assert queue.add({}, id="doc", children=pages(2), replace=True).status == "replaced"
    assert queue.counts().waiting == 2
    with pytest.raises(RefusedError, match="WAITS_FOR_CHILDREN"):
        queue.promote("doc")
    with pytest.raises(ValueError, match="out of its family"):
        queue.update("doc", data=1)
    assert queue.cancel("doc")
    assert queue.list().jobs == []


def test_what_cannot_hold_is_refused(queue, url):
    with pytest.raises(TypeError, match="each child"):
        queue.add({}, children=[1])
    for options, reason in (
        ({"children": pages(1), "delay": 1}, "give them the delay"),
        ({"children": [NewJob(1, id="x")]}, "nsqd names a child"),
        ({"children": [NewJob(1, children=[])]}, "next stage"),
        ({"allow_failed_children": True}, "needs children"),
        ({"children": pages(10_001)}, "at most 10000"),
    ):
        with pytest.raises(ValueError, match=reason):
            queue.add({}, **options)
    with pytest.raises(ResultError, match="no such job"):
        queue.children_of("none")
    with Queue(f"{queue.name}-plain", url) as plain:
        with pytest.raises(RefusedError, match="RESULTS_NOT_KEPT"):
            plain.add({}, children=[])
        with pytest.raises(ValueError, match="keep_results=True"):
            plain.add({}, children=[], transaction=object())


def test_children_come_in_order_over_several_pages(topic, url):
    async def play():
        async with AsyncQueue(topic, url, keep_results=True) as queue:
            await queue.add({}, id="doc", children=pages(2_500))
            return await queue.children_of("doc")

    assert [child.data for child in asyncio.run(play())] == list(range(2_500))


def test_a_django_task_waits_for_its_children(site):
    site.options["queues"] = {"default": {"keep_results": True}}
    site.worker()
    site.run("""
        import asyncio
        family = job_options(merge, children=(child(answer, one) for one in (1, "raise", 3)))
        strict = family.enqueue()
        list(backend.queue().watch(strict.id))
        strict.refresh()
        assert strict.status == "FAILED" and "is dead: KeyError" in strict.errors[0].traceback
        family = job_options(family, allow_failed_children=True)
        with transaction.atomic():
            held = family.enqueue()
            assert backend.queue().find(held.id) is None
        for result in held, family.enqueue(), asyncio.run(family.aenqueue()):
            assert backend.queue().result(result.id, timeout=20) == [1, "dead", 3]

        def refuses(text, parent, *children):
            try:
                with transaction.atomic():
                    job_options(parent, children=children).enqueue()
                    raise AssertionError(f"not refused before the commit: {text}")
            except (TypeError, ValueError) as error:
                assert text in str(error), error

        refuses("child(task, argument)", merge, answer)
        refuses("do not fit", merge, child(answer))
        refuses("its parent's queue", merge, child(send, "ann"))
        refuses("names a child", merge, child(job_options(answer, id="a"), 1))
        refuses("keep_results", merge.using(queue_name="mail"), child(send, "ann"))
    """)


def test_a_schedule_of_a_django_queue_is_in_the_time_zone(site):
    site.run("""
        from django.conf import settings
        from tsq import Schedule
        settings.TIME_ZONE = "America/New_York"
        backend.queue().schedule("a", Schedule({}, cron="0 9 * * *"))
        assert backend.queue().find_schedule("a").schedule.zone == "America/New_York"
    """)
