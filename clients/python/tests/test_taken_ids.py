"""An id is a duplicate only of the same work, with nsqd and with a FakeServer."""

import asyncio
import time
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta

import pytest

import tsq
from tsq.testing import FakeServer


@pytest.fixture(params=[True, False])
def either_server(request):
    with FakeServer() if request.param else nullcontext():
        yield


@pytest.mark.usefixtures("either_server")
def test_a_job_with_other_content_is_refused(queue):
    queue.add({"a": 1, "b": "é"}, id="a")
    assert queue.add({"b": "é", "a": 1.0}, id="a", delay=5).duplicate
    for data, name in ({"a": True, "b": "é"}, None), ({"a": 1, "b": "é"}, "other"):
        with pytest.raises(tsq.IdTakenError, match=r"skip_if_taken.*replace.*reuse_id") as raised:
            queue.add(data, id="a", name=name)
        assert (raised.value.code, raised.value.id) == ("ID_TAKEN", "a")
    assert queue.add(2, id="a", skip_if_taken=True).duplicate
    with pytest.raises(ValueError, match="skip_if_taken needs an id"):
        queue.add(2, skip_if_taken=True)


@pytest.mark.usefixtures("either_server")
def test_another_due_time_is_refused_but_not_a_retry(queue, monkeypatch):
    first = datetime.now(UTC) + timedelta(days=14)
    queue.add(1, id="a", delay=first)
    for days in -15, -14, 7:
        with pytest.raises(tsq.IdTakenError):
            queue.add(1, id="a", delay=first + timedelta(days=days))
    later = time.time() + 600
    monkeypatch.setattr(time, "time", lambda: later)
    assert queue.update("a", priority=1) == "updated"
    with pytest.raises(tsq.IdTakenError):
        queue.add(1, id="a", delay=first + timedelta(days=7))
    for delay in first, first + timedelta(seconds=600), timedelta(days=21):
        assert queue.add(1, id="a", delay=delay).duplicate


@pytest.mark.usefixtures("either_server")
def test_a_time_that_has_passed_is_a_duplicate_of_a_job_that_is_due(queue, monkeypatch):
    now = datetime.now(UTC)
    queue.add(1, id="now", delay=now)
    queue.add(1, id="later", delay=now + timedelta(minutes=5))
    monkeypatch.setattr(time, "time", lambda: now.timestamp() + 600)
    for id in "now", "later":
        for minutes in -60, 5, 10:
            assert queue.add(1, id=id, delay=now + timedelta(minutes=minutes)).duplicate
        with pytest.raises(tsq.IdTakenError):
            queue.add(1, id=id, delay=now + timedelta(hours=1))


@pytest.mark.usefixtures("either_server")
def test_a_bulk_adds_all_but_the_refused_jobs(queue):
    jobs = [tsq.NewJob(data, id=id) for data, id in zip([1, 2, 1, 3], "aaab", strict=True)]
    with pytest.raises(tsq.IdTakenError, match="at index 1;") as raised:
        queue.add_bulk([*jobs, tsq.NewJob(4, id="c", replace=True)])
    assert (raised.value.indexes, queue.counts().waiting) == ([1], 3)


@pytest.mark.usefixtures("either_server")
def test_a_refusal_fails_only_its_own_coroutine(topic, url):
    async def main():
        async with tsq.AsyncQueue(topic, url) as queue, tsq.AsyncClient(url) as client:
            await queue.add(0, id="a")
            await client.publish(f"{topic}-events", 0, id="a")
            adds = [queue.add(1, id=id) for id in "bcad"]
            publishes = [client.publish(f"{topic}-events", 1, id=id) for id in "bcad"]
            skip = client.publish(f"{topic}-events", 1, id="a", skip_if_taken=True)
            return await asyncio.gather(*adds, *publishes, skip, return_exceptions=True)

    outcomes = [getattr(one, "status", None) or one.code for one in asyncio.run(main())]
    assert outcomes == 2 * ["added", "added", "ID_TAKEN", "added"] + ["duplicate"]


@pytest.mark.parametrize(("cancels", "found"), [(True, ("dead", 1, 1)), (False, ("waiting", 2, 1))])
def test_a_replaced_run_that_fails_is_dead(cancels, found):
    def fail(job):
        queue.add(2, id="a", replace=True)
        if cancels:
            queue.cancel("a")
        raise RuntimeError("declined")

    with FakeServer() as server:
        queue = tsq.Queue("mail")
        queue.add(1, id="a")
        with pytest.raises(RuntimeError, match="declined"):
            server.run("mail", fail)
        job = queue.find("a")
        assert (job.state, job.data, queue.counts().dead) == found
        assert queue.counts().waiting == (0 if cancels else 1)


@pytest.mark.parametrize("handing_back", [tsq.Postpone(0), tsq.HoldQueue(60)])
def test_a_replaced_run_that_is_handed_back_is_dead(handing_back):
    def book_next(job):
        queue.add(2, id="a", replace=True, delay="1d")
        raise handing_back

    with FakeServer() as server:
        queue = tsq.Queue("mail")
        queue.add(1, id="a")
        server.run("mail", book_next)
        counts = queue.counts()
        assert (queue.find("a").data, counts.waiting, counts.delayed, counts.dead) == (2, 0, 1, 1)
